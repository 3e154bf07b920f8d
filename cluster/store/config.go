package store

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// Transport opens and accepts the connections that Raft uses between the nodes. Its
// implementation is responsible for encryption and authentication.
type Transport interface {
	net.Listener
	// Dial connects to the control address (host:port) of another node, and checks that the
	// node there has the given name. If the name is empty, any member may answer.
	Dial(name, address string, timeout time.Duration) (net.Conn, error)
}

// Config is the configuration of a store.
type Config struct {
	// Dir is the node's state directory. The store keeps Dir/raft, and refuses
	// to share it with another process.
	Dir string
	// Name is the node's name, which identifies it in the Raft configuration.
	Name string
	// Address is the control address (host:port) at which the other nodes reach this one. It
	// may differ from the address on which the Transport listens.
	Address string
	// Transport is not needed by Bootstrap.
	Transport Transport
	Logger    *slog.Logger
	// Locate, if set, returns the current control address of another node, from a source other
	// than the Raft configuration, or an empty string if that source does not know the node. So
	// the nodes find each other even after all their addresses have changed.
	Locate func(name string) string
	// Doubtful makes the store neither vote nor ask for votes until Trust is called. While this node
	// was away, the cluster may have gone on without it: see Doubts.
	Doubtful bool
	// Readers checks each command before the leader accepts it. If it is nil, every command is
	// accepted.
	Readers Readers

	// Now returns the time for Command.At. Default time.Now.
	Now func() time.Time
	// ClusterTime, if set, returns the time for Command.At in place of Now, and a time that has certainly passed. What
	// expires between the two stays in the state.
	ClusterTime func() (now, passed time.Time)

	// HeartbeatTimeout is how long a follower waits for a heartbeat of its leader before it
	// requests votes. The actual wait is random, between one and two times this value. A leader
	// sends heartbeats at intervals of a sixth to a third of it: see paceHeartbeats.
	//
	// Default 300ms. In 21 measurements on two cores with other load, a cluster of three nodes
	// replaced a silent leader after 0.5s in the median and 0.9s at most. With 500ms, it took
	// 1.1s in the median and up to 2.4s, since a follower refuses its vote until it misses the
	// heartbeats of the leader itself. With neither value did the leader change when three
	// nodes wrote all the time for a minute beside four busy loops.
	HeartbeatTimeout time.Duration
	// ElectionTimeout is how long a candidate waits for votes, unless disks are slow: see
	// paceElections. Default and minimum: the HeartbeatTimeout.
	ElectionTimeout time.Duration
	// LeaseTimeout is how long a leader stays the leader without answers from a quorum.
	// Default and maximum: the HeartbeatTimeout.
	LeaseTimeout time.Duration
	// CommitTimeout limits how late a follower applies a committed entry if the request of the
	// commitNotifier (see commit_notifier.go) is lost. The delay is at most twice this value. Default 200ms: the
	// leader sends a request to each follower at this interval until it is idle: see idlePacer.
	CommitTimeout time.Duration
	// RPCTimeout limits the time for one request to another node, and for opening a connection.
	// The time restarts while a large request makes progress: see sender.
	// Default 2s.
	RPCTimeout time.Duration
	// StopTimeout is how long the end of Run waits for raft, and then for the files
	// to be closed. Default 2.5s, which is more than the RPCTimeout.
	StopTimeout time.Duration
	// SnapshotThreshold is the number of log entries after which a snapshot is
	// taken. Default 128. An entry can hold a whole configuration, so the log
	// is kept short.
	SnapshotThreshold uint64
	// SnapshotInterval is how often raft checks the SnapshotThreshold. The actual interval is
	// random, between one and two times this value. Default 30s.
	SnapshotInterval time.Duration
	// TrailingLogs is how many entries stay in the log after a snapshot. They must reach back
	// to the previous snapshot, in case the newest one is damaged. Default four times the
	// SnapshotThreshold.
	TrailingLogs uint64
	// NoCommitNotifier turns the commitNotifier off, for benchmarks that compare.
	NoCommitNotifier bool
	// inFlight is how many AppendEntries requests may be under way to one follower. It is
	// always 1, except in the benchmark that compares it with 2. With 2, raft v1.8.0 pipelines
	// the requests (net_transport.go), and its pipeline can lock up: when a follower refuses an
	// entry, pipelineDecode ends. Then netPipeline.decodeResponses waits for ever to hand over
	// the next answer, and AppendEntries waits for decodeResponses. The follower gets nothing
	// more, and Shutdown never returns.
	inFlight int
}

// retainedSnapshots is how many snapshots stay on disk: the newest, and one to
// fall back to.
const retainedSnapshots = 2

func (c Config) withDefaults() Config {
	c.HeartbeatTimeout = cmp.Or(c.HeartbeatTimeout, 300*time.Millisecond)
	c.ElectionTimeout = cmp.Or(c.ElectionTimeout, c.HeartbeatTimeout)
	c.LeaseTimeout = cmp.Or(c.LeaseTimeout, c.HeartbeatTimeout)
	c.CommitTimeout = cmp.Or(c.CommitTimeout, 200*time.Millisecond)
	c.RPCTimeout = cmp.Or(c.RPCTimeout, 2*time.Second)
	c.StopTimeout = cmp.Or(c.StopTimeout, 2500*time.Millisecond)
	c.inFlight = cmp.Or(c.inFlight, 1)
	c.SnapshotThreshold = cmp.Or(c.SnapshotThreshold, 128)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, 30*time.Second)
	c.TrailingLogs = cmp.Or(c.TrailingLogs, 4*c.SnapshotThreshold)
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Validate reports every error of the configuration at once. Open and
// Bootstrap call it with the defaults filled in.
func (c Config) Validate() error {
	c = c.withDefaults()
	var errs []error
	if c.Dir == "" {
		errs = append(errs, errors.New("dir: missing"))
	}
	if c.Name == "" {
		errs = append(errs, errors.New("name: missing"))
	}
	if _, _, err := net.SplitHostPort(c.Address); err != nil {
		errs = append(errs, fmt.Errorf("address: %q is not host:port: %w", c.Address, err))
	}
	rc := c.raftConfig()
	if rc.LocalID == "" {
		rc.LocalID = "reported above"
	}
	if err := raft.ValidateConfig(rc); err != nil {
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("store configuration: %w", err)
	}
	return nil
}

func (c Config) raftConfig() *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.Name)
	rc.Logger = newRaftLogger(c.Logger)
	rc.HeartbeatTimeout = c.HeartbeatTimeout
	rc.ElectionTimeout = c.ElectionTimeout
	rc.LeaderLeaseTimeout = c.LeaseTimeout
	rc.CommitTimeout = c.CommitTimeout
	rc.SnapshotThreshold = c.SnapshotThreshold
	rc.SnapshotInterval = c.SnapshotInterval
	rc.TrailingLogs = c.TrailingLogs
	// An entry can be fsm.MaxCommand long. A follower must write all entries of one request
	// to disk within the RPCTimeout.
	rc.MaxAppendEntries = 4
	// A removed leader steps down, but raft keeps running in this process, which still serves
	// traffic. The node decides how to react to its removal.
	rc.ShutdownOnRemove = false
	rc.NoLegacyTelemetry = true
	return rc
}

func (c Config) raftTransport(net raft.StreamLayer, where raft.ServerAddressProvider) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: net, MaxPool: 4, Timeout: c.RPCTimeout, Logger: newRaftLogger(c.Logger), MaxRPCsInFlight: c.inFlight, ServerAddressProvider: where,
	})
}
