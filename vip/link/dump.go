package link

import (
	"errors"

	"github.com/vishvananda/netlink"
)

// dumpTries limits how often a list is read, since a machine may change its interfaces without a pause.
const dumpTries = 10

// whole reads a list from the kernel. If the list changes meanwhile, entries may be missing, and the
// kernel says so (NLM_F_DUMP_INTR). Then whole reads it again.
func whole[T any](dump func() ([]T, error)) (list []T, err error) {
	for range dumpTries {
		if list, err = dump(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return list, err
}

// Links returns the kernel's entries for all interfaces of this network namespace.
func Links() ([]netlink.Link, error) { return whole(netlink.LinkList) }

// Addresses returns the kernel's entries for all addresses of this network namespace.
func Addresses() ([]netlink.Addr, error) {
	return whole(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
}
