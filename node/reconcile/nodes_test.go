package reconcile

import (
	"context"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/proxy"
)

func TestANodeThatJoinsAtAnOwnersAddressGetsNoTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		var nodes atomic.Pointer[nodeaddr.Set]
		var servers atomic.Int32
		p.refuse = func(c proxy.Config) error {
			servers.Store(0)
			for _, pool := range c.Pools {
				if pool.Owner != config.Platform {
					servers.Add(int32(len(pool.Servers)))
				}
			}
			return nil
		}
		r := reconcilerFor(t, p, false)
		r.requests <- func(context.Context) { r.nodes.current = nodes.Load }
		join := func(address string) {
			set := new(nodeaddr.Set)
			set.Add(nodeaddr.OfAddress(netip.MustParseAddr(address)))
			nodes.Store(set)
			time.Sleep(2 * retryInterval)
			synctest.Wait()
		}
		d := twoOwners(1, 0, 0)
		routes := d.Snapshot.Config.Listeners[0].Routes
		routes[len(routes)-1].Auth = &config.Auth{Forward: &config.ForwardAuth{URL: "http://10.0.0.7/login"}}
		d.Snapshot.Config = d.Snapshot.Config.WithDefaults()
		r.Offer(d)
		wantServed(t, r, "1 http-a:2")

		join("10.0.0.1")
		if warnings := r.View().Warnings; servers.Load() != 0 || len(warnings) != 2 ||
			!strings.HasPrefix(warnings[0], "owner blog: pool blog") {
			t.Errorf("%d servers are used, with the warnings %q", servers.Load(), warnings)
		}
		join("10.0.0.7")
		wantServed(t, r, "1 http-a:1", "shop")
		join("10.0.0.8")
		if wantServed(t, r, "1 http-a:2"); servers.Load() != 2 {
			t.Errorf("%d of 2 servers are back", servers.Load())
		}
	})
}
