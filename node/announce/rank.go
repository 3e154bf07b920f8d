package announce

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
)

// Sites do not talk to each other, so none can know that it is safe to withdraw. A site that cannot serve announces
// with a worse rank instead, and the routers choose. Within a site, all nodes need the same rank, or one of them would
// get all the traffic. So a rank follows from what all nodes lack, which each of them knows from the heartbeats.

// Rank orders the sites that announce an address. Routers prefer the lowest.
type Rank int

// These are the ranks, best first. A VIP without the key site has only RankActive, RankDrained and RankDown.
const (
	RankActive Rank = iota
	RankStandby
	RankDegraded
	RankDegradedStandby
	RankDrained
	RankDown
)

func (r Rank) String() string {
	return [...]string{"active", "standby", "degraded", "degraded standby", "drained", "down"}[r]
}

// health is how much of an address a site serves.
type health int

const (
	intact  health = iota
	partial        // some pool lacks servers on all nodes
	down           // nothing can be served
)

// standing is a site's health as one node announces it. It gets worse at once, and better only after a hold-down.
type standing struct {
	health    health
	holdDown  time.Duration // the last one; the next is twice as long if it comes soon
	lastFault time.Time
	until     time.Time // the end of the hold-down; zero: none runs
}

// step returns the next standing. found is the site's health now, and told the best that another node announces.
func (s standing) step(found, told health, now time.Time) standing {
	if found >= s.health {
		if found > s.health || !s.until.IsZero() {
			s.holdDown = nextHoldDown(s.holdDown, s.lastFault, now)
		}
		if s.health, s.until = found, (time.Time{}); found > intact {
			s.lastFault = now
		}
		return s
	}
	if s.until.IsZero() {
		// With synchronized clocks, a full second is the same moment on all nodes, although they hear the news one by one.
		end := now.Add(max(s.holdDown, HoldDownMin))
		s.until = end.Add(time.Second - time.Duration(end.Nanosecond()))
	}
	switch {
	case !now.Before(s.until):
		s.health, s.until = found, time.Time{}
	case told < s.health: // That node's hold-down was shorter, and it must not stay alone.
		s.health, s.until = max(found, told), time.Time{}
	}
	return s
}

// Heartbeats carry ranks in the filter of shortfalls, under names that no pool can have. A false positive makes a node
// look worse, so the others only keep to their own hold-downs.
var toldDrained = member.Need{Pool: "@site"}

func toldHealth(a netip.Addr, h health) member.Need {
	return member.Need{Pool: "@" + a.String(), MinHealthy: int(h)}
}

// rank sets the rank of an address in BGP mode, after its gate has moved from was to g.
func (d *Decider) rank(g *Gate, was Gate, v config.VIP, a netip.Addr, s *snapshot, now time.Time) {
	var peers []*member.Meta // the other nodes that serve the address
	for i := range s.Others {
		if m := &s.Others[i]; m.Shortfalls != nil && m.WellAt(v.Name, a) {
			peers = append(peers, m)
		}
	}
	found, why := s.siteHealth(*g, v, peers)
	if behind, reason := s.firewallHealth(v, a, peers); behind > found {
		found, why = behind, reason
	}
	told := down
	if g.standing.health > intact || !was.Open {
		for _, m := range peers {
			told = min(told, healthOf(m, a))
		}
	}
	switch {
	case slices.ContainsFunc(s.Others, func(m member.Meta) bool { return m.Shortfalls == nil && m.AppliedVersion > 0 }):
		g.standing = standing{} // The previous release keeps the best rank, and would get all the traffic.
	case !was.Open && len(peers) > 0:
		// The node may not have found out yet what the others know, for example about a pool without a health check.
		g.standing.health, g.standing.until = max(found, told), time.Time{}
		fallthrough
	default:
		g.standing = g.standing.step(found, told, now)
	}
	// A node that is still copying the log may not have reached the site's drain.
	drained := s.SiteDrained || (!was.Open || was.Rank == RankDrained) && slices.ContainsFunc(peers, func(m *member.Meta) bool {
		return m.Revision > s.Revision && m.Shortfalls.Has(toldDrained)
	})
	g.Rank, g.Demotion = rankOf(v.Site, g.standing.health, drained), Reason{}
	switch {
	case g.Rank == RankDrained:
		g.Demotion = Reason{Code: ReasonSiteDrained, Message: "the site is drained: run `pharos undrain --site` to bring it back"}
	case g.Rank < RankDegraded:
	case found < g.standing.health:
		g.Demotion = Reason{Code: ReasonSiteHoldDown, Message: fmt.Sprintf("the site has recovered, and must work for %s before it takes its traffic back", max(g.standing.holdDown, HoldDownMin))}
	default:
		g.Demotion = why
	}
	if g.Demotion.Since = now; g.Demotion.Code == was.Demotion.Code {
		g.Demotion.Since = was.Demotion.Since
	}
	if g.standing.health > intact {
		d.shortfalls.Add(toldHealth(a, g.standing.health))
	}
}

func rankOf(site config.Site, h health, drained bool) Rank {
	r := RankActive
	switch {
	case h == down:
		return RankDown
	case drained:
		return RankDrained
	case h == partial:
		r = RankDegraded
	}
	if site == config.SiteStandby {
		r++
	}
	return r
}

// healthOf returns the health that another node announces for an address.
func healthOf(m *member.Meta, a netip.Addr) health {
	if *m.Shortfalls != (member.Shortfalls{}) {
		for _, h := range []health{down, partial} {
			if m.Shortfalls.Has(toldHealth(a, h)) {
				return h
			}
		}
	}
	return intact
}

// siteHealth returns what this node and its peers can serve of a VIP, and the reason unless that is everything.
func (s *snapshot) siteHealth(g Gate, v config.VIP, peers []*member.Meta) (health, Reason) {
	if g.Open && g.urgent && len(peers) == 0 {
		return down, Reason{Code: ReasonSiteDown, Message: "this node serves nothing at the address, and no other node is known to be healthy"}
	}
	needs := s.Needs.vips[v.Name]
	if !s.shortage.misses(needs) {
		return intact, Reason{}
	}
	var short []string
	serves := false
	for _, need := range needs {
		if s.shortage.missed[need] && !slices.ContainsFunc(peers, func(m *member.Meta) bool { return !m.Shortfalls.Has(need) }) {
			short = append(short, need.Pool)
		} else if need.MinHealthy == 0 {
			// A pool that is new, and still unchecked, must not bring the traffic back.
			serves = serves || s.shortage.missed[need] || !s.shortage.told.Has(need) || g.standing.health < down
		}
	}
	pools := strings.Join(slices.Compact(short), ", ")
	switch {
	case !serves:
		return down, Reason{Code: ReasonSiteDown, Message: fmt.Sprintf("pool %s: no node has a usable server", pools)}
	case len(short) > 0 && v.Site != "":
		return partial, Reason{Code: ReasonSiteDegraded, Message: fmt.Sprintf("pool %s: no node has enough usable servers", pools)}
	}
	return intact, Reason{}
}

// Ranks returns the ranks of the open addresses that do not have the best one. It is nil if there are none.
func (d *Decider) Ranks() (ranks map[netip.Addr]Rank) {
	for a, g := range d.current.addresses {
		if g.Open && g.Rank != RankActive {
			if ranks == nil {
				ranks = map[netip.Addr]Rank{}
			}
			ranks[a] = g.Rank
		}
	}
	return ranks
}
