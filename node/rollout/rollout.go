// Package rollout decides when a node takes over changed settings of neighbors and VIPs, so that a mistake in them costs no
// traffic. Until the new settings are known to work, the node keeps those that do. The package does no I/O.
package rollout

import (
	"cmp"
	"encoding/json"
	"errors"
	"hash/crc32"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/uplink"
	"github.com/pharos-lb/pharos/vip/link"
)

const (
	// settle is how long a restarted session must last. Some routers accept a session and then drop it, and all need time to
	// install its routes.
	settle = 1500 * time.Millisecond
	// refusalLimit is how long a router may refuse new settings before they count as failed. A wrong password is then undone
	// before the shortest hold time expires.
	refusalLimit = time.Second
	// limit is how long new settings may fail to work in any other way, unless one of the next two limits applies.
	limit = 5 * time.Second
	// unreachedLimit is how long a router may leave all attempts to connect unanswered while other nodes serve the VIPs.
	// That is the sign of a wrong address or password, and rarely of a timer.
	unreachedLimit = 20 * time.Second
	// slowLimit is how long a router may put a session off while other nodes serve the VIPs. It covers idle hold and
	// connect timers of up to a minute, such as BIRD's error wait time.
	slowLimit = 70 * time.Second
	// patience is how long a node waits for settings that it has no reason to prefer, and for a node that has vanished in its turn.
	patience = 10 * time.Second
	// stuck is how long all groups can take with slow routers.
	stuck = groups * (slowLimit + patience)
	// grace is how long a node waits for a lost session to return, and for other nodes to report on a change.
	grace = 2 * time.Second
	// pollInterval is the time between steps while a result is awaited.
	pollInterval = 50 * time.Millisecond
)

// Facts is what the node observes at one moment.
type Facts struct {
	Wanted   config.Config // the configured neighbors, nodes and VIPs, with passwords in clear text
	Settings uint32        // the Digest of the configuration
	Version  uint64        // its version
	Canary   bool          // Only this node runs it.
	Paused   bool          // The sessions still belong to the old process of an upgrade.

	Members  []string      // the names of the members; nil: not known yet
	Others   []member.Meta // the heartbeats of the other living members
	Deferred []string      // the neighbors that package uplink has not changed yet

	Open       func(netip.Addr) bool // whether the gate of an address is open
	Sessions   func() []bgp.SessionStatus
	Interfaces func() []link.Interface
}

// Digest identifies the platform's neighbors and VIPs among the nodes. It is never 0.
func Digest(c config.Config) uint32 {
	vips := slices.DeleteFunc(slices.Clone(c.VIPs), func(v config.VIP) bool { return v.Owner != config.Platform })
	text, _ := json.Marshal([]any{c.Neighbors, c.Nodes, append([]config.VIP{}, vips...)}) // A stored configuration can be encoded.
	return cmp.Or(crc32.ChecksumIEEE(text), 1)
}

// State is what the next process needs to continue a rollout.
type State struct {
	Settings uint32      `json:"settings"` // The state applies only to a configuration with this Digest.
	Moves    []move      `json:"moves,omitempty"`
	VIPs     []keptVIP   `json:"vips,omitempty"`
	Risk     member.Risk `json:"risk,omitempty"`
	FailedOn string      `json:"failed_on,omitempty"` // another node on which the settings have failed
}

// Empty reports whether the node runs the configured settings, and relies on them.
func (s State) Empty() bool { return len(s.Moves)+len(s.VIPs) == 0 }

// MapPasswords returns a copy of the state with changed passwords, as [config.Config.MapPasswords] does.
func (s State) MapPasswords(change func(purpose, secret string) (string, error)) (State, error) {
	s.Moves, s.VIPs = slices.Clone(s.Moves), slices.Clone(s.VIPs)
	for i, m := range s.Moves {
		c, err := config.Config{Neighbors: m.Old}.MapPasswords(change)
		if err != nil {
			return State{}, err
		}
		s.Moves[i].Old, s.Moves[i].clock = c.Neighbors, clock{}
	}
	for i := range s.VIPs {
		s.VIPs[i].since = time.Time{}
	}
	return s, nil
}

// In returns a configuration with the previous settings that the node uses in place of the configured ones.
func (s State) In(c config.Config) config.Config {
	if held, postponed := s.heldNeighbors(); len(held) > 0 {
		isPostponed := func(n config.Neighbor) bool { return slices.Contains(postponed, n.Name) }
		c.Neighbors = uplink.Replace(slices.DeleteFunc(slices.Clone(c.Neighbors), isPostponed), held)
	}
	held := map[string]keptVIP{}
	for _, k := range s.VIPs {
		if k.InUse {
			held[k.Name] = k
		}
	}
	if len(held) > 0 {
		c.VIPs = slices.Clone(c.VIPs)
		for i, v := range c.VIPs {
			if k, is := held[v.Name]; is {
				c.VIPs[i] = k.in(v)
			}
		}
	}
	return c
}

// heldNeighbors returns the previous neighbors that are in use, and the names of those that are to replace them.
func (s State) heldNeighbors() (held []config.Neighbor, postponed []string) {
	for _, m := range s.Moves {
		if !m.Trying {
			held, postponed = append(held, m.Old...), append(postponed, m.Next...)
		}
	}
	return held, postponed
}

// Outcome is the result of a step.
type Outcome struct {
	Report  member.Rollout // for the heartbeats
	Pending bool           // It is not known yet whether the configured settings work.
	Failure error          // This says which settings do not work, why, and what to do.
	Next    time.Time      // when the next step is due; zero: within a second
}

// Machine has the rollout of one node. Only one goroutine may use it.
type Machine struct {
	State
	self    nodefile.Config
	wanted  config.Config
	started time.Time // when the first step ran, or the pause of an upgrade ended
	began   time.Time // when the settings last changed, or else the same
	proven  bool      // Sessions have been proven since then.
	seen    map[string]peer
}

// New returns a machine that continues with the state of the previous process. Its passwords must be in clear text.
func New(self nodefile.Config, saved State) *Machine { return &Machine{State: saved, self: self} }

// Step advances the rollout. Afterwards, the node must use the settings of [State.In].
func (m *Machine) Step(f Facts, now time.Time) Outcome {
	v := &view{Facts: f, self: m.self, now: now}
	switch {
	case m.began.IsZero():
		if m.began, m.started = now, now; m.Settings != f.Settings {
			m.State = State{Settings: f.Settings}
		}
	case !m.wanted.Is(f.Wanted):
		if m.Settings != f.Settings {
			m.restart(f.Settings, now)
		}
		m.planVIPs(v)
		m.planMoves(v)
	}
	m.wanted = f.Wanted
	if m.Empty() {
		m.FailedOn, m.seen = "", nil
		return Outcome{Report: m.report()}
	}
	if f.Paused {
		m.started = now
	} else {
		m.hear(v)
		m.stepMoves(v)
		m.stepVIPs(v)
	}
	return m.outcome(v)
}

// restart forgets the failures that new settings may have corrected. Those of this node's own sessions end in planMoves.
func (m *Machine) restart(settings uint32, now time.Time) {
	m.Settings, m.began = settings, now
	m.FailedOn, m.proven, m.seen = "", false, nil
	for i := range m.VIPs {
		m.VIPs[i].Cause, m.VIPs[i].since = "", now
	}
	for i := range m.Moves {
		if removal := &m.Moves[i]; len(removal.Next) == 0 {
			removal.Failure, removal.since = "", now
		}
	}
}

func (m *Machine) report() member.Rollout {
	r := member.Rollout{Settings: m.Settings, Risk: m.Risk}
	if m.proven {
		r.Phase = member.Proven
	}
	for _, move := range m.Moves {
		r.Phase = max(r.Phase, move.phase())
		r.Holding = r.Holding || !move.Trying
	}
	r.Holding = r.Holding || slices.ContainsFunc(m.VIPs, func(k keptVIP) bool { return k.InUse })
	return r
}

const (
	wayOut       = "to end this, apply a correction or roll back"
	routerWayOut = wayOut + ", or change the router to match"
	mostCauses   = 3
)

func (m *Machine) outcome(v *view) Outcome {
	out := Outcome{Report: m.report()}
	var causes []string
	remedy := wayOut
	for _, move := range m.Moves {
		if cause := move.cause(m.FailedOn); cause != "" {
			if causes = append(causes, cause); len(move.Next) > 0 {
				remedy = routerWayOut
			}
		} else if move.Works && !move.deferred {
			out.Pending = true
		}
	}
	for _, k := range m.VIPs {
		if k.InUse && k.Cause != "" {
			causes = append(causes, "this node keeps the previous settings of VIP "+k.Name+": "+k.Cause)
		} else if k.InUse {
			out.Pending = true
		}
	}
	if out.Pending && len(causes) == 0 && v.now.Sub(m.began) >= stuck && v.now.Sub(m.started) >= stuck {
		causes = []string{`this node has not finished the change of neighbors or VIPs: "pharos get neighbors" shows the sessions`}
	}
	if len(causes) > mostCauses {
		causes = append(causes[:mostCauses], "there are more such changes")
	}
	if len(causes) > 0 {
		out.Pending, out.Failure = false, errors.New(strings.Join(append(causes, remedy), "; "))
	}
	if out.Pending {
		out.Next = v.now.Add(pollInterval)
	}
	return out
}
