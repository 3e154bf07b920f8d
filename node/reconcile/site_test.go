package reconcile

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/nodetest"
)

func inPhase(revision uint64, phase fsm.SitePhase) fsm.Desired {
	d := nodetest.OneVIP(1, "a")
	d.Revision, d.SiteDrain = revision, fsm.SiteDrain{Phase: phase}
	return d
}

func (p *fakes) wantSite(t *testing.T, prepend int, dismissed bool) {
	t.Helper()
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.routes) != 1 || p.routes[0].Prepend != prepend || p.dismissed["http-a"] != dismissed {
		t.Fatalf("got the routes %+v and dismissed %v, want %d copies and %v", p.routes, p.dismissed, prepend, dismissed)
	}
}

func TestASiteDrainDismissesClientsAndThenLowersTheRank(t *testing.T) {
	for name, hinder := range map[string]func(*testing.T, *fakes, *Reconciler){
		"usually": func(*testing.T, *fakes, *Reconciler) {},
		"the configuration fails": func(_ *testing.T, p *fakes, _ *Reconciler) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.applyErr = errors.New("port in use")
		},
		"during an upgrade": func(t *testing.T, _ *fakes, r *Reconciler) {
			if err := r.Freeze(t.Context()); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, r := announcing(t, inPhase(1, fsm.SiteServing))
				hinder(t, p, r)
				r.Offer(inPhase(2, fsm.SiteFinishing))
				p.wantSite(t, 0, true)
				r.Offer(inPhase(3, fsm.SiteDrained))
				p.wantSite(t, 0, true)
				time.Sleep(siteQuiet)
				p.wantSite(t, 20, true)
				time.Sleep(siteClosing + stepInterval)
				p.wantSite(t, 20, false)
				r.Offer(inPhase(4, fsm.SiteServing))
				p.wantSite(t, 0, false)
			})
		})
	}
}

func TestANodeThatRestartsInADrainedSiteNeverAnnouncesTheBestRank(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		r := reconcilerFor(t, p, false)
		hear(r, lacking())
		r.Restore(inPhase(3, fsm.SiteDrained))
		p.wantSite(t, 20, false)
		r.Offer(inPhase(1, fsm.SiteServing)) // The log is replayed.
		p.wantSite(t, 20, false)
	})
}
