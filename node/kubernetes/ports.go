package kubernetes

import (
	"context"
	"maps"
	"time"

	"github.com/pharos-lb/pharos/node/kubernetes/translate"
)

// portsInterval is the time between two looks at the ports that nodes cannot bind.
const portsInterval = 2 * time.Second

// watchPorts calls changed when other listeners cannot be bound. It has its own goroutine, so that a slow node delays no address.
func (a *addresses) watchPorts(ctx context.Context, changed func()) {
	for a.Unbound != nil {
		found := a.Unbound(ctx)
		a.mu.Lock()
		if !maps.Equal(a.unbound, found) {
			a.unbound = found
			changed()
		}
		a.mu.Unlock()
		select {
		case <-time.After(portsInterval):
		case <-ctx.Done():
			return
		}
	}
}

// addUnbound adds a problem to each Service with a listener that a node cannot bind.
func (a *addresses) addUnbound(results map[string]*translate.Result) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range results {
		for _, listener := range r.Listeners {
			if why := a.unbound[listener]; why != "" {
				r.Problems = append(r.Problems, translate.Problem{Reason: "PortUnavailable", Message: "a port is not served " + why})
			}
		}
	}
}
