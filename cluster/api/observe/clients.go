package observe

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/redact"
)

// usualClients is how many clients are listed if the request does not say.
const usualClients = 20

// loads has the ways to sort clients.
var loads = map[string]func(*pharosv1.ClientLoad) float64{
	"requests": (*pharosv1.ClientLoad).GetRequests, "connections": (*pharosv1.ClientLoad).GetConnections,
	"bytes": (*pharosv1.ClientLoad).GetBytes, "refusals": (*pharosv1.ClientLoad).GetRefusals,
}

// TopClients implements pharosv1.ControlServer.
func (s *Service) TopClients(ctx context.Context, request *pharosv1.TopClientsRequest) (*pharosv1.TopClientsResponse, error) {
	by := loads[cmp.Or(request.GetBy(), "requests")]
	if by == nil {
		return nil, status.Errorf(codes.InvalidArgument, "clients cannot be sorted by %q: it must be requests, connections, bytes or refusals", request.GetBy())
	}
	response, sums := &pharosv1.TopClientsResponse{}, map[string]*pharosv1.ClientLoad{}
	var err error
	response.Unasked, err = peers.AskNodes(ctx, s.peers, request, s.NodeClients, pharosv1.PeerClient.NodeClients, func(node string, answer *pharosv1.NodeClientsResponse) {
		for _, c := range answer.GetClients() {
			sum := sums[c.GetClient()]
			if sum == nil {
				sum = &pharosv1.ClientLoad{Client: c.GetClient()}
				sums[c.GetClient()] = sum
				response.Clients = append(response.Clients, sum)
			}
			sum.Requests, sum.Connections = sum.Requests+c.GetRequests(), sum.Connections+c.GetConnections()
			sum.Bytes, sum.Refusals = sum.Bytes+c.GetBytes(), sum.Refusals+c.GetRefusals()
			sum.Nodes = append(sum.Nodes, node)
		}
	})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(response.Clients, func(a, b *pharosv1.ClientLoad) int { return cmp.Compare(by(b), by(a)) })
	limit := int(cmp.Or(request.GetLimit(), usualClients))
	response.Clients = response.Clients[:min(limit, len(response.Clients))]
	return response, nil
}

// NodeClients implements pharosv1.PeerServer.
func (s *Service) NodeClients(_ context.Context, request *pharosv1.TopClientsRequest) (*pharosv1.NodeClientsResponse, error) {
	return &pharosv1.NodeClientsResponse{Clients: s.Node.Clients(request.GetOwner())}, nil
}

// WAFReport implements pharosv1.ControlServer.
func (s *Service) WAFReport(ctx context.Context, request *pharosv1.WAFReportRequest) (*pharosv1.WAFReportResponse, error) {
	response := &pharosv1.WAFReportResponse{}
	var err error
	response.Unasked, err = peers.AskNodes(ctx, s.peers, request, s.NodeWAFReport, pharosv1.PeerClient.NodeWAFReport,
		func(_ string, answer *pharosv1.NodeWAFReportResponse) {
			response.Nodes = append(response.Nodes, answer)
		})
	if err != nil {
		return nil, err
	}
	if !redact.SeesSecrets(ctx) { // The values are parts of clients' queries and forms, and masking knows only some names of secrets.
		for _, node := range response.GetNodes() {
			for _, f := range node.GetFindings() {
				if f.GetValue() != "" {
					f.Value = redact.Hidden
				}
			}
		}
	}
	return response, nil
}

// NodeWAFReport implements pharosv1.PeerServer.
func (s *Service) NodeWAFReport(_ context.Context, request *pharosv1.WAFReportRequest) (*pharosv1.NodeWAFReportResponse, error) {
	granted := s.Cluster.State().Granted[request.GetOwner()]
	findings := slices.DeleteFunc(s.Node.WAFReport(request), func(f *pharosv1.WAFFinding) bool { return f.GetTime().AsTime().Before(granted) })
	return &pharosv1.NodeWAFReportResponse{Node: s.Identity.Name(), Findings: findings}, nil
}
