package reconcile

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/proxy"
)

// onTrial is the cluster's state with version 1, which has the VIP a, and a trial that adds the VIP b.
func onTrial(revision uint64, canary string) fsm.Desired {
	d := nodetest.OneVIP(1, "a")
	d.Revision = revision
	d.Trial = &fsm.Trial{
		ID: "t", By: "ann", Canary: canary, For: time.Minute, Began: time.Now(), Expires: time.Now().Add(time.Minute),
		Patch: diff.NewPatch(d.Snapshot.Config, nodetest.OneVIP(1, "a", "b").Snapshot.Config),
	}
	return d
}

func wantRunning(t *testing.T, r *Reconciler, version, revision uint64, trial string) {
	t.Helper()
	synctest.Wait()
	v := r.View()
	if _, b := v.Gates["b"]; v.Version != version || v.Revision != revision || strings.Join(v.Trials, " ") != trial || b != (trial != "") {
		t.Errorf("version %d of revision %d runs, on trial %q, with the VIPs %v; want version %d, revision %d, trial %q", v.Version, v.Revision, v.Trials, v.Gates, version, revision, trial)
	}
	// This is also what the disk has, and what other nodes are told without a leader.
	if d := v.Desired; d.Trial != nil || len(d.Snapshot.Config.VIPs) != 1 || d.Snapshot.Version != 1 {
		t.Errorf("the cluster's state is taken to be version %d with %d VIPs", d.Snapshot.Version, len(d.Snapshot.Config.VIPs))
	}
}

func TestANodeGoesBackByItselfWhenATrialIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reconcilerFor(t, newFakes(), false)
		r.Offer(nodetest.OneVIP(1, "a"))
		wantRunning(t, r, 1, 1, "")
		r.Offer(onTrial(2, ""))
		wantRunning(t, r, 2, 2, "t")
		time.Sleep(30 * time.Second)
		r.Offer(onTrial(3, "")) // an operator has drained a server
		wantRunning(t, r, 2, 3, "t")
		time.Sleep(31 * time.Second)
		wantRunning(t, r, 1, 3, "")
		r.Offer(onTrial(4, ""))
		wantRunning(t, r, 1, 4, "")
	})
}

func TestOnlyTheCanaryRunsItsTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reconcilerFor(t, newFakes(), false)
		r.Offer(onTrial(2, "n2"))
		wantRunning(t, r, 1, 2, "")
	})
	synctest.Test(t, func(t *testing.T) {
		r := reconcilerFor(t, newFakes(), false)
		r.Offer(onTrial(2, "n1"))
		wantRunning(t, r, 2, 2, "t")
		ended := nodetest.OneVIP(1, "a")
		ended.Revision = 3
		r.Offer(ended)
		wantRunning(t, r, 1, 3, "")
	})
}

// Otherwise, a configuration that ends the process would end it again and again.
func TestANodeThatHasRestartedTakesNoPartAnyMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := onTrial(2, "")
		time.Sleep(time.Second)
		r := reconcilerFor(t, newFakes(), false)
		disk := nodetest.OneVIP(1, "a")
		disk.Revision = 2
		r.Offer(disk)
		wantRunning(t, r, 1, 2, "")
		r.Offer(begun)
		wantRunning(t, r, 1, 2, "")
		begun.Revision = 3 // an operator has drained a server
		r.Offer(begun)
		wantRunning(t, r, 1, 3, "")
	})
}

func TestATrialThatCannotBeAppliedIsForgottenAtItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		r := reconcilerFor(t, p, false)
		r.Offer(nodetest.OneVIP(1, "a"))
		p.take()
		p.applyErr = errors.New("port 80 is taken")
		r.Offer(onTrial(2, "n1"))
		p.take()
		if v := r.View(); v.Failure == nil || v.Version != 1 {
			t.Fatalf("version %d runs, with the failure %v", v.Version, v.Failure)
		}
		p.mu.Lock()
		p.applyErr = nil
		p.mu.Unlock()
		ended := nodetest.OneVIP(1, "a")
		ended.Revision = 3
		r.Offer(ended)
		wantRunning(t, r, 1, 3, "")
		if v := r.View(); v.Failure != nil {
			t.Errorf("it still says %v", v.Failure)
		}
	})
}

// withOwnersTrials is a state in which the owners shop, blog and mail try a pool each: on this node for a minute, on all
// nodes for an hour, and on another node.
func withOwnersTrials(version, revision uint64, began time.Time) fsm.Desired {
	d := nodetest.OneVIP(version, "a")
	d.Revision = revision
	d.Snapshot.Config.Owners = []config.Owner{{Name: "blog"}, {Name: "mail"}, {Name: "shop"}}
	trial := func(owner, canary string, lasts time.Duration) *fsm.Trial {
		part := config.Config{Pools: []config.Pool{{Name: owner, Servers: []config.Server{{Name: "s", Address: "127.0.0.1:9"}}}}}
		return &fsm.Trial{ID: owner, Owner: owner, Canary: canary, Began: began, Expires: began.Add(lasts), Patch: fsm.TrialPatch(d.Snapshot.Config, owner, part)}
	}
	return d.WithTrials(trial("shop", "n1", time.Minute), trial("blog", "", time.Hour), trial("mail", "n2", time.Hour))
}

func TestEachOwnersTrialHasItsOwnClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		p.refuse = func(c proxy.Config) error {
			if len(c.Listeners) > 1 {
				return errors.New("port 81 is taken")
			}
			return nil
		}
		r := reconcilerFor(t, p, false)
		want := func(version uint64, trials ...string) {
			t.Helper()
			synctest.Wait()
			v := r.View()
			var pools []string
			for _, pool := range v.Config.Pools {
				if pool.Owner != config.Platform {
					pools = append(pools, pool.Name)
				}
			}
			if !slices.Equal(v.Trials, trials) || !slices.Equal(pools, trials) {
				t.Errorf("the trials %v run with the pools %v, want %v", v.Trials, pools, trials)
			}
			if d := v.Desired; d.Snapshot.Version != version || len(d.Trials()) > 0 || len(d.Snapshot.Config.Part("blog").Pools) > 0 {
				t.Errorf("the disk gets version %d, want %d, with %+v", d.Snapshot.Version, version, d.Snapshot.Config.Pools)
			}
		}
		synctest.Wait()
		began := time.Now()
		r.Offer(withOwnersTrials(1, 4, began))
		want(1, "blog", "shop")
		time.Sleep(30 * time.Second)
		r.Offer(withOwnersTrials(2, 5, began)) // The platform has made a change.
		want(2, "blog", "shop")
		time.Sleep(31 * time.Second)
		want(2, "blog")
		// A version that does not run here is not the one that a restart loads, and does not prolong a trial.
		broken := withOwnersTrials(3, 6, began)
		second := broken.Snapshot.Config.Listeners[0]
		second.Name, second.Port = "second", 81
		broken.Snapshot.Config.Listeners = append(broken.Snapshot.Config.Listeners, second)
		r.Offer(broken)
		if want(2, "blog"); r.View().Failure == nil {
			t.Fatal("version 3 has not failed")
		}
		time.Sleep(time.Hour)
		want(2)
	})
}
