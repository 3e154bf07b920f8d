// Package node wires the subsystems of a Pharos node together, and starts, stops and upgrades them in order.
package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/api"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/lease/agent"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/clustertime"
	"github.com/pharos-lb/pharos/node/cpus"
	"github.com/pharos-lb/pharos/node/credentials"
	"github.com/pharos-lb/pharos/node/datadir"
	"github.com/pharos-lb/pharos/node/denylist"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/faults"
	"github.com/pharos-lb/pharos/node/handover"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/hook/watch"
	"github.com/pharos-lb/pharos/node/limits"
	"github.com/pharos-lb/pharos/node/mandate"
	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/probe"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/node/rollout"
	"github.com/pharos-lb/pharos/node/status"
	"github.com/pharos-lb/pharos/node/status/otlp"
	"github.com/pharos-lb/pharos/node/steering"
	"github.com/pharos-lb/pharos/node/uplink"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/listener/share"
	"github.com/pharos-lb/pharos/proxy/localfile"
	"github.com/pharos-lb/pharos/proxy/loop/choice"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/observe/recent"
	"github.com/pharos-lb/pharos/proxy/step/trace"
	"github.com/pharos-lb/pharos/proxy/tls/pairs"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
	"github.com/pharos-lb/pharos/vip/addr"
	"github.com/pharos-lb/pharos/vip/portfilter"
)

// Options configure a node, in addition to the files in its directory.
type Options struct {
	Dir     string // the data directory, made by `pharos init` or `pharos join`
	Version string // version of the software, shown in status
	Logger  *slog.Logger
	// Process connects this process to the processes that run the node before and after it,
	// in an upgrade. If it is nil, the node cannot be upgraded.
	Process *handover.Process
	// Breaker injects faults into this machine, for drills. If it is nil, drills cannot
	// inject faults here.
	Breaker faults.Breaker
}

// Node is one member of a cluster, in this process.
type Node struct {
	opts     Options
	config   nodefile.Config
	logger   *slog.Logger
	identity *security.Identity
	started  time.Time
	clock    *clustertime.Clock

	speaker      *bgp.Speaker
	addrs        *addr.Manager
	ports        *portfilter.Filter
	access       *accesslog.Log
	proxy        *proxy.Proxy
	mandates     *mandate.Enforcer
	copies       *pairs.Copies // This keeps copies of the certificates that come from files.
	selfCheck    *probe.SelfCheck
	reconciler   *reconcile.Reconciler
	holder       *holder.Holder
	steering     *steer.Steering
	quic         *steering.QUIC
	forwarding   *forward.Forwarding
	names        *resolve.Resolver
	nodes        *discovery.Nodes
	denylist     *denylist.Enforcer
	traces       *otlp.Exporter
	hooks        *watch.Watcher
	bans         *limits.Bans
	trialCounter *status.TrialCounter
	history      *status.History

	port        *net.TCPListener // the control port; each control plane uses a duplicate of this listener
	mux         *security.Mux
	store       *store.Store
	sharedPorts *share.Ports
	known       bool // there was Raft state on disk at the start: the node has been a member before
	leases      *agent.Agent
	members     *member.Membership
	api         *api.Server
	joins       *security.JoinServer
	reporter    *status.Reporter
	credentials *credentials.Maintainer

	upgrades  chan upgradeOrder
	ended     chan struct{} // closed when Run accepts no more upgrades: see takeNoUpgrades
	endedOnce sync.Once
	repaired  chan struct{} // receives a value when the store can be opened again: see awaitRepair
	removal   chan struct{} // receives a value when the node learns that it was removed
	seen      string        // the result of datadir.StoreFingerprint at the last attempt to open the store

	// refusal says why another member does not know this node. It is nil if no member has said so.
	refusal atomic.Pointer[string]

	failuresMu sync.Mutex
	failures   []string // tasks of the control plane that have stopped, each with the reason
}

// New reads and checks the node's files and opens its control port, so that errors are
// reported before anything runs. It starts nothing. In an upgrade, the old process still runs
// the control plane, so New leaves that closed until the old process releases it.
func New(opts Options) (_ *Node, err error) {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	n := &Node{
		opts: opts, started: time.Now(),
		upgrades: make(chan upgradeOrder), ended: make(chan struct{}), repaired: make(chan struct{}), removal: make(chan struct{}, 1),
	}
	n.clock = clustertime.New(n.started)
	defer func() {
		if err = datadir.Advise(opts.Dir, err); err != nil {
			n.refuse(err)
			err = adviseDescriptors(err)
		}
	}()
	if err := cpus.CheckThreads(); err != nil {
		return nil, err
	}
	if n.config, err = nodefile.Load(opts.Dir); err != nil {
		return nil, nodefile.WithRestoreHint(opts.Dir, err)
	}
	n.logger = opts.Logger.With("node", n.config.Name)
	n.traces = otlp.New(trace.Shared(), n.logger)
	if n.identity, err = credentials.LoadIdentity(opts.Dir, n.config.Name, n.logger); err != nil {
		return nil, err
	}
	if n.identity.Name() != n.config.Name {
		return nil, fmt.Errorf("the certificate in %s belongs to node %q, but the node file names %q: a node cannot be renamed: give the node file its old name, or join the node again under the new one",
			security.Path(opts.Dir), n.identity.Name(), n.config.Name)
	}
	if err := nodefile.KeepCopy(opts.Dir); err != nil {
		n.logger.Warn("could not save a backup copy of the node file", "error", err)
	}
	if err = n.newDataPlane(); err != nil {
		return nil, err
	}
	if n.predecessor() != nil {
		return n, nil
	}
	if err = n.takePort(nil); err != nil {
		return nil, err
	}
	if err = n.openControl(true); err != nil {
		_ = n.port.Close()
		return nil, err
	}
	return n, nil
}

// predecessor returns the connection to the old process in an upgrade. It is nil if no other
// process runs the node.
func (n *Node) predecessor() *handover.Conn {
	if n.opts.Process == nil {
		return nil
	}
	return n.opts.Process.Predecessor()
}

func (n *Node) newDataPlane() (err error) {
	n.speaker = bgp.New(bgp.Config{Logger: n.logger})
	if err := errors.Join(localfile.Data.Add(n.opts.Dir), localfile.Keys.Add(security.Path(n.opts.Dir))); err != nil {
		return fmt.Errorf("protect the data directory: %w", err)
	}
	n.ports = portfilter.New(n.config.Name, n.logger)
	n.addrs = addr.New(addr.Config{StateFile: filepath.Join(n.opts.Dir, "addresses.json"), Cover: n.ports.Cover, Logger: n.logger})
	n.access, err = nodefile.OpenAccessLog(n.opts.Dir, n.config)
	diskFails := errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EIO) || errors.Is(err, syscall.ENOSPC)
	// logrotate may have given the file to root on all nodes. An upgrade is refused instead, since the old process still has a log.
	if diskFails || errors.Is(err, syscall.EACCES) && n.predecessor() == nil {
		// The node can serve traffic without an access log.
		n.logger.Error("could not open the access log, so requests are not logged", "error", err)
		n.noteFailure("the access log", err)
	} else if err != nil {
		return err
	}
	n.access.Recent = recent.New(recent.SizeFor(memory.Limit()))
	n.copies = &pairs.Copies{Dir: filepath.Join(n.opts.Dir, "certificates"), Sealer: n.identity}
	n.steering = steer.New(steer.Config{Logger: n.logger})
	n.quic = &steering.QUIC{Self: n.config, Identity: n.identity, Steering: n.steering}
	shared := newSharedPorts(n.opts.Dir, n.logger)
	n.sharedPorts = shared
	options := proxy.Options{
		SharedPorts: shared,

		Logger: n.logger, Node: n.config.Name, Engine: choice.Kind(n.config.Engine), AccessLog: n.access, Cluster: n.quic.Cluster,
		ListDir: filepath.Join(n.opts.Dir, "networks"), Pairs: n.copies, Learned: limits.LoadLearned(n.opts.Dir, time.Now()),
	}
	if n.proxy, err = proxy.New(options); err != nil {
		return err
	}
	n.bans = &limits.Bans{Dir: n.opts.Dir, Proxy: n.proxy, Logger: n.logger}
	n.bans.Load(n.identity.ClusterID())
	n.trialCounter = &status.TrialCounter{Proxy: n.proxy}
	n.mandates = mandate.NewEnforcer(filepath.Join(n.opts.Dir, mandate.FileName), mandate.WriteFile, n.proxy.SetMandates)
	n.proxy.AllowPrograms(n.config.CheckCommands)
	n.hooks = watch.New(n.config, n.logger)
	draining, err := datadir.LoadDraining(n.opts.Dir)
	if err != nil {
		return err
	}
	n.forwarding = forward.New(forward.Config{Logger: n.logger})
	n.names = discovery.NewResolver(n.opts.Dir, n.logger)
	n.nodes = discovery.NewNodes(n.opts.Dir, n.config, n.logger)
	n.selfCheck = newSelfCheck(n.proxy, n.forwarding, n.checkFirewall, n.opts.Dir, n.logger)
	n.holder = n.newHolder()
	n.denylist = denylist.New(n.proxy, n.logger)
	uplinks, err := uplink.Load(n.opts.Dir)
	if err != nil {
		n.logger.Warn("the neighbors through which this node was last reachable are unknown", "error", err)
	}
	applied := store.NewApplied(n.opts.Dir)
	n.reconciler = reconcile.New(n.config, n.speaker, n.addrs, n.proxy, reconcile.Options{
		Secrets:      n.identity,
		SaveApplied:  func(d fsm.Desired) error { return datadir.Advise(n.opts.Dir, applied.Save(d)) },
		SaveDraining: func(d bool) error { return datadir.SaveDraining(n.opts.Dir, d) },
		Draining:     draining,
		SelfCheck:    n.selfCheck,
		Ports:        &sharingFilter{Filter: n.ports, shared: shared},
		Holder:       n.holder,
		Steering:     n.steering,
		Forwarding:   n.forwarding,
		Names:        n.names,
		Nodes:        n.nodes.Set,
		Interim:      discovery.LoadInterim(n.opts.Dir, n.logger),
		SaveInterim:  func(i discovery.Interim) { discovery.SaveInterim(n.opts.Dir, i, n.logger) },

		Substitutes:     reconcile.LoadSubstitutes(n.opts.Dir, n.logger),
		SaveSubstitutes: func(s reconcile.Substitutes) { reconcile.SaveSubstitutes(n.opts.Dir, s, n.logger) },

		Rollout:     reconcile.LoadRollout(n.opts.Dir, n.logger),
		SaveRollout: func(s rollout.State) { reconcile.SaveRollout(n.opts.Dir, s, n.logger) },

		Uplinks: uplinks,
		SaveUplinks: func(proven []config.Neighbor) {
			if err := uplink.Save(n.opts.Dir, proven); err != nil {
				n.logger.Warn("could not save the neighbors through which this node is reachable", "error", err)
			}
		},
	}, n.logger)
	n.quic.Reconciler = n.reconciler
	n.history = &status.History{Dir: n.opts.Dir, Self: n.config, Started: n.started, Reconciler: n.reconciler, Proxy: n.proxy, Forwarding: n.forwarding}
	return nil
}

// noteFailure records that a task has stopped, so that status shows it.
func (n *Node) noteFailure(task string, err error) {
	n.failuresMu.Lock()
	defer n.failuresMu.Unlock()
	n.failures = append(n.failures, fmt.Sprintf("%s has stopped until the node is restarted, but traffic is still served: %v", task, err))
}

// serveLastApplied applies the last configuration from disk, so that a restarted node serves
// traffic before it has found the other members.
func (n *Node) serveLastApplied() {
	desired, ok, err := store.LoadApplied(n.opts.Dir)
	if err != nil {
		n.logger.Error("the last applied configuration cannot be read, waiting for the configuration from the cluster", "error", err)
	}
	if ok {
		n.logger.Info("serving the last applied configuration", "version", desired.Snapshot.Version)
		n.reconciler.Restore(desired)
	}
}
