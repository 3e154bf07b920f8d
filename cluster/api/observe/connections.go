package observe

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/logs/filter"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// Connections implements pharosv1.ControlServer.
func (s *Service) Connections(ctx context.Context, request *pharosv1.ConnectionsRequest) (*pharosv1.ConnectionsResponse, error) {
	q, err := connectionQuery(request)
	if err != nil {
		return nil, err
	}
	all := &pharosv1.ConnectionsResponse{}
	all.Unasked, err = peers.AskNodes(ctx, s.peers, request, s.NodeConnections, askConnections, func(_ string, one *pharosv1.ConnectionsResponse) {
		all.Connections, all.Unlisted = append(all.Connections, one.GetConnections()...), append(all.Unlisted, one.GetUnlisted()...)
		all.Total += one.GetTotal()
	})
	if err != nil {
		return nil, err
	}
	if all.Total == 0 { // Otherwise the name is right, or that of a removed object which still has connections.
		if err := s.checkNames(q); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(all.Connections, func(a, b *pharosv1.Connection) int {
		return cmp.Compare(b.GetAge().AsDuration(), a.GetAge().AsDuration())
	})
	all.Connections = all.Connections[:min(q.Limit, len(all.Connections))]
	return all, nil
}

// checkNames keeps a misspelled name from looking like an object without connections.
func (s *Service) checkNames(q host.ConnectionQuery) error {
	c := s.Cluster.State().Snapshot.Config
	if q.Owner != "" {
		c = c.Part(q.Owner)
	}
	switch index := c.Index(); {
	case q.Listener != "" && index.Listener(q.Listener) == nil:
		return status.Errorf(codes.NotFound, "there is no listener %q: \"pharos get listener\" lists them", q.Listener)
	case q.Pool != "" && index.Pool(q.Pool) == nil:
		return status.Errorf(codes.NotFound, "there is no pool %q: \"pharos get pool\" lists them", q.Pool)
	}
	return nil
}

// NodeConnections implements pharosv1.PeerServer.
func (s *Service) NodeConnections(ctx context.Context, request *pharosv1.ConnectionsRequest) (*pharosv1.ConnectionsResponse, error) {
	q, err := connectionQuery(request)
	if err != nil {
		return nil, err
	}
	return s.Node.Connections(ctx, q)
}

// connectionQuery parses a request. Its filters and its limit are like those of the log.
func connectionQuery(r *pharosv1.ConnectionsRequest) (host.ConnectionQuery, error) {
	f, err := filter.Of(&pharosv1.LogsRequest{Client: r.GetClient(), Listener: r.GetListener(), Pool: r.GetPool(), Server: r.GetServer(), Limit: r.GetLimit()})
	return host.ConnectionQuery{Client: f.Client, Owner: r.GetOwner(), Listener: f.Listener, Pool: f.Pool, Server: f.Server, Limit: f.Limit}, err
}

func askConnections(c pharosv1.PeerClient, ctx context.Context, r *pharosv1.ConnectionsRequest, o ...grpc.CallOption) (*pharosv1.ConnectionsResponse, error) {
	answer, err := c.NodeConnections(ctx, r, o...)
	if status.Code(err) == codes.Unimplemented {
		err = status.Error(codes.Unimplemented, "it runs an earlier release, which lists no connections: upgrade it")
	}
	return answer, err
}
