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
	own     *Server // nil: none was chosen yet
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
// or the cluster agrees on another. That is right while the cluster has no leader that could store a failover.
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
	agreed := slices.IndexFunc(v.members, func(m Member) bool { return m.Name == a.agreed })
	if agreed >= 0 && v.standings[agreed] == doubtful { // After a restart, one failed check must not move the clients for good.
		candidates[agreed].Pending = true
	}
	preferred := []int{heirOf(a.own, v.members), agreed}
	if a.fresh || a.follows {
		slices.Reverse(preferred)
	}
	var at int
	v.choice, at = balance.ChooseActive(candidates, preferred, p.spec.FailOpen)
	v.active = &Active{Agreed: a.agreed, Usable: v.choice.Tier == balance.Primary}
	if at < 0 {
		return
	}
	own := v.members[at].Server
	if a.own != nil && a.own.Name != own.Name {
		p.log.Warn("another server is active now", "server", own.Name, "before", a.own.Name)
	}
	a.own, a.fresh, v.active.Own = own, a.fresh && at != agreed, own.Name
}

// heirOf returns the index of the member that stands for a server, or -1. The server may have got another name, or its host
// name may have got another address. s may be nil.
func heirOf(s *Server, members []Member) int {
	if s == nil {
		return -1
	}
	for _, same := range []func(Member) bool{
		func(m Member) bool { return m.Name == s.Name },
		func(m Member) bool { return m.Address == s.Address },
		func(m Member) bool { return s.Host != "" && m.Host == s.Host && m.Address.Port() == s.Address.Port() },
	} {
		if i := slices.IndexFunc(members, same); i >= 0 {
			return i
		}
	}
	return -1
}
