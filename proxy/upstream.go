package proxy

import (
	"fmt"
	"iter"
	"reflect"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// The values of Pool.SendProxy.
const (
	ProxyV1    = "v1"
	ProxyV2    = "v2"
	ProxyV2TLS = "v2_tls" // it also describes the client's TLS connection
)

// PoolTimeouts limit how long the proxy waits for a server. All are above 0.
type PoolTimeouts struct {
	Connect  time.Duration // for connecting to one server, including the TLS handshake
	Response time.Duration // time without traffic while the proxy waits for the response's head. HTTP only
	// Idle is how long an unused connection is kept. It must be below the servers' own limit, and applies only to HTTP.
	Idle time.Duration
}

// sameTerms reports whether both pools use the same connection settings, so that
// connections and TLS sessions may be kept.
func sameTerms(a, b Pool) bool {
	return a.HTTP2 == b.HTTP2 && a.SendProxy == b.SendProxy && a.Timeouts == b.Timeouts && reflect.DeepEqual(a.TLS, b.TLS)
}

// Connection overrides the fields of the same names in a Pool, for one server.
type Connection struct {
	TLS       *tls.ClientConfig
	HTTP2     bool
	SendProxy string
}

// with returns the pool as it is for the servers with a connection, which may be nil.
func (c Pool) with(own *Connection) Pool {
	if own != nil {
		c.TLS, c.HTTP2, c.SendProxy = own.TLS, own.HTTP2, own.SendProxy
	}
	return c
}

// way identifies the servers of a pool that have the same connection settings.
type way struct {
	pool string
	own  *Connection // nil: as the pool says
}

// ways yields nil for the pool's own way with the index -1, and then each Connection with the index of
// its first server. The addresses of one host name share theirs.
func (c Pool) ways() iter.Seq2[int, *Connection] {
	return func(yield func(int, *Connection) bool) {
		if !yield(-1, nil) {
			return
		}
		seen := map[*Connection]bool{}
		for i := range c.Servers {
			if own := c.Servers[i].Connection; own != nil && !seen[own] {
				if seen[own] = true; !yield(i, own) {
					return
				}
			}
		}
	}
}

// terms makes the connection terms of all pools of config, using the loaded
// certificates. Pools and servers whose settings did not change keep their present terms.
func (p *Proxy) terms(config Config) (map[way]*pool.Terms, error) {
	places := make(map[string]int, len(p.state.config.Pools))
	for i := range p.state.config.Pools {
		places[p.state.config.Pools[i].Name] = i
	}
	made := make(map[way]*pool.Terms, len(config.Pools))
	for _, c := range config.Pools {
		var before Pool
		if at, ok := places[c.Name]; ok {
			before = p.state.config.Pools[at]
		}
		presentTerms := p.presentTerms(before)
		for i, own := range c.ways() {
			now := c.with(own)
			t, err := p.newTerms(now)
			if err != nil {
				return nil, fmt.Errorf("pool %s: tls: %w", c.Name, err)
			}
			if old, present := presentTerms(c.Servers, i); present != nil && sameTerms(old, now) {
				t = present
			} else if now.TLS != nil && now.TLS.InsecureSkipVerify {
				p.log.Warn("the certificates of a pool's servers are not verified", "pool", c.Name)
			}
			made[way{c.Name, own}] = t
		}
	}
	return made, nil
}

// presentTerms returns a function that finds the terms with which server i of a list is served now, and what they were
// made of. They are nil for a new server. old is the pool as it is served, and i is -1 for the terms of the pool itself.
func (p *Proxy) presentTerms(old Pool) func(servers []Server, i int) (Pool, *pool.Terms) {
	s := p.state.pools[old.Name]
	places := sync.OnceValue(func() map[string]int {
		all := make(map[string]int, len(old.Servers))
		for k := range old.Servers {
			all[old.Servers[k].Name] = k
		}
		return all
	})
	return func(servers []Server, i int) (Pool, *pool.Terms) {
		if s == nil {
			return old, nil
		}
		if i < 0 {
			return old, s.pool.Terms()
		}
		k, known := places()[servers[i].Name]
		if !known {
			return old, nil
		}
		return old.with(old.Servers[k].Connection), s.pool.TermsOf(s.pool.Members()[k].Server)
	}
}

func (p *Proxy) newTerms(c Pool) (*pool.Terms, error) {
	t := pool.Terms{HTTP2: c.HTTP2, Connect: c.Timeouts.Connect, Response: c.Timeouts.Response, Idle: c.Timeouts.Idle}
	switch c.SendProxy {
	case ProxyV1:
		t.SendProxy = 1
	case ProxyV2, ProxyV2TLS:
		t.SendProxy, t.TellsTLS = 2, c.SendProxy == ProxyV2TLS
	}
	if c.TLS == nil {
		return &t, nil
	}
	client, err := p.certificates.Client(*c.TLS)
	if err != nil {
		return nil, err
	}
	t.TLS, t.SendHost = client, c.TLS.SendHost
	return &t, nil
}
