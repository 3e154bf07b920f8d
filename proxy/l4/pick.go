package l4

import (
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// pick tries the servers of a pool for one connection or flow, one after the
// other. It has a slot of the present server. The zero value has no server.
type pick struct {
	pool      *pool.Pool
	selection pool.Selection
	server    *pool.Server // nil: none
	tried     int
	full      bool // a server was skipped because it is at its limit
	timedOut  bool // the last server did not answer in time
}

// choose begins the selection of a server in p for a client. first is tried before the others; nil: none is.
func choose(p *pool.Pool, first *pool.Server, client netip.Addr, now time.Duration) pick {
	return pick{pool: p, selection: p.Select(first, balance.AddrKey(client), now)}
}

// next takes a slot of the next available server. It returns false if there is
// none.
func (p *pick) next() bool {
	for {
		s := p.selection.Next()
		if s == nil {
			return false
		}
		if p.pool.Begin(s) {
			p.server = s
			if p.tried++; p.tried > 1 {
				p.pool.Retries.Add(1)
			}
			return true
		}
		p.full = true
	}
}

// failed returns the slot of a server that did not accept the connection.
func (p *pick) failed(kind pool.OutcomeKind, now time.Duration) {
	p.timedOut = kind == pool.TimedOut
	p.end(kind, now)
}

// stands is called when the connection to the server is established. latency is
// the time that this took; 0 means that it was not measured. After this call,
// next must not be called again.
func (p *pick) stands(latency, now time.Duration) {
	p.selection = pool.Selection{} // releases its reference to a snapshot of the pool
	p.server.Connections.Add(1)
	if latency > 0 {
		p.pool.Stood(p.server, latency, now)
	}
}

// end returns the server's slot, if there is one, and reports the outcome to
// the pool.
func (p *pick) end(kind pool.OutcomeKind, now time.Duration) {
	if p.server != nil {
		p.pool.End(p.server, pool.Outcome{Kind: kind, Now: now})
		p.server = nil
	}
}

// why returns the reason why next found no server.
func (p *pick) why() reason {
	switch {
	case p.tried == 0 && p.full:
		return serversFull
	case p.tried == 0:
		return noServer
	case p.timedOut:
		return connectTimeout
	}
	return connectFailed
}
