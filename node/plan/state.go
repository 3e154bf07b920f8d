package plan

import (
	"fmt"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/inherit"
	"github.com/pharos-lb/pharos/node/sharedkeys"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/step/auth"
)

// Secrets opens the sealed secrets in the cluster's state. It is implemented by
// *security.Identity.
type Secrets interface {
	// OpenConfig returns a copy of the configuration whose private keys and passwords are in
	// clear text.
	OpenConfig(config.Config) (config.Config, error)
	// OpenSecret opens a secret that was sealed for the purpose.
	OpenSecret(purpose, sealed string) (string, error)
}

// Translate converts the state that the cluster wants into the proxy's configuration: the
// configuration with its keys in clear text, the servers' states that operators have set, and
// the shared keys. If this node cannot open a key, translate returns an error, since nothing
// may be served without it.
func Translate(d fsm.Desired, s Secrets) (proxy.Config, error) {
	sessions, err := sessionsOf(d.Snapshot.Config, s)
	if err != nil {
		return proxy.Config{}, err
	}
	return translatePart(d, sessions, s)
}

// sessionsOf describes the cookies of the platform's logins. It decrypts only these logins.
func sessionsOf(c config.Config, s Secrets) (auth.Sessions, error) {
	var logins config.Config
	for i := range c.Listeners {
		l := &c.Listeners[i]
		var routes []config.Route
		for j := range l.Routes {
			if r := &l.Routes[j]; r.Owner == "" && r.Auth.On() {
				routes = append(routes, config.Route{Name: r.Name, Auth: r.Auth})
			}
		}
		if l.Owner == "" && (l.Auth.On() || routes != nil) {
			logins.Listeners = append(logins.Listeners, config.Listener{Name: l.Name, Auth: l.Auth, Routes: routes})
		}
	}
	opened, err := s.OpenConfig(logins)
	if err != nil {
		return auth.Sessions{}, fmt.Errorf("decrypt the secrets: %w", err)
	}
	return auth.SessionsOf(opened.Listeners), nil
}

// translatePart is like Translate, for some objects of a configuration whose logins have these sessions.
func translatePart(d fsm.Desired, sessions auth.Sessions, s Secrets) (proxy.Config, error) {
	opened, err := s.OpenConfig(written(d))
	if err != nil {
		return proxy.Config{}, fmt.Errorf("decrypt the secrets: %w", err)
	}
	if opened, err = withOrdered(opened, d.ACME, s); err != nil {
		return proxy.Config{}, err
	}
	pc := WithOperator(proxyConfig(opened, sessions), d.Servers)
	if pc.TicketKeys, err = sharedkeys.Tickets(d, s); err != nil {
		return proxy.Config{}, err
	}
	if pc.CookieKeys, err = sharedkeys.Cookies(d, s); err != nil {
		return proxy.Config{}, err
	}
	return pc, nil
}

// written returns the configuration of a state with all exceptions of its routes written out.
func written(d fsm.Desired) config.Config {
	if d.Inheritance == nil {
		return inherit.Migrated(d.Snapshot.Config)
	}
	return d.Snapshot.Config
}

// WithOperator adds to each server its id, the time of its creation, and the state and weight
// that an operator has set. It is a pure function, and does not change c.
func WithOperator(c proxy.Config, servers map[string]fsm.Server) proxy.Config {
	c.Pools = slices.Clone(c.Pools)
	for i := range c.Pools {
		pool := &c.Pools[i]
		pool.Servers = slices.Clone(pool.Servers)
		for j := range pool.Servers {
			server := &pool.Servers[j]
			said, ok := servers[fsm.ServerName(pool.Name, server.Name)]
			if !ok {
				continue
			}
			server.ID, server.Created, server.State = said.ID, said.Created, adminState(said.State)
			if said.Weight != nil {
				server.Weight = *said.Weight
			}
		}
	}
	return c
}

// adminState converts a server state that an operator has set. The proxy refuses states of
// newer versions, which adminState does not know.
func adminState(s fsm.ServerState) health.Admin {
	switch s {
	case fsm.ServerReady:
		return health.InService
	case fsm.ServerDraining:
		return health.Draining
	case fsm.ServerMaintenance:
		return health.Maintenance
	}
	return health.Admin(s)
}
