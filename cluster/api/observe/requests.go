package observe

import (
	"context"
	"encoding/json"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/inquiry"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/redact"
	"github.com/pharos-lb/pharos/cluster/config"
)

// ExplainPath implements pharosv1.ControlServer.
func (s *Service) ExplainPath(ctx context.Context, request *pharosv1.ExplainPathRequest) (*pharosv1.ExplainPathResponse, error) {
	if _, err := inquiry.Parse(request); err != nil {
		return nil, err
	}
	response := &pharosv1.ExplainPathResponse{}
	var err error
	response.Unasked, err = peers.AskNodes(ctx, s.peers, request, s.NodePath, pharosv1.PeerClient.NodePath,
		func(_ string, answer *pharosv1.PathExplanation) { response.Nodes = append(response.Nodes, answer) })
	if err != nil {
		return nil, err
	}
	if !redact.SeesSecrets(ctx) {
		s.redactor.Explanations(response.GetNodes())
	}
	return response, nil
}

// NodePath implements pharosv1.PeerServer.
func (s *Service) NodePath(_ context.Context, request *pharosv1.ExplainPathRequest) (*pharosv1.PathExplanation, error) {
	q, err := inquiry.Parse(request)
	if err != nil {
		return nil, err
	}
	answer := s.Node.ExplainPath(q)
	answer.Node = s.Identity.Name()
	return answer, nil
}

// CompareRequests implements pharosv1.ControlServer.
func (s *Service) CompareRequests(ctx context.Context, request *pharosv1.CompareRequestsRequest) (*pharosv1.CompareRequestsResponse, error) {
	apply := &pharosv1.ApplyRequest{
		File: request.GetFile(), Document: request.GetDocument(), OfVersion: request.OfVersion, Owner: request.GetOwner(),
		AllowEmpty: true, Force: true, DryRun: true,
	}
	cfg, err := s.preparer.Requested(ctx, apply)
	if err != nil {
		return nil, err
	}
	state, err := s.preparer.StateFor(ctx, apply, cfg, nil)
	if err != nil {
		return nil, err
	}
	if cfg, err = s.preparer.Compose(ctx, state, apply, cfg); err != nil {
		return nil, err
	}
	if !redact.SeesSecrets(ctx) && request.OfVersion == nil {
		cfg = redact.WithoutGuesses(ctx, cfg, state.Snapshot.Config)
		if err := redact.CheckQueryProbes(cfg, state.Snapshot.Config); err != nil {
			return nil, err
		}
	}
	cfg = s.Written(state, config.Snapshot{Version: state.Snapshot.Version, Config: cfg}).Config
	part, err := json.Marshal(config.Config{VIPs: cfg.VIPs, Listeners: cfg.Listeners})
	if err != nil {
		return nil, err
	}
	response := &pharosv1.CompareRequestsResponse{}
	response.Unasked, err = peers.AskNodes(ctx, s.peers, &pharosv1.NodeRequestsRequest{Node: request.GetNode(), ConfigJson: part, Owner: request.GetOwner()}, s.NodeRequests, pharosv1.PeerClient.NodeRequests, func(_ string, answer *pharosv1.NodeRequestsResponse) {
		response.Moves = append(response.Moves, answer.GetMoves()...)
		response.Requests += answer.GetRequests()
	})
	if err != nil {
		return nil, err
	}
	if !redact.SeesSecrets(ctx) {
		running := []config.Config{cfg, state.Snapshot.Config}
		for _, t := range state.Trials() {
			running = append(running, config.Config(t.Patch.Objects))
		}
		redact.Moves(response.GetMoves(), running...)
	}
	response.Moves = inquiry.GroupMoves(response.Moves)
	return response, nil
}

// comparePatience is how long a comparison of requests waits for another one. It is shorter than the time that the
// asking node gives this one, so that the reason arrives there.
const comparePatience = peers.DefaultTimeout / 2

// NodeRequests implements pharosv1.PeerServer. A node makes one comparison at a time, since each takes all requests
// that the node remembers through the listeners, and the node has traffic to serve.
func (s *Service) NodeRequests(ctx context.Context, request *pharosv1.NodeRequestsRequest) (*pharosv1.NodeRequestsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, comparePatience)
	defer cancel()
	select {
	case s.comparing <- struct{}{}:
		defer func() { <-s.comparing }()
	case <-ctx.Done():
		return nil, status.Error(codes.ResourceExhausted, "the node is busy with another comparison of requests: try again in a few seconds")
	}
	var config config.Config
	if err := json.Unmarshal(request.GetConfigJson(), &config); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "this build cannot read the configuration: %v", err)
	}
	moves, requests, err := s.Node.CompareRequests(config.MapCredentials(s.redactor.ClearText), request.GetOwner())
	if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "the requests could not be compared: %v", err)
	}
	return &pharosv1.NodeRequestsResponse{Moves: inquiry.GroupMoves(moves), Requests: requests}, nil
}
