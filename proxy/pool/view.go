package pool

import (
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// Member is a server with its present configuration.
type Member struct {
	*Server
	Weight      int
	Backup      bool
	Zone        string
	Unchecked   bool
	State       health.Admin
	Created     time.Time
	MaxInFlight int

	// Effective is the present weight: Weight times the factors of the slow start and the agent, or 0 while the
	// server gets no new requests.
	Effective float64
	ZoneUse   ZoneUse

	usability usability
	persisted bool          // the server serves the sessions that are bound to it
	heeded    health.Advice // This is the advice of the server's agent at the time when the view was made.
}

// Up reports whether requests take the server for healthy. If it has checks, the first one has ended then.
func (m Member) Up() bool { return m.usability == up }

// EffectiveHealth returns the server's health without a verdict that requests do not follow yet. Reports use it: a node
// announces its VIP as soon as its servers are called healthy, and requests must not be refused then.
func (m Member) EffectiveHealth() Health {
	if m.usability == unknown {
		return Health{State: health.Unknown, Reason: notChecked}
	}
	h := m.Health()
	h.Healthy = m.Up()
	return h
}

// view is an immutable snapshot of the pool's servers and their state.
type view struct {
	members      []Member
	names        map[string]int // indexes of members
	usabilities  []usability
	checked      bool
	cutBackups   bool
	lingers      bool
	health       health.Config
	passive      bool        // outcomes of requests affect health
	limits       shed.Config // with its defaults
	choice       balance.Choice
	working      int            // See Pool.Working.
	displaced    []*Server      // See Pool.Displaced.
	active       *activeView    // nil: the algorithm is not balance.ActivePassive
	picker       balance.Picker // over choice.Active; nil: there is none
	remotePicker balance.Picker // over choice.Remote; nil: there is none
	zone         string         // See Spec.Zone.
	crossing     bool           // choice.Active has servers of other zones
	weakZone     bool           // The reason for crossing is that too few of the zone's own primary servers are available.
	keyer        balance.Keyer
	ramping      bool // a server in choice.Active or choice.Remote is in its slow start
}

// step updates the view after new observations. It returns when to call it again if there
// are no further observations, or never.
func (p *Pool) step(now time.Duration) (next time.Duration) {
	p.mu.Lock()
	old := p.view.Load()
	advised := p.advised.Swap(false) // before the servers are read, so that no advice is missed
	usabilities, next := p.planner.assess(old.members, now)
	next = min(next, p.Limits.watch(now))
	changed := advised || !slices.Equal(usabilities, old.usabilities)
	if changed || p.planner.rampDue(old, now) {
		p.publish(slices.Clone(old.members), usabilities, now)
	} else {
		p.relimit(old, now)
		p.planner.say(old) // the tier may be due for logging now that every server has been checked
	}
	if p.view.Load().ramping {
		at := p.planner.ramped + rampEvery
		if at <= now {
			at = now + rampEvery
		}
		next = min(next, at)
	}
	p.mu.Unlock()
	if p.news.Swap(false) || changed {
		p.changed()
	}
	return next
}

// rebuild publishes a view of members with their present health. It may write to members. The caller holds p.mu.
func (p *Pool) rebuild(members []Member) {
	now := Now()
	usabilities, _ := p.planner.assess(members, now)
	p.publish(members, usabilities, now)
}

// publish makes requests follow a new view. The caller holds p.mu.
func (p *Pool) publish(members []Member, usabilities []usability, now time.Duration) {
	old := p.view.Load()
	v := p.planner.build(old, members, usabilities, p.Limits.removed, now)
	p.share(v)
	p.view.Store(v)
	if v.crossing != old.crossing {
		p.news.Store(true) // The kernel must follow, even if no server's health has changed.
	}
	p.failingOver.Store(v.active != nil && v.active.hopeful && v.choice.Tier == balance.None)
	p.relimit(v, now)
	p.planner.say(v)
}
