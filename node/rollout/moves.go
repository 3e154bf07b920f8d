package rollout

import (
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
)

// move is the way from sessions that have worked to their successors. It is the change of one neighbor, the replacement of
// some neighbors by others, or, without successors, the removal of one.
type move struct {
	Old     []config.Neighbor `json:"old"`
	Next    []string          `json:"next,omitempty"`    // the names of the successors
	Carried []netip.Addr      `json:"carried,omitempty"` // the VIPs' addresses that the old sessions had
	HadBFD  bool              `json:"had_bfd,omitempty"` // BFD was up on one of them.

	Trying  bool   `json:"trying,omitempty"`  // The successors are in use.
	Works   bool   `json:"works,omitempty"`   // The old sessions worked when they were last in use.
	Failure string `json:"failure,omitempty"` // why the last attempt failed, or why the removal would lose traffic
	Proven  int    `json:"proven,omitempty"`  // the number of nodes that were proven then; with more, another attempt is worthwhile

	clock
}

// clock has the parts of a move that the next process does not need.
type clock struct {
	since    time.Time // when Trying last changed
	lastUp   time.Time // when the old sessions were last seen working after that
	deferred bool      // The attempt waits for package uplink, which changes one session at a time.
	partly   bool      // Another successor is proven meanwhile.
}

func (m *move) phase() member.Phase {
	switch {
	case !m.Works || len(m.Next) == 0:
		return member.Unaffected
	case m.Failure != "":
		return member.Failed
	case m.deferred:
		return member.Proven
	case m.Trying:
		return member.Trying
	}
	return member.Waiting
}

// cause says what is wrong. It is empty if nothing is known to be, or if the old settings do not work either.
func (m *move) cause(failedOn string) string {
	kept := "this node keeps the previous settings of neighbor " + strings.Join(names(m.Old), ", ")
	switch {
	case !m.Works:
	case m.Failure != "" && len(m.Next) == 0:
		return kept + ": " + m.Failure
	case m.Failure != "" && m.Trying:
		return fmt.Sprintf("the new settings of neighbor %s do not work: %s", strings.Join(m.Next, ", "), m.Failure)
	case m.Failure != "":
		return kept + ", since the new ones do not work: " + m.Failure
	case failedOn != "" && !m.Trying && len(m.Next) > 0:
		return kept + ", since the new ones do not work on " + failedOn
	}
	return ""
}

func (m *move) use(next bool, now time.Time) { m.Trying, m.clock = next, clock{since: now} }

func names(neighbors []config.Neighbor) (all []string) {
	for _, n := range neighbors {
		all = append(all, n.Name)
	}
	return all
}

func named(neighbors []config.Neighbor, name string) (config.Neighbor, bool) {
	if i := slices.IndexFunc(neighbors, func(n config.Neighbor) bool { return n.Name == name }); i >= 0 {
		return neighbors[i], true
	}
	return config.Neighbor{}, false
}

// sameSession reports whether two neighbors differ only in ways that cannot end a node's session or take its routes away.
func sameSession(a, b config.Neighbor, node string) bool {
	session := func(n config.Neighbor) []any {
		return []any{
			n.Name, n.Address, n.Interface, n.Gateway, n.Port, n.ASN, n.LocalASN, n.HoldTime, n.SourceOf(node), n.LocalRole,
			n.Passive, n.Password, n.TTLSecurity, n.Multihop, n.BFD, n.NextHops[node],
		}
	}
	return reflect.DeepEqual(session(a), session(b))
}

// planMoves compares the configured neighbors with those that the node relies on.
func (m *Machine) planMoves(v *view) {
	self, earlier := v.self.Name, m.Moves
	previous, wanted := neighborsOf(m.wanted, self), neighborsOf(v.Wanted, self)
	relied := slices.Clone(previous)
	for _, e := range earlier {
		relied = slices.DeleteFunc(relied, func(n config.Neighbor) bool { return slices.Contains(e.Next, n.Name) })
	}
	for _, e := range earlier {
		relied = slices.DeleteFunc(relied, func(n config.Neighbor) bool { return slices.Contains(names(e.Old), n.Name) })
		relied = append(relied, e.Old...)
	}
	added := slices.DeleteFunc(names(wanted), func(name string) bool { _, is := named(relied, name); return is })

	var moves []move
	var replaced []config.Neighbor
	for _, old := range relied {
		switch n, stays := named(wanted, old.Name); {
		case stays && sameSession(old, n, self):
		case stays:
			moves = append(moves, move{Old: []config.Neighbor{old}, Next: []string{n.Name}})
		case len(added) > 0:
			replaced = append(replaced, old)
		default:
			moves = append(moves, move{Old: []config.Neighbor{old}})
		}
	}
	if len(replaced) > 0 {
		moves = append(moves, move{Old: replaced, Next: added})
	}

	m.Moves = nil
	unchanged := func(name string) bool {
		was, _ := named(previous, name)
		is, _ := named(wanted, name)
		return sameSession(was, is, self)
	}
	for _, move := range moves {
		if move.start(earlier, unchanged, v) {
			m.Moves = append(m.Moves, move)
		}
	}
	if len(earlier) == 0 && len(m.Moves) > 0 {
		m.Risk = m.risk(v)
	}
}

// start continues an earlier move from the same sessions, or else looks at them. It reports whether anything is at stake.
func (m *move) start(earlier []move, unchanged func(neighbor string) bool, v *view) bool {
	for _, e := range earlier {
		if !slices.ContainsFunc(names(e.Old), func(name string) bool { return slices.Contains(names(m.Old), name) }) {
			continue
		}
		if !slices.Equal(e.Next, m.Next) || slices.ContainsFunc(m.Next, func(name string) bool { return !unchanged(name) }) {
			e.use(len(m.Next) > 0 && (e.Trying || !e.Works), v.now)
			e.Failure = ""
		}
		e.Old, e.Next = m.Old, m.Next
		*m = e
		return true
	}
	connecting := false
	for _, n := range m.Old {
		s := v.session(n.Name)
		m.Works = m.Works || s.Established
		m.HadBFD = m.HadBFD || s.BFD != nil && s.BFD.State == bfd.Up
		// A node that has just started may learn of the change before its first attempt to connect has ended.
		connecting = connecting || s.State != "" && s.Since.IsZero() && s.LastError == ""
		for _, p := range s.Announced {
			if v.vip(p.Addr()) != nil {
				m.Carried = append(m.Carried, p.Addr())
			}
		}
	}
	slices.SortFunc(m.Carried, netip.Addr.Compare)
	m.Carried, m.since = slices.Compact(m.Carried), v.now
	return m.Works || connecting && len(m.Next) > 0
}

func (m *Machine) risk(v *view) (risk member.Risk) {
	for _, move := range m.Moves {
		if !v.covered(move.Carried, nil) {
			return member.OnlyCarrier
		} else if len(move.Carried) > 0 {
			risk = member.SharedVIPs
		}
	}
	return risk
}

func (m *Machine) stepMoves(v *view) {
	if len(m.Moves) == 0 {
		return
	}
	t, wanted, underWay := m.turn(v), neighborsOf(v.Wanted, v.self.Name), m.underWay()
	usable := m.usable(v)
	var left []move
	for _, move := range m.Moves {
		if move.since.IsZero() {
			move.since = v.now
		}
		if len(move.Carried) == 0 { // The node was drained at the time of the change.
			move.Carried = v.openAddresses(move.Old)
		}
		done := false
		switch {
		case len(move.Next) == 0:
			done = move.remove(v, usable, underWay)
		case move.Trying:
			done = move.try(v, t, wanted)
			m.proven = m.proven || done || move.partly
		default:
			move.hold(v, t)
		}
		if !done {
			left = append(left, move)
		}
	}
	m.Moves = left
	// A deferred attempt lets the next group begin only if another session is proven.
	if !m.proven {
		for i := range m.Moves {
			m.Moves[i].deferred = false
		}
	}
}

// usable returns the configured neighbors whose sessions have the configured settings.
func (m *Machine) usable(v *view) []config.Neighbor {
	_, postponed := m.heldNeighbors()
	return slices.DeleteFunc(neighborsOf(v.Wanted, v.self.Name), func(n config.Neighbor) bool { return slices.Contains(postponed, n.Name) })
}

// hold keeps the old sessions until the node's turn, or until they stop working.
func (m *move) hold(v *view, t turn) {
	if slices.ContainsFunc(m.Old, v.up) {
		m.Works, m.lastUp = true, v.now
		switch {
		case m.Failure == "" && t.due, m.Failure != "" && t.proven > m.Proven && !t.busy:
			m.use(true, v.now)
			m.Failure = ""
		case m.Failure != "" && t.first && v.covered(m.Carried, t.shaky):
			m.use(true, v.now)
		}
		return
	}
	// A router that is only slow is no reason to use settings that have failed, or that nobody has tried.
	slow := m.Works && t.proven == 0 && (m.Failure != "" || !t.due) && slices.ContainsFunc(m.Old, v.putOff)
	var deadline time.Time
	switch {
	case m.lastUp.IsZero() && slow:
		deadline = m.since.Add(slowLimit)
	case m.lastUp.IsZero():
		deadline = m.since.Add(limit)
	case slow:
		deadline = m.lastUp.Add(patience)
	default:
		deadline = m.lastUp.Add(grace)
	}
	// The router may have been changed to match the new settings.
	refused := !slices.ContainsFunc(m.Old, func(n config.Neighbor) bool { return !v.session(n.Name).Refused })
	if refused || !v.now.Before(deadline) {
		m.use(true, v.now)
		m.Works = false
	}
}

// try reports whether the successors are proven. If they fail, a node of the first group stays with them as long as other nodes
// serve its VIPs, so that it notices when the router is ready. Any other node returns to the old sessions.
func (m *move) try(v *view, t turn, wanted []config.Neighbor) (proven bool) {
	if m.since.Equal(v.now) {
		return false // The sessions still have the settings of the last step.
	}
	good, refused, why := 0, false, ""
	var allowed time.Duration
	m.deferred, m.partly = false, false
	for _, name := range m.Next {
		n, _ := named(wanted, name)
		if slices.Contains(v.Deferred, name) || len(v.Deferred) > 0 && v.session(name).State == "" {
			m.deferred = true
		} else if trouble := m.trouble(v, n, wanted); trouble != "" {
			why = cmp.Or(why, trouble)
			refused = refused || v.session(name).Refused || v.session(name).Unacknowledged
			allowed = max(allowed, m.allowance(v, n))
		} else if m.lasted(v, n, t) {
			good++
		} else {
			return false
		}
	}
	if good >= min(len(m.Old), len(m.Next)) {
		return true
	}
	m.partly = m.deferred && good > 0
	if why == "" { // All that is left is deferred.
		m.since = v.now
		return false
	}
	took, covered := v.now.Sub(m.since), v.covered(m.Carried, t.shaky)
	if refused {
		allowed = refusalLimit
	} else if !covered {
		allowed = limit
	}
	failed := took >= allowed
	if failed || m.Failure != "" {
		m.Failure, m.Proven, m.deferred = why, t.proven, false
	}
	switch {
	case m.Works && t.first && covered:
	case m.Works && failed, !m.Works && took >= patience:
		m.use(false, v.now)
	}
	return false
}

// allowance returns how long after the start of the attempt a successor may be in trouble, if other nodes serve the VIPs.
func (m *move) allowance(v *view, n config.Neighbor) time.Duration {
	switch s := v.session(n.Name); {
	case s.Established:
		return min(max(s.Since.Sub(m.since), 0)+limit, slowLimit)
	case n.LocalASN == 0, n.AnnouncesNode() && !v.hasSession(): // The node may be cut off, and package uplink soon goes back.
		return limit
	case s.Unreached:
		return unreachedLimit
	}
	return slowLimit
}

// trouble says why the session with a successor is no replacement yet.
func (m *move) trouble(v *view, n config.Neighbor, wanted []config.Neighbor) string {
	s := v.session(n.Name)
	if !v.up(n) {
		return down(n, s)
	}
	if m.HadBFD && m.changesBFD(n) && s.BFD != nil && s.BFD.State != bfd.Up {
		return "BFD is down: " + s.BFD.Reason
	}
	for _, a := range m.Carried {
		if vip := v.vip(a); vip != nil && vip.Mode == config.ModeBGP && assigned(vip, v.self.Name, wanted) {
			if why := v.obstacle(vip, a, wanted); why != "" {
				return why
			}
		}
	}
	return ""
}

func (m *move) changesBFD(n config.Neighbor) bool {
	old := m.Old[0]
	hops := old.TTLSecurity != n.TTLSecurity || old.Multihop != n.Multihop
	return !reflect.DeepEqual(old.BFD, n.BFD) || n.BFD != nil && hops
}

// lasted reports whether a session has been up for long enough. A session that was not restarted needs no time, unless the
// router could still end it because of BFD, and no other node has shown that it does not.
func (m *move) lasted(v *view, n config.Neighbor, t turn) bool {
	from := v.session(n.Name).Since
	if from.Before(m.since) {
		if !m.changesBFD(n) || t.proven > 0 {
			return true
		}
		from = m.since
	}
	return v.now.Sub(from) >= settle
}

// remove reports whether the node may end a session that has no successor.
func (m *move) remove(v *view, usable []config.Neighbor, underWay bool) bool {
	if n, exists := named(v.Wanted.Neighbors, m.Old[0].Name); exists && (v.Members == nil || v.selectsNobody(n.Nodes)) {
		if v.Members != nil {
			m.Failure = nobody
		}
		return false
	}
	for _, a := range m.Carried {
		vip := v.vip(a)
		if vip == nil || vip.Mode == config.ModeBGP && len(v.Wanted.Neighbors) == 0 { // Both are deliberate.
			continue
		}
		why := v.obstacle(vip, a, usable)
		if why == "" || v.hasHeir(vip, a) {
			continue
		}
		if underWay {
			m.since = v.now
		} else if v.now.Sub(m.since) >= limit {
			m.Failure = why
		}
		return false
	}
	return true
}
