package l4

import (
	"net/netip"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/proxy/pool"
)

// Flow tells the next process which server a UDP client has. That process gets all datagrams, and would choose again.
type Flow struct {
	Listener netip.AddrPort `json:"l"`
	Client   netip.AddrPort `json:"c"`
	Server   string         `json:"s"`
}

// inheritance has the servers of the previous process's flows, until their clients send again.
type inheritance struct {
	mu      sync.Mutex
	since   time.Time
	servers map[[2]netip.AddrPort]string // by listener and client
}

// Flows returns the present flows, and those from Inherit that may still continue.
func (d *Datagrams) Flows() (all []Flow) {
	var mu sync.Mutex
	d.visit(func(p *packets) (_, _ int) {
		mu.Lock()
		defer mu.Unlock()
		for _, f := range p.table {
			all = append(all, Flow{p.address, f.client, f.serverName})
		}
		if in := d.inherited.Load(); in != nil && p == p.reader {
			in.mu.Lock()
			defer in.mu.Unlock()
			for key, server := range in.servers {
				if key[0] == p.address && time.Since(in.since) < p.idle {
					all = append(all, Flow{key[0], key[1], server})
				}
			}
		}
		return 0, 0
	})
	return all
}

// Inherit makes the next flows of these clients go to the same servers, if they begin within the idle timeout.
func (d *Datagrams) Inherit(flows []Flow) {
	if len(flows) == 0 {
		return
	}
	in := &inheritance{since: time.Now(), servers: make(map[[2]netip.AddrPort]string, len(flows))}
	for _, f := range flows {
		in.servers[[2]netip.AddrPort{f.Listener, f.Client}] = f.Server
	}
	d.inherited.Store(in)
}

// inheritedServer returns the server that a new flow's client had in the previous process, or nil.
func (p *packets) inheritedServer(f *flow) *pool.Server {
	in := p.d.inherited.Load()
	if in == nil {
		return nil
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	key := [2]netip.AddrPort{p.address, f.client}
	name, found := in.servers[key]
	if delete(in.servers, key); len(in.servers) == 0 {
		p.d.inherited.Store(nil)
	}
	if found {
		p.d.succession.add(Flow{Listener: p.address, Client: f.client})
	}
	if !found || p.now.Sub(in.since) >= p.idle {
		return nil
	}
	return f.pool.Persisted([]byte(name))
}
