package pool

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
)

// planner makes the views of a pool from its configuration and the health of its servers. Pool.mu guards it.
type planner struct {
	log      *slog.Logger
	spec     Spec
	ramped   time.Duration // when slow-start factors were last set
	said     balance.Tier  // the tier that was logged last
	activity activity
}

// rampEvery is the minimum time between two updates of the slow-start factors.
const rampEvery = time.Second

// assess returns the members' usability, and the earliest time at which one of them may
// change without a new observation.
func (p *planner) assess(members []Member, now time.Duration) (usabilities []usability, next time.Duration) {
	p.eject(members, now)
	usabilities, next = make([]usability, len(members)), never
	for i, m := range members {
		st, at := m.stand(&p.spec.Health, now)
		usabilities[i], next = st, min(next, at)
	}
	return usabilities, next
}

// eject ends expired ejections, and begins those that are due, unless too large a share
// of the pool is already ejected.
func (p *planner) eject(members []Member, now time.Duration) {
	o := p.spec.Health.Outlier
	if o == nil {
		return
	}
	ejected := 0
	for _, m := range members {
		m.mu.Lock()
		if m.ejector.Return(now) {
			p.log.Info("ejection ended", "server", m.Name, "address", endpoint.String(m.Address))
			m.settle(&p.spec.Health)
		}
		if m.ejector.Out() {
			ejected++
		}
		m.mu.Unlock()
	}
	for _, m := range members {
		m.mu.Lock()
		if !m.ejector.Out() && m.ejector.Due(o) && health.MayEject(len(members), ejected, o.MaxShare) {
			answers, failures := m.ejector.Rows()
			m.why = fmt.Sprintf("ejected: %d answers of 5xx and %d errors in a row", answers, failures)
			until := m.ejector.Eject(o, now)
			m.asked = false
			m.settle(&p.spec.Health)
			ejected++
			p.log.Warn("server ejected", "server", m.Name, "address", endpoint.String(m.Address), "answers_5xx", answers, "errors", failures, "for", until-now)
		}
		m.mu.Unlock()
	}
}

// build makes the next view of members, which it may write to. removed are the former members that still have work.
func (p *planner) build(old *view, members []Member, usabilities []usability, removed []*Server, now time.Duration) *view {
	v := &view{
		members: members, usabilities: usabilities,
		names:   make(map[string]int, len(members)),
		checked: p.spec.Checked, cutBackups: p.spec.CutBackups, lingers: p.spec.Lingers,
		health:  p.spec.Health,
		passive: p.spec.Health.MaxFails > 0 || p.spec.Health.Outlier != nil,
		limits:  p.spec.Limits,
		zone:    p.spec.Zone,
		keyer:   balance.NewKeyer(p.spec.Balance),
	}
	p.heed(members)
	p.choose(v, removed)
	ramps := p.ramps(v, now)
	p.localize(old, v, ramps)
	for i := range members {
		m := &members[i]
		v.names[m.Name] = i
		m.Effective, m.ZoneUse, m.usability = 0, "", usabilities[i]
		m.aside.Store(true)
		// A slow start reduces only a server's weight, not its limit. If the other
		// servers are full, requests must not wait or be refused while this one is nearly
		// idle. See share.
		// A backup serves sessions only until the primary servers are back.
		m.persisted = m.State != health.Maintenance && usabilities[i] >= probation && !(m.Backup && v.choice.Tier == balance.Primary)
	}
	v.picker = p.engage(v, v.choice.Active, ramps, old.picker)
	if len(v.choice.Remote) > 0 || len(old.choice.Remote) > 0 { // An empty picker still releases the previous one.
		v.remotePicker = p.engage(v, v.choice.Remote, ramps, old.remotePicker)
	}
	for _, i := range v.choice.Remote {
		members[i].Effective, members[i].ZoneUse = 0, Reserve
	}
	p.ramped = now
	return v
}

// engage opens the members of v at some indexes for new requests, and returns their picker.
func (p *planner) engage(v *view, at []int, ramps []float64, previous balance.Picker) balance.Picker {
	weights, factors := make([]int, len(at)), pickOut(ramps, at)
	health.Level(factors)
	advised := false
	for i, a := range at {
		m := &v.members[a]
		weights[i] = m.Weight
		v.ramping = v.ramping || factors[i] < 1
		advice := m.heeded.Factor(m.Weight)
		advised = advised || advice != 1
		factors[i] *= advice
		m.Effective = float64(m.Weight) * factors[i]
		m.persisted = true
		m.aside.Store(false)
		m.mark = m.Connections.Load()
		if IsRemote(v.zone, m.Zone) {
			m.ZoneUse = Crossing
		}
	}
	active := make([]balance.Member, len(at))
	for i, w := range health.Weights(weights, leveled(factors), advised) {
		m := &v.members[at[i]]
		active[i] = balance.Member{ID: balance.Identity(m.Name, m.Address), Weight: w, Load: &m.load}
	}
	if p.spec.Balance.ByMachine {
		identifyMachines(active, at, v.members)
	}
	return balance.New(p.spec.Balance, active, previous)
}

// identifyMachines gives the active members the IDs of their machines. at has their positions among all members. Those that
// are not active count as well, so that no ID changes when a server fails.
func identifyMachines(active []balance.Member, at []int, all []Member) {
	addresses := make([]netip.Addr, len(all))
	for i, m := range all {
		addresses[i] = m.Address.Addr()
	}
	ids := balance.MachineIdentities(addresses)
	for i := range active {
		active[i].ID = ids[at[i]]
	}
}

// choose selects the servers for new requests and those whose connections have to end, and sets the servers' gates.
// One request may test a failed server, but only if other servers are up to serve the
// rest, or if fail-open is off, since then no other request would test the server.
func (p *planner) choose(v *view, removed []*Server) {
	members, usabilities := v.members, v.usabilities
	candidates := make([]balance.Candidate, len(members))
	firm := false
	for i, m := range members {
		if m.State != health.InService {
			continue // a member of weight 0 gets no work in any tier
		}
		candidates[i] = balance.Candidate{Weight: m.Weight, Backup: m.Backup, Usable: usabilities[i] == up, Pending: usabilities[i] == unknown}
		candidates[i].Shunned = p.spec.HeedsRefusals && (usabilities[i] == unknown || m.saidNo.Load())
		firm = firm || usabilities[i] == up && m.Weight > 0
	}
	try := firm || !p.spec.FailOpen
	onProbation := func(i int) bool { return try && usabilities[i] == probation }
	for i := range members {
		candidates[i].Usable = candidates[i].Usable || onProbation(i)
	}
	lastResort := resortToCutOff(candidates, usabilities)
	choice := balance.Choose(candidates, p.spec.FailOpen)
	if choice.Tier == balance.Backup && p.spec.AllBackups {
		choice.Active, choice.Spare = slices.Concat(choice.Active, choice.Spare), nil
	}
	if lastResort {
		choice.Tier = balance.FailOpen
	}
	v.choice = choice
	if choice.Tier != balance.FailOpen {
		v.working = len(choice.Active)
	}
	if p.spec.Balance.Algorithm == balance.ActivePassive {
		v.active = p.mandated(v, candidates)
		v.choice = v.active.choice(members, candidates, p.spec.FailOpen)
	} else {
		p.activity.last = nil
	}
	for i := range members {
		m := &members[i]
		displaced := v.displaces(m)
		if displaced {
			v.displaced = append(v.displaced, m.Server)
		}
		if displaced && v.active != nil {
			m.bar()
		} else {
			m.setGate(onProbation(i), try)
		}
	}
	for _, s := range removed {
		if v.cutBackups && v.active != nil && v.active.displaces(s, members, true) {
			s.bar()
			v.displaced = append(v.displaced, s)
		}
	}
}

// rampDue reports whether the slow-start factors must be updated. This happens at most
// once a second, and only after each server in its slow start has got a request at its
// present factor. Otherwise, with rare requests, the order of turns would change again
// and again before the server's turn comes. The end of a slow start takes effect at once.
func (p *planner) rampDue(v *view, now time.Duration) bool {
	if !v.ramping || now-p.ramped < rampEvery {
		return false
	}
	served := true
	for _, i := range v.choice.Active {
		m := v.members[i]
		if !m.ramping {
			continue
		}
		if health.Ramp(m.since, now, p.spec.Health.SlowStart) == 1 {
			return true
		}
		served = served && m.Connections.Load() != m.mark
	}
	return served
}

// ramps begins and ends slow starts, and returns the slow-start factor of each member.
func (p *planner) ramps(v *view, now time.Duration) []float64 {
	over := p.spec.Health.SlowStart
	for i, m := range v.members {
		switch {
		case m.State == health.Maintenance, v.usabilities[i] == down, v.usabilities[i] == cutOff, v.usabilities[i] == probation:
			m.cold, m.ramping = true, false
		case m.cold && v.usabilities[i] == up:
			m.cold, m.ramping, m.since = false, over > 0, now
		case m.ramping && health.Ramp(m.since, now, over) == 1:
			m.ramping = false
		}
	}
	factors := make([]float64, len(v.members))
	for i, m := range v.members {
		if factors[i] = 1; m.ramping {
			factors[i] = health.Ramp(m.since, now, over)
		}
	}
	return factors
}
