package accesslog

import (
	"bytes"
	"net/netip"

	"github.com/pharos-lb/pharos/proxy/observe/recent"
)

// Personal is a set of those parts of a record that can identify a person or hold a secret.
type Personal uint8

// The parts.
const (
	OfClient Personal = 1 << iota
	OfUser
	OfHost
	OfPath
	OfQuery
	OfAgent
)

// keep adds a record to the recent requests, without the personal data that its line omits.
func keep(to *recent.Writer, r *Record) {
	var e recent.Entry // A literal would be built elsewhere and then copied.
	e.At, e.Owner, e.Failed = r.At, r.Owner, r.Failed
	e.Listener, e.Route, e.Pool, e.Server = r.Listener, r.Route, r.Pool, r.Server
	e.Protocol, e.Why, e.Detail, e.User = r.Protocol, r.Why, r.Detail, r.User
	e.Client, e.Secure = r.Client, r.Secure
	e.Method, e.Host, e.Target, e.Agent, e.ID = r.Method, r.Host, r.Target, r.Agent, r.ID
	e.Status, e.Tries, e.BytesIn, e.BytesOut, e.Total = r.Status, r.Tries, r.BytesIn, r.BytesOut, r.Total
	if r.Format != nil {
		r.Format.Omits.remove(&e)
	}
	to.Add(&e)
}

func (p Personal) remove(e *recent.Entry) {
	if p&OfClient != 0 {
		e.Client = netip.AddrPort{}
	}
	if p&OfUser != 0 {
		e.User = ""
	}
	if p&OfHost != 0 {
		e.Host = nil
	}
	if p&OfPath != 0 {
		e.Target = nil
	}
	if p&OfQuery != 0 {
		e.Target, _, _ = bytes.Cut(e.Target, []byte("?"))
	}
	if p&OfAgent != 0 {
		e.Agent = nil
	}
}
