package proxy

import (
	"fmt"
	"reflect"
	"time"

	"github.com/pharos-lb/pharos/proxy/pool"
)

// The values of Pool.SendProxy.
const (
	ProxyV1 = "v1"
	ProxyV2 = "v2"
)

// PoolTimeouts limit how long the proxy waits for a server. All are above 0.
type PoolTimeouts struct {
	Connect  time.Duration // for connecting to one server, including the TLS handshake
	Response time.Duration // time without traffic while the proxy waits for the response's head. HTTP only
	Idle     time.Duration // how long an unused connection is kept; must be below the servers' own limit. HTTP only
}

// sameTerms reports whether both pools use the same connection settings, so that
// connections and TLS sessions may be kept.
func sameTerms(a, b Pool) bool {
	return a.HTTP2 == b.HTTP2 && a.SendProxy == b.SendProxy && a.Timeouts == b.Timeouts && reflect.DeepEqual(a.TLS, b.TLS)
}

// terms makes the connection terms of all pools of config, using the loaded
// certificates. Pools whose settings did not change keep their present terms.
func (p *Proxy) terms(config Config) (map[string]*pool.Terms, error) {
	before := make(map[string]Pool, len(p.state.config.Pools))
	for _, c := range p.state.config.Pools {
		before[c.Name] = c
	}
	made := make(map[string]*pool.Terms, len(config.Pools))
	for _, c := range config.Pools {
		old, known := before[c.Name]
		t, err := p.newTerms(c)
		if err != nil {
			return nil, fmt.Errorf("pool %s: tls: %w", c.Name, err)
		}
		if s := p.state.pools[c.Name]; known && s != nil && sameTerms(old, c) {
			t = s.pool.Terms()
		} else if c.TLS != nil && c.TLS.InsecureSkipVerify {
			p.log.Warn("the certificates of a pool's servers are not verified", "pool", c.Name)
		}
		made[c.Name] = t
	}
	return made, nil
}

func (p *Proxy) newTerms(c Pool) (*pool.Terms, error) {
	t := pool.Terms{HTTP2: c.HTTP2, Connect: c.Timeouts.Connect, Response: c.Timeouts.Response, Idle: c.Timeouts.Idle}
	switch c.SendProxy {
	case ProxyV1:
		t.SendProxy = 1
	case ProxyV2:
		t.SendProxy = 2
	}
	if c.TLS == nil {
		return &t, nil
	}
	client, err := p.certificates.Client(*c.TLS)
	if err != nil {
		return nil, err
	}
	t.TLS = client
	return &t, nil
}
