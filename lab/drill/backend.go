package drill

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// alike is the story of a drill that does the same where one node has the VIP.
const alike = "the same, and the VIP stays where it is."

const (
	// busy is the time by which a busy machine may delay a health check.
	busy = time.Second
	// labFound is how long the lab's health checks need to find a server that answers
	// wrongly: three checks, half a second apart.
	labFound = 1500*time.Millisecond + busy
)

// Checked is a Site whose health checks were not configured by the drill.
type Checked interface {
	// Found returns how long nodes need to find that a server answers wrongly. An error means
	// that they never do.
	Found(server string) (time.Duration, error)
}

// backendKill kills one server behind the nodes.
func backendKill() Scenario {
	return Scenario{
		Name:    "backend-kill",
		Summary: "SIGKILL of one server behind the nodes, and its start",
		Story: `Kills a server's process with SIGKILL, while new connections go to the VIP; --node names the server. Its open
requests, and new ones that it no longer accepts, are sent to another server. Then it is started again. On a real
cluster nothing happens to the server: each node's own kernel refuses the connections to it, so all nodes find it
dead.

Judged: no new connection fails, the router keeps every next hop, and the server gets new connections again.`,
		Servers: true, Stays: true, Alike: true, Kind: ServerKill, Inject: "kill", Revert: "start",
		Demands: serversOut(false), Limits: nothingFails(), Segment: OnSegment{Story: alike},
	}
}

// backendFlap kills and starts a server again and again.
func backendFlap() Scenario {
	s := backendKill()
	s.Name = "backend-flap"
	s.Summary = "one server behind the nodes killed and started, again and again"
	s.Story = `Kills a server's process and starts it again, once a second: it is dead for 0.6 s, alive for 0.4 s. That is too short
for the health checks to reach a stable result. --node names the server.

Judged: no new connection fails, the router keeps every next hop, and the server gets new connections again.`
	s.Kind, s.Inject, s.Revert, s.Demands = ServerFlap, "flap", "start", serversOut(true)
	return s
}

// serversOut returns the demands on the servers that a plan breaks.
func serversOut(flap bool) func(Plan) []oracle.Demand {
	return func(p Plan) []oracle.Demand {
		return []oracle.Demand{oracle.ServersOut{Names: p.broken(), Flap: flap}}
	}
}

// backendSlow makes a server answer late, but correctly.
func backendSlow() Scenario {
	return Scenario{
		Name:    "backend-slow",
		Summary: "one server behind the nodes stands still for most of the time",
		Story: `Stops a server's process (SIGSTOP) for 190 of every 200 ms: it answers everything, a tenth of a second late. --node names
the server. On a real cluster nothing happens to the server: each node's own machine delays the server's answers by that
time.

Judged: no new connection fails, the router keeps every next hop, and half of all connections are answered within
50 ms: what is sent to the other servers does not wait for the slow one.`,
		Servers: true, Stays: true, Alike: true, Kind: ServerSlow, Inject: "slow", Revert: "fast",
		Demands: func(p Plan) []oracle.Demand {
			return []oracle.Demand{oracle.ServerSlow{Name: p.broken()[0], By: 40 * time.Millisecond}, oracle.HalfWithin{Limit: 50 * time.Millisecond}}
		},
		Limits: nothingFails(), Segment: OnSegment{Story: alike},
	}
}

// backendErrors makes a server answer with errors.
func backendErrors() Scenario {
	return Scenario{
		Name:    "backend-errors",
		Summary: "one server behind the nodes answers everything with status 500",
		Story: `Makes a server answer everything with status 500, also its health check; --node names the server. A node passes these
answers on, until its checks have failed three times in a row. On a real cluster nothing happens to the server: each
node's own machine answers in its place. Servers that speak TLS are refused.

Judged: nothing fails any more once the checks have had their time, which is 2.5 s after the fault at the lab's interval of
half a second; nothing fails once the server is healthy; and the router keeps every next hop.`,
		Servers: true, Stays: true, Alike: true, Kind: ServerErrors, Inject: "errors", Revert: "well", Plan: checked,
		Demands: func(p Plan) []oracle.Demand {
			return []oracle.Demand{oracle.FoundWithin{Limit: p.Found}, oracle.WholeWithin{}, oracle.ServersOut{Names: p.broken()}}
		},
		Limits: oracle.Limits{MaxCut: limit(0)}, Segment: OnSegment{Story: alike},
	}
}

// cascade kills so many servers that the others get too much load.
func cascade() Scenario {
	s := backendKill()
	s.Name = "cascade"
	s.Summary = "two of five servers killed at 70 % load, so that the others have too much"
	s.Story = `Brings up a service of its own on port 8070 of the VIP, with five servers (d1 to d5) of a fixed capacity. Each takes three
requests at a time, and is so slow that the drill's connections use 70 % of the pool's capacity. The pool has
max_requests_per_server and a queue. Then kills two servers, half a second apart (--node names the first), so that the
others would need 117 %; and starts them again. Everything is as it was afterwards.

On a real cluster the servers run on the machine that the drill is run from, which nodes must be able to reach at the TCP
ports 8090 to 8094. The listener and the pool for them, both called drill, are taken out of the configuration at the end, and
also if the drill is killed. If its whole machine dies, remove them by "pharos drill abort".

Judged: from 1.5 s after the loss on, at least 70 % are served (86 % could be), the others refused with status 503, and
nobody waits for more than a second: servers that are given more than they can do serve nobody in time. Nothing fails
any more 2 s after the servers' start, both get connections again, and the router keeps every next hop.`
	s.Staged, s.Picks = true, true
	s.Plan = func(_ context.Context, site Site, kind Kind, node string, _ Options) (Plan, error) {
		p := several(kind, node, s.turned(site, node)[:2])
		p.Apart = 500 * time.Millisecond
		return p, nil
	}
	s.Demands = func(p Plan) []oracle.Demand {
		return []oracle.Demand{
			oracle.Shed{Settled: 1500 * time.Millisecond, Served: 70, Within: time.Second},
			oracle.WholeWithin{Limit: 2 * time.Second},
			oracle.ServersOut{Names: p.broken()},
		}
	}
	s.Limits = oracle.Limits{MaxCut: limit(0)}
	return s
}

// allDown kills all servers.
func allDown() Scenario {
	s := backendKill()
	s.Name = "all-down"
	s.Summary = "all servers behind the nodes killed, and started again"
	s.Story = `Kills all servers at the same time. Nobody can serve anything then; but nodes that withdraw, or leave clients waiting,
would make it worse. Then the servers are started again.

Judged: every new connection is answered, if only with a refusal; the router keeps every next hop; and nothing fails any
more one second after the servers' start: they are tried before the health checks have found them healthy.`
	s.Plan = func(_ context.Context, site Site, kind Kind, node string, _ Options) (Plan, error) {
		return several(kind, node, s.turned(site, node)), nil
	}
	s.Demands = func(p Plan) []oracle.Demand {
		return []oracle.Demand{oracle.Refusals{}, oracle.WholeWithin{Limit: time.Second}, oracle.ServersOut{Names: p.broken()}}
	}
	s.Limits = oracle.Limits{MaxCut: limit(0)}
	return s
}

// turned returns everything that a drill may break, starting with first.
func (s Scenario) turned(site Site, first string) []string {
	all := s.breakable(site)
	at := max(0, slices.Index(all, first))
	return slices.Concat(all[at:], all[:at])
}

// broken returns the names of the nodes or servers that a plan breaks.
func (p Plan) broken() (names []string) {
	for _, part := range p.Parts {
		names = append(names, part.Node)
	}
	return names
}
