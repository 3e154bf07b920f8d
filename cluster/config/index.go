package config

import (
	"reflect"
	"slices"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
)

// Index finds the objects of a configuration by their names, for callers that look up one for each of thousands of
// listeners. It builds each table on first use. The configuration must not change while the Index is in use.
type Index struct {
	config                 Config
	vips, listeners, pools func() map[string]int
	certificates           func() map[string]int
	routeOwners            func() map[string]string
	poolUsers              func() map[string]int // how many listeners use each pool
}

// Index returns an index of the configuration.
func (c Config) Index() *Index {
	return &Index{
		config: c, vips: lazyIndexes(c.VIPs), listeners: lazyIndexes(c.Listeners), pools: lazyIndexes(c.Pools),
		certificates: lazyIndexes(c.Certificates), routeOwners: sync.OnceValue(c.routeOwners),
		poolUsers: sync.OnceValue(func() map[string]int {
			users := map[string]int{}
			for i := range c.Listeners {
				for _, pool := range c.Listeners[i].Pools() {
					users[pool]++
				}
			}
			return users
		}),
	}
}

// lazyIndexes returns the index of each object by its name. Of equal names, which are invalid, the first counts.
func lazyIndexes[T any](list []T) func() map[string]int {
	return sync.OnceValue(func() map[string]int {
		indexes := make(map[string]int, len(list))
		for i, name := range slices.Backward(objects.Names(reflect.ValueOf(list))) {
			indexes[name] = i
		}
		return indexes
	})
}

// VIP returns the VIP with a name, or the zero value.
func (x *Index) VIP(name string) VIP {
	if i, ok := x.vips()[name]; ok {
		return x.config.VIPs[i]
	}
	return VIP{}
}

// Listener returns the listener with a name, or nil.
func (x *Index) Listener(name string) *Listener {
	if i, ok := x.listeners()[name]; ok {
		return &x.config.Listeners[i]
	}
	return nil
}

// Pool returns the pool with a name, or nil.
func (x *Index) Pool(name string) *Pool {
	if i, ok := x.pools()[name]; ok {
		return &x.config.Pools[i]
	}
	return nil
}
