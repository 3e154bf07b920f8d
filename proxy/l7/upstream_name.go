package l7

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/pool"
)

// This file is about pools whose servers get the host of each request as the server name of TLS. A connection then carries
// only requests for its name: the server may have chosen a site by it, and the certificate was verified for it alone.

// serverName returns the host that the server gets, or "" if that cannot be a server name (RFC 6066 section 3).
func (r *request) serverName() string {
	_, rest, _ := bytes.Cut(r.head, []byte("\r\nHost: "))
	authority, _, _ := bytes.Cut(rest, []byte("\r\n"))
	host, _ := splitPort(authority)
	name := strings.ToLower(string(host))
	if _, err := netip.ParseAddr(name); err == nil || len(name) > 253 || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-_") != "" {
		return ""
	}
	return name
}

// newestNamed returns the most recent of the idle connections that have this name, or nil. Clients can invent names, so the
// search has a limit.
func (list *idleServers) newestNamed(name string) *serverConn {
	for u, left := list.newest, usualIdle; u != nil && left > 0; u, left = u.place.older, left-1 {
		if u.name == name {
			return u
		}
	}
	return nil
}

// makeRoom closes the oldest unused connection if there are many, since each invented name would leave one.
func (all *muxes) makeRoom() {
	if len(all.conns) < usualIdle {
		return
	}
	if i := slices.IndexFunc(all.conns, func(m *mux) bool { return len(m.streams) == 0 }); i >= 0 {
		all.conns[i].retire()
	}
}

// nameRefused handles a failed handshake, which may have failed only because of this server name. A client must not be
// able to take a server out of the pool that way, or to cause a handshake with each server.
func (a *attempt) nameRefused(why reason) {
	a.outcome, a.unmade = pool.Cancelled, why
	if a.elsewhere {
		a.x.fail(statusOf(why, &a.x.site.HTTP), why)
		return
	}
	a.elsewhere = true
	a.next()
}
