// Package drill breaks a cluster on purpose and reports how that affected its clients. A
// Scenario describes what to break. An Environment is the place: the lab, or any cluster that
// commands can reach. Run carries out the drill, and package oracle judges the record.
package drill

import (
	"context"
	"errors"
	"net/netip"
	"os/exec"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/service"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/topo"
	"github.com/pharos-lb/pharos/lab/traffic/follow"
)

// Kind is a kind of fault that an Environment can inject.
type Kind string

// These are the faults of a node. "It" is the node.
const (
	Kill    Kind = "kill"    // SIGKILL of the node's process; reverted by starting it
	Restart Kind = "restart" // SIGTERM and the wait for its end; reverted by starting it
	Drain   Kind = "drain"   // the node is drained; reverted by undrain
	Hang    Kind = "hang"    // the threads that serve connections stop; reverted by letting them go on
	Silence Kind = "silence" // all packets of the node are dropped; reverted by letting them through

	Freeze       Kind = "freeze"        // SIGSTOP of all processes of the node; reverted by SIGCONT
	LinkDown     Kind = "link-down"     // the node sets its interface down; reverted by setting it up
	FarLinkDown  Kind = "far-link-down" // the interface at the other end of the cable is set down
	ControlLoss  Kind = "control-loss"  // its control and gossip packets are dropped; reverted by an end of that
	ControlDeaf  Kind = "control-deaf"  // the same, but only for incoming packets
	BFDLoss      Kind = "bfd-loss"      // its BFD packets are dropped; reverted by letting them through
	SessionReset Kind = "session-reset" // the router ends its BGP sessions, once
	DiskFull     Kind = "disk-full"     // the disk with its data is full; reverted by making room

	GossipLoss  Kind = "gossip-loss"  // its gossip packets are dropped; reverted by letting them through
	PacketShare Kind = "packet-share" // some of its packets are dropped; reverted by letting all through
	Starve      Kind = "starve"       // its process gets little CPU time; reverted by giving it all
	Leave       Kind = "leave"        // it leaves the cluster and loses its data; reverted by a new join
	Upgrade     Kind = "upgrade"      // a new process takes over; there is nothing to revert
	Descriptors Kind = "descriptors"  // its process has hardly any free descriptors; reverted by freeing some
	Memory      Kind = "memory"       // other processes take all its free memory; reverted by ending them
	OutOfMemory Kind = "oom-kill"     // the same, and the kernel kills its process; reverted by starting it
	Certificate Kind = "certificate"  // its certificate expires, without renewal; reverted by allowing that
	Latency     Kind = "latency"      // its packets are delayed; reverted by removing the delay
	ClockJump   Kind = "clock-jump"   // its clock is set; reverted by setting it right
	Rogue       Kind = "rogue"        // another machine also has the VIP; reverted by removing it there
)

// These are kinds of extra traffic, which additional clients send beside the probes. They are
// reverted by ending these clients, and concern no single node.
const (
	Burst  Kind = "burst"  // many clients connect at the same moment, again and again
	Loris  Kind = "loris"  // clients never finish their requests
	Flood  Kind = "flood"  // clients connect, and send nothing
	Bodies Kind = "bodies" // clients send and fetch large bodies

	Uploads Kind = "uploads" // clients send bodies byte by byte
	Readers Kind = "readers" // clients take bodies byte by byte
	Resets  Kind = "resets"  // clients take back each request by HTTP/2 at once
	Greedy  Kind = "greedy"  // one client asks without a pause, by many connections
	Syns    Kind = "syns"    // connections are begun that nobody ends

	Initials Kind = "initials" // like Syns, with QUIC handshakes
)

// RouterStop stops the router's routing daemons, and is reverted by starting them. It
// concerns no single node.
const RouterStop Kind = "router-stop"

// These are the faults of one of two paths to the nodes. They are reverted by setting the links up.
const (
	UplinkDown Kind = "uplink-down" // a node's link to the first router goes down
	LeafDown   Kind = "leaf-down"   // all links of a router go down
)

// These are the faults of a server behind the nodes.
const (
	ServerKill   Kind = "server-kill"   // SIGKILL of its process; reverted by starting it
	ServerFlap   Kind = "server-flap"   // the same, again and again
	ServerSlow   Kind = "server-slow"   // its process mostly stands still; reverted by letting it go on
	ServerErrors Kind = "server-errors" // it answers only with errors; reverted by letting it work again
)

// These errors mean that a drill is impossible. The user can correct the cause of each.
var (
	ErrNoNode     = errors.New("no such node")
	ErrNoScenario = errors.New("no such drill")
	ErrNoFault    = errors.New("this fault cannot be injected here")
	ErrNoControl  = errors.New("the drill cannot run pharos commands")
)

// Environment is a cluster with its router and the machine of its clients.
type Environment interface {
	// Name returns a name for people, such as "lab anycast".
	Name() string
	// Target returns the VIP and port that the probes connect to.
	Target() netip.AddrPort
	// Nodes returns the nodes that a drill may break. It is empty if they are not known.
	Nodes() []string
	// NodeNames returns the names of the nodes by their addresses.
	NodeNames() map[string]string
	// Prober returns a command that runs "pharos drill probe" with these arguments on the
	// client's machine.
	Prober(ctx context.Context, args ...string) *exec.Cmd
	// ProbeArgs returns further arguments of the prober that this environment needs.
	ProbeArgs() []string
	// Sender returns a command that runs on the machine that decides to which node the
	// target's traffic goes. That is the router, or the client of a Segment.
	Sender(ctx context.Context, argv ...string) *exec.Cmd
	// OneClock reports whether the Sender's machine has the same clock as this one.
	OneClock() bool
	// Fault returns an injector for a fault of a node. from is for kinds that cut off the
	// control ports: it names the nodes that this node is cut off from. If it is empty, that
	// is all nodes. The error wraps ErrNoNode or ErrNoFault.
	Fault(kind Kind, node string, from ...string) (fault.Injector, error)
}

// Whole is an Environment that prepares all steps of a plan together.
type Whole interface {
	Faults(p Plan) (fault.Injector, error)
}

// Backed is an Environment that knows the servers behind its nodes, and can break them.
type Backed interface {
	Servers() []string
}

// Detector is an Environment that knows how long its router needs to detect a node that sends nothing
// any more.
type Detector interface {
	Detection(ctx context.Context, node string) (time.Duration, error)
}

// Routed is an Environment whose traffic goes through several routers. Environment.Sender uses the first
// one.
type Routed interface {
	Routers() []string
	// SenderOf returns a command that runs on one of the routers.
	SenderOf(ctx context.Context, router string, argv ...string) *exec.Cmd
}

// Cabled is an Environment that knows the links of its routers. The next hops on unnumbered links need that for their names.
type Cabled interface {
	Ports(router string) []topo.Port
	// LastLeaf returns the last of the routers that are next to the nodes.
	LastLeaf() string
}

// Tidier is an Environment that can end the connections that an earlier drill has left on a node. The
// client of such a connection is gone, but its last packets have not reached the node. The
// connection exists for minutes, and would delay a new one from the same port by a second.
type Tidier interface {
	Tidy(ctx context.Context) error
}

// Remote is an Environment about which less is known than about a lab. If the answers to the probes
// do not name the node, only the router's record shows which node had the traffic.
type Remote interface {
	// Watched reports whether Sender can ask a router. If not, only the clients' record is
	// judged.
	Watched() bool
	// AwaitReady waits until a node reports that it serves everything that it should.
	AwaitReady(ctx context.Context, node string) error
}

// unwatched returns the environment if it has no router to ask. Otherwise it returns nil.
func unwatched(env Environment) Remote {
	if r, ok := env.(Remote); ok && !r.Watched() {
		return r
	}
	return nil
}

// OneHolder is an Environment other than a Segment whose target may be a VIP in mode arp, which one
// node at a time has. No record shows which node that is. So only the clients' record is
// judged, by the limits of a Segment.
type OneHolder interface {
	// Holder returns the node that has the VIP. It is empty if all nodes announce the VIP.
	Holder(ctx context.Context) (string, error)
}

// Probed is an Environment that has chosen its probes from a configuration.
type Probed interface {
	// Probe returns the probes' description. ok is false on a stage, which has its own.
	Probe() (p service.Probe, ok bool)
}

// probeOf returns the probe that an environment has chosen, if it has.
func probeOf(env Environment) (service.Probe, bool) {
	if p, ok := env.(Probed); ok {
		return p.Probe()
	}
	return service.Probe{}, false
}

// startProber runs "pharos drill probe" on the client's machine until ctx ends.
func startProber(ctx context.Context, env Environment, args ...string) (*follow.Prober, error) {
	return follow.Start(ctx, env.Prober(ctx, append(append(args, "--stop-with-stdin"), env.ProbeArgs()...)...))
}
