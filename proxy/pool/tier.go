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

// Warning returns a warning for operators if the pool is not served by primary
// servers, and an empty string otherwise.
func (p *Pool) Warning() string {
	v := p.view.Load()
	switch a := v.active; v.choice.Tier {
	case balance.Primary:
		if a != nil && a.Agreed != "" && a.Agreed != a.Own {
			return fmt.Sprintf("this node uses %s, but the cluster has agreed on %s: if this lasts, check that the cluster has a leader, and that this node reaches the servers", a.Own, a.Agreed)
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
			return fmt.Sprintf("no server is healthy: failing open to all %d", len(v.choice.Active))
		}
	case balance.None:
		return "no server is usable: requests are refused"
	}
	return ""
}

// Displaced returns the servers whose connections have to end now, since another server has the work. These are
// the backups, or the passive servers with balance.ActivePassive.
func (p *Pool) Displaced() []*Server {
	v := p.view.Load()
	if !v.cutBackups {
		return nil
	}
	var all []*Server
	for i := range v.members {
		if m := &v.members[i]; v.displaces(m) {
			all = append(all, m.Server)
		}
	}
	return all
}

func (v *view) displaces(m *Member) bool {
	switch {
	case !v.cutBackups || v.choice.Tier != balance.Primary:
		return false
	case v.active != nil:
		return m.Name != v.active.Own
	}
	return m.Backup
}

// say logs the present tier, once after each change. The caller holds p.mu.
func (p *Pool) say(v *view) {
	tier := v.choice.Tier
	if tier == p.said || tier == balance.FailOpen && !v.settled() {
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
		p.log.Error("no server is usable: requests are refused", "servers", len(v.members))
	}
}
