// Package observe answers the questions about what the nodes do: status, VIPs, routes, activity, clients and requests.
// It changes nothing.
package observe

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/nodestatus"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/portcheck"
	"github.com/pharos-lb/pharos/cluster/api/prepare"
	"github.com/pharos-lb/pharos/cluster/api/redact"
	"github.com/pharos-lb/pharos/cluster/api/scope"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// Service implements the calls that report on the nodes.
type Service struct {
	host.Host
	redactor *redact.Redactor
	peers    *peers.Group
	preparer *prepare.Preparer
	statuses *nodestatus.Service
	ports    *portcheck.Checker

	// comparing is a lock that is held while this node compares requests: see NodeRequests.
	comparing chan struct{}
}

// New makes a Service. It starts nothing.
func New(
	h host.Host, redactor *redact.Redactor, peers *peers.Group, preparer *prepare.Preparer,
	statuses *nodestatus.Service, ports *portcheck.Checker,
) *Service {
	return &Service{
		Host: h, redactor: redactor, peers: peers, preparer: preparer, statuses: statuses, ports: ports, comparing: make(chan struct{}, 1),
	}
}

// Status implements pharosv1.ControlServer.
func (s *Service) Status(ctx context.Context, request *pharosv1.StatusRequest) (*pharosv1.StatusResponse, error) {
	leader, _ := s.Cluster.Leader()
	state, seen := s.Cluster.State(), s.scope(request.GetOwner())
	response := &pharosv1.StatusResponse{
		Node: seen.Status(s.statuses.WithClusterWarnings(s.Node.Status(ctx))), Members: seen.Members(s.peers.Describe()),
		Leader: leader, Version: state.Snapshot.Version, Owner: request.GetOwner(),
	}
	for _, warning := range s.peers.OwnerWarnings(ctx, request.GetOwner()) {
		response.Node.Warnings = append(response.Node.Warnings, seen.Reason("", warning))
	}
	response.Kubernetes = view.Kubernetes(state, leader != "", request.GetOwner())
	response.Node.Warnings = append(response.Node.Warnings, view.KubernetesWarnings(response.Kubernetes)...)
	response.Trial, response.OwnerTrials = view.RunningTrials(state, request.GetOwner())
	if seen.All() {
		response.Registry = view.Registry(state)
	}
	return response, nil
}

// scope returns what an owner may see of this node's reports.
func (s *Service) scope(owner string) scope.Scope { return scope.Of(owner, s.Node.Running()) }

// Members implements pharosv1.ControlServer.
func (s *Service) Members(ctx context.Context, request *pharosv1.MembersRequest) (*pharosv1.MembersResponse, error) {
	members := s.peers.Describe()
	if request.GetProblems() {
		s.addProblems(ctx, members) // They include this node's warnings about closed ports.
	} else {
		for _, m := range members {
			m.Problems = s.ports.Of(m.GetName())
		}
	}
	return &pharosv1.MembersResponse{Members: s.scope(request.GetOwner()).Members(members)}, nil
}

// Explain implements pharosv1.ControlServer.
func (s *Service) Explain(ctx context.Context, request *pharosv1.ExplainRequest) (*pharosv1.ExplainResponse, error) {
	state := s.Cluster.State()
	known := state.Snapshot.Config.VIPs
	at := slices.IndexFunc(known, func(v config.VIP) bool { return v.Name == request.GetVip() })
	if address, err := netip.ParseAddr(formats.BareAddress(request.GetVip())); at < 0 && err == nil {
		at = slices.IndexFunc(known, func(v config.VIP) bool { return slices.Contains(v.Addresses, address.Unmap()) })
	}
	if at < 0 {
		return nil, status.Errorf(codes.NotFound, "there is no VIP %q: \"pharos get vip\" lists them", request.GetVip())
	}
	all, missing := s.statuses.OfAll(ctx)
	leader, _ := s.Cluster.Leader()
	response := &pharosv1.ExplainResponse{Vip: known[at].Name}
	response.Services, response.Kubernetes = view.ServicesBehind(response.Vip, state, leader != "")
	for node, answer := range all {
		response.Nodes = append(response.Nodes, s.explainOn(node, answer, response.Vip))
	}
	for _, u := range missing {
		response.Nodes = append(response.Nodes, &pharosv1.NodeExplanation{Node: u.GetNode(), Error: u.GetReason()})
	}
	slices.SortFunc(response.Nodes, func(a, b *pharosv1.NodeExplanation) int { return listing.Compare(a.GetNode(), b.GetNode()) })
	return response, nil
}

// explainOn returns what a node's status says about a VIP.
func (s *Service) explainOn(node string, answer *pharosv1.NodeStatusResponse, vip string) *pharosv1.NodeExplanation {
	explanation := &pharosv1.NodeExplanation{
		Node: node, Sessions: answer.GetSessions(), Steering: answer.GetSteering(), ApplyError: answer.GetApplyError(),
		Listeners: listenersOf(vip, s.Cluster.State().Snapshot.Config, answer.GetListeners()),
	}
	i := slices.IndexFunc(answer.GetVips(), func(v *pharosv1.VIPStatus) bool { return v.GetName() == vip })
	if i < 0 {
		explanation.Vip = &pharosv1.VIPStatus{Name: vip, Reasons: []*pharosv1.Reason{{
			Code: "not_applied", Message: cmp.Or(answer.GetApplyError(), "the node does not run a configuration with this VIP yet"),
		}}}
		return explanation
	}
	explanation.Vip = answer.GetVips()[i]
	return explanation
}

// listenersOf returns the listeners of a VIP.
func listenersOf(vip string, c config.Config, all []*pharosv1.ListenerStatus) []*pharosv1.ListenerStatus {
	index := c.Index()
	return slices.DeleteFunc(slices.Clone(all), func(s *pharosv1.ListenerStatus) bool {
		l := index.Listener(s.GetName())
		return l == nil || l.VIP != vip
	})
}

// ListCertificates implements pharosv1.ControlServer.
func (s *Service) ListCertificates(_ context.Context, request *pharosv1.ListCertificatesRequest) (*pharosv1.ListCertificatesResponse, error) {
	return &pharosv1.ListCertificatesResponse{Certificates: scope.Keep(s.scope(request.GetOwner()), "certificate", s.Node.Certificates())}, nil
}
