package traffic

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/outage"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

const (
	// siteLook is how long a drain waits to see whether the site has any traffic.
	siteLook = time.Second
	// siteSilence is how long no traffic must arrive. The nodes ignore new connections in the first second anyway.
	siteSilence = 3 * time.Second
	// sitePatience is how long the routers get to choose another site.
	sitePatience = 10 * time.Second
	// siteSpread is how long an undrain waits for a node.
	siteSpread = 5 * time.Second
)

// DrainSite implements pharosv1.ControlServer.
func (s *Service) DrainSite(ctx context.Context, request *pharosv1.DrainSiteRequest) (response *pharosv1.DrainSiteResponse, err error) {
	defer func() { s.Auditor.LogChange(ctx, "drain_site", err, "moved", response.GetMoved()) }()
	deadline, err := drainDeadline(request.GetDeadline())
	if err := cmp.Or(err, calls.CheckComment(request.GetComment())); err != nil {
		return nil, err
	}
	c := s.Cluster.State().Snapshot.Config
	response = &pharosv1.DrainSiteResponse{}
	for _, v := range c.VIPs {
		if v.Mode == config.ModeARP {
			response.ArpVips = append(response.ArpVips, v.Name)
		}
	}
	if len(response.ArpVips) == len(c.VIPs) {
		return nil, status.Error(codes.FailedPrecondition, "no VIP is in BGP mode, so no other site can take the traffic; nothing was changed: use \"pharos drain NODE\" for single nodes")
	}
	ctx = context.WithoutCancel(ctx) // A drain must not stay half done because its caller has left.
	start, listeners := time.Now(), c.BGPListeners()
	// The drain itself may be over between two clients, so look for traffic before it.
	var traffic arrivals
	s.awaitServers(ctx, start.Add(siteLook), func(all outage.Statuses, reasons map[string]string) bool {
		clear(reasons)
		traffic.count(all, listeners)
		return traffic.any
	})
	start = time.Now()
	if _, err := s.setSite(ctx, fsm.SiteDrain{Phase: fsm.SiteFinishing, Deadline: deadline}); err != nil {
		return nil, err
	}
	s.awaitServers(ctx, start.Add(deadline), func(all outage.Statuses, reasons map[string]string) bool {
		clear(reasons) // A node that does not answer must not hold up the others.
		traffic.count(all, listeners)
		response.Unfinished = 0
		begun := true
		for _, node := range all {
			response.Unfinished += node.GetSiteLingering()
			begun = begun && node.GetSiteDrain() != ""
		}
		return begun && response.Unfinished == 0 || s.Cluster.State().SiteDrain.Phase != fsm.SiteFinishing
	})
	response.LingerTook = durationpb.New(time.Since(start))
	if _, err := s.setSite(ctx, fsm.SiteDrain{Phase: fsm.SiteDrained, Deadline: deadline}); err != nil {
		return nil, err
	}
	traffic.last = time.Now()
	response.Unasked = s.awaitServers(ctx, time.Now().Add(sitePatience), func(all outage.Statuses, reasons map[string]string) bool {
		traffic.count(all, listeners)
		noteUnattended(reasons, all)
		for name, node := range all {
			if node.GetSiteDrain() != string(fsm.SiteDrained) {
				reasons[name] = "it does not announce the rank of a drained site"
			}
		}
		response.Moved = time.Since(traffic.last) >= siteSilence
		return response.Moved
	})
	response.Idle, response.Took = !traffic.any, durationpb.New(time.Since(start))
	return response, nil
}

// UndrainSite implements pharosv1.ControlServer.
func (s *Service) UndrainSite(ctx context.Context, request *pharosv1.UndrainSiteRequest) (response *pharosv1.UndrainSiteResponse, err error) {
	defer func() { s.Auditor.LogChange(ctx, "undrain_site", err) }()
	if err := calls.CheckComment(request.GetComment()); err != nil {
		return nil, err
	}
	was := s.Cluster.State().SiteDrain.Phase
	revision, err := s.setSite(ctx, fsm.SiteDrain{})
	if err != nil {
		return nil, err
	}
	s.Peers.AwaitRevision(ctx, revision, siteSpread)
	return &pharosv1.UndrainSiteResponse{WasDrained: was != fsm.SiteServing}, nil
}

func (s *Service) setSite(ctx context.Context, d fsm.SiteDrain) (revision uint64, err error) {
	result, err := s.Leader.Commit(ctx, fsm.Command{By: calls.Caller(ctx), DrainSite: &d})
	return result.Revision, cmp.Or(err, apierr.Refused(result.Err()))
}

// arrivals finds out when the last new connection or HTTP request came.
type arrivals struct {
	counts map[string]uint64 // by node
	last   time.Time
	any    bool
}

func (a *arrivals) count(all outage.Statuses, listeners map[string]bool) {
	if a.counts == nil {
		a.counts = map[string]uint64{}
	}
	for name, node := range all {
		var n uint64
		for _, l := range node.GetListeners() {
			if !listeners[l.GetName()] {
				continue
			}
			// Other listeners count a request when a connection ends.
			if n += l.GetAccepted(); slices.Contains([]config.Protocol{config.ProtocolHTTP, config.ProtocolHTTPS}, config.Protocol(l.GetProtocol())) {
				n += l.GetRequests()
			}
		}
		if was, known := a.counts[name]; known && n > was {
			a.last, a.any = time.Now(), true
		}
		a.counts[name] = n
	}
}
