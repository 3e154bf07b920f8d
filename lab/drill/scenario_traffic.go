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

// extraClients returns a drill with additional traffic, which the usual users must not notice.
func extraClients(name, summary, story string, kind Kind) Scenario {
	return Scenario{
		Name: name, Summary: summary,
		Story: story + `

Judged: no probe connection fails or is cut, and the router keeps every next hop.`,
		Kind: kind, Picks: true, Plan: besides("the crowd"), Inject: "begins", Revert: "ends", Stays: true, Alike: true,
		Limits: nothingFails(), Segment: OnSegment{Story: alike},
		// If the same machine runs the clients, it has little time left for the probes.
		Patience: 5 * time.Second,
	}
}

func burst() Scenario {
	return extraClients("burst", "200 extra clients connect at the same moment, twice a second",
		`Makes 200 clients connect at the same moment and ask for a page, twice a second.`, Burst)
}

// flood returns a drill with traffic that is meant to take the place of others.
func flood(name, summary, story string, kind Kind) Scenario {
	s := extraClients(name, summary, story, kind)
	s.Story += `
95 % of the probes are answered within twice the usual time. Up to 10 ms always passes, because in a lab one machine
is both client and server.`
	s.Demands = func(Plan) []oracle.Demand {
		return []oracle.Demand{oracle.AsUsual{Percent: 95, Times: 2}}
	}
	s.Limits.MaxSlow = new(10 * time.Millisecond)
	return s
}

func slowLoris() Scenario {
	return flood("slow-loris", "1000 clients send their requests byte by byte and never finish them",
		`Opens 1000 connections that start a request and send one more byte twice a second, so the request never finishes. Each
connection stays open for as long as the node allows.`, Loris)
}

func slowBodies() Scenario {
	return flood("slow-bodies", "1000 clients send a request body byte by byte",
		`Makes 1000 clients start a 64 MiB upload and send one byte twice a second.`, Uploads)
}

func slowReaders() Scenario {
	return flood("slow-readers", "50 clients request large responses and read them very slowly",
		`Makes 50 clients request 64 MiB each and read one byte twice a second. With more clients, the kernel that all machines
of a lab share would run short of TCP memory and delay all connections.`, Readers)
}

func connectionFlood() Scenario {
	return flood("connection-flood", "3000 connections are opened at once and left idle",
		`Opens 3000 connections as fast as they are accepted, and sends nothing on them. Closed connections are reopened.`, Flood)
}

func synFlood() Scenario {
	return flood("syn-flood", "10,000 connection attempts a second that never finish the handshake",
		`Sends 10,000 SYN packets a second from unused, spoofed addresses, so the handshakes never finish. This drill runs only
in a lab.`, Syns)
}

func quicFlood() Scenario {
	s := flood("quic-flood", "10,000 QUIC handshakes a second that never finish",
		`Sends 10,000 valid QUIC Initial packets a second from unused, spoofed addresses. The probes use HTTP/3, each with a new
connection and without a token, so they get Retry too. This drill runs only in a lab.`, Initials)
	s.HTTP3 = true
	return s
}

func http2Resets() Scenario {
	return flood("http2-resets", "clients send HTTP/2 requests and cancel each one immediately",
		`Makes 5 clients send HTTP/2 requests continuously and reset each stream immediately. Each request causes work, but
does not count against the limit on concurrent streams. A disconnected client reconnects within half a second. This
drill runs only in a lab.`, Resets)
}

func greedyClient() Scenario {
	return flood("greedy-client", "one client sends requests continuously on 100 connections",
		`Makes one client send requests back to back on 100 connections. The client uses a second address of the machine, in
the same network as the first. If there is no second address, the nodes treat this client and the probes as one
client.`, Greedy)
}

func largeBodies() Scenario {
	return extraClients("large-bodies", "clients upload and download 16 MiB bodies continuously",
		`Makes four clients upload and download bodies of 16 MiB, one after the other without a pause.`, Bodies)
}

// TrafficClients has the number of clients for each kind.
var TrafficClients = map[Kind]int{
	Burst: 200, Loris: 1000, Flood: 3000, Bodies: 4, Uploads: 1000, Readers: 50, Resets: 5, Greedy: 100, Syns: 1, Initials: 1,
}

// OnlyInLabs reports whether a kind of traffic is for labs only: a network outside of them would take it for an attack.
func OnlyInLabs(kind Kind) bool { return kind == Syns || kind == Initials || kind == Resets }

// ExtraTraffic returns an injector that starts the additional clients. command returns a command
// that runs pharos with these arguments on the client's machine.
func ExtraTraffic(kind Kind, clients int, target netip.AddrPort, command func(ctx context.Context, args ...string) *exec.Cmd) fault.Injector {
	return &fault.Background{Command: func(ctx context.Context) *exec.Cmd {
		return command(ctx, "drill", "attack", "--kind", string(kind), "--target", target.String(),
			"--connections", strconv.Itoa(clients), "--duration", fault.FailsafeLimit.String())
	}}
}
