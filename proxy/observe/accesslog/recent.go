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
	e := recent.Entry{
		At: r.At, Owner: r.Owner, Failed: r.Failed, Listener: r.Listener, Route: r.Route, Pool: r.Pool, Server: r.Server,
		Protocol: r.Protocol, Why: r.Why, Detail: r.Detail, User: r.User, Client: r.Client, Secure: r.Secure,
		Method: r.Method, Host: r.Host, Target: r.Target, Agent: r.Agent, ID: r.ID,
		Status: r.Status, Tries: r.Tries, BytesIn: r.BytesIn, BytesOut: r.BytesOut, Total: r.Total,
	}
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
