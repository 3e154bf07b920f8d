package announce

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/proxy/backend"
)

// The nodes compare their pools one by one. A node leaves a VIP to another one that has usable servers in all pools in which
// this one has some, and in at least one more. So a pool that is down everywhere counts for nobody, no pool loses its last
// node, and two nodes never leave a VIP to each other. The VIPs of a group are compared together, since they move together.

// Needs has what the VIPs of a configuration need of their pools.
type Needs struct {
	vips     map[string][]member.Need // A VIP has those of its whole group.
	all      []member.Need            // each need once
	sole     map[string]string        // see SoleOwners
	owners   map[string]string        // by pool
	Connects map[string]bool          // the pools whose servers get TCP connections at their own addresses
	NATted   map[string]string        // those without a health check that the kernel forwards to, by listener
}

// NeedsOf returns the needs of a state.
func NeedsOf(d *fsm.Desired) Needs {
	c := &d.Snapshot.Config
	n := Needs{vips: make(map[string][]member.Need, len(c.VIPs)), Connects: map[string]bool{}, NATted: map[string]string{}}
	if n.sole = SoleOwners(c); len(c.Owners) > 0 {
		n.owners = make(map[string]string, len(c.Pools))
		for i := range c.Pools {
			n.owners[c.Pools[i].Name] = c.Pools[i].Owner
		}
	}
	vips := make(map[string]*config.VIP, len(c.VIPs))
	for i := range c.VIPs {
		vips[c.VIPs[i].Name] = &c.VIPs[i]
	}
	units, index := map[unit][]member.Need{}, c.Index()
	for i := range c.Listeners {
		l := &c.Listeners[i]
		v := vips[l.VIP]
		if v == nil {
			continue
		}
		connects := l.Protocol != config.ProtocolUDP && (!l.InKernel() || cmp.Or(l.Forward.Mode, config.ForwardNAT) == config.ForwardNAT)
		for _, pool := range l.Pools() {
			if n.counts(v.Name, n.owners[pool]) {
				units[unitOf(v)] = append(units[unitOf(v)], member.Need{Pool: pool}, member.Need{Pool: pool, MinHealthy: v.MinHealthy})
			}
			n.Connects[pool] = n.Connects[pool] || connects
		}
		if !connects || !l.InKernel() {
			continue
		}
		if p := index.Pool(l.Pool); p != nil && p.HealthCheck == nil {
			n.NATted[l.Name] = l.Pool
		}
	}
	for u, list := range units {
		units[u] = distinct(list)
		n.all = append(n.all, units[u]...)
	}
	n.all = distinct(n.all)
	for name, v := range vips {
		n.vips[name] = units[unitOf(v)]
	}
	return n
}

func distinct(list []member.Need) []member.Need {
	slices.SortFunc(list, func(a, b member.Need) int {
		return cmp.Or(cmp.Compare(a.Pool, b.Pool), cmp.Compare(a.MinHealthy, b.MinHealthy))
	})
	return slices.Compact(list)
}

// shortage is what this node's pools lack at one moment.
type shortage struct {
	missed map[member.Need]bool
	told   member.Shortfalls // It also has the needs of pools whose first checks still run: no node may count on these.
}

func shortageOf(all []member.Need, pools map[string]*backend.PoolStatus, supplies map[string]backend.Supply) (s shortage) {
	for _, need := range all {
		p := pools[need.Pool]
		if p == nil || p.Healthy >= need.MinHealthy && supplies[need.Pool] != backend.Empty {
			continue
		}
		s.told.Add(need)
		if !p.Checked {
			continue
		}
		if s.missed == nil {
			s.missed = map[member.Need]bool{}
		}
		s.missed[need] = true
	}
	return s
}

// misses reports whether one of these needs is not met.
func (s *shortage) misses(needs []member.Need) bool {
	return len(s.missed) > 0 && slices.ContainsFunc(needs, func(n member.Need) bool { return s.missed[n] })
}

// compare returns the needs that another node meets and this one does not, and whether that node fails one that this one
// meets. This node's own filter stands for what it meets, so that both nodes see the same false positives.
func (s *shortage) compare(other member.Meta, v config.VIP, needs []member.Need) (gains []member.Need, loses bool) {
	theirs := other.Shortfalls
	if theirs == nil && v.MinHealthy > 0 {
		theirs = new(member.Shortfalls) // The previous release calls itself well only if it meets min_healthy.
	}
	if theirs == nil || *theirs == s.told {
		return nil, false
	}
	for _, need := range needs {
		switch lacks := theirs.Has(need); {
		case lacks && !s.told.Has(need):
			return nil, true
		case !lacks && s.missed[need]:
			gains = append(gains, need)
		}
	}
	return gains, false
}

// HearingPatience is how long a node that lacks servers, or may lack changes, waits for the others' heartbeats after its start, before it announces a VIP.
const HearingPatience = 2 * time.Second

// ReturnPatience is how long it waits after it had lost its routers too. When a node's link returns, BGP is up within a
// fraction of a second, long before heartbeats and health checks, and the node would take itself for the last one.
const ReturnPatience = 5 * time.Second

// weighOthers adds to an observation what the other nodes could do for the VIP. well reports whether a node serves it without a
// fault, apart from its pools and its firewall. was is the gate so far, which decides for these addresses.
func (d *Decider) weighOthers(
	o *Observation, v config.VIP, addresses []netip.Addr, s *snapshot, was Gate, now time.Time, well func(member.Meta) bool,
) {
	needs := s.Needs.vips[v.Name]
	o.Lacks = s.shortage.misses(needs) || o.Blocked
	if len(s.Others) == 0 && !s.OnlyMember {
		o.CutOff = o.Lacks && !o.Unrouted && now.Before(d.cutOff.Add(ReturnPatience))
		o.Unheard = o.CutOff || o.Lacks && s.expectsOthers(v, now)
		o.Restarted = d.absence.restarted.Load() && s.expectsOthers(v, now)
	}
	for _, m := range s.Others {
		if !well(m) {
			continue
		}
		gains, loses := s.shortage.compare(m, v, needs)
		ports, closes := s.comparePorts(m, v, addresses)
		gains = append(gains, ports...)
		if closes || loses {
			gains, loses = nil, true
		}
		// If this node serves nothing, any other one is better.
		o.OthersWell = o.OthersWell || !loses || o.Owed > 0 || !o.Partly
		if !loses && d.absence.missedChangesOf(m, s.Revision) {
			o.Ahead = m.Name
		}
		if !was.yields() {
			gains = s.comparable(m, gains)
		}
		if len(gains) == 0 || o.Better != "" {
			continue
		}
		o.Better = m.Name
		if o.Admitted = slices.ContainsFunc(gains, isPortNeed); o.Admitted {
			o.Lag = firewallLag
			gains = slices.DeleteFunc(gains, isPortNeed)
		}
		for _, need := range gains {
			if need.MinHealthy == 0 {
				o.Empty = append(o.Empty, need.Pool)
			}
		}
		if was.Open && was.yieldAt.IsZero() {
			for _, need := range gains {
				o.Lag = max(o.Lag, s.Lag(need.Pool))
			}
		}
	}
}

// comparable returns those needs for which another node can be compared with this one. A node with an older configuration
// may not know a pool. A canary has to show its faults on its own share of the traffic, but an owner's canary must not
// take the failover away from the pools of others.
func (s *snapshot) comparable(m member.Meta, needs []member.Need) []member.Need {
	tried := func(owner string) bool {
		node, ok := s.Canaries[owner]
		return ok && (node == m.Name || node == s.Self)
	}
	if tried(config.Platform) || m.AppliedVersion < s.Running.Snapshot.Version {
		return nil
	}
	if len(s.Canaries) == 0 || len(needs) == 0 {
		return needs
	}
	index := s.Running.Snapshot.Config.Index()
	return slices.DeleteFunc(needs, func(n member.Need) bool { return tried(index.OwnerOf("pool", n.Pool)) })
}

// expectsOthers reports whether the heartbeats of other nodes may be missing only because this process has just started, or
// takes part in an upgrade.
func (s *snapshot) expectsOthers(v config.VIP, now time.Time) bool {
	if s.TakingOver && slices.Contains(s.Inherited, v.Name) {
		return false
	}
	return now.Before(s.Started.Add(HearingPatience)) || now.Before(s.ProbeFrom)
}
