package events

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// observation is the state that one poll has observed.
type observation struct {
	state   fsm.State
	objects map[object]condition
}

type object struct{ kind, name, owner string }

type condition struct{ state, reason string }

func (s *Service) observe(ctx context.Context) observation {
	v := observation{state: s.Cluster.State(), objects: make(map[object]condition)}
	for _, m := range s.Peers.Describe() {
		c := condition{state: "not ready"}
		switch {
		case !m.GetAlive():
			c.state = "unreachable"
		case m.GetDraining():
			c.state = "draining"
		case m.GetReady():
			c.state = "ready"
		}
		v.objects[object{kind: eventMember, name: m.GetName()}] = c
	}
	node, index := s.Node.Status(ctx), s.Node.Running().Index()
	for _, pool := range node.GetPools() {
		owner := index.OwnerOf("pool", pool.GetName())
		for _, server := range pool.GetServers() {
			v.objects[object{eventServer, fsm.ServerName(pool.GetName(), server.GetName()), owner}] = condition{server.GetState(), server.GetLastReason()}
		}
	}
	for _, vip := range node.GetVips() {
		v.objects[object{kind: eventVIP, name: vip.GetName()}] = vipCondition(vip)
	}
	return v
}

// vipCondition returns who holds a VIP in ARP mode, or whether this node announces one in BGP mode.
func vipCondition(vip *pharosv1.VIPStatus) condition {
	if arp := vip.GetArp(); arp != nil {
		if arp.GetHolder() == "" {
			return condition{"held by nobody", arp.GetMessage()}
		}
		return condition{"held by " + arp.GetHolder(), arp.GetMessage()}
	}
	if vip.GetAnnouncing() && len(vip.GetNeighbors()) > 0 {
		if rank := vip.GetRank(); rank != "" {
			return condition{"announced as " + rank, vip.GetRankReason().GetMessage()}
		}
		return condition{state: "announced"}
	}
	c := condition{state: "not announced"}
	if reasons := vip.GetReasons(); len(reasons) > 0 {
		c.reason = reasons[0].GetMessage()
	}
	return c
}

// between returns the events that lead from one observation to another.
func (s *Service) between(before, now observation) []*pharosv1.Event {
	events := committedSince(now.state, before.state.Revision, before.state.Snapshot.Version)
	var seen []*pharosv1.Event
	add := func(t object, was, is condition) {
		if was.state != is.state {
			seen = append(seen, &pharosv1.Event{
				Time: timestamppb.Now(), Kind: t.kind, Name: t.name, Owner: t.owner, Before: was.state, State: is.state, Reason: is.reason,
				Node: s.Identity.Name(), Version: now.state.Snapshot.Version, Revision: now.state.Revision,
			})
		}
	}
	for t, is := range now.objects {
		add(t, before.objects[t], is)
	}
	for t, was := range before.objects {
		if _, there := now.objects[t]; !there {
			add(t, was, condition{})
		}
	}
	slices.SortFunc(seen, func(a, b *pharosv1.Event) int {
		return cmp.Or(cmp.Compare(a.GetKind(), b.GetKind()), listing.Compare(a.GetName(), b.GetName()))
	})
	return append(events, seen...)
}

// committedSince returns the events for what the cluster has agreed on since a revision, which had a
// version.
func committedSince(state fsm.State, revision, version uint64) []*pharosv1.Event {
	var events []*pharosv1.Event
	for _, r := range state.History {
		if r.Revision <= revision || r.Merged != nil {
			continue
		}
		e := &pharosv1.Event{Time: timestamppb.New(r.At), Kind: eventConfig, Version: r.Version, Revision: r.Revision, By: r.By, Comment: r.Comment, Owner: r.Owner}
		if r.Servers != nil {
			e.Kind = eventOperation
		}
		events = append(events, e)
	}
	// There may be no history.
	if now := state.Snapshot.Version; now > version && !slices.ContainsFunc(events, func(e *pharosv1.Event) bool { return e.GetVersion() == now }) {
		events = append(events, &pharosv1.Event{Time: timestamppb.Now(), Kind: eventConfig, Version: now, Revision: state.Revision})
	}
	return events
}
