package firewall

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// legacyFamily describes struct ipt_entry or ip6t_entry of iptables-legacy, for which there is no Go library.
type legacyFamily struct {
	names, module string
	domain, level int
	// These are the length of the source address, with which an entry starts, and offsets in an entry.
	addressSize, invertedAt, targetAt, matchesAt int
	gotoFlag                                     byte // in the byte before invertedAt
}

var legacyFamilies = []legacyFamily{
	{"ip_tables_names", "iptable_filter", unix.AF_INET, unix.SOL_IP, 4, 83, 88, 112, 0x02},
	{"ip6_tables_names", "ip6table_filter", unix.AF_INET6, unix.SOL_IPV6, 16, 132, 140, 168, 0x04},
}

// legacyTable is a table of iptables-legacy, with its size in bytes.
type legacyTable struct {
	family *legacyFamily
	name   string
	size   uint32
	hooks  map[int]int // the hooks, by the offsets at which their chains start
}

// These are socket options, the length of a table's name, and the sizes of struct ipt_getinfo and ipt_get_entries.
const getInfo, getEntries, nameSize, infoSize, entriesAt = 64, 65, 32, 84, 40

// legacyTables returns the tables that can drop packets. It asks only for those that the kernel lists, since asking creates a table,
// after which iptables-nft prints warnings. Only root may read the list. hidden means that the machine seems to have tables anyway.
func legacyTables() (all []legacyTable, hidden bool) {
	exists := func(path string) bool { _, err := os.Stat(path); return err == nil }
	for i := range legacyFamilies {
		f := &legacyFamilies[i]
		names, err := os.ReadFile("/proc/thread-self/net/" + f.names)
		if errors.Is(err, fs.ErrPermission) {
			// The first use, in any network namespace, creates the lock, and loads the module unless that is built in.
			hidden = hidden || exists("/run/xtables.lock") || exists("/sys/module/"+f.module)
		}
		for name := range strings.FieldsSeq(string(names)) {
			if name == "filter" || name == "raw" || name == "mangle" {
				all = append(all, f.find(name)...)
			}
		}
	}
	return all, hidden
}

// find returns a table, or none. The kernel creates it if it can.
func (f *legacyFamily) find(name string) []legacyTable {
	info := make([]byte, infoSize)
	if f.get(getInfo, name, info) != nil {
		return nil
	}
	return []legacyTable{f.table(name, info)}
}

// readHiddenLegacy reads the filter tables that must exist, since they have stopped probes that nftables cannot have stopped.
func (r *rules) readHiddenLegacy(stopped map[Port]bool) error {
	r.tool = max(r.tool, Iptables)
	found := map[int]bool{} // by the size of addresses
	for p := range stopped {
		found[p.Addr().BitLen()/8] = true
	}
	for i := range legacyFamilies {
		if f := &legacyFamilies[i]; found[f.addressSize] {
			for _, t := range f.find("filter") {
				if err := r.readLegacy(t); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// table decodes a struct ipt_getinfo.
func (f *legacyFamily) table(name string, info []byte) legacyTable {
	word := func(at int) uint32 { return binary.NativeEndian.Uint32(info[at:]) }
	t := legacyTable{f, name, word(infoSize - 4), map[int]int{}}
	for hook := range unix.NF_INET_NUMHOOKS {
		if word(nameSize)&(1<<hook) != 0 {
			t.hooks[int(word(nameSize+4+4*hook))] = hook
		}
	}
	return t
}

// get reads a socket option into b, whose first field is the name of the table.
func (f *legacyFamily) get(option int, table string, b []byte) error {
	fd, err := unix.Socket(f.domain, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	defer func() { _ = unix.Close(fd) }()
	copy(b, table)
	size := uint32(len(b))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), uintptr(f.level), uintptr(option),
		uintptr(unsafe.Pointer(&b[0])), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return fmt.Errorf("read the table %s of iptables-legacy: %w", table, errno)
	}
	return nil
}

// entries returns the rules of a table without their counters, so the result changes only with the rules.
func (t legacyTable) entries() (all [][]byte, err error) {
	b := make([]byte, entriesAt+t.size)
	binary.NativeEndian.PutUint32(b[nameSize:], t.size)
	if err := t.family.get(getEntries, t.name, b); err != nil {
		return nil, err
	}
	const countersSize = 16
	for b = b[entriesAt:]; len(b) > 0; {
		next := binary.NativeEndian.Uint16(b[t.family.targetAt+2:])
		clear(b[t.family.matchesAt-countersSize : t.family.matchesAt])
		all, b = append(all, b[:next]), b[next:]
	}
	return all, nil
}

// readLegacy names each chain by the offset of its first rule, as jumps do.
func (r *rules) readLegacy(t legacyTable) error {
	// A match or a target starts with its size and name. The standard target has no name, and its data is the verdict.
	const dataAt, invertedSource = 32, 0x08
	entries, err := t.entries()
	f, read := t.family, table{chains: map[string][]rule{}}
	chain, next := "", 0
	for _, entry := range entries {
		if hook, starts := t.hooks[next]; starts {
			chain = strconv.Itoa(next)
			if hook == unix.NF_INET_PRE_ROUTING || hook == unix.NF_INET_LOCAL_IN {
				read.hooked = append(read.hooked, chain)
			}
		}
		next += len(entry)
		source, mask := entry[:f.addressSize], entry[2*f.addressSize:3*f.addressSize]
		one := rule{inverts: entry[f.invertedAt]&invertedSource != 0, sources: []network{networkOf(len(source), source, source, mask)}}
		for rest := entry[f.matchesAt:]; len(rest) > 0; rest = rest[binary.NativeEndian.Uint16(rest):] {
			switch name, data := unix.ByteSliceToString(rest[2:dataAt-1]), rest[dataAt:]; name {
			case "":
				one.setLegacyVerdict(int(int32(binary.NativeEndian.Uint32(data))), next, entry[f.invertedAt-1]&f.gotoFlag != 0)
			case "tcp", "udp":
				one.addPorts(span{binary.NativeEndian.Uint16(data[4:]), binary.NativeEndian.Uint16(data[6:])})
			case "ERROR": // the start of a chain
				chain = strconv.Itoa(next)
				if bytes.HasPrefix(data, []byte("ufw")) {
					r.tool = UFW
				}
			default:
				r.extension(&one, name, data)
			}
		}
		if one.verdict == denies {
			r.tool = max(r.tool, Iptables)
		}
		read.chains[chain] = append(read.chains[chain], one)
	}
	r.addTable(read)
	return err
}

// setLegacyVerdict decodes a standard target, which is negative, or the offset at which to continue. next is that of the next rule.
func (one *rule) setLegacyVerdict(value, next int, isGoto bool) {
	const dropValue, returnValue = -1, -5
	switch {
	case value == dropValue:
		one.verdict = denies
	case value == returnValue:
		one.verdict = returns
	case value < 0:
		one.verdict = admits
	case isGoto:
		one.verdict, one.target = admits, strconv.Itoa(value)
	case value != next:
		one.verdict, one.target = jumps, strconv.Itoa(value)
	}
}
