// Package logs answers queries for the recent requests of all nodes.
package logs

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// Service implements Logs and NodeLogs.
type Service struct {
	host.Host
	Peers    *peers.Group
	Stopping <-chan struct{} // ends the calls that wait
}

// Logs implements pharosv1.ControlServer.
func (s *Service) Logs(ctx context.Context, request *pharosv1.LogsRequest) (*pharosv1.LogsResponse, error) {
	_, err := s.NodeLogs(ctx, request)
	return nil, err
}

// NodeLogs implements pharosv1.PeerServer.
func (s *Service) NodeLogs(context.Context, *pharosv1.LogsRequest) (*pharosv1.NodeLogsResponse, error) {
	return nil, status.Error(codes.Unimplemented, "this node keeps no requests")
}
