package confine

import (
	_ "embed"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// syscallTable has a line for each system call: its name, its numbers on amd64 and arm64, and systemd's groups for it.
//
//go:embed syscalls.txt
var syscallTable string

// numbersOf returns the numbers on this architecture of a system call or of a group, such as @mount.
func numbersOf(name string) (numbers []uint32, known bool) {
	column := 1
	if runtime.GOARCH == "arm64" {
		column = 2
	}
	for line := range strings.Lines(syscallTable) {
		if !strings.Contains(line, name) {
			continue
		}
		fields := strings.Fields(line)
		if fields[0] != name && !slices.Contains(fields[3:], name) {
			continue
		}
		known = true
		if number, err := strconv.ParseUint(fields[column], 10, 32); err == nil { // Otherwise the architecture lacks the call.
			numbers = append(numbers, uint32(number))
		}
	}
	return numbers, known
}

// rule makes system calls fail if all its conditions hold.
type rule struct {
	calls string // names and groups
	errno unix.Errno
	when  []condition
}

// condition tests the lower 32 bits of an argument.
type condition struct {
	argument uint32
	test     bpf.JumpTest
	value    uint32
}

// restrictions returns the rules that systemd derives from boolean directives (its src/shared/seccomp-util.c).
func restrictions() map[string][]rule {
	const (
		setID      = unix.S_ISUID | unix.S_ISGID
		namespaces = unix.CLONE_NEWCGROUP | unix.CLONE_NEWIPC | unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID |
			unix.CLONE_NEWUSER | unix.CLONE_NEWUTS
	)
	anyOf := func(argument, bits uint32) condition { return condition{argument, bpf.JumpBitsSet, bits} }
	refuse := func(calls string, when ...condition) rule { return rule{calls, unix.EPERM, when} }
	// A filter cannot read arguments that are in a structure, so systemd pretends that the kernel lacks such calls.
	hide := func(call string) rule { return rule{calls: call, errno: unix.ENOSYS} }
	return map[string][]rule{
		"LockPersonality":      {refuse("personality", condition{0, bpf.JumpNotEqual, 0})},
		"PrivateDevices":       {refuse("@raw-io")},
		"ProtectClock":         {refuse("@clock")},
		"ProtectHostname":      {refuse("sethostname setdomainname")},
		"ProtectKernelLogs":    {refuse("syslog")},
		"ProtectKernelModules": {refuse("@module")},
		"RestrictNamespaces":   {refuse("setns"), refuse("unshare clone", anyOf(0, namespaces)), hide("clone3")},
		"MemoryDenyWriteExecute": {
			refuse("mmap", anyOf(2, unix.PROT_WRITE), anyOf(2, unix.PROT_EXEC)),
			refuse("mprotect pkey_mprotect", anyOf(2, unix.PROT_EXEC)),
		},
		"RestrictSUIDSGID": {
			refuse("chmod fchmod mkdir mknod creat", anyOf(1, setID)),
			refuse("fchmodat fchmodat2 mkdirat mknodat", anyOf(2, setID)),
			refuse("open", anyOf(1, unix.O_CREAT), anyOf(2, setID)),
			refuse("openat", anyOf(2, unix.O_CREAT), anyOf(3, setID)),
			hide("openat2"),
		},
	}
}

// filter is a unit's system call filter.
type filter struct {
	listed     bool            // there is a SystemCallFilter
	refused    map[uint32]bool // by SystemCallFilter
	refusal    uint32          // seccomp's action for those calls
	families   []condition     // all hold for an address family that is refused
	restricted map[string]bool // by the keys of restrictions
}

func newFilter() filter {
	return filter{refused: map[uint32]bool{}, refusal: unix.SECCOMP_RET_KILL_PROCESS, restricted: map[string]bool{}}
}

// addList applies a SystemCallFilter. If the first one lists what is allowed, all else is refused.
func (f *filter) addList(value string) error {
	if value == "" {
		clear(f.refused)
		f.listed = false
		return nil
	}
	names, deny := strings.CutPrefix(value, "~")
	if !f.listed && !deny {
		all, _ := numbersOf("@all")
		for _, number := range all {
			f.refused[number] = true
		}
		names += " @default"
	}
	f.listed = true
	for name := range strings.FieldsSeq(names) {
		numbers, known := numbersOf(name)
		if !known {
			return fmt.Errorf("unknown system call or group %s", name)
		}
		for _, number := range numbers {
			f.refused[number] = deny
		}
	}
	return nil
}

func (f *filter) setError(name string) error {
	for errno := range unix.EHWPOISON + 1 {
		if name != "" && unix.ErrnoName(errno) == name {
			f.refusal = unix.SECCOMP_RET_ERRNO | uint32(errno)
			return nil
		}
	}
	return errUnsupported
}

func (f *filter) addFamilies(names string) error {
	numbers := map[string]uint32{
		"AF_UNIX": unix.AF_UNIX, "AF_INET": unix.AF_INET, "AF_INET6": unix.AF_INET6,
		"AF_NETLINK": unix.AF_NETLINK, "AF_PACKET": unix.AF_PACKET,
	}
	if names == "" {
		f.families = nil
	}
	for name := range strings.FieldsSeq(names) {
		number, ok := numbers[name]
		if !ok {
			return errUnsupported
		}
		f.families = append(f.families, condition{0, bpf.JumpNotEqual, number})
	}
	return nil
}

// Offsets in struct seccomp_data (seccomp(2)).
const (
	numberOffset    = 0
	argumentsOffset = 16
)

// program returns the filter for the kernel. It is empty if the unit allows all calls.
func (f *filter) program() ([]bpf.RawInstruction, error) {
	var program []bpf.Instruction
	add := func(number, action uint32, when []condition) {
		rest := uint8(2*len(when) + 1)
		program = append(program,
			bpf.LoadAbsolute{Off: numberOffset, Size: 4}, bpf.JumpIf{Cond: bpf.JumpEqual, Val: number, SkipFalse: rest})
		for _, c := range when {
			rest -= 2
			program = append(program,
				bpf.LoadAbsolute{Off: argumentsOffset + 8*c.argument, Size: 4}, bpf.JumpIf{Cond: c.test, Val: c.value, SkipFalse: rest})
		}
		program = append(program, bpf.RetConstant{Val: action})
	}
	for number, refused := range f.refused {
		if refused {
			add(number, f.refusal, nil)
		}
	}
	var rules []rule
	if len(f.families) > 0 {
		rules = append(rules, rule{"socket", unix.EAFNOSUPPORT, f.families})
	}
	for key, implied := range restrictions() {
		if f.restricted[key] {
			rules = append(rules, implied...)
		}
	}
	for _, r := range rules {
		for name := range strings.FieldsSeq(r.calls) {
			numbers, known := numbersOf(name)
			if !known {
				return nil, fmt.Errorf("unknown system call or group %s", name)
			}
			for _, number := range numbers {
				add(number, unix.SECCOMP_RET_ERRNO|uint32(r.errno), r.when)
			}
		}
	}
	if len(program) == 0 {
		return nil, nil
	}
	return bpf.Assemble(append(program, bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW}))
}
