// Package preflight decides whether a drill is safe to start. Each of its safety checks gives one pharosv1.Guard. It
// does no I/O.
package preflight

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/injection"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/outage"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// The codes of the safety checks. Each one tests one condition before a drill begins.
const (
	Allowed  = "allowed"   // each node accepts its fault
	Healthy  = "healthy"   // the cluster is healthy before the drill
	Reverted = "mended"    // no fault of an earlier drill is left
	Quorum   = "quorum"    // a majority of the voters is left
	Keep     = "keep"      // enough nodes are left that announce each VIP
	Servers  = "servers"   // each pool has a healthy server left
	OneDrill = "one_drill" // no other drill runs
)

// Facts holds what the safety checks are based on.
type Facts struct {
	Members  []*pharosv1.Member
	Leader   string
	Statuses outage.Statuses
	Used     func(pool string) bool  // reports whether clients reach a pool
	Active   []*pharosv1.FaultStatus // faults that are already in effect
	Unasked  []*pharosv1.Unasked     // the nodes that did not say whether they have a fault
	Refusals map[string]string       // It says why a node does not accept its fault, by node.
	Running  *pharosv1.Guard         // the refusal if another drill runs; nil if none does
}

// Check returns the result of each safety check for a drill.
func (s Facts) Check(r *pharosv1.BeginDrillRequest) []*pharosv1.Guard {
	checks := []*pharosv1.Guard{s.healthy(), s.reverted(), s.quorum(r), s.keep(r)}
	if g := s.servers(r); g != nil {
		checks = append(checks, g)
	}
	if !r.GetOutside() {
		checks = append([]*pharosv1.Guard{s.allowed(r)}, checks...)
	}
	checks = append(checks, cmp.Or(s.Running, &pharosv1.Guard{Code: OneDrill, Message: "no other drill is running"}))
	for _, g := range checks {
		if g.GetRefuses() && !g.GetFinal() && r.GetForce() {
			g.Refuses, g.Forced = false, true
		}
	}
	return checks
}

func (s Facts) allowed(r *pharosv1.BeginDrillRequest) *pharosv1.Guard {
	var why []string
	for _, f := range r.GetFaults() {
		if refusal := s.Refusals[f.GetNode()]; refusal != "" {
			why = append(why, f.GetNode()+": "+refusal)
		} else if endsDrain(f) && s.Statuses[f.GetNode()].GetDraining() {
			why = append(why, f.GetNode()+": it is drained, and this drill would put it back into service: choose another node, or run \"pharos undrain\" first")
		}
	}
	if len(why) > 0 {
		return &pharosv1.Guard{Code: Allowed, Message: strings.Join(slices.Compact(why), "; "), Refuses: true, Final: true, Remedy: "see the reason of each node"}
	}
	return &pharosv1.Guard{Code: Allowed, Message: "the nodes allow these faults"}
}

// endsDrain says whether a node is no longer drained after this fault was reverted. A node that
// leaves forgets its drain with the rest of its data.
func endsDrain(f *pharosv1.DrillFault) bool {
	return f.GetKind() == injection.Drain || f.GetKind() == injection.Leave
}

func (s Facts) healthy() *pharosv1.Guard {
	var problems []string
	if s.Leader == "" {
		problems = append(problems, "there is no leader")
	}
	for _, m := range s.Members {
		switch {
		case !m.GetAlive():
			problems = append(problems, m.GetName()+" is dead")
		case m.GetDraining():
			problems = append(problems, m.GetName()+" is drained")
		case !m.GetReady():
			problems = append(problems, m.GetName()+" does not announce all of its VIPs")
		}
	}
	if len(problems) > 0 {
		return &pharosv1.Guard{
			Code: Healthy, Message: "the cluster already has problems: " + strings.Join(problems, ", "), Refuses: true,
			Remedy: "fix them first (\"pharos status\", \"pharos explain vip NAME\"), or override this guard with --force",
		}
	}
	return &pharosv1.Guard{Code: Healthy, Message: fmt.Sprintf("all %d nodes are healthy", len(s.Members))}
}

func (s Facts) reverted() *pharosv1.Guard {
	var left []string
	for _, f := range s.Active {
		left = append(left, fmt.Sprintf("%s still has a fault (%s) until %s", f.GetNode(), f.GetFault().GetKind(), f.GetUntil().AsTime().Format("15:04:05 MST")))
	}
	if len(left) > 0 {
		return &pharosv1.Guard{
			Code: Reverted, Message: strings.Join(left, ", "), Refuses: true, Final: true, Remedy: "wait until then, or run \"pharos drill abort\"",
		}
	}
	if len(s.Unasked) > 0 {
		return &pharosv1.Guard{
			Code: Reverted, Message: "no answer from " + listing.Some(listing.Names(s.Unasked, (*pharosv1.Unasked).GetNode)) + ", where a fault of an earlier drill may still be in effect",
			Refuses: true, Remedy: "wait until all nodes answer, or override this guard with --force",
		}
	}
	return &pharosv1.Guard{Code: Reverted, Message: "no earlier drill has left a fault"}
}

// quorum checks that a majority of the voters can still reach each other.
func (s Facts) quorum(r *pharosv1.BeginDrillRequest) *pharosv1.Guard {
	if r.GetLosesQuorum() {
		return &pharosv1.Guard{Code: Quorum, Message: "this drill breaks the majority on purpose"}
	}
	var voters, left []string
	for _, m := range s.Members {
		if !m.GetVoter() {
			continue
		}
		voters = append(voters, m.GetName())
		if m.GetAlive() && !slices.ContainsFunc(r.GetFaults(), func(f *pharosv1.DrillFault) bool { return f.GetNode() == m.GetName() && takesVote(f) }) {
			left = append(left, m.GetName())
		}
	}
	most := 0
	for _, name := range left {
		most = max(most, len(reached(left, name, r.GetFaults())))
	}
	if need := len(voters)/2 + 1; most < need {
		return &pharosv1.Guard{
			Code: Quorum, Message: fmt.Sprintf("only %d of %d voters would still reach each other, and changes of the configuration need %d", most, len(voters), need), Refuses: true,
			Remedy: "break fewer nodes, or override this guard with --force: without a majority, traffic is still served, but the configuration cannot be changed",
		}
	}
	return &pharosv1.Guard{Code: Quorum, Message: fmt.Sprintf("%d of %d voters still reach each other", most, len(voters))}
}

// takesVote says whether a node with this fault takes no part in Raft.
func takesVote(f *pharosv1.DrillFault) bool {
	switch f.GetKind() {
	case injection.Drain, injection.Hang, injection.BFDLoss, injection.Memory, injection.Upgrade, injection.ServerKill, injection.ServerFlap, injection.ServerSlow, injection.ServerError,
		injection.GossipLoss, injection.PacketShare, injection.Latency, injection.Descriptors, injection.ClockJump, injection.Rogue, "session-reset", "router-stop":
		return false
	case injection.ControlLoss, injection.ControlDeaf:
		return len(f.GetFrom()) == 0
	}
	return true
}

// takesVIPs says whether a node with this fault announces no VIP, or its announcements reach
// nobody.
func takesVIPs(f *pharosv1.DrillFault) bool {
	switch f.GetKind() {
	case injection.ControlLoss, injection.ControlDeaf, injection.Upgrade, injection.ServerKill, injection.ServerFlap, injection.ServerSlow, injection.ServerError,
		injection.GossipLoss, injection.Latency, injection.ClockJump, injection.Rogue:
		return false
	}
	return true
}

// servers checks that each pool still has a usable server. It returns nil if the drill breaks no server.
func (s Facts) servers(r *pharosv1.BeginDrillRequest) *pharosv1.Guard {
	blocked := map[string]map[string]bool{} // addresses, by node
	for _, f := range r.GetFaults() {
		if len(f.GetServers()) > 0 {
			blocked[f.GetNode()] = blockedBy(f, s.Statuses[f.GetNode()], blocked[f.GetNode()])
		}
	}
	if len(blocked) == 0 {
		return nil
	}
	broken := outage.Removal{Server: func(node, _ string, _ *pharosv1.ServerStatus, address string) bool { return blocked[node][address] }}
	var empty []string
	for node := range blocked { // The node's clients fail until it has withdrawn.
		empty = append(empty, outage.Statuses{node: s.Statuses[node]}.Outage(broken, func(string) bool { return true }).GetPools()...)
	}
	if slices.Sort(empty); len(empty) > 0 {
		return &pharosv1.Guard{
			Code: Servers, Message: "no healthy server would be left in " + strings.Join(slices.Compact(empty), ", "), Refuses: true,
			Remedy: "break fewer servers, or override this guard with --force: clients get errors during the drill",
		}
	}
	return &pharosv1.Guard{Code: Servers, Message: "each pool would still have a healthy server"}
}

// blockedBy adds the addresses of the servers that a fault names to blocked, which may be nil. The fault also breaks all
// other servers with these addresses, in any pool.
func blockedBy(f *pharosv1.DrillFault, status *pharosv1.NodeStatusResponse, blocked map[string]bool) map[string]bool {
	if blocked == nil {
		blocked = map[string]bool{}
	}
	servers := outage.ByServer(status)
	for _, name := range f.GetServers() {
		blocked[servers[name].GetAddress()] = true
		for _, a := range servers[name].GetAddresses() {
			blocked[a.GetAddress()] = true
		}
	}
	return blocked
}

// reached returns the voters that one voter can still reach, directly or through others,
// including itself. If packets are lost in one direction, the two nodes count as disconnected
// in both.
func reached(voters []string, from string, faults []*pharosv1.DrillFault) []string {
	apart := func(a, b string) bool {
		return slices.ContainsFunc(faults, func(f *pharosv1.DrillFault) bool {
			return f.GetNode() == a && slices.Contains(f.GetFrom(), b) || f.GetNode() == b && slices.Contains(f.GetFrom(), a)
		})
	}
	found := []string{from}
	for i := 0; i < len(found); i++ {
		for _, n := range voters {
			if !slices.Contains(found, n) && !apart(found[i], n) {
				found = append(found, n)
			}
		}
	}
	return found
}

// keep checks that enough nodes are left to announce each VIP.
func (s Facts) keep(r *pharosv1.BeginDrillRequest) *pharosv1.Guard {
	if r.GetKeepsServing() {
		return &pharosv1.Guard{Code: Keep, Message: "this drill does not stop any node from announcing the VIPs"}
	}
	gone := outage.Removal{Node: func(node string) bool {
		return slices.ContainsFunc(r.GetFaults(), func(f *pharosv1.DrillFault) bool { return f.GetNode() == node && takesVIPs(f) })
	}}
	left, lost := s.Statuses.Announcers(gone), s.Statuses.Outage(gone, s.Used)
	var short []string
	least := -1
	// If all nodes are ready, a VIP that none announces is one that its owner has closed. A drill cannot make that worse.
	now, ready := s.Statuses.Announcers(outage.Removal{}), !slices.ContainsFunc(s.Members, func(m *pharosv1.Member) bool { return !m.GetReady() })
	for vip, n := range left {
		if ready && now[vip] == 0 {
			continue
		}
		if n < int(r.GetKeep()) {
			short = append(short, fmt.Sprintf("%d of %s", n, vip))
		}
		if least < 0 || n < least {
			least = n
		}
	}
	slices.Sort(short)
	switch {
	case len(short) > 0:
		return &pharosv1.Guard{
			Code: Keep, Message: fmt.Sprintf("fewer nodes than %d would still announce a VIP: %s", r.GetKeep(), strings.Join(short, ", ")), Refuses: true,
			Remedy: "break fewer nodes, lower --keep, or override this guard with --force",
		}
	case r.GetKeep() > 0 && len(lost.GetPools()) > 0:
		return &pharosv1.Guard{
			Code: Keep, Message: "no remaining node has a usable server in pool " + listing.Some(lost.GetPools()), Refuses: true,
			Remedy: "choose another node, or override this guard with --force",
		}
	case least < 0:
		return &pharosv1.Guard{Code: Keep, Message: "there is no VIP"}
	}
	return &pharosv1.Guard{Code: Keep, Message: fmt.Sprintf("at least %d node(s) would still announce each VIP", least)}
}

// DrillRuns returns the refusal of a drill while another one runs.
func DrillRuns(message string) *pharosv1.Guard {
	return &pharosv1.Guard{Code: OneDrill, Message: message, Refuses: true, Final: true, Remedy: "wait until it ends, or stop it with \"pharos drill abort\""}
}
