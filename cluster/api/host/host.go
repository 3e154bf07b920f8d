// Package host defines what the services of the control API need from the node that runs them.
package host

import (
	"context"
	"iter"
	"log/slog"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/inquiry"
	"github.com/pharos-lb/pharos/cluster/api/logs/filter"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
)

// Host is the node that runs the API. Each service embeds it. All fields are required.
type Host struct {
	Identity *security.Identity
	Cluster  Cluster
	Node     Node
	Logger   *slog.Logger
	Routes   Routes
}

// Routes migrates the routes of a cluster without fsm.Inheritance. Package node/inherit has the functions.
type Routes struct {
	Migrated   func(config.Config) config.Config
	Unmigrated func(next, stored config.Config) (config.Config, bool)
}

// Written returns a stored version of the configuration as a document has it now.
func (h Host) Written(state fsm.State, stored config.Snapshot) config.Snapshot {
	if state.NeedsMigration(stored.Version) {
		stored.Config = h.Routes.Migrated(stored.Config)
	}
	return stored
}

// Cluster gives this node access to the replicated state.
type Cluster interface {
	// Submit carries out a command, if this node is the leader. If the state machine refuses
	// the command, the Result has the error, and Submit returns none. An error that wraps
	// apierr.ErrUncertain means that the outcome is unknown, for example because ctx ended while the
	// command was under way. Any other error means that nothing was changed; it wraps
	// apierr.ErrNotLeader if this node is not the leader.
	Submit(ctx context.Context, command fsm.Command) (fsm.Result, error)
	// State returns the newest state that this node has applied.
	State() fsm.State
	// ReadIndex returns the index up to which the log is committed. Has says whether State
	// includes the log up to an index. Only the leader can answer ReadIndex; the errors are
	// those of Submit.
	ReadIndex(ctx context.Context) (uint64, error)
	Has(index uint64) bool
	// Confirms says whether this node's log supports a claim: see store.Store.
	Confirms(fsm.ActiveClaim) bool
	// Replayed says whether State includes all that was in this node's log when the node
	// started.
	Replayed() bool
	// LastTerm returns the term of the newest entry in this node's log, or 0 if that says nothing
	// about the node's place in the cluster. Ahead compares it with that of another node: see
	// store.Store.
	LastTerm() uint64
	Ahead(term uint64) (ahead, certain bool)
	// Leader returns the leader's name and control address. Both are empty if this node knows
	// no leader.
	Leader() (name, address string)
	// Fault returns the reason why this node cannot elect a leader, such as a full disk, in
	// words for the operator. It returns nil if there is none.
	Fault() error
	// Voters returns the names of Raft's members, including those that have no vote yet.
	Voters() []string
	// Addresses returns a new map with their control addresses, by name.
	Addresses() map[string]string
	// Learners returns those of them that get a vote only when they have caught up with the log.
	Learners() []string
	// AddVoter and RemoveVoter change the voters. Only the leader can do this; the errors are
	// those of Submit. It is no error if there is nothing to change.
	AddVoter(ctx context.Context, name, address string) error
	RemoveVoter(ctx context.Context, name string) error
}

// Node gives access to the components of this node that serve traffic.
type Node interface {
	// Status returns the status of this node.
	Status(ctx context.Context) *pharosv1.NodeStatusResponse
	// BriefStatus returns the status without pools, listeners, sessions and certificates. It is cheap even with
	// thousands of servers.
	BriefStatus(ctx context.Context) *pharosv1.NodeStatusResponse
	// Running returns the configuration that the node runs, which says who owns the objects that it reports.
	Running() config.Config
	// Certificates returns the certificates of Status, and builds none of the rest.
	Certificates() []*pharosv1.CertificateStatus
	// Trial returns what the node says of itself in the trial with this id.
	Trial(id string) *pharosv1.NodeTrialResponse
	// Routing returns the node's BGP sessions, and what the node announces on them. There may be
	// 40,000 announcements, of which most callers keep little.
	// If brief is true, the announcements need no attributes, and each need be valid only until
	// the next one comes.
	Routing(ctx context.Context, brief bool) ([]*pharosv1.SessionStatus, iter.Seq[*pharosv1.Announcement])
	// WaitApplied waits until the node runs the revision or a later one. If the node finds that
	// it cannot run it, WaitApplied returns as well, and applyError gives the reason. err is
	// the error of ctx.
	WaitApplied(ctx context.Context, revision uint64) (applied uint64, applyError string, err error)
	// OwnerErrors says why the node runs its revision without the parts of some owners, by owner.
	OwnerErrors() map[string]string
	// ListenerErrors says why the node leaves out some listeners of Kubernetes Services, by listener.
	ListenerErrors() map[string]string
	// FirewallWarning says which ports of an owner the machine's firewall blocks, or is empty. For the platform, it covers all owners.
	// It waits for the check of new ports.
	FirewallWarning(ctx context.Context, owner string) string
	// Drain withdraws the node's VIPs, lets the requests in flight finish until the deadline
	// has passed, and closes the node's listeners. A temporary drain ends with the node's process.
	Drain(ctx context.Context, deadline time.Duration, temporary bool) (*pharosv1.DrainResponse, error)
	// Undrain reverses Drain. With onlyTemporary, it leaves any other drain as it is.
	Undrain(ctx context.Context, onlyTemporary bool) error
	// Changes returns a channel that is closed when Status or the members may have changed.
	Changes() <-chan struct{}
	// Caches returns what the caches of the node's routes have.
	Caches() []*pharosv1.CacheStatus
	// Clients returns who causes the most load on the node now: for one owner or, if that is empty, for all.
	Clients(owner string) []*pharosv1.ClientLoad
	// Connections returns the node's open connections.
	Connections(context.Context, ConnectionQuery) (*pharosv1.ConnectionsResponse, error)
	// Activity returns what the node has done recently.
	Activity(request *pharosv1.ActivityRequest) *pharosv1.NodeActivityResponse
	// Logs searches the node's recent requests. It leaves out the node's name, and the messages of gaps.
	Logs(filter.Filter) *pharosv1.NodeLogsResponse
	// ExplainPath returns what the node would do with a request now.
	ExplainPath(inquiry.Request) *pharosv1.PathExplanation
	// CompareRequests returns which requests of the last hour the listeners of a configuration would
	// send elsewhere, and how many there were. Only the VIPs and listeners of the configuration count.
	// With an owner, only the requests that it gets count.
	CompareRequests(c config.Config, owner string) (moves []*pharosv1.RequestMove, requests uint64, err error)
	// WAFReport returns what the node's web application firewall has found.
	WAFReport(request *pharosv1.WAFReportRequest) []*pharosv1.WAFFinding
	// PurgeCache removes responses from the node's caches, and returns how many there were, and
	// how many bytes they took.
	PurgeCache(request *pharosv1.PurgeCacheRequest) (entries, bytes int64)
}

// ConnectionQuery is a valid ConnectionsRequest. An empty field matches all connections.
type ConnectionQuery struct {
	Client                        netip.Prefix
	Owner, Listener, Pool, Server string
	Limit                         int // at least 1
}
