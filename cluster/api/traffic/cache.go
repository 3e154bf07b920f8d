package traffic

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/scope"
	"github.com/pharos-lb/pharos/cluster/config"
)

// purgeTimeout limits how long one node may take for a purge. A gigabyte of the smallest responses
// takes about two seconds.
const purgeTimeout = 15 * time.Second

// maxTags bounds a purge, since each stored response is compared with each tag.
const maxTags = 100

// ListCaches implements pharosv1.ControlServer.
func (s *Service) ListCaches(ctx context.Context, request *pharosv1.ListCachesRequest) (*pharosv1.ListCachesResponse, error) {
	response := &pharosv1.ListCachesResponse{}
	var err error
	response.Unasked, err = peers.AskNodes(ctx, s.Peers, request, s.NodeCaches, pharosv1.PeerClient.NodeCaches,
		func(_ string, answer *pharosv1.NodeCachesResponse) { response.Nodes = append(response.Nodes, answer) })
	if err != nil {
		return nil, err
	}
	return response, nil
}

// NodeCaches implements pharosv1.PeerServer.
func (s *Service) NodeCaches(_ context.Context, request *pharosv1.ListCachesRequest) (*pharosv1.NodeCachesResponse, error) {
	seen := scope.Of(request.GetOwner(), s.Node.Running())
	caches := slices.DeleteFunc(s.Node.Caches(), func(c *pharosv1.CacheStatus) bool { return !seen.HasRoute(c.GetListener(), c.GetRoute()) })
	return &pharosv1.NodeCachesResponse{Node: s.Identity.Name(), Caches: caches}, nil
}

// PurgeCache implements pharosv1.ControlServer. It continues if its caller leaves, so that the nodes
// do not differ.
func (s *Service) PurgeCache(ctx context.Context, request *pharosv1.PurgeCacheRequest) (response *pharosv1.PurgeCacheResponse, err error) {
	defer func() {
		s.Auditor.LogChange(ctx, "purge_cache", err, "listener", request.GetListener(), "route", request.GetRoute(), "host", request.GetHost(),
			"path", request.GetPath(), "tags", request.GetTags(), "not_asked", listing.Names(response.GetUnasked(), (*pharosv1.Unasked).GetNode))
	}()
	if err := checkPurge(request, scope.Of(request.GetOwner(), s.Cluster.State().Snapshot.Config).Config()); err != nil {
		return nil, err
	}
	ask, others := s.Peers.Reachable(s.Peers.NodeNames(s.Cluster.State()))
	answers, errs := peers.InParallel(context.WithoutCancel(ctx), ask, func(ctx context.Context, m peers.Member) (*pharosv1.NodePurgeResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, purgeTimeout)
		defer cancel()
		if m.Name == s.Identity.Name() {
			return s.NodePurge(ctx, request)
		}
		// A node that cannot be reached must not hold up the answer for that long.
		reach, cancelReach := context.WithTimeout(ctx, s.Peers.Timeout())
		defer cancelReach()
		conn, err := s.Peers.Ready(reach, m.Name, m.Control)
		if err != nil {
			return nil, err
		}
		return pharosv1.NewPeerClient(conn).NodePurge(ctx, request)
	})
	response = &pharosv1.PurgeCacheResponse{Unasked: peers.Unasked(s.Peers.ReasonsFor(errs), others...)}
	for _, m := range ask {
		if answer := answers[m.Name]; answer != nil {
			response.Nodes = append(response.Nodes, answer)
		}
	}
	return response, nil
}

// NodePurge implements pharosv1.PeerServer.
func (s *Service) NodePurge(_ context.Context, request *pharosv1.PurgeCacheRequest) (*pharosv1.NodePurgeResponse, error) {
	entries, bytes := s.Node.PurgeCache(request)
	return &pharosv1.NodePurgeResponse{Node: s.Identity.Name(), Entries: entries, Bytes: bytes}, nil
}

// checkPurge returns an error for a purge that could not remove what its sender means.
func checkPurge(r *pharosv1.PurgeCacheRequest, c config.Config) error {
	narrow := r.GetListener() != "" || r.GetHost() != "" || r.GetPath() != "" || len(r.GetTags()) > 0
	switch {
	case r.GetRoute() != "" && r.GetListener() == "":
		return status.Error(codes.InvalidArgument, "to purge a route, also name its listener")
	case narrow == r.GetEverything():
		return status.Error(codes.InvalidArgument, "name a listener, route, host, path or tag to purge, or purge everything, but not both")
	case r.GetPath() != "" && r.GetPath()[0] != '/' && r.GetPath()[0] != '*':
		return status.Errorf(codes.InvalidArgument, "the path %q is invalid: it must begin with / or *", r.GetPath())
	case strings.ContainsAny(r.GetHost(), "/ "):
		return status.Errorf(codes.InvalidArgument, "the host %q is invalid: it must be a name such as shop.example.com", r.GetHost())
	case slices.ContainsFunc(r.GetTags(), func(tag string) bool { return strings.TrimSpace(tag) != tag || tag == "" }):
		return status.Error(codes.InvalidArgument, "a tag is empty, or begins or ends with whitespace: no response has such a tag")
	case len(r.GetTags()) > maxTags:
		return status.Errorf(codes.InvalidArgument, "a purge can have at most %d tags, but this one has %d", maxTags, len(r.GetTags()))
	}
	if err := listing.Known("listener", r.GetListener(), listing.Names(c.Listeners, func(l config.Listener) string { return l.Name })); err != nil {
		return err
	}
	if r.GetRoute() != "" {
		i := slices.IndexFunc(c.Listeners, func(l config.Listener) bool { return l.Name == r.GetListener() })
		return listing.Known("route", r.GetRoute(), listing.Names(c.Listeners[i].Routes, func(r config.Route) string { return r.Name }))
	}
	return nil
}
