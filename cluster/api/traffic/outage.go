package traffic

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/outage"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

const (
	// settleLimit is how long a check waits for a request that came at the same time, or just before.
	settleLimit = 2 * time.Second
	settlePoll  = 50 * time.Millisecond
)

// MayLeave returns an error if a service would go away with a node.
func (s *Service) MayLeave(ctx context.Context, name, action string) error {
	f := s.withoutNode(ctx, name)
	if f.Outage == nil {
		return nil
	}
	action = fmt.Sprintf("%s %s (requests and connections in flight: %d)", action, name, f.Statuses[name].GetInFlight())
	return outage.Refuse(f.Outage, action, `bring another node into service first ("pharos explain vip NAME" says why each does not serve)`)
}

// withoutNode returns what the loss of a node would do. Nodes that are leaving themselves do not count. If all are
// asked to drain at once, the last one by name causes the outage, and the others wait until it was refused.
func (s *Service) withoutNode(ctx context.Context, name string) outage.Forecast {
	used := outage.UsedPools(s.Cluster.State().Snapshot.Config)
	for deadline := time.Now().Add(settleLimit); ; {
		all, missing := s.Statuses.OfAll(ctx)
		f := outage.Forecast{Statuses: all, Unasked: missing}
		f.Removal.Node = func(node string) bool { return node == name || all[node].GetLeaving() }
		if slices.ContainsFunc(all[name].GetVips(), outage.Serves) {
			f.Outage = all.Outage(f.Removal, used)
		}
		undecided := false
		for node, status := range all {
			undecided = undecided || status.GetLeaving() && listing.Compare(node, name) > 0
		}
		if f.Outage == nil || !undecided || time.Now().After(deadline) || ctx.Err() != nil {
			return f
		}
		select {
		case <-time.After(settlePoll):
		case <-ctx.Done():
		}
	}
}

// MayTakeOut returns an error if a pool would lose its last usable server with these, which are named POOL/SERVER.
func (s *Service) MayTakeOut(ctx context.Context, state fsm.State, names []string) error {
	if len(names) == 0 {
		return nil
	}
	if o := s.withoutServers(ctx, state, names).Outage; o != nil {
		return outage.Refuse(o, "taking out "+listing.Some(names), `make another server usable first ("pharos server list" shows their states and weights)`)
	}
	return nil
}

// withoutServers returns what taking out servers would do. state may be ahead of the nodes.
func (s *Service) withoutServers(ctx context.Context, state fsm.State, names []string) outage.Forecast {
	out := listing.Set(names)
	r := outage.Removal{Server: func(_, pool string, server *pharosv1.ServerStatus, _ string) bool {
		return out[fsm.ServerName(pool, server.GetName())]
	}}
	behind := func(all outage.Statuses) bool {
		for _, status := range all {
			if status.GetRevision() < state.Revision && status.GetApplyError() == "" {
				return true
			}
		}
		return false
	}
	all, missing := s.Statuses.OfAll(ctx)
	if behind(all) {
		s.Peers.AwaitRevision(ctx, state.Revision, settleLimit)
		all, missing = s.Statuses.OfAll(ctx)
	}
	for node, status := range all {
		all[node] = outage.WithOperatorStates(status, state)
	}
	return outage.Forecast{Removal: r, Statuses: all, Unasked: missing, Outage: all.Outage(r, outage.UsedPools(state.Snapshot.Config))}
}

// ExplainRemoval implements pharosv1.ControlServer.
func (s *Service) ExplainRemoval(ctx context.Context, request *pharosv1.ExplainRemovalRequest) (*pharosv1.ExplainRemovalResponse, error) {
	state, node := s.Cluster.State(), request.GetNode()
	if (node == "") == (len(request.GetServers()) == 0) {
		return nil, status.Error(codes.InvalidArgument, "the request must name either a node or servers")
	}
	if node != "" && request.GetOwner() != config.Platform {
		return nil, status.Error(codes.PermissionDenied, "the removal of a node concerns the whole cluster: it cannot be explained for one owner")
	}
	if node != "" {
		if err := listing.Known("node", node, s.Peers.NodeNames(state)); err != nil {
			return nil, err
		}
		f := s.withoutNode(ctx, node)
		return &pharosv1.ExplainRemovalResponse{Outage: f.Outage, Remaining: f.NodesLeft(node, state.Snapshot.Config), Unasked: f.Unasked}, nil
	}
	names, err := s.serversOn(ctx, request.GetOwner(), request.GetServers())
	if err != nil {
		return nil, err
	}
	pools := map[string]bool{}
	missing := listing.Set(names)
	for _, server := range view.NamedServers(within(state, request.GetOwner()), names) {
		pools[server.GetPool()] = true
		delete(missing, fsm.ServerName(server.GetPool(), server.GetName()))
	}
	if len(missing) > 0 {
		return nil, status.Errorf(codes.NotFound, `there is no server %s: "pharos server list" lists them`, listing.Some(slices.Sorted(maps.Keys(missing))))
	}
	f := s.withoutServers(ctx, state, names)
	return &pharosv1.ExplainRemovalResponse{Outage: f.Outage, Remaining: f.ServersLeft(pools, state.Snapshot.Config), Unasked: f.Unasked}, nil
}
