package firewall

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Changes notices when other programs change the firewall.
type Changes struct {
	fd     int
	buffer [8192]byte // NLMSG_GOODSIZE is at most this

	legacy     uint32 // a checksum of the rules of iptables-legacy, which sends no notifications
	legacyNext time.Time
}

// Change says what has changed.
type Change struct {
	Rules    bool
	Elements bool // of sets, which programs such as fail2ban change all the time
}

// Follow returns the changes from now on.
func Follow() (*Changes, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("open a netlink socket: %w", err)
	}
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: 1 << (unix.NFNLGRP_NFTABLES - 1)}); err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("subscribe to the changes of nftables: %w", err)
	}
	c := &Changes{fd: fd}
	c.legacyChanged()
	return c, nil
}

// Take returns what has changed since the last call. It costs a few system calls, and should be called about once a second.
func (c *Changes) Take() Change {
	const mostReads = 1024 // The next call finds the rest.
	change := Change{Rules: c.legacyChanged()}
	for range mostReads {
		n, err := unix.Read(c.fd, c.buffer[:])
		if err == unix.EAGAIN {
			break
		}
		if err != nil { // Notifications were lost.
			change.Rules = true
			continue
		}
		messages, _ := syscall.ParseNetlinkMessage(c.buffer[:n])
		for _, m := range messages {
			const tableAt = 8 // The name of the table is the first attribute.
			switch kind := m.Header.Type & 0xff; {
			case kind == unix.NFT_MSG_NEWGEN, bytes.HasPrefix(m.Data[min(tableAt, len(m.Data)):], []byte(ownPrefix)):
			case kind == unix.NFT_MSG_NEWSETELEM, kind == unix.NFT_MSG_DELSETELEM:
				change.Elements = true
			default:
				change.Rules = true
			}
		}
	}
	return change
}

// hiddenEvery is how often tables of iptables-legacy that cannot be listed count as changed.
const hiddenEvery = 30 * time.Second

// legacyChanged reads large tables less often.
func (c *Changes) legacyChanged() bool {
	start, was := time.Now(), c.legacy
	if start.Before(c.legacyNext) {
		return false
	}
	c.legacy = 0
	tables, hidden := legacyTables()
	if hidden { // Only probes can tell. All nodes probe at the same time, so that they agree about a change that all of them get.
		c.legacy = uint32(start.UnixNano() / int64(hiddenEvery))
	}
	for _, t := range tables {
		entries, _ := t.entries() // After an error, the table has just changed.
		for _, entry := range entries {
			c.legacy = crc32.Update(c.legacy, crc32.IEEETable, entry)
		}
	}
	const longestRest = 10 * time.Second
	c.legacyNext = start.Add(min(1000*time.Since(start), longestRest))
	return c.legacy != was
}

// Close ends the subscription.
func (c *Changes) Close() { _ = unix.Close(c.fd) }
