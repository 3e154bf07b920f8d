package api

import (
	"context"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// Routing implements pharosv1.ControlServer.
func (s *Server) Routing(ctx context.Context, request *pharosv1.RoutingRequest) (*pharosv1.RoutingResponse, error) {
	state := s.cluster.State()
	members := s.nodeNames(state)
	config := state.Snapshot.Config
	for _, one := range []struct {
		kind, name string
		all        []string
	}{
		{"node", request.GetNode(), members},
		{"neighbor", request.GetNeighbor(), namesOf(config.Neighbors, func(n registry.Neighbor) string { return n.Name })},
		{"VIP", request.GetVip(), namesOf(config.VIPs, func(v registry.VIP) string { return v.Name })},
	} {
		if err := known(one.kind, one.name, one.all); err != nil {
			return nil, err
		}
	}
	if request.GetNode() != "" {
		members = []string{request.GetNode()}
	}
	live := map[string]LiveMember{}
	for _, m := range s.live() {
		live[m.Name] = m
	}
	response := &pharosv1.RoutingResponse{Nodes: make([]*pharosv1.NodeRoutingResponse, len(members))}
	var asked sync.WaitGroup
	for i, name := range members {
		m, alive := live[name]
		if !alive {
			response.Nodes[i] = &pharosv1.NodeRoutingResponse{Node: name, Error: "the node is down or unreachable: no heartbeats arrive from it"}
			continue
		}
		asked.Go(func() {
			answer, err := s.nodeRouting(ctx, m, request)
			if err != nil {
				answer = &pharosv1.NodeRoutingResponse{Node: name, Error: "the node could not be asked: " + status.Convert(err).Message()}
			}
			response.Nodes[i] = answer
		})
	}
	asked.Wait()
	return routingPage(response, request)
}

// nodeRouting asks one node.
func (s *Server) nodeRouting(ctx context.Context, member LiveMember, request *pharosv1.RoutingRequest) (*pharosv1.NodeRoutingResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	if member.Name == s.identity.Name() {
		return s.NodeRouting(ctx, request)
	}
	conn, err := s.peers.conn(member.Name, member.Control)
	if err != nil {
		return nil, err
	}
	return pharosv1.NewPeerClient(conn).NodeRouting(ctx, request, grpc.WaitForReady(true))
}

// NodeRouting implements pharosv1.PeerServer.
func (s *Server) NodeRouting(ctx context.Context, request *pharosv1.RoutingRequest) (*pharosv1.NodeRoutingResponse, error) {
	sessions, all := s.node.Routing(ctx, request.GetBrief())
	answer := &pharosv1.NodeRoutingResponse{Node: s.identity.Name()}
	asked := func(want, name string) bool { return want == "" || want == name }
	announcements := func(yield func(*pharosv1.Announcement) bool) {
		for a := range all {
			if asked(request.GetNeighbor(), a.GetNeighbor()) && asked(request.GetVip(), a.GetVip()) && !yield(a) {
				return
			}
		}
	}
	if request.GetBrief() {
		answer.Brief = brief(announcements)
		return answer, nil
	}
	for _, session := range sessions {
		if asked(request.GetNeighbor(), session.GetNeighbor()) {
			answer.Sessions = append(answer.Sessions, session)
		}
	}
	answer.Announcements = nearPage(answer.Node, announcements, request)
	return answer, nil
}
