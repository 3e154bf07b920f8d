package pool

import (
	"fmt"

	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
)

// settled reports whether every server with checks was checked at least once.
// Before that, no server is usable because nothing is known yet. This is normal
// for a new pool and not an incident.
func (v *view) settled() bool {
	if !v.checked {
		return true
	}
	for _, m := range v.members {
		if m.State != health.Maintenance && !m.EffectiveHealth().Checked {
			return false
		}
	}
	return true
}

// awaits reports whether the pool refuses requests only because its active server is being chosen, confirmed or checked for the first time, which is no incident.
func (v *view) awaits() bool {
	a := v.active
	return a != nil && (a.right == Pending || a.hopeful && (a.Agreed == "" || a.Best == ""))
}

// Warning returns a warning for operators if the pool is not served by primary
// servers or has had to leave its zone, and an empty string otherwise.
func (p *Pool) Warning() string {
	v := p.view.Load()
	switch a := v.active; v.choice.Tier {
	case balance.Primary:
		if v.weakZone {
			return fmt.Sprintf("less than half of zone %s is available: using the servers of all zones", v.zone)
		}
	case balance.Backup:
		if n := len(v.choice.Active); n > 1 {
			return fmt.Sprintf("no primary server is usable: %d backups get the traffic", n)
		}
		return fmt.Sprintf("no primary server is usable: backup %s gets the traffic", v.members[v.choice.Active[0]].Name)
	case balance.FailOpen:
		if v.settled() && a != nil {
			return "no server is healthy: failing open to the active server " + a.Own
		}
		if v.settled() {
			return fmt.Sprintf("no server is healthy: failing open to all %d", len(v.choice.Active)+len(v.choice.Remote))
		}
	case balance.None:
		return v.refusal()
	}
	return ""
}

const noServerUsable = "no server is usable: requests are refused"

// refusal says why the pool has no server for new requests.
func (v *view) refusal() string {
	if v.active != nil {
		return v.active.refusal()
	}
	return noServerUsable
}

// Displaced returns the servers whose connections have to end now, since another server has the work. These are
// the backups, or with balance.ActivePassive all but the active server, even removed ones. Do not write to the slice.
func (p *Pool) Displaced() []*Server { return p.view.Load().displaced }

func (v *view) displaces(m *Member) bool {
	switch {
	case !v.cutBackups:
		return false
	case v.active != nil:
		return v.active.displaces(m.Server, v.members, false)
	}
	return m.Backup && v.choice.Tier == balance.Primary
}

// say logs the present tier, once after each change.
func (p *planner) say(v *view) {
	tier := v.choice.Tier
	if tier == p.said || tier == balance.FailOpen && !v.settled() || v.awaits() {
		return
	}
	first := p.said == ""
	p.said = tier
	switch tier {
	case balance.Primary:
		if !first {
			p.log.Info("pool is served by its primary servers again", "servers", len(v.choice.Active))
		}
	case balance.Backup:
		p.log.Warn("no primary server is usable: backup takes over", "server", v.members[v.choice.Active[0]].Name)
	case balance.FailOpen:
		if v.active != nil {
			p.log.Error("no server is healthy: failing open to the active one", "server", v.active.Own)
			return
		}
		p.log.Error("no server is healthy: failing open to all of them", "servers", len(v.choice.Active))
	case balance.None:
		if v.active != nil && v.active.Best != "" {
			p.log.Warn("the pool has no active server on this node", "reason", v.refusal())
			return
		}
		p.log.Error(noServerUsable, "servers", len(v.members))
	}
}
