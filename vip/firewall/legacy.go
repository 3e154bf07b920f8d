package firewall

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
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
}

var legacyFamilies = []legacyFamily{
	{"ip_tables_names", "iptable_", unix.AF_INET, unix.SOL_IP, 4, 83, 88, 112},
	{"ip6_tables_names", "ip6table_", unix.AF_INET6, unix.SOL_IPV6, 16, 132, 140, 168},
}

// legacyTable is a table of iptables-legacy, with its size in bytes.
type legacyTable struct {
	family *legacyFamily
	name   string
	size   uint32
}

// These are socket options, the length of a table's name, and the sizes of struct ipt_getinfo and ipt_get_entries.
const getInfo, getEntries, nameSize, infoSize, entriesAt = 64, 65, 32, 84, 40

// legacyTables returns the tables that can drop packets. It asks only for those that seem to exist, since asking creates a table.
func legacyTables() (all []legacyTable) {
	for i := range legacyFamilies {
		f := &legacyFamilies[i]
		names, err := os.ReadFile("/proc/thread-self/net/" + f.names)
		for _, name := range []string{"filter", "raw", "mangle"} {
			exists := slices.Contains(strings.Fields(string(names)), name)
			if errors.Is(err, fs.ErrPermission) { // Only root may read the names. A table's module is loaded when it is first used.
				_, missing := os.Stat("/sys/module/" + f.module + name)
				exists = missing == nil
			}
			if !exists {
				continue
			}
			if info := make([]byte, infoSize); f.get(getInfo, name, info) == nil {
				all = append(all, legacyTable{f, name, binary.NativeEndian.Uint32(info[infoSize-4:])})
			}
		}
	}
	return all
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

func (r *rules) readLegacy(t legacyTable) error {
	// A match or a target starts with its size and name. The standard target has no name, and its data is the verdict.
	const dataAt, invertedSource, dropVerdict = 32, 0x08, -1
	entries, err := t.entries()
	for _, entry := range entries {
		one := rule{inverts: entry[t.family.invertedAt]&invertedSource != 0}
		source, _ := netip.AddrFromSlice(entry[:t.family.addressSize])
		one.addSource(source, 1)
		for rest := entry[t.family.matchesAt:]; len(rest) > 0; rest = rest[binary.NativeEndian.Uint16(rest):] {
			switch name, data := unix.ByteSliceToString(rest[2:dataAt-1]), rest[dataAt:]; name {
			case "":
				one.decides, one.denies = true, int32(binary.NativeEndian.Uint32(data)) == dropVerdict
			case "tcp", "udp":
				one.addPorts(span{binary.NativeEndian.Uint16(data[4:]), binary.NativeEndian.Uint16(data[6:])})
			case "ERROR": // the start of a chain
				if bytes.HasPrefix(data, []byte("ufw")) {
					r.tool = UFW
				}
			default:
				r.extension(&one, name)
			}
		}
		if one.denies {
			r.tool = max(r.tool, Iptables)
		}
		r.add(one)
	}
	return err
}
