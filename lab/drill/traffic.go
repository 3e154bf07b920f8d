package drill

import (
	"context"
	"net/netip"
	"os/exec"
	"strconv"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/fault"
)

// crowd returns a drill with additional traffic, which the usual users must not notice.
func crowd(name, summary, story string, kind Kind) Scenario {
	return Scenario{
		Name: name, Summary: summary,
		Story: story + `

Judged: no connection of the usual probes fails or is cut, and the router keeps every next hop.`,
		Kind: kind, Picks: true, Plan: besides("the crowd"), Inject: "begins", Revert: "ends", Stays: true, Alike: true,
		Limits: nothingFails(), Segment: OnSegment{Story: alike},
		// If the same machine runs the clients, it has little time left for the probes.
		Patience: 5 * time.Second,
	}
}

func burst() Scenario {
	return crowd("burst", "200 more clients that connect at the same moment, twice a second",
		`Makes 200 clients connect at the same moment and ask for a page, twice a second.`, Burst)
}

// flood returns a drill with traffic that is meant to take the place of others.
func flood(name, summary, story string, kind Kind) Scenario {
	s := crowd(name, summary, story, kind)
	s.Story += ` Of the others, 95 % are answered within twice the usual time; less than
10 ms is never too late, since the machine of a lab has to be client and server at once.`
	s.Demands = func(Plan) []oracle.Demand {
		return []oracle.Demand{oracle.AsUsual{Percent: 95, Times: 2}}
	}
	s.Limits.MaxSlow = limit(10 * time.Millisecond)
	return s
}

func slowLoris() Scenario {
	return flood("slow-loris", "1000 clients that send their requests byte by byte, and never end them",
		`Opens 1000 connections that begin a request and go on with it by a byte twice a second, so that it never ends: each
holds its connection for as long as the node allows.`, Loris)
}

func slowBodies() Scenario {
	return flood("slow-bodies", "1000 clients that send a body byte by byte",
		`Makes 1000 clients begin to send a body of 64 MiB, and go on with a byte twice a second.`, Uploads)
}

func slowReaders() Scenario {
	return flood("slow-readers", "50 clients that ask for large responses, and do not take them",
		`Makes 50 clients ask for 64 MiB each, and take a byte of it twice a second. With more of them, the one kernel that all
machines of a lab share runs short of memory for TCP, and ends everybody's connections late.`, Readers)
}

func connectionFlood() Scenario {
	return flood("connection-flood", "3000 connections opened at once, and left silent",
		`Opens 3000 connections as fast as they are taken, and sends nothing on them; one that is closed is opened again.`, Flood)
}

func synFlood() Scenario {
	return flood("syn-flood", "10,000 connection attempts a second that never finish the handshake",
		`Begins 10,000 connections a second from spoofed addresses that nobody has, so that the nodes wait for the end
of each handshake. It runs only in a lab.`, Syns)
}

func http2Resets() Scenario {
	return flood("http2-resets", "clients that send HTTP/2 requests, and cancel each one at once",
		`Makes 5 clients send HTTP/2 requests without a pause, and reset each stream at once: the work for a request is done,
and counts against no limit of streams. A client that is sent away comes back within half a second. It runs only in a
lab.`, Resets)
}

func greedyClient() Scenario {
	return flood("greedy-client", "one client that sends requests without a pause, on 100 connections",
		`Makes one client send each request as soon as it has the previous answer, on 100 connections at once.
The client uses a second address of the machine, in the same network as the first. Without one, the nodes take it and
the probes for one client.`, Greedy)
}

func largeBodies() Scenario {
	return crowd("large-bodies", "clients that send and fetch bodies of 16 MiB without a pause",
		`Makes four clients upload and download bodies of 16 MiB, one after the other without a pause.`, Bodies)
}

// crowds has the number of clients for each kind.
var crowds = map[Kind]int{
	Burst: 200, Loris: 1000, Flood: 3000, Bodies: 4, Uploads: 1000, Readers: 50, Resets: 5, Greedy: 100, Syns: 1,
}

// inLabs reports whether a kind of traffic is for labs only: a network outside of them would take it for an attack.
func inLabs(kind Kind) bool { return kind == Syns || kind == Resets }

// crowdOf returns an injector that starts the additional clients. command returns a command
// that runs pharos with these arguments on the client's machine.
func crowdOf(kind Kind, clients int, target netip.AddrPort, command func(ctx context.Context, args ...string) *exec.Cmd) fault.Injector {
	return &fault.Background{Command: func(ctx context.Context) *exec.Cmd {
		return command(ctx, "drill", "attack", "--kind", string(kind), "--target", target.String(),
			"--connections", strconv.Itoa(clients), "--duration", fault.GuardLimit.String())
	}}
}
