package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/proxy"
)

// appliedAfter offers a state, and returns how much virtual time passes until it runs.
func appliedAfter(t *testing.T, r *Reconciler, d fsm.Desired) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	r.Offer(d)
	if _, failure, err := r.WaitApplied(ctx, d.Revision); failure != nil || err != nil {
		t.Fatal(failure, err)
	}
	return time.Since(began)
}

func TestTheOldServersServeUntilNewHostNamesAreResolved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow = 700 * time.Millisecond
		z := &zone{by: map[string]string{"slow.internal": "10.0.0.1"}}
		names := resolve.New(resolve.Config{Save: func([]resolve.Known) {}, Logger: slog.New(slog.DiscardHandler), Lookup: func(ctx context.Context, q resolve.Question, early func(resolve.Answer)) resolve.Answer {
			if time.Sleep(slow); q.Name != "slow.internal" {
				<-ctx.Done()
			}
			return z.look(ctx, q, early)
		}})
		defer tasks.Start(t.Context(), func(ctx context.Context) { _ = names.Run(ctx) })()
		p := newFakes()
		p.names = names
		r := reconcilerFor(t, p, false)
		at := func(version uint64, address config.Endpoint) fsm.Desired {
			d := nodetest.OneVIP(version, "a")
			d.Snapshot.Config.Pools[0].Servers[0].Address = address
			return d
		}
		appliedAfter(t, r, at(1, "10.0.0.9:80"))
		if took := appliedAfter(t, r, at(2, "slow.internal:80")); took > slow+stepRest || len(r.proxy.Status().Pools[0].Servers) != 1 {
			t.Errorf("after %v, the proxy has the pools %v", took, r.proxy.Status().Pools)
		}

		r.Offer(at(3, "silent.internal:80"))
		time.Sleep(time.Second)
		if took := appliedAfter(t, r, at(4, "silent.internal:81")); took != discovery.NamesPatience-time.Second {
			t.Errorf("a change that came during the wait took %v", took)
		}
		if took := appliedAfter(t, r, at(5, "silent.internal:82")); took != 0 {
			t.Errorf("a change without a new name took %v", took)
		}

		r.Offer(at(6, "mistyped.internal:80"))
		time.Sleep(time.Second)
		took := appliedAfter(t, r, at(7, "10.0.0.9:80"))
		if time.Sleep(time.Minute); took != 0 || r.View().Version != 7 {
			t.Errorf("the correction took %v, and version %d runs", took, r.View().Version)
		}

		free := time.Now().Add(time.Second)
		p.mu.Lock()
		p.refuse = func(c proxy.Config) error {
			if servers := c.Pools[0].Servers; len(servers) == 0 {
				t.Error("the second try does not wait for the host name")
			} else if servers[0].Host != "" && time.Now().Before(free) {
				return errors.New("the port is taken")
			}
			return nil
		}
		p.mu.Unlock()
		r.Offer(at(8, "slow.internal:80"))
		if time.Sleep(time.Minute); r.View().Version != 8 {
			t.Errorf("after a failed try, version %d runs", r.View().Version)
		}
	})
}
