package proxy

import (
	"time"

	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/site"
	"github.com/pharos-lb/pharos/proxy/sni"
)

// This file makes the settings of listeners that forward connections or flows
// without reading their requests.

// FirstBytes is [site.FirstBytes] with the names of pools.
type FirstBytes struct {
	Wait  time.Duration
	Rules []FirstRule
}

// FirstRule leads the clients that show a sign to a pool of the same Config.
type FirstRule struct {
	Sign site.Sign
	Pool string
}

// stream returns how the connections or flows of l are forwarded.
func stream(l *Listener, pools map[string]*servedPool) site.Stream {
	s := site.Stream{WithoutTLS: l.ServesWithoutTLS, Datagrams: l.Datagrams, Idle: l.Idle, Log: l.Log, LogFormat: l.LogFormat}
	if f := l.FirstBytes; f != nil {
		s.First = &site.FirstBytes{Wait: f.Wait}
		for _, r := range f.Rules {
			s.First.Rules = append(s.First.Rules, site.FirstRule{Sign: r.Sign, Pool: pools[r.Pool].pool})
		}
	}
	if l.Protocol != TLS {
		return s
	}
	by := make(map[string]*pool.Pool)
	for _, n := range l.ServerNames {
		for _, name := range n.Names {
			by[name] = pools[n.Pool].pool
		}
	}
	var otherwise *pool.Pool
	if l.Pool != "" {
		otherwise = pools[l.Pool].pool
	}
	s.Names = sni.NewNames(by, otherwise)
	return s
}
