package announce

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/probe"
	"github.com/pharos-lb/pharos/proxy/backend"
)

// moveApart updates the gate of each address of a VIP, and returns the gate of the whole VIP.
func (d *Decider) moveApart(v config.VIP, s *snapshot, into map[netip.Addr]Gate, now time.Time) Gate {
	shared := s.observeVIP(v)
	for _, a := range v.Addresses {
		o := s.observeAddress(shared, v, a)
		well := func(m member.Meta) bool { return m.WellAt(v.Name, a) }
		d.weighOthers(&o, v, []netip.Addr{a}, s, d.alone.addresses[a], now, well)
		o.SteeringPending = s.steeringPending(now, o.OthersWell)
		g := d.alone.addresses[a].Step(o, now)
		d.rank(&g, d.alone.addresses[a], v, a, s, now)
		into[a] = g
	}
	return sum(d.alone.vips[v.Name], v.Addresses, into, now)
}

// sum returns the gate of a VIP whose addresses have gates of their own. It is open if at
// least one of them is open. The reasons for which the others are closed are then listed as
// overruled.
func sum(was Gate, addresses []netip.Addr, gates map[netip.Addr]Gate, now time.Time) Gate {
	is := Gate{Open: slices.ContainsFunc(addresses, func(a netip.Addr) bool { return gates[a].Open }), Since: was.Since}
	if is.Open != was.Open || was.Since.IsZero() {
		is.Since = now
	}
	add := func(to *[]Reason, reason Reason) {
		if !slices.ContainsFunc(*to, func(r Reason) bool { return r.Code == reason.Code && r.Message == reason.Message }) {
			*to = append(*to, reason)
		}
	}
	for _, a := range addresses {
		g := gates[a]
		if g.Open && g.Rank > is.Rank {
			is.Rank, is.Demotion = g.Rank, g.Demotion
		}
		for _, reason := range g.Overruled {
			add(&is.Overruled, reason)
		}
		for _, reason := range g.Reasons {
			if is.Open {
				reason.Message = fmt.Sprintf("%s is not announced: %s", a, reason.Message)
				add(&is.Overruled, reason)
			} else {
				add(&is.Reasons, reason)
			}
		}
	}
	return is
}

// moveTogether updates the single gate of a VIP in ARP mode. If the node holds the VIP but
// cannot serve one of its addresses, it does not answer for that address.
func (d *Decider) moveTogether(v config.VIP, s *snapshot, into map[netip.Addr]Gate, now time.Time) Gate {
	shared := s.observeVIP(v)
	links := LinkTroubles(v, s.Links)
	whole := shared
	var working, broken []netip.Addr
	each := make([]Observation, 0, len(v.Addresses))
	for _, a := range v.Addresses {
		o := s.observeAddress(shared, v, a)
		o.Link = links[a]
		each = append(each, o)
		whole.join(o)
		if o.sound() {
			working = append(working, a)
		} else {
			broken = append(broken, a)
		}
	}
	impaired := shared.impaired() || s.shortage.misses(s.Needs.vips[v.Name])
	d.weighOthers(&whole, v, v.Addresses, s, d.alone.vips[v.Name], now, func(m member.Meta) bool {
		return servesBetter(m, v.Name, working, broken, impaired) && d.servesRest(m, v, s)
	})
	whole.SteeringPending = s.steeringPending(now, whole.OthersWell)
	is := d.alone.vips[v.Name].Step(whole, now)
	for i, a := range v.Addresses {
		one := is
		if is.Open {
			was, o := d.alone.addresses[a], each[i]
			found := was.aged(o.causes(true).all(), now)
			one.Open, one.Reasons, one.Overruled = o.AddressError == "" && o.Link == "", nil, nil
			if one.Open {
				one.Overruled = found
			} else {
				one.Reasons = found
			}
		}
		into[a] = one
	}
	return is
}

// join adds the observation of one address to the observation of the whole VIP.
func (o *Observation) join(a Observation) {
	text := func(to *string, s string) {
		if *to != "" && s != "" {
			*to += "; "
		}
		*to += s
	}
	list := func(to *[]string, all []string) {
		for _, s := range all {
			if !slices.Contains(*to, s) {
				*to = append(*to, s)
			}
		}
	}
	text(&o.AddressError, a.AddressError)
	text(&o.Link, a.Link)
	list(&o.NotAccepting, a.NotAccepting)
	list(&o.NotForwarded, a.NotForwarded)
	list(&o.Awaited, a.Awaited)
	list(&o.Unproven, a.Unproven)
	list(&o.Fallen, a.Fallen)
	list(&o.Failed, a.Failed)
	list(&o.Refused, a.Refused)
	list(&o.Restricted, a.Restricted)
	list(&o.Unused, a.Unused)
	o.Blocked = o.Blocked || a.Blocked
	o.FirewallPending = o.FirewallPending || a.FirewallPending
	o.Standalone, o.Untested = o.Standalone || a.Standalone, o.Untested || a.Untested
	o.Listeners = max(o.Listeners, a.Listeners)
	o.Partly = o.Partly || a.Partly && a.Link == ""
}

// sound reports whether the data plane of an address works without faults.
func (o Observation) sound() bool {
	return o.AddressError == "" && o.Link == "" && len(o.NotAccepting)+len(o.NotForwarded)+len(o.Fallen)+len(o.Failed) == 0
}

// impaired reports whether the node has a fault that concerns all addresses.
func (o Observation) impaired() bool {
	return o.Owed > 0 || o.Disk != "" || o.Descriptors != ""
}

// servesBetter reports whether another node would serve a VIP better than this one. This node
// serves the addresses in working well, and those in broken badly or not at all. The other node is
// better if it serves all addresses in working and, unless broken is empty, at least one in broken.
// impaired means that this node has a fault that concerns all addresses: then it is enough that
// the other node serves those in working.
func servesBetter(m member.Meta, vip string, working, broken []netip.Addr, impaired bool) bool {
	well := func(a netip.Addr) bool { return m.WellAt(vip, a) }
	if slices.ContainsFunc(working, func(a netip.Addr) bool { return !well(a) }) {
		return false
	}
	return len(broken) == 0 || impaired && len(working) > 0 || slices.ContainsFunc(broken, well)
}

// LinkTroubles returns the addresses of a VIP that this node cannot answer for on their link,
// each with the reason. It returns nil if that is so for all addresses of the VIP: then
// package holder gives up the VIP at once. It does not do so if the VIP is in a group, of which the
// node may serve another one.
func LinkTroubles(v config.VIP, links []holder.Status) map[netip.Addr]string {
	i := holder.Find(links, v.Name)
	if i < 0 {
		return nil
	}
	troubles := make(map[netip.Addr]string)
	for _, a := range links[i].Addresses {
		if why := a.Unusable(); why != "" {
			troubles[a.Address] = fmt.Sprintf("%s cannot be served: %s", a.Address, why)
		}
	}
	if len(troubles) == len(links[i].Addresses) && v.Group == "" {
		return nil
	}
	return troubles
}

// observeVIP collects the observations that concern all addresses of a VIP.
func (s *snapshot) observeVIP(v config.VIP) Observation {
	o := Observation{
		Applied: true, Stopping: s.Stopping, Draining: s.Draining,
		MinHealthy: v.MinHealthy, Unrouted: v.Mode == config.ModeARP, NotSelected: !v.SelectsNode(s.Self),
		Owed: s.Probes.Owed, Disk: s.Probes.Disk, Descriptors: s.Probes.Descriptors, FailOpen: v.FailOpen == nil || *v.FailOpen,
	}
	listed := map[string]bool{}
	for _, l := range s.listeners[v.Name] {
		for _, name := range l.Pools() {
			switch p := s.pools[name]; {
			case p == nil || listed[name]:
			case (s.Needs.counts(v.Name, s.Needs.owners[name]) || s.starting && !p.Checked) && o.see(p):
				listed[name] = true
			}
		}
	}
	return o
}

// see adds a pool to the observation if it is unchecked or lacks servers, and reports whether it has done so.
func (o *Observation) see(p *backend.PoolStatus) bool {
	switch {
	case !p.Checked:
		o.Unchecked = append(o.Unchecked, p.Name)
	case p.Healthy < o.MinHealthy:
		o.Short = append(o.Short, p.Name)
	default:
		return false
	}
	return true
}

// observeAddress adds the observations that concern one address. In an upgrade, the new
// process cannot probe while the old one still accepts connections. Until then no address
// counts as unproven, since the old process would not hand over one that does not work.
func (s *snapshot) observeAddress(o Observation, v config.VIP, a netip.Addr) Observation {
	o.AddressError = s.AddressErrors[a]
	served := 0
	for _, l := range s.listeners[v.Name] {
		o.Listeners++
		if !s.Needs.counts(v.Name, l.Owner) {
			served++
			continue
		}
		if !s.accepts(&o, l, a) {
			continue
		}
		at := func() string { return fmt.Sprintf("listener %s at %s", l.Name, netip.AddrPortFrom(a, l.Port)) }
		verdict, probed := s.Probes.Targets[probe.Key{Listener: l.Name, Address: netip.AddrPortFrom(a, l.Port)}]
		switch {
		case verdict.Fallen:
			o.Fallen = append(o.Fallen, at()+": "+verdict.Why)
			continue
		case probed && !verdict.Proven && s.ProbeFrom.IsZero():
			o.Unproven = append(o.Unproven, at())
		}
		served++
	}
	s.seeFirewall(&o, v, a)
	o.seeService(v, a, s.Checks, !s.ProbeFrom.IsZero() && slices.Contains(s.Inherited, v.Name))
	o.Partly = o.AddressError == "" && len(o.Failed) == 0 && (served > 0 || o.Listeners == 0 && o.Standalone)
	if !o.Unrouted {
		o.NextHops = s.NextHops(v, a)
	}
	return o
}

// accepts reports whether the proxy or the kernel handles the traffic to a listener at an
// address, and adds to the observation if neither does.
func (s *snapshot) accepts(o *Observation, l *config.Listener, a netip.Addr) bool {
	accepts, served := s.accepting[l.Name]
	if l.Dataplane == config.DataplaneKernel && !served {
		why, pending := s.NotForwarded(l.Name, a)
		if why != "" {
			o.NotForwarded = append(o.NotForwarded, l.Name+": "+why)
		} else if pending {
			o.Awaited = append(o.Awaited, l.Name)
		}
		return why == ""
	}
	if !accepts {
		o.NotAccepting = append(o.NotAccepting, l.Name)
	}
	return accepts
}

// CheckKey names a service by the VIP and the address at which clients reach it.
type CheckKey struct {
	VIP     string
	Address netip.Addr
}

// CheckResult is what is known about a service.
type CheckResult struct {
	Unknown bool   // no check has passed yet, and too few have failed
	Failure string // This says why the service counts as failed. It is empty if it does not.
}

// seeService adds the state of a VIP's own check to the observation of an address. inherited means
// that the service passed its check in the old process of an upgrade.
func (o *Observation) seeService(v config.VIP, a netip.Addr, known map[CheckKey]CheckResult, inherited bool) {
	o.Standalone = v.ForOtherServices()
	if v.Check == nil {
		return
	}
	is := known[CheckKey{VIP: v.Name, Address: a}]
	if is.Failure != "" {
		o.Failed = append(o.Failed, a.String()+": "+is.Failure)
	}
	o.Untested = is.Unknown && !inherited
	o.Optional = v.FailOpen != nil && *v.FailOpen
}

// These constants set how long after the start of the process a closed gate waits for
// steering to know the other nodes. Until then, this node cannot pass on packets that a
// router sends to it instead of another node, and those connections are reset. If another
// node serves the VIP meanwhile, the gate can wait longer: on a busy machine the kernel takes
// seconds to check the program, and a new node first has to learn the configuration. After
// that time, the node announces the VIP even if steering does not work. In an upgrade the
// gate does not wait, since the old process steers.
const (
	steeringPatience       = 2 * time.Second
	steeringPatienceBeside = 30 * time.Second
)

// steeringPending reports whether a closed gate must wait for steering.
func (s *snapshot) steeringPending(now time.Time, othersWell bool) bool {
	patience := steeringPatience
	if othersWell {
		patience = steeringPatienceBeside
	}
	return s.SteeringStarts && !s.TakingOver && now.Sub(s.Started) < patience
}

// Carriers returns the numbers of the established sessions on which each address is announced.
func Carriers(sessions []bgp.SessionStatus) map[netip.Addr][]int {
	carriers := make(map[netip.Addr][]int)
	for i, s := range sessions {
		if !s.Established {
			continue
		}
		for _, p := range s.Announced {
			carriers[p.Addr()] = append(carriers[p.Addr()], i)
		}
	}
	return carriers
}
