package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/pharos-lb/pharos/cluster/api"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/credentials"
	"github.com/pharos-lb/pharos/node/datadir"
	"github.com/pharos-lb/pharos/node/discovery/database"
	"github.com/pharos-lb/pharos/node/discovery/registry"
	"github.com/pharos-lb/pharos/node/faults"
	"github.com/pharos-lb/pharos/node/inherit"
	"github.com/pharos-lb/pharos/node/kubernetes"
	"github.com/pharos-lb/pharos/node/limits"
	"github.com/pharos-lb/pharos/node/mandate"
	"github.com/pharos-lb/pharos/node/membership"
	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/sharedkeys"
	"github.com/pharos-lb/pharos/node/status"
	"github.com/pharos-lb/pharos/node/steering"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/xdp/forward/replica"
)

// takePort sets the control port. It uses the inherited listener if that has the address from
// the node file, and opens a new one otherwise.
func (n *Node) takePort(inherited *net.TCPListener) error {
	if inherited != nil {
		if inherited.Addr().String() == n.config.Address {
			n.port = inherited
			return nil
		}
		_ = inherited.Close()
	}
	l, err := net.Listen("tcp", n.config.Address)
	if err != nil {
		return fmt.Errorf("open the control port: %w: check whether pharos is already running here, and whether the address in %s belongs to this machine",
			err, filepath.Join(n.opts.Dir, nodefile.FileName))
	}
	n.port = l.(*net.TCPListener)
	return nil
}

// openControl creates the subsystems of the control plane, and starts none of them. It may be
// called again after they have stopped. alone means that no other process of this node has
// granted leases since the files in the node's directory were written.
func (n *Node) openControl(alone bool) (err error) {
	listener, err := duplicate(n.port)
	if err != nil {
		return fmt.Errorf("open the control port: %w", err)
	}
	defer func() {
		if err != nil {
			_ = listener.Close()
		}
	}()
	n.mux = security.NewMux(security.MuxConfig{
		Listener: listener, Identity: n.identity, Logger: n.logger,
		Refused: func(remote net.Addr, reason error) { n.api.ConnectionRefused(remote, reason) }, // n.api is made below
	})
	n.leases = n.newLeases(alone)
	if err = n.openStore(); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = n.store.Close()
		}
	}()
	if err = gossipPortFree(n.config.Gossip); err != nil {
		return err
	}
	if n.members, err = member.New(n.memberConfig()); err != nil {
		return err
	}
	n.reporter = &status.Reporter{
		Self: n.config, Version: n.opts.Version, Started: n.started, Identity: n.identity,
		Store: n.store, Members: n.members, Leases: n.leases, ControlWarnings: n.controlWarnings,
		Reconciler: n.reconciler, Proxy: n.proxy, Speaker: n.speaker, Holder: n.holder, Steering: n.steering, Forwarding: n.forwarding,
		Names: n.names, Denylist: n.denylist, AccessLog: n.access, Traces: n.traces, Counter: n.trialCounter,
	}
	drills := faults.Handler{Breaker: n.opts.Breaker, Dir: n.opts.Dir, Self: n.config, Members: livenessAPI{n}.Members, View: n.reconciler.View, Names: n.names}
	n.api, err = api.NewServer(api.Config{
		Identity: n.identity, Cluster: clusterAPI{n.store, n}, Node: nodeAPI{n.reporter, n.history, n}, Liveness: livenessAPI{n}, Faults: drills,
		Logger: n.logger, Dir: n.opts.Dir, Refusals: n.refusals, Memory: memory.Limit, ExpectHeap: memory.Expect,
		Routes:      host.Routes{Migrated: inherit.Migrated, Unmigrated: inherit.Unmigrated},
		ClusterTime: n.clusterTime, ProbeGossip: n.peers().ProbeGossip,
	})
	if err != nil {
		return err
	}
	n.credentials = &credentials.Maintainer{Dir: n.opts.Dir, Identity: n.identity, Store: n.store, Members: n.members, API: n.api, Copies: n.copies, Logger: n.logger}
	n.joins = security.NewJoinServer(n.identity, n.api.Admitter(), n.logger)
	n.joins.Answered = n.api.Joined
	return nil
}

// duplicate returns another listener on the same socket. Connections that wait in the socket's
// queue are lost only when the last such listener is closed.
func duplicate(l *net.TCPListener) (net.Listener, error) {
	fd, err := socket.Descriptor(l)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "control port")
	defer func() { _ = file.Close() }() // FileListener duplicates it
	return net.FileListener(file)
}

func (n *Node) storeConfig() store.Config {
	return store.Config{
		Dir: n.opts.Dir, Name: n.config.Name, Address: n.config.Address,
		Transport: raftTransport{vettedListener{n.mux.Raft(), n}}, Logger: n.logger, Doubtful: true, Readers: readers{n},
		Locate:      func(name string) string { return n.peers().Locate(name) }, // The heartbeats are created after the store.
		ClusterTime: n.clusterTime,
	}
}

// raftTransport carries Raft over the control port.
type raftTransport struct{ vettedListener }

func (t raftTransport) Dial(name, address string, timeout time.Duration) (net.Conn, error) {
	return t.node.vetDialed(t.node.identity.DialRaft(context.Background(), name, address, timeout))
}

// peerName returns the name of the node at the other end of a connection to the control port.
func peerName(conn net.Conn) (string, error) {
	c, ok := conn.(interface{ ConnectionState() tls.ConnectionState })
	if !ok {
		return "", fmt.Errorf("a connection to the control port has the unexpected type %T", conn)
	}
	return security.PeerName(c.ConnectionState())
}

// vettedListener returns connections of other members that fail when the member is removed.
type vettedListener struct {
	net.Listener
	node *Node // its API is created after the listener
}

func (l vettedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.node.api.Vet(conn, false), nil
}

// vetDialed does the same as vettedListener for the result of a dial.
func (n *Node) vetDialed(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return n.api.Vet(conn, true), nil
}

// newFlowExchange returns the subsystem that replicates the kernel's flows over the control port.
func (n *Node) newFlowExchange() *replica.Exchange {
	return replica.NewExchange(replica.ExchangeConfig{
		Table: n.forwarding.Replicas(), Self: n.config.Name, Capacity: replica.Capacity(n.config.MaxFlows()),
		Listener: vettedListener{n.mux.Flows(), n}, Logger: n.logger,
		NameOf: func(conn net.Conn) string {
			name, _ := peerName(conn) // the handshake has checked the name
			return name
		},
		Dial: func(ctx context.Context, p replica.Peer) (net.Conn, error) {
			conn, err := n.vetDialed(n.identity.DialFlows(ctx, p.Name, p.Address))
			if errors.Is(err, errors.ErrUnsupported) {
				return nil, replica.ErrLegacy
			}
			return conn, err
		},
	})
}

// controlTasks are the tasks of the control plane that openControl has created.
func (n *Node) controlTasks() []task {
	dir, self, peers := n.opts.Dir, n.config.Name, n.peers()
	registration := &membership.Registration{
		Peers: peers, Dir: dir, API: n.api, WasMember: n.known, Refused: func(warning string) { n.refusal.Store(&warning) }, Logger: n.logger,
	}
	membershipCheck := &membership.Check{Peers: peers, Identity: n.identity, API: n.api, Removed: n.removal, Logger: n.logger}
	sharer := &limits.Sharer{Self: self, ClusterID: n.identity.ClusterID, Store: n.store, Members: n.members, Proxy: n.proxy}
	syncer := &registry.Syncer{
		Self: self, Cluster: n.store, Secrets: n.identity, Running: n.reconciler.WaitRunning, Logger: n.logger,
		Servers: func() []database.Server {
			return registry.Mirrored(n.reconciler.RetiredWork().AddTo(n.reconciler.Traffic()))
		},
		Alive: func(node string) bool { return peers.Locate(node) != "" },
	}
	services := &kubernetes.Controller{Self: self, Cluster: n.store, Apply: n.api.ApplyPart, Unbound: n.api.UnboundListeners, Logger: n.logger}
	updater := &steering.Updater{
		Self: n.config, Started: n.started, Store: n.store, Members: n.members, Reconciler: n.reconciler, Speaker: n.speaker,
		Steering: n.steering, Forwarding: n.forwarding, Flows: n.newFlowExchange(), QUIC: n.quic, Logger: n.logger,
	}
	failover := &mandate.Activator{Self: self, Cluster: n.store, Peers: n.api, Pools: n.proxy.Active, Enforcer: n.mandates, View: n.reconciler.View, Logger: n.logger}
	keyRotator := sharedkeys.Rotator{Self: self, Cluster: n.store, Secrets: n.identity, Now: time.Now, Logger: n.logger}
	return []task{
		{"control port", n.mux.Run},
		{"raft", n.store.Run},
		{"control API", func(ctx context.Context) error { return n.api.Run(ctx, n.mux.GRPC()) }},
		{"HTTP API", func(ctx context.Context) error { return n.api.RunHTTP(ctx, n.mux.HTTP()) }},
		{"join server", func(ctx context.Context) error { return n.joins.Run(ctx, n.mux.Join()) }},
		{"heartbeats", n.members.Run},
		{"registration", registration.Run},
		{"standing", membershipCheck.Run},
		{"record of certificates", n.credentials.KeepTrust},
		{"removals", func(ctx context.Context) error { return membership.FinishRemovals(ctx, peers, n.api, n.logger) }},
		{"configuration watch", n.followStore},
		{"heartbeat contents", n.describeToMembers},
		{"metrics", n.serveMetrics},
		{"recent activity", n.history.Run},
		{"learned limits", func(ctx context.Context) error { return limits.KeepLearned(ctx, dir, n.proxy) }},
		{"shared limits", sharer.Run},
		{"bans", n.bans.Run},
		{"certificate", n.credentials.RenewCertificate},
		{"certificate expiry", func(ctx context.Context) error { return status.WatchExpiry(ctx, n.reconciler.View, n.proxy, n.logger) }},
		{"certificates from authorities", n.newIssuer().Run},
		{"rotation of secrets", n.credentials.FollowRotation},
		{"mending", n.awaitRepair},
		{"reserve on the disk", func(ctx context.Context) error { return datadir.KeepReserve(ctx, dir, n.logger) }},
		{"registry", syncer.Run},
		{"kubernetes", services.Run},
		{"steering's members", updater.Run},
		{"active servers", failover.Run},
		{"shared keys", keyRotator.Run},
		{"shared ports", n.shareWithLeader},
	}
}

// peers returns the view of the other members that the current control plane has.
func (n *Node) peers() membership.Peers {
	return membership.Peers{Self: n.config, Store: n.store, Members: n.members}
}

// followStore gives the reconciler each new state that the cluster wants. Before the first
// configuration there is nothing to apply.
func (n *Node) followStore(ctx context.Context) error {
	for {
		state, next := n.store.Watch()
		if state.Snapshot.Version > 0 {
			n.reconciler.Offer(state.Desired)
		}
		n.trialCounter.Follow(state.Trials())
		select {
		case <-next:
		case <-ctx.Done():
			return nil
		}
	}
}

// clusterTime returns the time for the leader's commands, and a time that has certainly passed.
func (n *Node) clusterTime() (now, passed time.Time) {
	if n.members == nil { // The store is opened first.
		return n.clock.Now(nil)
	}
	return n.clock.Now(n.members.Members())
}
