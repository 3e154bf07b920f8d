// Package api is the control API of a node. It consists of the gRPC services in pharosv1: Control is for the CLI, and
// Peer for the other nodes. This package only composes and runs the services in the packages below it: see DESIGN.md.
//
// Any node answers any call. If only the leader can carry out a call, the node forwards it, and waits for an election
// if necessary. All calls use TLS, and callers have a certificate of the cluster's CA or a token: see cluster/security.
package api

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/pharos-lb/pharos/cluster/api/access"
	"github.com/pharos-lb/pharos/cluster/api/auditing"
	"github.com/pharos-lb/pharos/cluster/api/configure"
	"github.com/pharos-lb/pharos/cluster/api/drills"
	"github.com/pharos-lb/pharos/cluster/api/events"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/injection"
	"github.com/pharos-lb/pharos/cluster/api/leader"
	"github.com/pharos-lb/pharos/cluster/api/logs"
	"github.com/pharos-lb/pharos/cluster/api/members"
	"github.com/pharos-lb/pharos/cluster/api/nodestatus"
	"github.com/pharos-lb/pharos/cluster/api/observe"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/portcheck"
	"github.com/pharos-lb/pharos/cluster/api/prepare"
	"github.com/pharos-lb/pharos/cluster/api/redact"
	"github.com/pharos-lb/pharos/cluster/api/rest"
	"github.com/pharos-lb/pharos/cluster/api/rotation"
	"github.com/pharos-lb/pharos/cluster/api/traffic"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/api/trial"
	"github.com/pharos-lb/pharos/cluster/api/trust"
	"github.com/pharos-lb/pharos/cluster/audit"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/vocab"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
)

// Config is the configuration of a Server. All fields are required, except Faults, Logger,
// Refusals, Routes, Memory, ExpectHeap, ClusterTime and the durations.
type Config struct {
	Identity *security.Identity
	Cluster  host.Cluster
	Node     host.Node
	Liveness peers.Liveness
	Faults   injection.Injector // nil if no faults can be injected into this node
	Logger   *slog.Logger
	// ProbeGossip lets the Server look for closed ports between this node and the members. If it is nil, the Server does not.
	ProbeGossip portcheck.GossipProbe
	// Refusals returns the reasons why this node refuses a valid configuration. If it is nil,
	// the node accepts every valid configuration.
	Refusals config.Refusals
	// Routes migrates stored routes. If it is zero, they stay as they are.
	Routes host.Routes
	// Dir is the data directory, where the Server keeps the audit log, and what the members'
	// builds can read.
	Dir string
	// Memory returns how much memory this node may use, in bytes. If it is nil or returns 0, the amount is unknown,
	// and the Server accepts documents as if there were enough.
	Memory func() uint64
	// ExpectHeap is told how many bytes the heap will have with a large document, before that is
	// parsed. It may be nil.
	ExpectHeap func(bytes uint64)
	// ClusterTime returns the time, and a time that has certainly passed. The history ages by the latter. If it is nil,
	// this node's clock is trusted.
	ClusterTime func() (now, passed time.Time)
	// LeaderWait is how long a write waits until there is a leader. Default 5s, since an
	// election takes about one second.
	LeaderWait time.Duration
	// PeerTimeout limits how long a request for the status of another node may take. Default
	// 2s.
	PeerTimeout time.Duration
	// ReadWait limits how long a call waits until this node knows everything that the cluster
	// has committed. If it takes longer, the answer says so. Default 1s, since a follower is
	// usually milliseconds behind.
	ReadWait time.Duration
}

const (
	defaultLeaderWait = 5 * time.Second
	defaultReadWait   = time.Second
	stopTimeout       = 2 * time.Second // for calls under way when Run ends
)

// Server implements the services Control and Peer. Each call is a method of one of the embedded services.
type Server struct {
	// These stay nil. Unlike the Unimplemented types, they make a call without a method a compile error.
	pharosv1.UnsafeControlServer
	pharosv1.UnsafePeerServer

	*peersService
	*leaderService
	*auditingService
	*nodestatusService
	*trustService
	*accessService
	*rotationService
	*membersService
	*configureService
	*trialService
	*drillsService
	*observeService
	*eventsService
	*logsService
	*trafficService

	identity *security.Identity
	builds   *compat.Builds
	ports    *portcheck.Checker
	logger   *slog.Logger
	stopping chan struct{} // closed when Run ends
}

// These aliases give the embedded fields distinct names.
type (
	peersService      = peers.Group
	leaderService     = leader.Service
	auditingService   = auditing.Service
	nodestatusService = nodestatus.Service
	trustService      = trust.Service
	accessService     = access.Service
	rotationService   = rotation.Service
	membersService    = members.Service
	configureService  = configure.Service
	trialService      = trial.Service
	drillsService     = drills.Service
	observeService    = observe.Service
	eventsService     = events.Service
	logsService       = logs.Service
	trafficService    = traffic.Service
)

// NewServer makes a Server. It starts nothing.
func NewServer(c Config) (*Server, error) {
	if c.Identity == nil || c.Cluster == nil || c.Node == nil || c.Liveness == nil || c.Dir == "" {
		return nil, fmt.Errorf("make the API server: identity, cluster, node, liveness and directory are required")
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.LeaderWait = cmp.Or(c.LeaderWait, defaultLeaderWait)
	c.PeerTimeout = cmp.Or(c.PeerTimeout, peers.DefaultTimeout)
	c.ReadWait = cmp.Or(c.ReadWait, defaultReadWait)
	return compose(c), nil
}

// compose makes the services. Each depends only on earlier ones.
func compose(c Config) *Server {
	var refusals []config.Refusals
	if c.Refusals != nil {
		refusals = append(refusals, c.Refusals)
	}
	stopping := make(chan struct{})
	h := host.Host{Identity: c.Identity, Cluster: c.Cluster, Node: c.Node, Logger: c.Logger, Routes: c.Routes}
	if c.Routes.Migrated == nil {
		h.Routes.Migrated = func(c config.Config) config.Config { return c }
		h.Routes.Unmigrated = func(next, _ config.Config) (config.Config, bool) { return next, true }
	}
	verifier := &trust.Verifier{Host: h}
	redactor := &redact.Redactor{Host: h}
	group := peers.New(h, c.Liveness, c.PeerTimeout, verifier.CheckServer)
	builds := compat.New(compat.Config{
		Self: c.Identity.Name(), Dir: c.Dir, Cluster: c.Cluster, Members: group.MemberNames, Heartbeats: group.Heartbeats, Ask: group.AskBuild, Logger: c.Logger,
	})
	ports := &portcheck.Checker{Self: c.Identity.Name(), Members: group, Leader: c.Cluster.Leader, Gossip: c.ProbeGossip, Logger: c.Logger}
	preparer := prepare.New(h, c.Liveness, redactor, builds, refusals, c.Memory, c.ExpectHeap)
	proposer := &leader.Service{Host: h, Peers: group, Builds: builds, Validate: preparer.Validate, CheckTrials: preparer.CheckTrials, Clock: c.ClusterTime, LeaderWait: c.LeaderWait, ReadWait: c.ReadWait}
	auditor := &auditing.Service{Host: h, Peers: group, Audits: audit.Open(c.Dir, c.Identity.Name(), audit.Usual, c.Logger), Stopping: stopping}
	enroller := trust.New(h, verifier, group, proposer)
	authorizer := access.New(h, verifier, group, proposer, auditor, enroller)
	rotator := &rotation.Service{Host: h, Peers: group, Leader: proposer, Auditor: auditor, Access: authorizer}
	warnings := func() []string { return slices.Concat(builds.Warnings(), rotator.Warnings(), ports.Warnings()) }
	statuses := &nodestatus.Service{Host: h, Peers: group, ClusterWarnings: warnings}
	operations := &traffic.Service{Host: h, Liveness: c.Liveness, Peers: group, Leader: proposer, Auditor: auditor, Statuses: statuses}
	return &Server{
		peersService: group, leaderService: proposer, auditingService: auditor, nodestatusService: statuses,
		trustService: enroller, accessService: authorizer, rotationService: rotator, trafficService: operations,

		membersService: &members.Service{
			Host: h, Verifier: verifier, Peers: group, Builds: builds, Leader: proposer, Auditor: auditor, Trust: enroller, Rotator: rotator, Traffic: operations,
		},
		configureService: &configure.Service{
			Host: h, Redactor: redactor, Peers: group, Builds: builds, Preparer: preparer, Leader: proposer, Auditor: auditor, Rotator: rotator, Traffic: operations,
			Ports: ports,
		},
		trialService: &trial.Service{
			Host: h, Peers: group, Builds: builds, Preparer: preparer, Leader: proposer, Auditor: auditor, Rotator: rotator, Statuses: statuses,
		},
		drillsService:  &drills.Service{Host: h, Faults: c.Faults, Peers: group, Leader: proposer, Auditor: auditor, Statuses: statuses},
		observeService: observe.New(h, redactor, group, preparer, statuses, ports),
		eventsService:  &events.Service{Host: h, Peers: group, Access: authorizer, Stopping: stopping},
		logsService:    &logs.Service{Host: h, Peers: group, Stopping: stopping},

		identity: c.Identity, builds: builds, ports: ports, logger: c.Logger, stopping: stopping,
	}
}

// Run serves the connections of security.Mux.GRPC until ctx ends. Then it lets the calls under
// way finish for 2 s, and closes the connections to other nodes. It does not wait longer for a
// call that continues without its caller, such as a drain. A Server can be run only once.
func (s *Server) Run(ctx context.Context, listener net.Listener) error {
	server := grpc.NewServer(
		grpc.Creds(s.identity.ServerCredentials()),
		grpc.MaxRecvMsgSize(transport.MaxMessage),
		grpc.ForceServerCodecV2(transport.NewCodec()),
		grpc.MaxConcurrentStreams(128),
		grpc.UnaryInterceptor(s.admit),
		grpc.StreamInterceptor(s.admitStream),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 2 * time.Second, PermitWithoutStream: true}),
	)
	server.RegisterService(s.inTurns(pharosv1.Control_ServiceDesc), s)
	pharosv1.RegisterPeerServer(server, s)
	defer s.peersService.Close()
	defer s.auditingService.Start(ctx)()
	var background sync.WaitGroup
	defer background.Wait()
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.eventsService.Wait()
	context.AfterFunc(running, func() { close(s.stopping) })
	for _, task := range []func(context.Context){s.builds.Run, s.ports.Run, s.RecordTokenUses, s.JudgeTrials, s.SealCredentials} {
		background.Go(func() { task(running) })
	}

	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	select {
	case err := <-served:
		server.Stop()
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("serve the control API: %w", err)
	case <-ctx.Done():
	}
	finished := make(chan struct{})
	go func() {
		server.GracefulStop()
		close(finished)
	}()
	select {
	case <-finished:
	case <-time.After(stopTimeout):
		server.Stop() // unlike GracefulStop, it does not wait for the calls
	}
	<-served
	return nil
}

// RunHTTP serves the same calls as Run over HTTP, on the connections of security.Mux.HTTP, until
// ctx ends. Run must run at the same time.
func (s *Server) RunHTTP(ctx context.Context, listener net.Listener) error {
	return rest.New(rest.Config{
		Control: s, Intercept: s.admit, Identify: s.Identify, AwaitTurn: s.AwaitTurn,
		MaxBody: yamldoc.MaxDocument, Node: s.identity.Name(), Logger: s.logger,
	}).Serve(ctx, listener)
}

// CanRead implements store.Readers.
func (s *Server) CanRead(ctx context.Context, state fsm.State, c fsm.Command) error {
	return s.builds.CanRead(ctx, state, c)
}

// MayJoin implements store.Readers.
func (s *Server) MayJoin(ctx context.Context, name string, lacks func(vocab.Vocabulary) ([]string, error)) error {
	return s.builds.MayJoin(ctx, name, lacks)
}

// OthersAwait reports whether the other voters change nothing until they have heard from this node.
func (s *Server) OthersAwait(ctx context.Context) bool { return s.builds.OthersAwait(ctx) }
