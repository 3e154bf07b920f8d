package pool

import (
	"slices"

	"github.com/pharos-lb/pharos/proxy/policy/balance"
)

// Active describes the one server that gets the work with [balance.ActivePassive].
type Active struct {
	Agreed string // This is Spec.Active.
	Own    string // This node uses this server. It is empty if no server is in service.
	Usable bool   // Own has passed its checks.
}

// activity is what a pool with [balance.ActivePassive] remembers between two views.
type activity struct {
	own     string
	agreed  string
	fresh   bool // The pool has not used the agreed server since it was agreed on.
	follows bool // See FollowCluster.
}

// Active returns the pool's active server. It reports false if the pool has another algorithm.
func (p *Pool) Active() (Active, bool) {
	if a := p.view.Load().active; a != nil {
		return *a, true
	}
	return Active{}, false
}

// FollowCluster says whether the pool returns to the agreed server whenever that is usable. This
// ends a failover that only this node has made. Otherwise, the pool keeps its own server until that fails
// or the cluster agrees on another, which is right as long as the cluster could not hear of the failover.
func (p *Pool) FollowCluster(follow bool) {
	p.mu.Lock()
	changed := p.activity.follows != follow
	p.activity.follows = follow
	p.mu.Unlock()
	if changed {
		p.advised.Store(true)
		p.poke()
	}
}

// activate selects the active server of a view. The caller holds p.mu.
func (p *Pool) activate(v *view, candidates []balance.Candidate) {
	a := &p.activity
	if a.agreed != p.spec.Active {
		a.agreed, a.fresh = p.spec.Active, true
	}
	place := func(name string) int {
		return slices.IndexFunc(v.members, func(m Member) bool { return m.Name == name })
	}
	preferred := []int{place(a.own), place(a.agreed)}
	if a.fresh || a.follows {
		slices.Reverse(preferred)
	}
	var at int
	v.choice, at = balance.ChooseActive(candidates, preferred, p.spec.FailOpen)
	v.active = &Active{Agreed: a.agreed, Usable: v.choice.Tier == balance.Primary}
	if at < 0 {
		return
	}
	own := v.members[at].Name
	if a.own != "" && a.own != own {
		p.log.Warn("another server is active now", "server", own, "before", a.own)
	}
	a.own, a.fresh, v.active.Own = own, a.fresh && own != a.agreed, own
}
