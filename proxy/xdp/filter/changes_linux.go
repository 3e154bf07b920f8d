package filter

import "golang.org/x/sys/unix"

// Changes tells whether any interface or filter has changed. Asking it costs much less than reading them. Only one
// goroutine may use it.
type Changes struct{ fd int }

// FollowChanges subscribes to the kernel's notifications. It returns nil if that fails. A nil Changes always reports a change.
func FollowChanges() *Changes {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return nil
	}
	if unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_LINK | unix.RTMGRP_TC}) != nil {
		_ = unix.Close(fd)
		return nil
	}
	return &Changes{fd}
}

// mostNotifications limits one call of Any. The next call finds the rest.
const mostNotifications = 256

// Any reports whether something may have changed since its last call. Lost notifications (ENOBUFS) count as a change.
func (c *Changes) Any() bool {
	if c == nil {
		return true
	}
	var first [1]byte // The kernel drops the rest of the message.
	for read := range mostNotifications {
		if _, err := unix.Read(c.fd, first[:]); err == unix.EAGAIN {
			return read > 0
		}
	}
	return true
}

// Close ends the subscription.
func (c *Changes) Close() {
	if c != nil {
		_ = unix.Close(c.fd)
	}
}
