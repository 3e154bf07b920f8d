package rollout

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
)

// groups is the number of groups in which the nodes change their sessions.
const groups = 3

// peer is what is known of another node that was alive at some time since the change.
type peer struct {
	phase member.Phase
	risk  member.Risk
	at    time.Time // of the last step at which it was alive
	late  bool      // It has not reported on these settings.
	well  time.Time // when a node that sends no reports last announced a VIP
}

// hear updates what is known of the other nodes.
func (m *Machine) hear(v *view) {
	if m.seen == nil {
		m.seen = map[string]peer{}
	}
	for _, o := range v.Others {
		p := peer{at: v.now}
		switch r := o.Rollout; r.Settings {
		case v.Settings:
			p.phase, p.risk = r.Phase, r.Risk
		case 0:
			p = guess(o, m.seen[o.Name].well, v)
		default:
			p.late = true
		}
		m.seen[o.Name] = p
		if o.Name == m.FailedOn && !p.late && p.phase <= member.Proven {
			m.FailedOn = ""
		}
	}
	for name, p := range m.seen {
		switch away := v.now.Sub(p.at); {
		case away >= patience:
			delete(m.seen, name)
		case away > 0 && (p.late || p.phase == member.Waiting):
			// A node that is reachable only through its own announcements vanishes while it tries.
			m.seen[name] = peer{phase: member.Trying, risk: p.risk, at: p.at}
		case p.phase == member.Failed && (m.FailedOn == "" || name < m.FailedOn):
			m.FailedOn = name
		}
	}
}

// guess derives the phase of a node that sends no reports. Such a node applies a change within seconds, whatever the others do.
func guess(o member.Meta, lastWell time.Time, v *view) peer {
	well := slices.ContainsFunc(v.Wanted.VIPs, func(vip config.VIP) bool { return vip.Mode == config.ModeBGP && o.Well(vip.Name) })
	applied := o.AppliedVersion >= v.Version
	p := peer{at: v.now, risk: member.SharedVIPs, well: lastWell}
	if well {
		p.well = v.now
	}
	switch {
	case p.well.IsZero() || o.Draining || len(neighborsOf(v.Wanted, o.Name)) == 0:
	case !applied:
		p.phase = member.Waiting
	case well:
		p.phase = member.Proven
	case v.now.Sub(p.well) < limit:
		p.phase = member.Trying
	default:
		p.phase = member.Failed
	}
	return p
}

// turn is the place of this node among those whose sessions change.
type turn struct {
	first  bool            // The node is in the first group.
	due    bool            // The node may try now.
	busy   bool            // Another node is trying.
	proven int             // the number of other nodes on which the settings work
	shaky  map[string]bool // the other nodes that may lose their sessions while this one has none
}

// turn orders the nodes by risk and name, and deals them into the groups. All nodes derive that from the same heartbeats.
func (m *Machine) turn(v *view) turn {
	risk := func(name string) member.Risk {
		if name == v.self.Name {
			return m.Risk
		}
		return m.seen[name].risk
	}
	t := turn{due: m.FailedOn == "", shaky: map[string]bool{}}
	unheard := func(name string) bool { _, is := m.seen[name]; return !is && name != v.self.Name }
	if v.now.Sub(m.started) < limit && (v.Members == nil || slices.ContainsFunc(v.Members, unheard)) {
		t.due = false // A process that has just started cannot tell yet which members are down.
	}
	order := []string{v.self.Name}
	for name, p := range m.seen {
		if p.late && v.now.Sub(m.began) < grace {
			t.due = false
		} else if p.phase != member.Unaffected {
			order = append(order, name)
		}
	}
	slices.SortFunc(order, func(a, b string) int { return cmp.Or(cmp.Compare(risk(a), risk(b)), cmp.Compare(a, b)) })
	group := func(i int) int {
		if risk(order[i]) == member.OnlyCarrier {
			return min(i, groups-1)
		}
		return i % groups
	}
	own := group(slices.Index(order, v.self.Name))
	t.first = own == 0
	for i, name := range order {
		switch phase := m.seen[name].phase; {
		case name == v.self.Name:
		case phase == member.Proven:
			t.proven++
		default:
			t.busy = t.busy || phase == member.Trying
			t.shaky[name] = group(i) == own || phase == member.Trying
			if group(i) < own || group(i) > own && phase == member.Trying {
				t.due = false
			}
		}
	}
	if v.Canary {
		t.first, t.due = true, true
	}
	return t
}

// covered reports whether other nodes, apart from the shaky ones, serve all these addresses.
func (v *view) covered(addresses []netip.Addr, shaky map[string]bool) bool {
	for _, a := range addresses {
		vip := v.vip(a)
		if vip != nil && !slices.ContainsFunc(v.Others, func(o member.Meta) bool { return !shaky[o.Name] && o.WellAt(vip.Name, a) }) {
			return false
		}
	}
	return true
}

// underWay reports whether sessions are still being changed on any node, and nothing has failed.
func (m *Machine) underWay() bool {
	highest := m.report().Phase
	for _, p := range m.seen {
		highest = max(highest, p.phase)
	}
	return m.FailedOn == "" && (highest == member.Waiting || highest == member.Trying)
}
