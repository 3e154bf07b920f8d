package observe

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/activity"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/scope"
	"github.com/pharos-lb/pharos/cluster/config"
)

// usualActivities is how many objects are listed if the request does not say.
const usualActivities = 20

// Activity implements pharosv1.ControlServer. If the history is wanted, it asks the nodes twice. The first answers
// decide which objects rank highest, and the nodes then send only the history of those.
func (s *Service) Activity(ctx context.Context, request *pharosv1.ActivityRequest) (*pharosv1.ActivityResponse, error) {
	by, err := activity.Check(request)
	if err != nil {
		return nil, err
	}
	// A whole step is always included: the one that is open may have only just started.
	last := durationpb.New(cmp.Or(request.GetLast().AsDuration(), activity.Step))
	if granted := s.Cluster.State().Granted[request.GetOwner()]; !granted.IsZero() {
		last = durationpb.New(min(last.AsDuration(), max(time.Since(granted), activity.Step)))
	}
	ask := func(names []string, history bool) (*pharosv1.ActivityResponse, error) {
		narrow := &pharosv1.ActivityRequest{Node: request.GetNode(), Kind: request.GetKind(), Names: names, Last: last, History: history, Owner: request.GetOwner()}
		sums := activity.NewSums(narrow)
		missing, err := peers.AskNodes(ctx, s.peers, narrow, s.NodeActivity, pharosv1.PeerClient.NodeActivity, sums.Add)
		if err != nil {
			return nil, err
		}
		response := &pharosv1.ActivityResponse{Activities: sums.Activities(time.Now()), Unasked: missing}
		response.Activities = slices.DeleteFunc(response.Activities, func(a *pharosv1.Activity) bool { return !strings.Contains(a.GetName(), request.GetContains()) })
		response.All = uint32(len(response.GetActivities()))
		slices.SortFunc(response.Activities, func(a, b *pharosv1.Activity) int {
			return cmp.Or(cmp.Compare(by(b.GetFigures()), by(a.GetFigures())), listing.Compare(a.GetName(), b.GetName()))
		})
		response.Activities = response.Activities[:min(int(cmp.Or(request.GetLimit(), usualActivities)), len(response.Activities))]
		return response, nil
	}
	response, err := ask(request.GetNames(), false)
	if err == nil && response.GetAll() == 0 && len(response.GetUnasked()) == 0 {
		err = s.knownActivity(request)
	}
	if err != nil || !request.GetHistory() || len(response.GetActivities()) == 0 {
		return response, err
	}
	names := listing.Names(response.GetActivities(), (*pharosv1.Activity).GetName)
	if names[0] == "" {
		names = nil // the cluster has none
	}
	all := response.GetAll()
	if response, err = ask(names, true); err != nil {
		return nil, err
	}
	response.All = all
	return response, nil
}

// NodeActivity implements pharosv1.PeerServer.
func (s *Service) NodeActivity(_ context.Context, request *pharosv1.ActivityRequest) (*pharosv1.NodeActivityResponse, error) {
	return s.Node.Activity(request), nil
}

// knownActivity returns an error if a request names an object that does not exist. Without names, there is none of the
// kind.
func (s *Service) knownActivity(r *pharosv1.ActivityRequest) error {
	state := s.Cluster.State()
	c := scope.Of(r.GetOwner(), state.Snapshot.Config).Config()
	var names []string
	switch r.GetKind() {
	case "node":
		names = s.peers.NodeNames(state)
	case "listener", "route":
		names = listing.Names(c.Listeners, func(l config.Listener) string { return l.Name })
	case "pool", "server":
		names = listing.Names(c.Pools, func(p config.Pool) string { return p.Name })
	}
	of := map[string]string{"route": "listener", "server": "pool"}
	for _, name := range r.GetNames() {
		parent, _, _ := strings.Cut(name, "/")
		if err := listing.Known(cmp.Or(of[r.GetKind()], r.GetKind()), parent, names); err != nil {
			return err
		}
	}
	return nil
}
