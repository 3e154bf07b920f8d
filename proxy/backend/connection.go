package backend

import (
	"fmt"
	"reflect"
	"sync"

	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// connOptions makes the connection options of some pools. Pools and servers whose settings did not change keep their
// present options.
func (u *Updater) connOptions(pools []Config) (map[serverGroup]*pool.ConnOptions, error) {
	made := make(map[serverGroup]*pool.ConnOptions, len(pools))
	for _, c := range pools {
		present := u.predecessor(&c).presentOptions()
		for i, own := range c.connections() {
			now := c.with(own)
			o, err := now.connOptions(u.opts.Certificates)
			if err != nil {
				return nil, fmt.Errorf("pool %s: tls: %w", c.Name, err)
			}
			if old, kept := present(c.Servers, i); kept != nil && sameOptions(old, now) {
				o = kept
			} else if now.TLS != nil && now.TLS.InsecureSkipVerify {
				u.opts.Logger.Warn("the certificates of a pool's servers are not verified", "pool", c.Name)
			}
			made[serverGroup{c.Name, own}] = o
		}
	}
	return made, nil
}

// presentOptions returns a function that finds the options with which server i of a list is served now, and the
// configuration that they were made of. i is -1 for the options of the pool itself. They are nil for a new server, and if s is nil.
func (s *servedPool) presentOptions() func(servers []Server, i int) (Config, *pool.ConnOptions) {
	places := sync.OnceValue(func() map[string]int {
		all := make(map[string]int, len(s.config.Servers))
		for k := range s.config.Servers {
			all[s.config.Servers[k].Name] = k
		}
		return all
	})
	return func(servers []Server, i int) (Config, *pool.ConnOptions) {
		if s == nil {
			return Config{}, nil
		}
		if i < 0 {
			return s.config, s.pool.ConnOptions()
		}
		k, known := places()[servers[i].Name]
		if !known {
			return Config{}, nil
		}
		return s.config.with(s.config.Servers[k].Connection), s.pool.ConnOptionsOf(s.pool.Members()[k].Server)
	}
}

// sameOptions reports whether both pools use the same connection settings, so that
// connections and TLS sessions may be kept.
func sameOptions(a, b Config) bool {
	return a.HTTP2 == b.HTTP2 && a.SendProxy == b.SendProxy && a.Timeouts == b.Timeouts && reflect.DeepEqual(a.TLS, b.TLS)
}

func (c Config) connOptions(certificates *tls.Store) (*pool.ConnOptions, error) {
	t := pool.ConnOptions{HTTP2: c.HTTP2, Connect: c.Timeouts.Connect, Response: c.Timeouts.Response, Idle: c.Timeouts.Idle}
	switch c.SendProxy {
	case ProxyV1:
		t.SendProxy = 1
	case ProxyV2, ProxyV2TLS:
		t.SendProxy, t.TellsTLS = 2, c.SendProxy == ProxyV2TLS
	}
	if c.TLS == nil {
		return &t, nil
	}
	client, err := certificates.Client(*c.TLS)
	if err != nil {
		return nil, err
	}
	t.TLS, t.SendHost = client, c.TLS.SendHost
	return &t, nil
}
