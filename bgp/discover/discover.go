// Package discover finds routers whose addresses are not configured: the router at the other end of an unnumbered
// link, and the default gateway.
package discover

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Target says where to look for a router. The zero value means nowhere.
type Target struct {
	// Interface is the link to the router. With Gateway, it is optional and selects one of several gateways.
	Interface string
	Gateway   Family
}

// Family is the address family of a default gateway, or zero.
type Family uint8

// The address families.
const (
	IPv4 Family = unix.AF_INET
	IPv6 Family = unix.AF_INET6
)

// Unnumbered reports whether the router is found by its router advertisements.
func (t Target) Unnumbered() bool { return t.Interface != "" && t.Gateway == 0 }

// Result is what is known about a Target's router. The zone of a link-local address is the interface's index and
// not its name, because a new interface with the same name is another link, and package net caches names.
type Result struct {
	Router netip.Addr // invalid: there is none
	Local  netip.Addr // the address by which the router knows this node; invalid: any
	// Problem says why there is no Router, or why it may be the wrong one.
	Problem string
}

// tick is the time between two probes of a router, and between two attempts after an error.
const tick = time.Second

// Watch calls report with each new result until ctx ends. It prefers the addresses in known, which may be zero, as
// long as they are usable, so that a session from before a restart can continue.
func (t Target) Watch(ctx context.Context, known Result, report func(Result)) {
	news := func(r Result) {
		if r != known {
			known = r
			report(r)
		}
	}
	for {
		err := t.follow(ctx, known, news)
		if ctx.Err() != nil {
			return
		}
		news(Result{known.Router, known.Local, "cannot look for the router: " + err.Error()})
		select {
		case <-ctx.Done():
			return
		case <-time.After(tick):
		}
	}
}

// follow is Watch until the first error.
func (t Target) follow(ctx context.Context, known Result, report func(Result)) error {
	var readers sync.WaitGroup
	defer readers.Wait()
	groups := uint32(unix.RTMGRP_LINK | unix.RTMGRP_IPV6_IFADDR)
	if !t.Unnumbered() {
		// The kernel deletes IPv4 routes without a message when their link or address goes.
		groups |= unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV4_ROUTE | unix.RTMGRP_IPV6_ROUTE
	}
	kernel, err := subscribe(groups)
	if err != nil {
		return fmt.Errorf("subscribe to changes of the network: %w", err)
	}
	defer kernel.Close()
	changed := make(chan struct{}, 1)
	readers.Go(func() { signalChanges(kernel, changed) })
	if t.Unnumbered() {
		return watchLink(ctx, t.Interface, known, changed, report)
	}
	for {
		gateways, err := t.gateways()
		if err != nil {
			return err
		}
		known = t.choose(gateways, known.Router)
		report(known)
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func subscribe(groups uint32) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "netlink"), nil
}

// signalChanges reads the kernel's messages until the socket is closed. It skips those of which there can be
// thousands: routes other than the default route, and the VIPs on lo.
func signalChanges(kernel *os.File, changed chan<- struct{}) {
	const loopback = 1 // the index of lo
	buf := make([]byte, 32<<10)
	for {
		n, err := kernel.Read(buf)
		if errors.Is(err, os.ErrClosed) {
			return
		}
		messages, _ := syscall.ParseNetlinkMessage(buf[:n])
		matters := len(messages) == 0 // some were lost
		for _, m := range messages {
			switch m.Header.Type {
			case unix.RTM_NEWROUTE, unix.RTM_DELROUTE:
				matters = matters || m.Data[1] == 0 // rtm_dst_len
			case unix.RTM_NEWADDR, unix.RTM_DELADDR:
				matters = matters || binary.NativeEndian.Uint32(m.Data[4:]) != loopback // ifa_index
			default:
				matters = true
			}
		}
		if matters {
			select {
			case changed <- struct{}{}:
			default:
			}
		}
	}
}

// OnLink returns an address in the form that a Result has, given the index of its interface.
func OnLink(a netip.Addr, index int) netip.Addr {
	if a = a.Unmap(); a.IsLinkLocalUnicast() {
		return a.WithZone(strconv.Itoa(index))
	}
	return a
}
