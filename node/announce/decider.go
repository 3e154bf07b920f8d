// Package announce decides whether this node announces each address of each VIP, and gives typed reasons if it does not.
// A Gate decides for one address, and a Decider for all of a node. Both take observations and the time, and do no I/O.
package announce

import (
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/probe"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
)

// Facts is what the node has observed at one moment. All gates are judged by the same facts.
type Facts struct {
	Self     string            // the node's name
	Started  time.Time         // when this process began to apply configurations
	Running  *fsm.Desired      // the state that the node runs
	Needs    Needs             // those of Running
	Revision uint64            // the newest revision that the node has received
	Canaries map[string]string // the node that runs a trial alone, by owner

	Stopping, Draining bool
	SiteDrained        bool

	TakingOver bool      // during an upgrade: the old process still accepts connections
	Inherited  []string  // the VIPs that the old process announced
	ProbeFrom  time.Time // when probing may continue after an upgrade; zero: it was never paused

	AddressErrors  map[netip.Addr]string // why an address is not on the loopback interface
	Proxy          proxy.Status          // The servers of the pools are not needed.
	Supplies       map[string]backend.Supply
	Probes         probe.State
	Checks         map[CheckKey]CheckResult // the VIPs' own checks
	Links          []holder.Status
	SteeringStarts bool // steering is on, but does not know the other nodes yet

	Others     []member.Meta // heartbeat data of the other members that are alive
	OnlyMember bool          // the cluster is known to have no other voting member

	// These facts are expensive or rarely needed, so they are read on demand.
	Sessions func() []bgp.SessionStatus
	Lag      func(pool string) time.Duration      // see Observation.Lag
	NextHops func(v config.VIP, a netip.Addr) int // see Observation.NextHops
	// NotForwarded returns why the kernel does not forward a listener at an address. It is empty if the kernel does, or is
	// about to, which pending tells.
	NotForwarded func(listener string, at netip.Addr) (why string, pending bool)
}

// snapshot is Facts with the indexes that one step needs.
type snapshot struct {
	*Facts
	listeners map[string][]*config.Listener  // by VIP
	accepting map[string]bool                // by listener; only listeners that the proxy serves
	pools     map[string]*backend.PoolStatus // by name
	shortage  shortage
	starting  bool // see ownersPatience
}

func newSnapshot(f *Facts) *snapshot {
	listeners := f.Running.Snapshot.Config.Listeners
	s := &snapshot{
		Facts: f, listeners: make(map[string][]*config.Listener, len(listeners)),
		accepting: make(map[string]bool, len(listeners)), pools: make(map[string]*backend.PoolStatus, len(f.Proxy.Pools)),
	}
	for i := range listeners {
		l := &listeners[i]
		s.listeners[l.VIP] = append(s.listeners[l.VIP], l)
	}
	for _, l := range f.Proxy.Listeners {
		s.accepting[l.Name] = l.Accepting
	}
	for i := range f.Proxy.Pools {
		s.pools[f.Proxy.Pools[i].Name] = &f.Proxy.Pools[i]
	}
	s.shortage = shortageOf(f.Needs.all, s.pools, f.Supplies)
	s.tellRefused()
	return s
}

// Decider has the gates of all VIPs of a node. In the zero value, all are closed. It belongs to one goroutine.
type Decider struct {
	current    gates
	alone      gates     // what current would be without groups
	regroup    time.Time // when groups must be judged again; zero: at no certain time
	absence    absence
	cutOff     time.Time         // the last step at which the node lacked servers, other nodes and routers
	shortfalls member.Shortfalls // this node's, at the last step
}

// NoteRestart records that the node runs a configuration from disk, and so may have missed changes. Any goroutine may call it.
func (d *Decider) NoteRestart() { d.absence.restarted.Store(true) }

// Step updates the gates of all VIPs. Each address has a gate of its own, except in ARP mode: there one node holds all
// addresses of a VIP, so they share one gate.
func (d *Decider) Step(f *Facts, now time.Time) {
	s, vips := newSnapshot(f), f.Running.Snapshot.Config.VIPs
	d.shortfalls, s.starting = s.shortage.told, now.Before(f.Started.Add(ownersPatience))
	if f.SiteDrained {
		d.shortfalls.Add(toldDrained)
	}
	if len(f.Others) == 0 && len(s.shortage.missed) > 0 {
		sessions := f.Sessions()
		if len(sessions) > 0 && !slices.ContainsFunc(sessions, func(s bgp.SessionStatus) bool { return s.Established }) {
			d.cutOff = now
		}
	}
	d.absence.update(f.Others, f.Revision, f.Sessions, now)
	alone := gates{make(map[string]Gate, len(vips)), make(map[netip.Addr]Gate, len(vips))}
	for _, v := range vips {
		if v.Mode == config.ModeARP {
			alone.vips[v.Name] = d.moveTogether(v, s, alone.addresses, now)
		} else {
			alone.vips[v.Name] = d.moveApart(v, s, alone.addresses, now)
		}
	}
	d.alone, d.current = alone, d.group(vips, alone, s, now)
}

// VIPs returns the gates by VIP. Such a gate is open if that of one of its addresses is. Later steps do not change the map.
func (d *Decider) VIPs() map[string]Gate { return d.current.vips }

// Addresses does the same as VIPs for the gates of single addresses.
func (d *Decider) Addresses() map[netip.Addr]Gate { return d.current.addresses }

// IsOpen reports whether the gate of an address is open.
func (d *Decider) IsOpen(a netip.Addr) bool { return d.current.addresses[a].Open }

// Shortfalls returns what this node's pools lacked at the last step, and its ranks, for its heartbeats.
func (d *Decider) Shortfalls() member.Shortfalls { return d.shortfalls }

// Deadlines returns the times at which the gates must be judged again even if no event comes. started is Facts.Started.
func (d *Decider) Deadlines(started time.Time) []time.Time {
	out := []time.Time{d.regroup, started.Add(HearingPatience), d.absence.until}
	for _, g := range d.alone.vips {
		out = append(out, g.NextCheck(), g.yieldAt)
	}
	for _, g := range d.alone.addresses {
		out = append(out, g.NextCheck(), g.yieldAt, g.standing.until)
	}
	return out
}
