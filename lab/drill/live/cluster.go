// Package live runs drills against a real cluster, through its control API and, if it can reach it, its router.
package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/drill/service"
	"github.com/pharos-lb/pharos/lab/wait"
)

// ClusterConfig says how to reach a real cluster, which is not a lab.
type ClusterConfig struct {
	Dir     string         // directory with the operator's certificate
	Address string         // control address of any node, host:port
	Binary  string         // the program pharos, which sends the probes
	Drill   drill.Scenario // that will run; it may need certain probes
	Wish    service.Wish   // what to probe
	Timeout time.Duration  // of one probe
	Router  []string       // words before a command that runs it on the router: ssh tor1; empty: none is asked
	Probes  []string       // further arguments of probes
	Hold    time.Duration
	Keep    int  // number of nodes that must go on announcing each VIP
	Force   bool // override the preconditions that allow that
}

// Cluster is the Environment of a real cluster, which the drill controls by its API: the nodes
// inject the faults into themselves. The probes run on this machine.
type Cluster struct {
	c         ClusterConfig
	target    netip.AddrPort
	probe     service.Probe // zero on a stage
	arp       bool          // the target's VIP is in mode arp: one node at a time has it
	nodes     []string
	servers   []string                       // servers behind the target, each as pool/name
	serving   []string                       // servers that got new connections at the start
	checks    map[string]*config.HealthCheck // health checks by pool
	control   map[string]string              // control addresses by node
	names     map[string]string
	processes drill.ServerProcesses // with a stage: the processes of its servers
	*contact
}

// contact is the state that a Cluster shares with the copy of it for a stage.
type contact struct {
	dial     Dial
	mu       sync.Mutex
	clients  map[string]*client.Client // by address
	answered string                    // address of the node that answered last
	drill    string                    // id of the drill that runs
	router   *routerFault              // the last fault of the router that was prepared; nil: none
}

// Dial returns a client of the node at a control address.
type Dial func(address string) (*client.Client, error)

// WithCertificate returns the Dial that uses the certificate in a directory.
func WithCertificate(dir string) Dial {
	return func(address string) (*client.Client, error) { return client.DialDir(dir, address, client.Quick) }
}

func newContact(dial Dial) *contact {
	return &contact{dial: dial, clients: map[string]*client.Client{}}
}

// askLimit is the time limit of one call to a node. injectLimit is that of the call by which
// a node breaks itself. It is longer, because the node has to start a process, perhaps on a
// busy machine, and no other node can do that in its place.
const (
	askLimit    = 5 * time.Second
	injectLimit = 15 * time.Second
)

// NewCluster asks a cluster for its nodes and VIPs, and sends a few probes to choose how to
// probe it. The caller must close the Cluster.
func NewCluster(ctx context.Context, c ClusterConfig) (_ *Cluster, err error) {
	s := &Cluster{c: c, control: map[string]string{}, names: map[string]string{}, contact: newContact(WithCertificate(c.Dir))}
	defer func() {
		if err != nil {
			s.Close()
		}
	}()
	client, err := s.client(c.Address)
	if err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, 2*askLimit)
	defer cancel()
	members, err := client.Members(limited, &pharosv1.MembersRequest{})
	if err != nil {
		return nil, err
	}
	for _, m := range members.GetMembers() {
		s.nodes = append(s.nodes, m.GetName())
		s.control[m.GetName()] = m.GetControlAddress()
		if m.GetControlAddress() == c.Address {
			s.answered = m.GetName()
		}
		host, _, _ := net.SplitHostPort(m.GetControlAddress())
		for _, text := range append([]string{host}, m.GetAddresses()...) {
			if a, err := netip.ParseAddr(text); err == nil {
				s.names[a.String()] = m.GetName()
			}
		}
	}
	snapshot, err := client.Config(limited)
	if err != nil {
		return nil, err
	}
	s.checks = map[string]*config.HealthCheck{}
	for _, p := range snapshot.Config.Pools {
		s.checks[p.Name] = p.HealthCheck
	}
	return s, s.aim(ctx, snapshot.Config)
}

func byARP(c config.Config, vip netip.Addr) bool {
	return slices.ContainsFunc(c.VIPs, func(v config.VIP) bool { return v.Mode == "arp" && slices.Contains(v.Addresses, vip) })
}

// onThisMachine returns an error if this machine has the VIP itself, as a node does. Then the
// probes would never leave it.
func onThisMachine(vip netip.Addr) error {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return fmt.Errorf("look for the VIP on this machine: %w", err)
	}
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr() == vip {
			return fmt.Errorf("this machine has the VIP %s as a local address, like a node: run drills from a client machine, with an operator certificate (create one with \"pharos operator create NAME --role admin\" on a node)", vip)
		}
	}
	return nil
}

// Close ends the connections to the nodes.
func (s *Cluster) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.clients {
		_ = c.Close()
	}
}

// forget closes the connection to a node. After a time without answers, an old connection
// needs long to work again.
func (s *Cluster) forget(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c, ok := s.clients[s.control[node]]; ok {
		_ = c.Close()
		delete(s.clients, s.control[node])
	}
}

// client returns a client of the node at an address.
func (s *Cluster) client(address string) (*client.Client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c, ok := s.clients[address]; ok {
		return c, nil
	}
	c, err := s.dial(address)
	if err == nil {
		s.clients[address] = c
	}
	return c, err
}

// ask calls question with a client of the node first. If that cannot be reached, it tries all
// other nodes, since each can pass the call on.
func (s *Cluster) ask(ctx context.Context, first string, question func(context.Context, *client.Client) error) error {
	return s.askWithin(ctx, askLimit, first, question)
}

// call makes one call of the API on any node that answers.
func (s *Cluster) call[Q, A any](ctx context.Context, method func(*client.Client, context.Context, Q, ...grpc.CallOption) (A, error), request Q) (answer A, err error) {
	err = s.ask(ctx, "", func(ctx context.Context, c *client.Client) (err error) {
		answer, err = method(c, ctx, request)
		return err
	})
	return answer, err
}

func (s *Cluster) askWithin(ctx context.Context, limit time.Duration, first string, question func(context.Context, *client.Client) error) (err error) {
	order := slices.Clone(s.nodes)
	if first == "" {
		s.mu.Lock()
		first = s.answered
		s.mu.Unlock()
	}
	if i := slices.Index(order, first); i > 0 {
		order[0], order[i] = order[i], order[0]
	}
	for _, node := range order {
		var c *client.Client
		if c, err = s.client(s.control[node]); err != nil {
			return err
		}
		limited, cancel := context.WithTimeout(ctx, limit)
		err = question(limited, c)
		cancel()
		if err == nil {
			s.mu.Lock()
			s.answered = node
			s.mu.Unlock()
		}
		if answer, ok := errors.AsType[*client.Error](err); !ok || ctx.Err() != nil || !answer.Unreached {
			return err
		}
	}
	return err
}

// Name implements Environment. The name says if the verdict has only the clients' record.
func (s *Cluster) Name() string {
	name := "cluster of " + strings.Join(s.nodes, ", ")
	if !s.Watched() {
		name += " (by the clients' record alone: no router was asked)"
	}
	return name
}

// Target implements Environment.
func (s *Cluster) Target() netip.AddrPort { return s.target }

// Nodes implements Environment.
func (s *Cluster) Nodes() []string { return s.nodes }

// NodeNames implements Environment.
func (s *Cluster) NodeNames() map[string]string { return s.names }

// Servers implements Backed.
func (s *Cluster) Servers() []string { return s.servers }

// Found implements Checked.
func (s *Cluster) Found(server string) (time.Duration, error) {
	pool, _, _ := strings.Cut(server, "/")
	c := s.checks[pool]
	if c == nil || c.HTTP == "" {
		return 0, fmt.Errorf("%w: the nodes would not detect the error responses of %s: pool %s has no HTTP health check", drill.ErrNoFault, server, pool)
	}
	again := cmp.Or(c.FastInterval, c.Interval)
	return c.Interval + time.Duration(c.Fall-1)*again + drill.CheckDelay, nil
}

// Prober implements Environment.
func (s *Cluster) Prober(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, s.c.Binary, append([]string{"drill", "probe"}, args...)...)
}

// Watched implements Remote.
func (s *Cluster) Watched() bool { return len(s.c.Router) > 0 }

// Sender implements Environment. It runs the command on the router.
func (s *Cluster) Sender(ctx context.Context, argv ...string) *exec.Cmd {
	all := slices.Concat(s.c.Router, argv)
	return exec.CommandContext(ctx, all[0], all[1:]...)
}

// OneClock implements Environment. The router may be another machine.
func (s *Cluster) OneClock() bool { return false }

// members returns the members of the cluster, as any node knows them.
func (s *Cluster) members(ctx context.Context) ([]*pharosv1.Member, error) {
	answer, err := s.call(ctx, (*client.Client).Members, &pharosv1.MembersRequest{})
	return answer.GetMembers(), err
}

// Leader returns the Raft leader of the cluster.
func (s *Cluster) Leader(ctx context.Context) (string, error) {
	members, err := s.members(ctx)
	if err != nil {
		return "", fmt.Errorf("find the leader: %w", err)
	}
	for _, m := range members {
		if m.GetLeader() && m.GetAlive() {
			return m.GetName(), nil
		}
	}
	return "", errors.New("find the leader: the cluster has none")
}

// AwaitReady implements Remote.
func (s *Cluster) AwaitReady(ctx context.Context, node string) error {
	for {
		members, err := s.members(ctx)
		if slices.ContainsFunc(members, func(m *pharosv1.Member) bool { return m.GetName() == node && m.GetAlive() && m.GetReady() }) {
			return nil
		}
		if e := wait.Pause(ctx, 100*time.Millisecond); e != nil {
			return fmt.Errorf("waited for %s to serve again: %w", node, errors.Join(e, err))
		}
	}
}
