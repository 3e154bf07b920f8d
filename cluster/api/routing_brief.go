package api

import (
	"encoding/binary"
	"iter"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// brief returns announcements in the form in which there may be many of them.
func brief(all iter.Seq[*pharosv1.Announcement]) *pharosv1.BriefRouting {
	out := &pharosv1.BriefRouting{}
	neighbors, reasons := map[string]uint32{}, map[string]uint32{}
	type address struct{ vip, prefix string }
	addresses := map[address]*pharosv1.AddressRoutes{}
	var key []byte
	for a := range all {
		neighbor, known := neighbors[a.GetNeighbor()]
		if !known {
			neighbor = uint32(len(out.Neighbors))
			neighbors[a.GetNeighbor()], out.Neighbors = neighbor, append(out.Neighbors, a.GetNeighbor())
		}
		key = key[:0]
		for _, r := range a.GetReasons() {
			key = append(append(append(append(key, r.GetCode()...), 0), r.GetMessage()...), 0)
			key = binary.AppendVarint(binary.AppendVarint(key, r.GetSince().GetSeconds()), int64(r.GetSince().GetNanos()))
		}
		why, known := reasons[string(key)]
		if !known {
			why = uint32(len(out.Reasons))
			reasons[string(key)], out.Reasons = why, append(out.Reasons, &pharosv1.Reasons{Reasons: a.GetReasons()})
		}
		routes := addresses[address{a.GetVip(), a.GetPrefix()}]
		if routes == nil {
			routes = &pharosv1.AddressRoutes{Vip: a.GetVip(), Prefix: a.GetPrefix()}
			addresses[address{a.GetVip(), a.GetPrefix()}] = routes
			out.Addresses = append(out.Addresses, routes)
		}
		routes.Neighbors, routes.Announced, routes.Reasons = append(routes.Neighbors, neighbor), append(routes.Announced, a.GetAnnounced()), append(routes.Reasons, why)
	}
	return out
}

// AnnouncementsOf returns the announcements in a node's answer, whether it is brief or not. Those
// of a brief answer have no attributes, and share their reasons.
func AnnouncementsOf(n *pharosv1.NodeRoutingResponse) []*pharosv1.Announcement {
	b := n.GetBrief()
	if b == nil {
		return n.GetAnnouncements()
	}
	var all []*pharosv1.Announcement
	for _, a := range b.GetAddresses() {
		for i, neighbor := range a.GetNeighbors() {
			if i >= len(a.GetAnnounced()) || i >= len(a.GetReasons()) || int(neighbor) >= len(b.GetNeighbors()) || int(a.GetReasons()[i]) >= len(b.GetReasons()) {
				break // no node answers so
			}
			all = append(all, &pharosv1.Announcement{
				Vip: a.GetVip(), Prefix: a.GetPrefix(), Neighbor: b.GetNeighbors()[neighbor], Announced: a.GetAnnounced()[i],
				Reasons: b.GetReasons()[a.GetReasons()[i]].GetReasons(),
			})
		}
	}
	return all
}
