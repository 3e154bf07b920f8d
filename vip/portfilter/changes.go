package portfilter

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"golang.org/x/sys/unix"
)

// changes receives the kernel's notifications about nftables.
type changes struct {
	fd     int
	buffer [8192]byte // NLMSG_GOODSIZE is at most this
	// natChain is set when concern has passed a notification about a NAT chain. The caller resets it.
	natChain bool
}

func followChanges() (*changes, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("open a netlink socket: %w", err)
	}
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: 1 << (unix.NFNLGRP_NFTABLES - 1)}); err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("subscribe to changes: %w", err)
	}
	return &changes{fd: fd}, nil
}

// natChainType is the attribute by which a notification says that a chain is a NAT chain: its length, type and value.
var natChainType = append(binary.NativeEndian.AppendUint16(binary.NativeEndian.AppendUint16(nil, 8), unix.NFTA_CHAIN_TYPE), "nat\x00"...)

// mostNotifications limits one call of concern. The next call finds the rest.
const mostNotifications = 1024

// concern reports whether a table may have changed since the last call. Each notification about a table or its
// contents has the table's name. Lost notifications (ENOBUFS) count as a change.
func (c *changes) concern(table string) (changed bool) {
	for range mostNotifications {
		n, err := unix.Read(c.fd, c.buffer[:])
		if err == unix.EAGAIN {
			break
		}
		changed = changed || err != nil || bytes.Contains(c.buffer[:n], []byte(table+"\x00"))
		c.natChain = c.natChain || err != nil || bytes.Contains(c.buffer[:n], natChainType)
	}
	return changed
}

func (c *changes) close() {
	if c != nil {
		_ = unix.Close(c.fd)
	}
}
