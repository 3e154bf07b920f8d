package status

import (
	"net/netip"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
	"github.com/pharos-lb/pharos/vip/owner"
)

// describe converts the status of the node's subsystems for the API. It is a pure function. The
// caller adds what concerns the process itself (name, version, warnings).
func describe(v *reconcile.View, ps proxy.Status, sessions []bgp.SessionStatus) *pharosv1.NodeStatusResponse {
	out := describeVIPs(v, sessions)
	out.Engine, out.Connections, out.InFlight = ps.Engine, int64(ps.Connections), int64(ps.InFlight)
	out.Warnings = slices.Concat(v.Warnings, ps.Warnings)
	for _, s := range sessions {
		out.Sessions = append(out.Sessions, describeSession(s))
	}
	for _, l := range ps.Listeners {
		out.Listeners = append(out.Listeners, &pharosv1.ListenerStatus{
			Name: l.Name, Protocol: string(l.Protocol), Http3: l.HTTP3, Addresses: texts(l.Addresses), Accepting: l.Accepting,
			Connections: int64(l.Connections), Accepted: l.Accepted, Requests: l.Requests, Failed: l.Failed,
		})
	}
	for _, p := range ps.Pools {
		out.Pools = append(out.Pools, describePool(p))
		if p.Warning != "" {
			out.Warnings = append(out.Warnings, "pool "+p.Name+": "+p.Warning)
		}
	}
	return out
}

// describeVIPs returns the part of describe that says whether the node is ready: what it runs, and
// the state of its VIPs.
func describeVIPs(v *reconcile.View, sessions []bgp.SessionStatus) *pharosv1.NodeStatusResponse {
	out := &pharosv1.NodeStatusResponse{AppliedVersion: v.Version, Revision: v.Revision, Draining: v.Draining, SiteDrain: string(v.SiteDrain)}
	if v.Failure != nil {
		out.ApplyError = v.Failure.Error()
	}
	carriers := announce.Carriers(sessions)
	for _, vip := range v.Config.VIPs {
		out.Vips = append(out.Vips, describeVIP(vip, v.Gates[vip.Name], v.Bandwidths, sessions, carriers))
	}
	return out
}

func describeSession(s bgp.SessionStatus) *pharosv1.SessionStatus {
	out := &pharosv1.SessionStatus{
		Neighbor: s.Neighbor, State: s.State, Since: stamp(s.Since), Announced: texts(s.Announced),
		LastError: s.LastError, Flaps: int32(s.Flaps), Asn: s.ASN,
	}
	if b := s.BFD; b != nil {
		out.Bfd = &pharosv1.BFDStatus{
			State: b.State.String(), Since: stamp(b.Since), RemoteState: b.RemoteState.String(),
			Transmit: durationpb.New(b.Transmit), Detection: durationpb.New(b.Detection),
			Diagnostic: b.Diag.String(), RemoteDiagnostic: b.RemoteDiag.String(), Failures: int32(b.Failures), Reason: b.Reason,
			Discriminator: b.Discriminator, RemoteDiscriminator: b.RemoteDiscriminator,
		}
		if b.Waits && s.Established { // The CLI shows the reason of an established session as its last error.
			out.Bfd.Reason = ""
		}
	}
	if s.Address.IsValid() {
		out.Address = s.Address.String()
	}
	return out
}

func describeVIP(vip config.VIP, g announce.Gate, sent *announce.Bandwidths, sessions []bgp.SessionStatus, carriers map[netip.Addr][]int) *pharosv1.VIPStatus {
	out := &pharosv1.VIPStatus{Name: vip.Name, Addresses: texts(vip.Addresses), Announcing: g.Open, Since: stamp(g.Since)}
	out.Reasons = append(describeReasons(g.Reasons), describeReasons(g.Overruled)...)
	if out.Rank = rankName(&vip, g); g.Open && g.Demotion.Code != "" {
		out.RankReason = describeReasons([]announce.Reason{g.Demotion})[0]
	}
	var on []int
	for _, a := range vip.Addresses {
		on = append(on, carriers[a]...)
		for _, i := range carriers[a] {
			if b := sent.Of(sessions[i].Neighbor, a); b > 0 && (out.LinkBandwidth == 0 || b < out.LinkBandwidth) {
				out.LinkBandwidth, out.FullLinkBandwidth = b, sent.Full
			}
		}
	}
	slices.Sort(on)
	for _, i := range slices.Compact(on) {
		out.Neighbors = append(out.Neighbors, sessions[i].Neighbor)
	}
	return out
}

// rankName returns the rank with which a gate announces. It is empty where ranks play no part.
func rankName(vip *config.VIP, g announce.Gate) string {
	if !g.Open || vip.Site == "" && g.Rank == announce.RankActive {
		return ""
	}
	return g.Rank.String()
}

func describeReasons(reasons []announce.Reason) []*pharosv1.Reason {
	var out []*pharosv1.Reason
	for _, r := range reasons {
		out = append(out, &pharosv1.Reason{Code: string(r.Code), Message: r.Message, Since: stamp(r.Since)})
	}
	return out
}

func describePool(p backend.PoolStatus) *pharosv1.PoolStatus {
	out := &pharosv1.PoolStatus{Name: p.Name, Healthy: int32(p.Healthy)}
	for _, s := range p.Servers {
		out.Servers = append(out.Servers, &pharosv1.ServerStatus{
			Name: s.Name, Address: endpoint.String(s.Address), Weight: int32(s.Weight), Backup: s.Backup, Active: s.Active, Healthy: s.Healthy,
			Failures: int32(s.Failures), LastCheck: stamp(s.LastCheck), LastReason: s.LastReason,
			InFlight: int64(s.InFlight), Connections: s.Connections,
			Id: s.ID, State: s.State, Created: stamp(s.Created), EffectiveWeight: s.EffectiveWeight, EjectedUntil: stamp(s.EjectedUntil),
			Zone: s.Zone, ZoneUse: string(s.ZoneUse),
		})
	}
	return out
}

// withARP adds the state of the VIPs in ARP mode.
func withARP(out *pharosv1.NodeStatusResponse, statuses []holder.Status) *pharosv1.NodeStatusResponse {
	for _, v := range out.Vips {
		i := holder.Find(statuses, v.Name)
		if i < 0 {
			continue
		}
		s := statuses[i]
		v.Arp = &pharosv1.ARPStatus{
			Held: s.Held, Holder: s.Holder, Code: string(s.Code), Message: s.Message, Since: stamp(s.Since), Epoch: s.Epoch,
			Conflicts: s.Conflicts, Transitions: s.Transitions,
		}
		for _, a := range s.Addresses {
			v.Arp.Addresses = append(v.Arp.Addresses, &pharosv1.ARPAddress{
				Address: a.Address.String(), Interface: a.Interface, Carrier: a.Carrier, Trouble: a.Trouble,
			})
		}
	}
	return out
}

// ready reports whether the node does everything that the configuration asks of it. For that,
// it must run the newest configuration that it knows. Each VIP that selects the node must be
// announced on at least one BGP session or, in ARP mode, be one that the node could hold.
func ready(s *pharosv1.NodeStatusResponse) bool {
	if s.Draining || s.ApplyError != "" || s.AppliedVersion == 0 {
		return false
	}
	return !slices.ContainsFunc(s.Vips, func(v *pharosv1.VIPStatus) bool {
		elsewhere := slices.ContainsFunc(v.Reasons, func(r *pharosv1.Reason) bool { return r.Code == string(announce.ReasonNotSelected) })
		if v.Arp != nil {
			return !v.Announcing || !holder.Status{Code: owner.Code(v.Arp.Code)}.Able()
		}
		return !elsewhere && (!v.Announcing || len(v.Neighbors) == 0)
	})
}

func texts[T interface{ String() string }](values []T) []string {
	out := make([]string, 0, len(values))
	for _, v := range values {
		out = append(out, v.String())
	}
	return out
}

// stamp returns nil for the zero time, which means "never". Otherwise clients would see the
// year 1.
func stamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

// announces reports whether this node announces a VIP to a router or, in ARP mode, holds it.
func announces(vip config.VIP, sessions []bgp.SessionStatus, held []holder.Status) bool {
	if vip.Mode == config.ModeARP {
		return slices.ContainsFunc(held, func(s holder.Status) bool { return s.VIP == vip.Name && s.Held })
	}
	return slices.ContainsFunc(sessions, func(s bgp.SessionStatus) bool {
		return s.Established && slices.ContainsFunc(s.Announced, func(p netip.Prefix) bool { return slices.Contains(vip.Addresses, p.Addr()) })
	})
}

// describeSteering converts the status of steering for the API.
func describeSteering(s steer.Status) *pharosv1.SteeringStatus {
	out := &pharosv1.SteeringStatus{On: s.On, Reason: s.Reason}
	if s.On {
		out.Interfaces = s.Interfaces
	}
	for _, n := range s.Nodes {
		out.Nodes = append(out.Nodes, &pharosv1.SteeringNode{Name: n.Name, Address: n.Address.String(), Works: n.Works, KernelAnswers: n.Answers, Reason: n.Why})
	}
	return out
}
