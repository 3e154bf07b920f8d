package main

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
)

// control is a node whose answers are fixed.
type control struct {
	pharosv1.UnimplementedControlServer
	address  string // the server's own address, once it is known
	applied  []*pharosv1.ApplyRequest
	drained  []time.Duration
	removed  []string
	operated []*pharosv1.OperateServersRequest
	routed   []*pharosv1.RoutingRequest
	stale    string // why what Get gives may be old
	asked    func() // runs when a trial is asked for
	overtake bool   // Another command changes the configuration after Get has been called twice.
	gets     int
}

const configJSON = `{
  "vips": [{"name": "web", "addresses": ["198.51.100.1", "2001:db8:100::1"], "mode": "bgp"}],
  "neighbors": [{"name": "tor-n1", "address": "10.0.1.1", "port": 179, "asn": 65000, "local_asn": 65010, "nodes": ["n1", "n3", "n9"], "hold_time": "3s", "connect_retry": "1s"}],
  "certificates": [{"name": "api", "chain": "-----BEGIN CERTIFICATE-----\nMIHgMIGToAMCAQICAQEwBQYDK2VwMAAwHhcNMjYwMTAxMDAwMDAwWhcNMjcwMTAx\nMDAwMDAwWjAAMCowBQYDK2VwAyEAzpaC5ANf6zjVHIcX4tcgqo8f6BFEAH/kt+51\nqj+2TAyjMjAwMC4GA1UdEQEB/wQkMCKCD2FwaS5leGFtcGxlLmNvbYIPd3d3LmV4\nYW1wbGUuY29tMAUGAytlcANBAHk926buKq4Z8N5yP/GWk0B0Yam9MmmmR/N620RO\nD5Z4+y5dBEqWQ9q9GO4c3CvL++5Sg12/LO5aj2hkXyoWQA8=\n-----END CERTIFICATE-----\n", "key": "sealed:v1:c2VhbGVk"}],
  "listeners": [{"name": "http", "vip": "web", "port": 80, "protocol": "http", "pool": "app", "routes": [{"name": "pay", "hosts": ["api.example.com"], "path": "/v1", "methods": ["POST"], "pool": "app"}, {"name": "old", "path_exact": "/old", "redirect": {"path": "/new"}}]}, {"name": "echo", "vip": "web", "port": 81, "protocol": "tcp", "pool": "echo"}],
  "pools": [
    {"name": "app", "balance": "round_robin", "health_check": {"http": "/healthz", "expect_status": [200], "interval": "2s", "timeout": "2s", "fall": 3, "rise": 5},
     "servers": [{"name": "b1", "address": "10.0.21.2:8080", "weight": 3}, {"name": "b2", "address": "10.0.22.2:8080", "weight": 1, "backup": true}]},
    {"name": "echo", "balance": "round_robin", "servers": [{"name": "b1", "address": "10.0.21.2:8081", "weight": 1}]}
  ]
}`

var dawn = timestamppb.New(time.Date(2026, 11, 22, 5, 4, 3, 0, time.UTC))

func (c *control) Get(ctx context.Context, r *pharosv1.GetRequest) (*pharosv1.GetResponse, error) {
	if c.stale != "" {
		_ = grpc.SetTrailer(ctx, metadata.Pairs("pharos-stale", c.stale)) // fails at a second call of SendTrailer alone
	}
	version, text := uint64(7), configJSON
	switch {
	case r.GetVersion() > version:
		return nil, status.Errorf(codes.NotFound, "there is no version %d: the history has the versions 5 to 7", r.GetVersion())
	case r.Version != nil && r.GetVersion() < version:
		version, text = r.GetVersion(), `{"vips": [{"name": "web", "addresses": ["198.51.100.1"], "mode": "bgp"}]}`
	case c.overtake:
		if c.gets++; c.gets > 2 {
			version, text = 8, strings.Replace(configJSON, `"port": 81`, `"port": 82`, 1)
		}
	}
	if !r.GetDocument() {
		return &pharosv1.GetResponse{Version: version, ConfigJson: []byte(text)}, nil
	}
	var config config.Config
	err := config.UnmarshalJSON([]byte(text))
	return &pharosv1.GetResponse{Version: version, Document: config.Excerpt()}, err
}

func (c *control) members() []*pharosv1.Member {
	return []*pharosv1.Member{
		{Name: "n1", ControlAddress: c.address, Addresses: []string{"10.0.1.2"}, Alive: true, Ready: true, Voter: true, Leader: true, AppliedVersion: 7, Load: 0.25, ClockOffset: durationpb.New(0)},
		{Name: "n2", ControlAddress: "10.0.2.2:7443", Alive: true, Draining: true, Voter: true, AppliedVersion: 6, Load: 1.5, ClockOffset: durationpb.New(time.Hour)},
		{Name: "n3", ControlAddress: "10.0.3.2:7443", Voter: true},
		{Name: "n4", ControlAddress: "10.0.4.2:7443"},
	}
}

func (c *control) Members(context.Context, *pharosv1.MembersRequest) (*pharosv1.MembersResponse, error) {
	return &pharosv1.MembersResponse{Members: c.members()}, nil
}

func sessions() []*pharosv1.SessionStatus {
	return []*pharosv1.SessionStatus{
		{Neighbor: "tor-n1", Address: "10.0.1.1", Asn: 65000, State: "established", Since: dawn, Announced: []string{"198.51.100.1/32"}, Bfd: &pharosv1.BFDStatus{
			State: "up", Since: dawn, RemoteState: "up", Transmit: durationpb.New(50 * time.Millisecond), Detection: durationpb.New(150 * time.Millisecond),
			Diagnostic: "none", RemoteDiagnostic: "none", Failures: 1, Discriminator: 7, RemoteDiscriminator: 8,
		}},
		{Neighbor: "tor-b", Address: "10.0.9.1", Asn: 65000, State: "active", Flaps: 2, LastError: "connection refused"},
	}
}

func steered() *pharosv1.SteeringStatus {
	return &pharosv1.SteeringStatus{On: true, Interfaces: []string{"eth1"}, Nodes: []*pharosv1.SteeringNode{
		{Name: "n2", Address: "10.0.2.2", Works: true}, {Name: "n3", Address: "10.0.3.2", Reason: "it is down, or heartbeats do not reach this node"},
	}}
}

func (c *control) Status(context.Context, *pharosv1.StatusRequest) (*pharosv1.StatusResponse, error) {
	return &pharosv1.StatusResponse{
		Leader: "n1", Version: 8, Members: c.members(),
		Node: &pharosv1.NodeStatusResponse{
			Name: "n1", SoftwareVersion: "v0.1.0", Engine: "epoll", Started: dawn, CertificateEnds: dawn, AuthorityEnds: dawn, AppliedVersion: 7, ApplyError: "listener http: port 80 is taken",
			Connections: 12, InFlight: 3, Warnings: []string{"the disk is full"}, Steering: steered(),
			Vips: []*pharosv1.VIPStatus{
				{Name: "web", Addresses: []string{"198.51.100.1", "2001:db8:100::1"}, Announcing: true, Since: dawn, Neighbors: []string{"tor-n1"}},
				{Name: "dns", Addresses: []string{"198.51.100.2"}, Reasons: []*pharosv1.Reason{{Code: "draining", Message: "the node is draining", Since: dawn}, {Code: "listener_not_bound", Message: "listener dns is not bound"}}},
				office("n1"), office("n2"),
			},
			Sessions: sessions(), Certificates: certificates(),
			Listeners: []*pharosv1.ListenerStatus{
				{Name: "http", Protocol: "http", Addresses: []string{"198.51.100.1:80"}, Accepting: true, Connections: 12, Accepted: 100, Requests: 900, Failed: 1, Dataplane: "user"},
				{Name: "dns", Protocol: "udp", Addresses: []string{"198.51.100.1:53"}, Accepting: true, Connections: 3, Accepted: 5, Requests: 2, Dataplane: "kernel (nat)"},
				{Name: "mail", Protocol: "tcp", Addresses: []string{"198.51.100.1:25"}, Accepting: true, Dataplane: "user", DataplaneReason: "pools[2].tls needs the user-space proxy to encrypt"},
				{Name: "redis", Protocol: "tcp", Addresses: []string{"198.51.100.1:6379"}, Accepting: true, Dataplane: "user", KernelGivesUp: []string{"retries and timeouts of connects", "slow start"}},
			},
			Pools: []*pharosv1.PoolStatus{{Name: "app", Healthy: 1, Servers: []*pharosv1.ServerStatus{
				{Name: "b1", Address: "10.0.21.2:8080", Weight: 3, Healthy: true, InFlight: 3, Connections: 50, LastCheck: dawn, LastReason: "200 OK", Id: "8b1e", State: "HEALTHY"},
				{Name: "b2", Address: "10.0.22.2:8080", Weight: 1, Backup: true, Failures: 4, LastReason: "connection refused", Id: "8b2e", State: "MAINTENANCE"},
			}}},
		},
	}, nil
}

func (c *control) Explain(_ context.Context, r *pharosv1.ExplainRequest) (*pharosv1.ExplainResponse, error) {
	if r.GetVip() == "office" {
		return &pharosv1.ExplainResponse{Nodes: []*pharosv1.NodeExplanation{
			{Node: "n1", Vip: office("n1"), Sessions: sessions()},
			{Node: "n2", Vip: office("n2")},
			{Node: "n3", Vip: office("n3")},
			{Node: "n4", Error: "the node is down or unreachable: no heartbeats arrive from it"},
		}}, nil
	}
	if r.GetVip() != "web" {
		return nil, status.Errorf(codes.NotFound, "there is no VIP %q: \"pharos get vip\" lists them", r.GetVip())
	}
	addresses := []string{"198.51.100.1"}
	return &pharosv1.ExplainResponse{Nodes: []*pharosv1.NodeExplanation{
		{Node: "n1", Vip: &pharosv1.VIPStatus{Name: "web", Addresses: addresses, Announcing: true, Since: dawn, Neighbors: []string{"tor-n1"}}, Sessions: sessions(), Steering: steered()},
		{Node: "n2", Steering: &pharosv1.SteeringStatus{Reason: "the kernel is too old"}, Vip: &pharosv1.VIPStatus{Name: "web", Addresses: addresses, Since: dawn, Reasons: []*pharosv1.Reason{{Code: "draining", Message: "the node is draining"}}}},
		{Node: "n3", Error: "the node is down or unreachable: no heartbeats arrive from it"},
		{Node: "n4", Vip: &pharosv1.VIPStatus{Name: "web", Addresses: addresses, Announcing: true}},
	}}, nil
}

func (c *control) Apply(_ context.Context, r *pharosv1.ApplyRequest) (*pharosv1.ApplyResponse, error) {
	c.applied = append(c.applied, r)
	switch text := string(r.GetDocument()); {
	case strings.Contains(text, "fault"):
		faults := []*pharosv1.Fault{
			{File: r.GetFile(), Line: 3, Column: 9, Path: "listeners[0].vip", Message: `there is no VIP "wbe", did you mean "web"?`},
			{File: r.GetFile(), Line: 7, Column: 1, Message: "unknown key"},
		}
		if r.GetFile() == "" { // The document comes from Set.
			faults[0].Line, faults[1].Line = 0, 0
		}
		st, err := status.New(codes.InvalidArgument, "the configuration has 2 error(s); nothing was changed").WithDetails(&pharosv1.Faults{Faults: faults})
		if err != nil {
			return nil, err
		}
		return nil, st.Err()
	case strings.Contains(text, "leaderless"):
		return nil, status.Error(codes.Unavailable, "no answer is possible")
	case strings.Contains(text, "unsure"):
		return nil, status.Error(codes.Canceled, "the node stops")
	case strings.Contains(text, "same"):
		return &pharosv1.ApplyResponse{Version: 7}, nil
	}
	if strings.Contains(string(r.GetDocument()), "doubtful") {
		return &pharosv1.ApplyResponse{Version: 8, Warnings: []string{"no listener has certificate shop: add it to tls.certificates of one"}}, nil
	}
	if strings.Contains(string(r.GetDocument()), "removal") {
		return &pharosv1.ApplyResponse{Version: 8, Changes: []*pharosv1.Change{
			{Kind: "vip", Name: "dns", Action: "remove"},
			{Kind: "vip", Name: "web", Action: "remove"},
			{Kind: "listener", Name: "https", Action: "remove"},
			{Kind: "pool", Name: "app", Action: "add"},
		}}, nil
	}
	answer := &pharosv1.ApplyResponse{Version: 8, Changes: []*pharosv1.Change{
		{Kind: "vip", Name: "web", Action: "add", Fields: []string{"mode: bgp"}},
		{Kind: "server", Name: "app/b1", Action: "change", Fields: []string{"weight: 1 -> 3", "backup: false -> true"}},
		{Kind: "pool", Name: "old", Action: "remove"},
	}}
	if r.GetDryRun() {
		answer.Version = 7
	}
	if r.GetWait() {
		answer.Nodes = []*pharosv1.NodeApplied{{Node: "n1", Applied: true, Took: durationpb.New(1234567)}}
		if strings.Contains(string(r.GetDocument()), "stuck") {
			answer.Nodes = append(answer.Nodes, &pharosv1.NodeApplied{Node: "n2", Reason: "listener http: port 80 is taken", Took: durationpb.New(2 * time.Second)})
		}
	}
	return answer, nil
}

func (c *control) CreateToken(_ context.Context, r *pharosv1.CreateTokenRequest) (*pharosv1.CreateTokenResponse, error) {
	if r.GetTtl().AsDuration() > 24*time.Hour {
		return nil, status.Errorf(codes.InvalidArgument, "the token's lifetime %v is invalid: it must be 1s to 24h", r.GetTtl().AsDuration())
	}
	return &pharosv1.CreateTokenResponse{Token: "pharos-aeaq", Expires: dawn, Address: "10.0.1.2:7443"}, nil
}

func (c *control) RemoveMember(_ context.Context, r *pharosv1.RemoveMemberRequest) (*pharosv1.RemoveMemberResponse, error) {
	c.removed = append(c.removed, r.GetName())
	return &pharosv1.RemoveMemberResponse{}, nil
}

func (c *control) Drain(_ context.Context, r *pharosv1.DrainRequest) (*pharosv1.DrainResponse, error) {
	c.drained = append(c.drained, r.GetDeadline().AsDuration())
	return &pharosv1.DrainResponse{InFlight: 4, LingerTook: durationpb.New(time.Second), ShutTook: durationpb.New(320 * time.Millisecond), Finished: 3, Cut: 1, WithdrawTook: durationpb.New(120 * time.Millisecond), Took: durationpb.New(2345 * time.Millisecond)}, nil
}

func (c *control) Undrain(context.Context, *pharosv1.UndrainRequest) (*pharosv1.UndrainResponse, error) {
	return &pharosv1.UndrainResponse{}, nil
}
