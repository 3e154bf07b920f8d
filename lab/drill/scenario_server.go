package drill

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// alike is the story of a drill that does the same where one node has the VIP.
const alike = "the drill is the same, and the VIP must not move."

const (
	// CheckDelay is the time by which a busy machine may delay a health check.
	CheckDelay = time.Second
	// labFound is how long the lab's health checks need to find a server that answers
	// wrongly: three checks, half a second apart.
	labFound = 1500*time.Millisecond + CheckDelay
)

// Checked is an Environment whose health checks were not configured by the drill.
type Checked interface {
	// Found returns how long nodes need to find that a server answers wrongly. An error means
	// that they never do.
	Found(server string) (time.Duration, error)
}

// backendKill kills one server behind the nodes.
func backendKill() Scenario {
	return Scenario{
		Name:    "backend-kill",
		Summary: "one backend server is killed (SIGKILL) and restarted",
		Story: `Kills a server's process with SIGKILL while new connections go to the VIP, and then restarts it. --node selects the
server. Its open requests, and new ones that it no longer accepts, are sent to another server. On a real cluster the
server is not touched: each node's kernel rejects connections to it, so all nodes see it as down.

Judged: no new connection fails, the router keeps every next hop, and the server gets new connections again.`,
		Servers: true, Stays: true, Alike: true, Kind: ServerKill, Inject: "kill", Revert: "start",
		Demands: serversOut(false), Limits: nothingFails(), Segment: OnSegment{Story: alike},
	}
}

// backendFlap kills and starts a server again and again.
func backendFlap() Scenario {
	s := backendKill()
	s.Name = "backend-flap"
	s.Summary = "one backend server is killed and restarted repeatedly"
	s.Story = `Kills and restarts a server's process once a second: it is down for 0.6 s and up for 0.4 s. That is too short for the
health checks to reach a stable result. --node selects the server.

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
		Summary: "one backend server responds slowly",
		Story: `Pauses a server's process (SIGSTOP) for 190 of every 200 ms, so it answers every request about 100 ms late. --node
selects the server. On a real cluster the server is not touched: each node delays the server's responses by that time.

Judged: no new connection fails, the router keeps every next hop, and half of all connections are answered within
50 ms, which shows that the slow server does not delay requests to the others. Its own may take 200 ms longer.`,
		Servers: true, Stays: true, Alike: true, Kind: ServerSlow, Inject: "slow", Revert: "fast",
		Demands: func(p Plan) []oracle.Demand {
			slow := p.broken()[0]
			return []oracle.Demand{
				oracle.ServerSlow{Name: slow, By: 40 * time.Millisecond},
				oracle.HalfWithin{Limit: 50 * time.Millisecond, Server: slow, Extra: 200 * time.Millisecond},
			}
		},
		Limits: nothingFails(), Segment: OnSegment{Story: alike},
	}
}

// backendErrors makes a server answer with errors.
func backendErrors() Scenario {
	return Scenario{
		Name:    "backend-errors",
		Summary: "one backend server answers every request with status 500",
		Story: `Makes a server answer every request, including health checks, with status 500. --node selects the server. A node
forwards these responses until its health check has failed three times in a row. On a real cluster the server is not
touched: each node answers in its place. The drill is refused for servers that use TLS.

Judged: no connection fails once the health checks have had time to detect the fault (2.5 s at the lab's interval of
500 ms), none fails after the server recovers, and the router keeps every next hop.`,
		Servers: true, Stays: true, Alike: true, Kind: ServerErrors, Inject: "errors", Revert: "well", Plan: checked,
		Demands: func(p Plan) []oracle.Demand {
			return []oracle.Demand{oracle.FoundWithin{Limit: p.Found}, oracle.WholeWithin{}, oracle.ServersOut{Names: p.broken()}}
		},
		Limits: oracle.Limits{MaxCut: new(0)}, Segment: OnSegment{Story: alike},
	}
}

// Cascade kills so many servers that the others get too much load.
func Cascade() Scenario {
	s := backendKill()
	s.Name = "cascade"
	s.Summary = "two of five servers are killed at 70 % load, which overloads the others"
	s.Story = `Starts a temporary service on port 8070 of the VIP, with five servers (d1 to d5) of fixed capacity. Each handles three
requests at a time, and is so slow that the drill's connections use 70 % of the pool's capacity. The pool has
max_requests_per_server and a queue. The drill kills two servers half a second apart (--node selects the first), which
raises the load on the others to 117 %, and then restarts them. It undoes all its changes at the end.

On a real cluster the servers run on the machine that runs the drill. The nodes must be able to reach it on TCP ports
8090 to 8094. The temporary listener and pool, both named drill, are removed from the configuration at the end, even
if the drill is killed. If that whole machine fails, remove them with "pharos drill abort".

Judged: starting 1.5 s after the loss, at least 70 % of requests are served (the maximum is 86 %), the rest are
refused with status 503, and no client waits more than a second. Without load shedding, the servers would answer no
request in time. Failures stop within 2 s after the servers restart, both get connections again, and the router keeps
every next hop.`
	s.Staged, s.Picks, s.OneSite = true, true, "the others would get connections for a service that they lack"
	s.Plan = func(_ context.Context, env Environment, kind Kind, node string, _ Options) (Plan, error) {
		p := several(kind, node, s.turned(env, node)[:2])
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
	s.Limits = oracle.Limits{MaxCut: new(0)}
	return s
}

// allDown kills all servers.
func allDown() Scenario {
	s := backendKill()
	s.Name, s.OneSite = "all-down", "the others would take the traffic, so that no connection meets the fault"
	s.Summary = "all backend servers are killed and restarted"
	s.Story = `Kills all servers at the same time, and then restarts them. No request can be served in between, but the nodes must
not make the outage worse by withdrawing the VIP or leaving clients waiting.

Judged: every new connection is answered, at least with a refusal, and the router keeps every next hop. Failures stop
within one second after the servers restart, because the nodes try them before the health checks pass.`
	s.Plan = func(_ context.Context, env Environment, kind Kind, node string, _ Options) (Plan, error) {
		return several(kind, node, s.turned(env, node)), nil
	}
	s.Demands = func(p Plan) []oracle.Demand {
		return []oracle.Demand{oracle.Refusals{}, oracle.WholeWithin{Limit: time.Second}, oracle.ServersOut{Names: p.broken()}}
	}
	s.Limits = oracle.Limits{MaxCut: new(0)}
	return s
}

// turned returns everything that a drill may break, starting with first.
func (s Scenario) turned(env Environment, first string) []string {
	all := s.breakable(env)
	at := max(0, slices.Index(all, first))
	return slices.Concat(all[at:], all[:at])
}

// broken returns the names of the nodes or servers that a plan breaks.
func (p Plan) broken() (names []string) {
	for _, step := range p.Steps {
		names = append(names, step.Node)
	}
	return names
}
