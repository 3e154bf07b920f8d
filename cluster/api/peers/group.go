// Package peers tracks who the members are and which are alive, keeps connections to them, and asks them in parallel.
package peers

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
)

// Group is the members of the cluster as this node sees them, with its connections to them.
type Group struct {
	host.Host
	liveness Liveness
	timeout  time.Duration // for the answer of another node

	*Pool
}

// New makes a Group. check returns an error unless a server is the member whose name it has.
func New(h host.Host, liveness Liveness, timeout time.Duration, check func(server security.Caller) error) *Group {
	return &Group{Host: h, liveness: liveness, timeout: timeout, Pool: newPool(h.Identity, check)}
}

// Liveness gives access to the data that the members send in their heartbeats.
type Liveness interface {
	// Members returns all members that are known through gossip, including this node.
	Members() []Member
}

// Member is the data from the heartbeats of one member.
type Member struct {
	Name           string
	Control        string   // control address, host:port
	Addresses      []string // IP addresses of the member
	Alive          bool
	Ready          bool
	Draining       bool
	AppliedVersion uint64
	Load           float64       // 1-minute load average per core
	ClockOffset    time.Duration // its clock minus the clock of this node
	Build          uint64        // see compat.Heartbeat
	Software       string        // the version of its program; empty if it sends none
	Outdated       bool          // its build cannot read something in the log
	Partial        bool          // it runs its version without the newest objects of some owner
	Changing       bool          // it tries new settings of neighbors or VIPs, or waits for its turn
	ChangeFailed   bool          // the new settings of its neighbors do not work
	LogFailed      bool          // its log is unusable, so it takes no part in Raft
	Memory         uint64        // The member may use this many bytes. It is 0 if unknown.

	Hashes []nodeaddr.Hash // of all its addresses, and of the ports of Pharos there
}

// DefaultTimeout is how long a node usually waits for the answer of another one.
const DefaultTimeout = 2 * time.Second

// Timeout returns how long this node waits for the answer of another one.
func (g *Group) Timeout() time.Duration { return g.timeout }

// Live returns the members that are alive according to their heartbeats, sorted by name. It
// always includes this node.
func (g *Group) Live() []Member {
	self := g.Identity.Name()
	state := g.Cluster.State()
	members := g.MemberNames(state)
	list := []Member{{Name: self, Alive: true}}
	for _, m := range g.liveness.Members() {
		if !m.Alive || m.Name == self || !slices.Contains(members, m.Name) {
			continue
		}
		m.Control = cmp.Or(m.Control, state.Members[m.Name].Address)
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b Member) int { return listing.Compare(a.Name, b.Name) })
	return list
}

// Others returns the live members except this node.
func (g *Group) Others() []Member {
	return slices.DeleteFunc(g.Live(), func(m Member) bool { return m.Name == g.Identity.Name() })
}

// OtherMembers returns the names and control addresses of the other members, whether or not they seem alive.
func (g *Group) OtherMembers() (all []Member) {
	addresses := g.Cluster.Addresses()
	for name, m := range g.Cluster.State().Members {
		addresses[name] = cmp.Or(addresses[name], m.Address)
	}
	for _, m := range g.Live() {
		if m.Control != "" {
			addresses[m.Name] = m.Control
		}
	}
	for name, address := range addresses {
		if name != g.Identity.Name() {
			all = append(all, Member{Name: name, Control: address})
		}
	}
	return all
}

// Down lists the members that are not alive.
func (g *Group) Down(state fsm.State) []string {
	live := listing.Names(g.Live(), func(m Member) string { return m.Name })
	return slices.DeleteFunc(g.MemberNames(state), func(name string) bool { return slices.Contains(live, name) })
}

// gone reports whether a node was removed, or gossip has declared it dead. A node that gossip has not met yet is not gone.
func (g *Group) gone(name string) bool {
	return !slices.Contains(g.MemberNames(g.Cluster.State()), name) ||
		slices.ContainsFunc(g.liveness.Members(), func(m Member) bool { return m.Name == name && !m.Alive })
}

// MemberNames returns the names of the members, sorted. After a start without a quorum, this
// node does not know them yet, and uses the names of Raft's voters, which are on disk.
func (g *Group) MemberNames(state fsm.State) []string {
	names := slices.Collect(maps.Keys(state.Members))
	if len(names) == 0 {
		names = g.Cluster.Voters()
	}
	if len(names) == 0 { // the log is lost, so use the heartbeats, which only members send
		for _, m := range g.liveness.Members() {
			names = append(names, m.Name)
		}
	}
	slices.SortFunc(names, listing.Compare)
	return names
}

// NodeNames returns the names of the members and of this node, which may get calls before it is
// a member.
func (g *Group) NodeNames(state fsm.State) []string {
	names := g.MemberNames(state)
	if self := g.Identity.Name(); !slices.Contains(names, self) {
		names = append(names, self)
		slices.SortFunc(names, listing.Compare)
	}
	return names
}

// SelectedNodes returns the name of one node, or the sorted names of all if node is empty.
func (g *Group) SelectedNodes(node string) ([]string, error) {
	names := g.NodeNames(g.Cluster.State())
	if node == "" {
		return names, nil
	}
	return []string{node}, listing.Known("node", node, names)
}

// Describe combines the data about the members from the log and from the heartbeats.
func (g *Group) Describe() []*pharosv1.Member {
	leader, _ := g.Cluster.Leader()
	voters, learners := g.Cluster.Voters(), g.Cluster.Learners()
	seen := make(map[string]Member)
	for _, m := range g.liveness.Members() {
		seen[m.Name] = m
	}
	var list []*pharosv1.Member
	state := g.Cluster.State()
	for _, name := range g.MemberNames(state) {
		m := seen[name]
		list = append(list, &pharosv1.Member{
			Name: name, ControlAddress: cmp.Or(state.Members[name].Address, m.Control), Addresses: m.Addresses,
			Alive: m.Alive || name == g.Identity.Name(), Ready: m.Alive && m.Ready, Draining: m.Draining,
			Voter: slices.Contains(voters, name) && !slices.Contains(learners, name), Leader: name == leader,
			AppliedVersion: m.AppliedVersion, Load: m.Load, ClockOffset: durationpb.New(m.ClockOffset),
			NeedsUpgrade: m.Outdated, LogFailed: m.LogFailed, SoftwareVersion: cmp.Or(m.Software, compat.ReleaseOf(m.Build)),
		})
	}
	slices.SortFunc(list, func(a, b *pharosv1.Member) int { return listing.Compare(a.GetName(), b.GetName()) })
	return list
}

// Heartbeats returns what gossip says about the members' builds.
func (g *Group) Heartbeats() (all []compat.Heartbeat) {
	for _, m := range g.liveness.Members() {
		// Every build sends its control address. Without one, the metadata is missing or unreadable.
		all = append(all, compat.Heartbeat{Name: m.Name, Alive: m.Alive && (m.Build != 0 || m.Control != ""), Build: m.Build})
	}
	return all
}

// AskBuild asks a member what its build can read.
func (g *Group) AskBuild(ctx context.Context, name string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	address := g.Cluster.State().Members[name].Address
	for _, m := range g.liveness.Members() {
		if m.Name == name {
			address = cmp.Or(m.Control, address)
		}
	}
	conn, err := g.Pool.Ready(ctx, name, address)
	if err != nil {
		return nil, err
	}
	answer, err := pharosv1.NewPeerClient(conn).Build(ctx, &pharosv1.BuildRequest{})
	return answer.GetReads(), err
}

// Build implements pharosv1.PeerServer.
func (g *Group) Build(context.Context, *pharosv1.BuildRequest) (*pharosv1.BuildResponse, error) {
	return &pharosv1.BuildResponse{Reads: fsm.Understood().Lines()}, nil
}
