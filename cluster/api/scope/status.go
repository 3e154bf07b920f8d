package scope

import "github.com/pharos-lb/pharos/cluster/api/pharosv1"

// Status returns what the owner may see of a node's status. A shared listener is left out, since its figures are everybody's.
func (s Scope) Status(n *pharosv1.NodeStatusResponse) *pharosv1.NodeStatusResponse {
	if s.All() {
		return n
	}
	out := &pharosv1.NodeStatusResponse{
		Name: n.GetName(), SoftwareVersion: n.GetSoftwareVersion(), Started: n.GetStarted(), Engine: n.GetEngine(), HasLeader: n.GetHasLeader(),
		AppliedVersion: n.GetAppliedVersion(), Revision: n.GetRevision(), ApplyError: s.Reason("", n.GetApplyError()), Draining: n.GetDraining(), Leaving: n.GetLeaving(),
		Listeners: Keep(s, "listener", n.GetListeners()), Pools: Keep(s, "pool", n.GetPools()), Certificates: Keep(s, "certificate", n.GetCertificates()),
		Warnings: s.messages(n.GetWarnings()),
	}
	for _, l := range out.GetListeners() {
		out.Connections += l.GetConnections()
	}
	for _, p := range out.GetPools() {
		for _, server := range p.GetServers() {
			out.InFlight += server.GetInFlight()
		}
	}
	uses := s.VIPs()
	for _, v := range n.GetVips() {
		if uses(v.GetName()) {
			out.Vips = append(out.Vips, s.vip(v))
		}
	}
	return out
}

// anyNeighbor stands for the platform's neighbors. Clients take a VIP without neighbors as not announced.
const anyNeighbor = "(hidden)"

func (s Scope) vip(v *pharosv1.VIPStatus) *pharosv1.VIPStatus {
	out := &pharosv1.VIPStatus{Name: v.GetName(), Addresses: v.GetAddresses(), Announcing: v.GetAnnouncing(), Since: v.GetSince(), Rank: v.GetRank()}
	reason := func(r *pharosv1.Reason) *pharosv1.Reason {
		return &pharosv1.Reason{Code: r.GetCode(), Message: s.Reason(r.GetCode(), r.GetMessage()), Since: r.GetSince()}
	}
	if r := v.GetRankReason(); r != nil {
		out.RankReason = reason(r)
	}
	if len(v.GetNeighbors()) > 0 {
		out.Neighbors = []string{anyNeighbor}
	}
	for _, r := range v.GetReasons() {
		out.Reasons = append(out.Reasons, reason(r))
	}
	if a := v.GetArp(); a != nil {
		out.Arp = &pharosv1.ARPStatus{Held: a.GetHeld(), Holder: a.GetHolder(), Code: a.GetCode(), Message: a.GetCode(), Since: a.GetSince()}
		for _, at := range a.GetAddresses() {
			out.Arp.Addresses = append(out.Arp.Addresses, &pharosv1.ARPAddress{Address: at.GetAddress(), Interface: at.GetInterface(), Carrier: at.GetCarrier()})
		}
	}
	return out
}

// Members returns the health of the members.
func (s Scope) Members(all []*pharosv1.Member) (out []*pharosv1.Member) {
	if s.All() {
		return all
	}
	for _, m := range all {
		out = append(out, &pharosv1.Member{
			Name: m.GetName(), ControlAddress: m.GetControlAddress(), Addresses: m.GetAddresses(), Alive: m.GetAlive(), Ready: m.GetReady(), Draining: m.GetDraining(),
			Voter: m.GetVoter(), Leader: m.GetLeader(), AppliedVersion: m.GetAppliedVersion(), Load: m.GetLoad(), ClockOffset: m.GetClockOffset(),
			NeedsUpgrade: m.GetNeedsUpgrade(), LogFailed: m.GetLogFailed(), Error: m.GetError(), Leaving: m.GetLeaving(),
			Problems: s.messages(m.GetProblems()), SoftwareVersion: m.GetSoftwareVersion(),
		})
	}
	return out
}

// Applied hides why nodes do not run a change, unless the reason is about the owner's objects.
func (s Scope) Applied(nodes []*pharosv1.NodeApplied) {
	for _, n := range nodes {
		n.Reason = s.Reason("the node has not confirmed the change", n.GetReason())
	}
}
