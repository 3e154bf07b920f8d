package rollout

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/vip/link"
)

var (
	web   = netip.MustParseAddr("198.51.100.1")
	tor   = netip.MustParseAddr("10.0.0.1")
	tor2  = netip.MustParseAddr("10.0.0.2")
	links = []link.Interface{
		{Name: "eth0", MAC: make([]byte, 6), Carrier: true, Addresses: []netip.Prefix{netip.MustParsePrefix("198.51.100.9/24")}},
		{Name: "eth1", MAC: make([]byte, 6), Carrier: true, Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.9/24")}},
	}
)

// router is what a router expects of the nodes.
type router struct {
	asn      uint32
	password config.Secret
	noIPv4   bool
}

// cluster simulates nodes, their heartbeats and their routers, in virtual time.
type cluster struct {
	t       *testing.T
	now     time.Time
	nodes   []*node
	routers map[netip.Addr]router
	connect time.Duration // how long a session takes to come up
	config  config.Config
	version uint64
	outage  time.Duration // how long no node has attracted the VIP
}

type node struct {
	name                 string
	machine              *Machine
	outcome              Outcome
	config               config.Config // the one that it was given
	version              uint64
	settings             uint32
	live                 config.Config
	sessions             map[string]*session
	heartbeat            member.Meta
	down, drained        bool
	unplugged            bool // It reaches no router.
	canary, deaf, paused bool
	oldRelease           bool // It uses what it is given at once, and sends no reports.
}

type session struct {
	neighbor config.Neighbor
	began    time.Time
	status   bgp.SessionStatus
}

func newCluster(t *testing.T, names ...string) *cluster {
	c := &cluster{t: t, now: time.Unix(1e9, 0), connect: 200 * time.Millisecond}
	c.routers = map[netip.Addr]router{tor: {asn: 65000, password: "right"}}
	for _, name := range names {
		n := &node{name: name, sessions: map[string]*session{}}
		n.machine = New(n.file(), State{})
		c.nodes = append(c.nodes, n)
	}
	c.config = config.Config{
		VIPs:      []config.VIP{{Name: "web", Addresses: []netip.Addr{web}, Mode: config.ModeBGP}},
		Neighbors: []config.Neighbor{{Name: "tor", Address: tor, ASN: 65000, LocalASN: 65010, Password: "right"}},
	}
	c.apply(func(*config.Config) {})
	c.run(limit)
	c.outage = 0
	return c
}

func (n *node) file() nodefile.Config {
	return nodefile.Config{Name: n.name, Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.9")}}
}

// apply gives a changed configuration to the canary if there is one, and otherwise to all nodes.
func (c *cluster) apply(change func(*config.Config)) {
	c.config, c.version = c.config.Clone(), c.version+1
	change(&c.config)
	trial := slices.ContainsFunc(c.nodes, func(n *node) bool { return n.canary })
	for _, n := range c.nodes {
		if n.canary || !trial {
			n.config, n.settings, n.version = c.config, Digest(c.config), c.version
		}
	}
}

// wait does what `apply --wait` does, and returns how long that took.
func (c *cluster) wait() time.Duration {
	began := c.now
	for c.tick(); slices.ContainsFunc(c.nodes, func(n *node) bool { return !n.down && n.outcome.Pending }); {
		if c.tick(); c.now.Sub(began) > stuck {
			c.t.Fatal("the rollout has no result")
		}
	}
	return c.now.Sub(began)
}

func (c *cluster) run(d time.Duration) {
	for end := c.now.Add(d); c.now.Before(end); {
		c.tick()
	}
}

// tick steps all nodes with the heartbeats of the tick before.
func (c *cluster) tick() {
	c.now = c.now.Add(pollInterval)
	var members []string
	var heard []member.Meta
	for _, n := range c.nodes {
		if members = append(members, n.name); !n.down {
			heard = append(heard, n.heartbeat)
		}
	}
	for _, n := range c.nodes {
		if n.down {
			continue
		}
		f := Facts{
			Wanted: n.config, Settings: n.settings, Version: n.version, Canary: n.canary, Paused: n.paused,
			Open: func(netip.Addr) bool { return !n.drained }, Interfaces: func() []link.Interface { return links },
			Sessions: func() (all []bgp.SessionStatus) {
				for _, s := range n.sessions {
					all = append(all, s.status)
				}
				return all
			},
		}
		if !n.deaf {
			f.Members, f.Others = members, slices.DeleteFunc(slices.Clone(heard), func(m member.Meta) bool { return m.Name == n.name })
		}
		if n.live, n.outcome = n.config, (Outcome{}); !n.oldRelease {
			n.outcome = n.machine.Step(f, c.now)
			n.live = n.machine.In(n.config)
		}
		c.speak(n)
		n.heartbeat = member.Meta{Name: n.name, AppliedVersion: n.version, Draining: n.drained, Rollout: n.outcome.Report}
		if !n.serves() {
			n.heartbeat.Unwell = []uint32{member.VIPHash("web")}
		}
	}
	if len(c.serving()) == 0 {
		c.outage += pollInterval
	}
}

// speak stands for a node's speaker and its routers. A changed password does not restart a session.
func (c *cluster) speak(n *node) {
	before := n.sessions
	n.sessions = map[string]*session{}
	for b := range n.live.NeighborsOf(n.name) {
		s := before[b.Name]
		if s == nil || s.neighbor.Address != b.Address || s.neighbor.ASN != b.ASN || s.neighbor.HoldTime != b.HoldTime ||
			s.neighbor.Passive != b.Passive {
			s = &session{began: c.now, status: bgp.SessionStatus{Neighbor: b.Name, State: "connect"}}
		}
		s.neighbor, n.sessions[b.Name] = b, s
		r, exists := c.routers[b.Address]
		st := &s.status
		was := st.Established
		st.Refused, st.Unreached, st.Unacknowledged, st.Announced = false, false, false, nil
		switch {
		case was && exists && r.password != b.Password && c.now.Sub(s.began) < 2*time.Second:
			st.Unacknowledged, st.LastError = true, "no acknowledgement"
		case !was && c.now.Sub(s.began) < c.connect:
		case !exists || n.unplugged || r.password != b.Password:
			st.Established, st.Unreached, st.LastError = false, true, "no answer"
		case b.Passive:
			st.Established, st.LastError = false, "the router has not connected"
		case r.asn != b.ASN:
			st.Established, st.Refused, st.LastError = false, true, "bad peer AS"
		default:
			st.Established, st.LastError, st.NoIPv4, s.began = true, "", r.noIPv4, c.now
		}
		if st.Established != was {
			st.Since = c.now
		}
		for _, v := range n.live.VIPs {
			selected := v.Mode == config.ModeBGP && v.SelectsNode(n.name) && v.SelectsNeighbor(b.Name)
			if selected && st.Established && !st.NoIPv4 && !n.drained {
				st.Announced = append(st.Announced, plan.PrefixOf(v.Addresses[0]))
			}
		}
	}
}

func (n *node) serves() bool {
	if n.down || n.drained || len(n.live.VIPs) == 0 {
		return false
	}
	if v := n.live.VIPs[0]; v.Mode == config.ModeARP {
		on, _ := v.EffectiveARP().On(n.name)
		return v.SelectsNode(n.name) && cmp.Or(on, "eth0") == "eth0"
	}
	for _, s := range n.sessions {
		if len(s.status.Announced) > 0 {
			return true
		}
	}
	return false
}

func (c *cluster) serving() (names []string) {
	for _, n := range c.nodes {
		if n.serves() {
			names = append(names, n.name)
		}
	}
	return names
}

// reset ends all sessions, as a command on the router does.
func (c *cluster) reset() {
	for _, n := range c.nodes {
		for _, s := range n.sessions {
			s.began, s.status.Established = c.now, false
		}
	}
}

// restart replaces the process of a node. In an upgrade, its sessions continue.
func (c *cluster) restart(n *node, upgrade bool) {
	var saved State
	text, err := json.Marshal(n.machine.State)
	if err = cmp.Or(err, json.Unmarshal(text, &saved)); err != nil {
		c.t.Fatal(err)
	}
	if n.machine, n.deaf, n.paused = New(n.file(), saved), true, upgrade; !upgrade {
		clear(n.sessions)
	}
	c.run(3 * time.Second)
	n.deaf, n.paused = false, false
}
