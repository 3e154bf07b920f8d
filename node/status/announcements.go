package status

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/memo"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/node/uplink"
	"github.com/pharos-lb/pharos/vip/owner"
)

// announcement is the state of one address of a VIP towards one neighbor of this node.
type announcement struct {
	vip, neighbor string
	route         bgp.Route // the route that is or would be announced; if there is none, only its prefix
	rank          string
	announced     bool // the router has the route
	// reasons say why the route is not announced, or will soon be withdrawn. The slice is empty if the route is announced. Other
	// announcements may share the slice.
	reasons []announce.Reason
}

// peering is what all announcements to one neighbor have in common.
type peering struct {
	config.Neighbor
	routes    map[netip.Prefix]*bgp.Route // those that the speaker was handed
	session   bgp.SessionStatus
	announced map[netip.Prefix]bool
	down      []announce.Reason // These say why the session is not established. There are none if it is.
}

// peerings returns those of the neighbors that list this node.
func peerings(c config.Config, self nodefile.Config, handed *bgp.State, sessions []bgp.SessionStatus) []*peering {
	var all []*peering
	named := make(map[string]*peering, len(c.Neighbors))
	for n := range c.NeighborsOf(self.Name) {
		named[n.Name] = &peering{Neighbor: n, down: []announce.Reason{{Code: announce.ReasonSessionDown, Message: "there is no BGP session with this neighbor yet"}}}
		all = append(all, named[n.Name])
	}
	for _, s := range sessions {
		if p := named[s.Neighbor]; p != nil {
			p.see(s)
		}
	}
	if handed == nil {
		return all
	}
	indexes := memo.PerList[bgp.Route, map[netip.Prefix]*bgp.Route]{}
	for _, n := range handed.Neighbors {
		if p := named[n.Name]; p != nil {
			p.routes = indexes.Of(n.Routes, byPrefix)
		}
	}
	return all
}

func byPrefix(routes []bgp.Route) map[netip.Prefix]*bgp.Route {
	index := make(map[netip.Prefix]*bgp.Route, len(routes))
	for i := range routes {
		index[routes[i].Prefix] = &routes[i]
	}
	return index
}

// see takes up the state of the BGP session.
func (p *peering) see(s bgp.SessionStatus) {
	p.session, p.down = s, nil
	if !s.Established {
		message := fmt.Sprintf("the BGP session is down (%s)", s.State)
		if s.LastError != "" {
			message += ": " + s.LastError
		}
		p.down = []announce.Reason{{Code: announce.ReasonSessionDown, Message: message, Since: s.Since}}
		return
	}
	p.announced = make(map[netip.Prefix]bool, len(s.Announced))
	for _, prefix := range s.Announced {
		p.announced[prefix] = true
	}
}

// announcements returns the state of each address of each VIP towards each neighbor that
// lists this node: whether it is announced, and if not, why. handed is the state that the
// speaker was last given. It is nil if the speaker has none, or refused it. There may be 40,000,
// so they are made one at a time.
func announcements(c config.Config, self nodefile.Config, gate func(vip string, a netip.Addr) announce.Gate, handed *bgp.State, sessions []bgp.SessionStatus) iter.Seq[announcement] {
	return func(yield func(announcement) bool) {
		to := peerings(c, self, handed, sessions)
		for _, v := range c.VIPs {
			if v.Mode != config.ModeBGP {
				continue
			}
			ranks := make([]string, len(v.Addresses))
			for i, a := range v.Addresses {
				ranks[i] = rankName(&v, gate(v.Name, a))
			}
			for _, p := range to {
				for i, a := range v.Addresses {
					one := announcement{vip: v.Name, neighbor: p.Name}
					if r := p.routes[plan.PrefixOf(a)]; r != nil {
						one.route, one.rank = *r, ranks[i]
					} else {
						one.route, one.reasons = withheld(p.Neighbor, v, self, a, gate)
					}
					one.see(p)
					if !yield(one) {
						return
					}
				}
			}
		}
	}
}

// withOwn appends the announcements of the node's own addresses, which belong to no VIP.
func withOwn(vips iter.Seq[announcement], own *uplink.Peering, self nodefile.Config, sessions []bgp.SessionStatus) iter.Seq[announcement] {
	if own == nil {
		return vips
	}
	return func(yield func(announcement) bool) {
		for a := range vips {
			if !yield(a) {
				return
			}
		}
		for _, p := range peerings(own.In(config.Config{}), self, nil, sessions) {
			for _, r := range own.Routes[p.Name] {
				one := announcement{neighbor: p.Name, route: r}
				if one.see(p); !yield(one) {
					return
				}
			}
		}
	}
}

// withheld returns a route that the speaker was not handed, and the reasons for that.
func withheld(n config.Neighbor, v config.VIP, self nodefile.Config, a netip.Addr, gate func(vip string, a netip.Addr) announce.Gate) (bgp.Route, []announce.Reason) {
	route, refused, err := plan.RouteTo(n, v, self, a)
	route.Prefix = plan.PrefixOf(a)
	switch {
	case err != nil:
		return route, []announce.Reason{{Code: announce.ReasonInvalid, Message: err.Error()}}
	case refused != nil:
		return route, []announce.Reason{*refused}
	}
	return route, slices.Clip(gate(v.Name, a).Reasons)
}

// see adds the state of the BGP session: whether the router has the route, and if there is no
// other reason, why it does not.
func (a *announcement) see(p *peering) {
	s := &p.session
	a.announced = p.announced[a.route.Prefix]
	wanted := len(a.reasons) == 0
	add := func(code announce.ReasonCode, message string) {
		a.reasons = append(a.reasons, announce.Reason{Code: code, Message: message, Since: s.Since})
	}
	switch {
	case a.announced && !wanted:
		add(announce.ReasonWithdrawing, "the withdrawal has not been sent to the router yet")
	case a.announced || !wanted:
	case p.down != nil:
		a.reasons = p.down
	case slices.Contains(s.Unspoken, a.route.Prefix) && s.OtherFamily != "":
		add(announce.ReasonOtherSession, fmt.Sprintf("the router uses the session %s for this address family", s.OtherFamily))
	case slices.Contains(s.Unspoken, a.route.Prefix):
		add(announce.ReasonFamily, "the router did not negotiate this address family: enable it on the router")
	default:
		add(announce.ReasonPending, "the BGP session is up, but the UPDATE has not been sent yet")
	}
}

// describeRouting converts a node's BGP sessions and announcements for the API. If brief is true,
// the announcements have no attributes, and all use one message: there may be 40,000 of them.
func describeRouting(v *reconcile.View, self nodefile.Config, sessions []bgp.SessionStatus, brief bool) ([]*pharosv1.SessionStatus, iter.Seq[*pharosv1.Announcement]) {
	c := v.Peering.In(v.Config)
	var described []*pharosv1.SessionStatus
	for _, s := range sessions {
		described = append(described, describeSession(s))
	}
	return described, func(yield func(*pharosv1.Announcement) bool) {
		neighbors := make(map[string]*config.Neighbor, len(c.Neighbors))
		for n := range c.NeighborsOf(self.Name) {
			neighbors[n.Name] = &n
		}
		words := wording{reasons: memo.PerList[announce.Reason, []*pharosv1.Reason]{}}
		var out *pharosv1.Announcement
		for a := range withOwn(announcements(c, self, v.Gate, v.Handed, sessions), v.Peering, self, sessions) {
			if out == nil || !brief {
				out = new(pharosv1.Announcement)
			}
			out.Vip, out.Neighbor, out.Prefix = a.vip, a.neighbor, words.prefix.of(a.route.Prefix)
			out.Announced, out.Reasons = a.announced, words.reasons.Of(a.reasons, describeReasons)
			if !brief {
				a.describeAttributes(out, neighbors[a.neighbor], &words)
			}
			if !yield(out) {
				return
			}
		}
	}
}

// wording caches the API's texts that consecutive announcements usually share.
type wording struct {
	reasons memo.PerList[announce.Reason, []*pharosv1.Reason]
	prefix  lastText[netip.Prefix]
	nextHop lastText[netip.Addr]
}

// lastText remembers the text of the last value.
type lastText[T interface {
	comparable
	String() string
}] struct {
	value T
	text  string
}

func (l *lastText[T]) of(value T) string {
	if l.text == "" || l.value != value {
		l.value, l.text = value, value.String()
	}
	return l.text
}

// answered converts for the API the addresses of VIPs in ARP mode that this node answers for,
// or could.
func answered(gate func(vip string, a netip.Addr) announce.Gate, statuses []holder.Status) []*pharosv1.Announcement {
	var out []*pharosv1.Announcement
	for _, s := range statuses {
		for _, a := range s.Addresses {
			one := &pharosv1.Announcement{Vip: s.VIP, Prefix: plan.PrefixOf(a.Address).String(), Interface: cmp.Or(a.Interface, "no interface"), Announced: a.Answered}
			if !a.Answered {
				one.Reasons = describeReasons(gate(s.VIP, a.Address).Reasons)
				if why := a.Unusable(); why != "" && s.Message != why {
					one.Reasons = append(one.Reasons, &pharosv1.Reason{Code: string(owner.CodeLink), Message: why})
				}
				if !s.Held {
					one.Reasons = append(one.Reasons, &pharosv1.Reason{Code: string(s.Code), Message: s.Message, Since: stamp(s.Since)})
				}
			}
			out = append(out, one)
		}
	}
	return out
}

// describeAttributes adds the attributes of an announcement to its message. to is its neighbor.
func (a announcement) describeAttributes(out *pharosv1.Announcement, to *config.Neighbor, words *wording) {
	r := a.route
	if !r.NextHop.IsValid() {
		return
	}
	out.Rank = a.rank
	out.NextHop, out.Med, out.LocalPreference = words.nextHop.of(r.NextHop), r.MED, r.LocalPref
	out.LinkBandwidth = r.Bandwidth
	if r.NextHop.IsUnspecified() {
		out.NextHop = "self" // the session's local address
	}
	for _, c := range r.Communities {
		out.Communities = append(out.Communities, formats.FormatCommunity(c))
	}
	for _, c := range r.LargeCommunities {
		out.LargeCommunities = append(out.LargeCommunities, fmt.Sprintf("%d:%d:%d", c.ASN, c.Function, c.Value))
	}
	if to.ASN != to.LocalASN {
		out.AsPath = slices.Repeat([]uint32{to.LocalASN}, 1+r.Prepend)
	}
}
