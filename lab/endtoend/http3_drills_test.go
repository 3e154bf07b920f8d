package endtoend

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"github.com/pharos-lb/pharos/lab/drill/inlab"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/traffic/follow"
	"github.com/pharos-lb/pharos/lab/traffic/record"
)

const (
	// handshakes slows the probes down. On a slow machine, each takes 10 ms of processor time at its two ends.
	handshakes = "--interval 50ms --before 1s "
	overHTTP3  = "--http3 " + handshakes + "--held 30 "
	// quicVIP is the listener that "pharos drill stage" adds.
	quicVIP = "198.51.100.1:8443"
)

// ofHTTP3 are the drills over HTTP/3. The manual shows the first two. The lab's BFD takes 1.75 s, so a silent node's
// clients are served in time only if they are reset.
var ofHTTP3 = []drillRow{
	{name: "migrate", args: handshakes + "--held 30 --hold 1500ms --vip 2001:db8:100::1", core: true},
	{name: "node-kill", args: handshakes + "--held 30", gap: "1s", core: true},
	{name: "drain", args: overHTTP3, core: true},
	{name: "rolling-upgrade", args: overHTTP3 + "--settle 300ms"},
	{name: "leave", args: overHTTP3},
	{name: "silent-loss", args: overHTTP3 + "--node n1 --max-slow 3500ms --settle 2s", gap: "3s", bfd: true},
}

// TestDrillMatrixOfHTTP3 runs the drills, and checks what the nodes share and must never do to each other's clients.
func TestDrillMatrixOfHTTP3(t *testing.T) {
	tight(t)
	manual := openManual(t)
	s := bringUp(t, "http3", "--topology", withPatientBFD(t))
	s.must("n1", "pharos", "drill", "stage", "--http3-like", "198.51.100.1:80")
	step := func(name string, f func()) {
		t.Run(name, func(t *testing.T) { s.t = t; f() })
		s.t = t
	}
	step("tickets and tokens work on another node", s.sharesTicketsAndTokens)
	step("an apply fails no request", func() {
		s.withQUICClients(func(*follow.Prober) {
			s.must("n1", "pharos", "set", "listeners.drill-http3.client_limit.connections", "1000", "--wait")
		})
	})
	const nodes = "{ 10.0.1.2, 10.0.2.2, 10.0.3.2 }"
	const between = "ip saddr " + nodes + " ip daddr " + nodes
	step("no reset while all traffic between the nodes is dropped", func() { s.resetsNothingInAPartition(between + " drop") })
	step("no reset while it is rejected, even without beacons", func() {
		s.resetsNothingInAPartition(between + " reject; ip saddr " + nodes + " udp dport 8443 drop")
	})
	step("no reset while a majority misses one node", func() {
		s.resetsNothingInAPartition(between + " ip saddr 10.0.1.2 drop; " + between + " ip daddr 10.0.1.2 drop")
	})
	step("no reset while a node is frozen", s.resetsNothingOfAFrozenNode)
	step("a silent client of a killed node is reset", s.resetsASilentClient)
	s.must("n1", "pharos", "drill", "stage", "--remove") // each drill adds it for itself
	rows := slices.Clone(ofHTTP3)
	for i, shown := range []string{"pharos drill run migrate", "pharos drill run node-kill --http3"} {
		words := strings.Fields(manual.command(t, "drills", shown))
		rows[i].name, rows[i].args = words[3], strings.Join(append(words[4:], rows[i].args), " ")
	}
	s.runsDrills(t, rows)
	if alone() {
		s.runsDrills(t, []drillRow{{name: "rolling-restart", args: overHTTP3}, {name: "control-cut", args: overHTTP3}, {name: "partition", args: overHTTP3}})
	}
	if out := s.must("n1", "pharos", "get", "-o", "yaml"); strings.Contains(out, "drill-http3") {
		t.Errorf("the drills have left their listener or certificate:\n%s", out)
	}
}

// withQUICClients holds connections with requests in flight while do runs. None of them may fail, however long it waits.
func (s *testbed) withQUICClients(do func(*follow.Prober)) []record.Held {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*patience)
	defer cancel()
	clients, err := follow.Start(ctx, s.lab.Command(ctx, "client", s.binary, "drill", "probe", "--http3", "--target", quicVIP, "--stop-with-stdin",
		"--interval", "50ms", "--duration", "5m", "--timeout", "20s", "--held", "24", "--held-timeout", "25s", "--held-path", "/slow?ms=150"))
	if err != nil {
		s.t.Fatal(err)
	}
	s.awaitProbes(clients, 8)
	do(clients)
	s.awaitProbes(clients, 5)
	if err := clients.Stop(ctx); err != nil {
		s.t.Fatal(err)
	}
	for _, p := range clients.Record().Probes {
		if p.Outcome == record.Reset {
			s.t.Errorf("a new connection was reset: %+v", p)
		}
	}
	held := clients.Record().Held
	for _, h := range held {
		if h.Outcome != record.OK && h.Outcome != record.Finished {
			s.t.Errorf("a connection failed: %+v", h)
		}
	}
	if len(held) < 24 {
		s.t.Errorf("only %d connections were held", len(held))
	}
	return held
}

// awaitProbes waits for so many more answers to new connections, which come 20 times a second.
func (s *testbed) awaitProbes(clients *follow.Prober, n int) {
	s.t.Helper()
	since := time.Now().UnixNano()
	s.await(fmt.Sprint(n, " answered probes"), func() error {
		answered := 0
		for _, p := range clients.Record().Probes {
			if p.Scheduled >= since && p.Outcome == record.OK {
				answered++
			}
		}
		if answered < n {
			return fmt.Errorf("%d were answered", answered)
		}
		return nil
	})
}

// resetsNothingInAPartition moves clients to nodes that cannot reach the owners of their connections, and consider them
// dead. The rules are on the router, since a node's steering program sees packets before its own firewall does.
func (s *testbed) resetsNothingInAPartition(rules string) {
	s.awaitWhole()
	s.await("all nodes to be alive", func() error {
		if slices.ContainsFunc(s.members("n1"), func(m node) bool { return !m.Alive }) {
			return errors.New("one is not")
		}
		return nil
	})
	var healed int64
	held := s.withQUICClients(func(clients *follow.Prober) {
		s.must("tor1", "nft", "table ip apart { chain between { type filter hook forward priority 0; "+rules+"; }; }")
		defer func() {
			healed = time.Now().UnixNano()
			s.must("tor1", "nft", "delete table ip apart")
		}()
		if err := clients.Migrate(); err != nil {
			s.t.Fatal(err)
		}
		s.await("n1 to consider the others dead", func() error {
			if slices.ContainsFunc(s.members("n1"), func(m node) bool { return m.Alive && m.Name != "n1" }) {
				return errors.New("one is alive")
			}
			return nil
		})
		s.awaitProbes(clients, 10)
	})
	stalled := map[bool]int{} // by whether they had a new ID
	for _, h := range held {
		if h.Moved != 0 && h.Moved < healed && h.Slowest >= healed-h.Moved {
			stalled[h.NewID]++
		}
	}
	if stalled[false] == 0 || stalled[true] == 0 {
		s.t.Errorf("%d rebound and %d migrating connections waited for the partition to end, so the test proves nothing", stalled[false], stalled[true])
	}
}

// resetsNothingOfAFrozenNode lets the router send a frozen node's clients to the others, after 1.75 s, and for another second.
func (s *testbed) resetsNothingOfAFrozenNode() {
	s.awaitWhole()
	s.watchBFD()
	held := s.withQUICClients(func(clients *follow.Prober) {
		err := fault.With(s.t.Context(), inlab.Freeze(s.lab, "n2"), func(context.Context, fault.Moment, fault.Revert) error {
			s.awaitNextHops(hop1, hop3)
			s.awaitProbes(clients, 20)
			return nil
		})
		if err != nil {
			s.t.Fatal(err)
		}
	})
	if !slices.ContainsFunc(held, func(h record.Held) bool { return h.Peer == hop2 && h.Outcome == record.OK }) {
		s.t.Error("the frozen node has kept no connection")
	}
}

// resetsASilentClient kills the node of a client that, like curl, sends no pings.
func (s *testbed) resetsASilentClient() {
	s.awaitWhole()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	transport := &quic.Transport{Conn: s.clientSocket()}
	defer transport.Close()
	conn, err := new(quicVisitor).dial(ctx, transport)
	if err != nil {
		s.t.Fatal(err)
	}
	peer, err := askPeer(ctx, conn, "/slow?ms=1000") // Meanwhile, the other nodes learn of the client.
	if err != nil {
		s.t.Fatal(err)
	}
	s.await("the client to fall silent", func() error {
		before := conn.ConnectionStats().PacketsSent
		if time.Sleep(500 * time.Millisecond); conn.ConnectionStats().PacketsSent != before {
			return errors.New("it has sent a packet")
		}
		return nil
	})
	node, sent := map[string]string{hop1: "n1", hop2: "n2", hop3: "n3"}[peer], conn.ConnectionStats().PacketsSent
	s.end(node, syscall.SIGKILL)
	select {
	case <-conn.Context().Done():
	case <-ctx.Done():
	}
	if err, more := context.Cause(conn.Context()), conn.ConnectionStats().PacketsSent-sent; !errors.As(err, new(*quic.StatelessResetError)) || more > 0 {
		s.t.Errorf("the connection has ended with %v, after %d more packets", err, more)
	}
	// Otherwise the router would end the next BGP session when this lab's slow BFD expires.
	s.await("the end of its BFD session", func() error {
		sessions, err := s.bfd()
		if sessions[peer].Status == "up" {
			return errors.New("it is up")
		}
		return err
	})
	s.start(node)
	s.awaitWhole()
}

// clientSocket returns a UDP socket of the lab's client.
func (s *testbed) clientSocket() (conn net.PacketConn) {
	var err error
	if outside := s.inNetworkOf("client", func() { conn, err = net.ListenPacket("udp4", ":0") }); outside != nil || err != nil {
		s.t.Fatal(outside, err)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// askPeer makes a request, and returns the address of its node.
func askPeer(ctx context.Context, conn *quic.Conn, path string) (string, error) {
	request, _ := http.NewRequestWithContext(ctx, "GET", "https://drill.invalid"+path, nil)
	response, err := new(http3.Transport).NewClientConn(conn).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	var answer struct{ Peer string }
	err = json.NewDecoder(response.Body).Decode(&answer)
	peer, _, _ := net.SplitHostPort(answer.Peer)
	return peer, err
}

// quicVisitor is a QUIC client that remembers its first ticket and token.
type quicVisitor struct {
	ticket atomic.Pointer[tls.ClientSessionState]
	token  atomic.Pointer[quic.ClientToken]
}

type (
	firstTicket struct{ *quicVisitor }
	firstToken  struct{ *quicVisitor }
)

func (v firstTicket) Put(_ string, s *tls.ClientSessionState) { v.ticket.CompareAndSwap(nil, s) }
func (v firstTicket) Get(string) (*tls.ClientSessionState, bool) {
	return v.ticket.Load(), v.ticket.Load() != nil
}
func (v firstToken) Put(_ string, t *quic.ClientToken) { v.token.CompareAndSwap(nil, t) }
func (v firstToken) Pop(string) *quic.ClientToken      { return v.token.Load() }

// retryWatcher counts the Retry packets that a socket receives (RFC 9000 section 17.2.5).
type retryWatcher struct {
	net.PacketConn
	retries atomic.Int32
}

// quic-go warns if it cannot set the buffers.
func (*retryWatcher) SetReadBuffer(int) error  { return nil }
func (*retryWatcher) SetWriteBuffer(int) error { return nil }

func (w *retryWatcher) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := w.PacketConn.ReadFrom(b)
	if n > 0 && b[0]&0xb0 == 0xb0 {
		w.retries.Add(1)
	}
	return n, from, err
}

// visit makes a request from a socket, and returns the address of its node, and whether the session was resumed.
func (v *quicVisitor) visit(ctx context.Context, socket net.PacketConn) (peer string, resumed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	transport := &quic.Transport{Conn: socket}
	defer transport.Close()
	conn, err := v.dial(ctx, transport)
	if err != nil {
		return "", false, err
	}
	defer conn.CloseWithError(quic.ApplicationErrorCode(http3.ErrCodeNoError), "")
	peer, err = askPeer(ctx, conn, "/")
	return peer, conn.ConnectionState().TLS.DidResume, err
}

func (v *quicVisitor) dial(ctx context.Context, transport *quic.Transport) (*quic.Conn, error) {
	return transport.Dial(ctx, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(quicVIP)),
		&tls.Config{ServerName: "drill.invalid", InsecureSkipVerify: true, NextProtos: []string{"h3"}, ClientSessionCache: firstTicket{v}},
		&quic.Config{TokenStore: firstToken{v}, DisablePathMTUDiscovery: true})
}

func (s *testbed) sharesTicketsAndTokens() {
	t, v := s.t, &quicVisitor{}
	var socket *retryWatcher
	visit := func(v *quicVisitor) (string, bool, error) {
		socket = &retryWatcher{PacketConn: s.clientSocket()}
		return v.visit(t.Context(), socket)
	}
	var first string
	s.await("a ticket and a token", func() (err error) {
		v = &quicVisitor{}
		if first, _, err = visit(v); err == nil && (v.ticket.Load() == nil || v.token.Load() == nil) {
			return errors.New("one is missing")
		}
		return err
	})
	s.await("a resumed session on another node", func() error {
		if peer, resumed, err := visit(v); err != nil || peer == first || !resumed {
			return fmt.Errorf("%s after %s: resumed: %v, %v", peer, first, resumed, err)
		}
		return nil
	})
	// A node refuses a client only if its address is proven. So it sends a Retry unless it accepts the token.
	s.must("n1", "pharos", "set", "listeners.drill-http3.allow", "[192.0.2.0/24]", "--wait")
	defer s.must("n1", "pharos", "unset", "listeners.drill-http3.allow", "--wait")
	if _, _, err := v.visit(t.Context(), socket); err == nil || socket.retries.Load() > 0 {
		t.Errorf("with another node's token: %d Retry packets, %v; want a refusal at once", socket.retries.Load(), err)
	}
	if _, _, err := new(quicVisitor).visit(t.Context(), socket); err == nil || socket.retries.Load() == 0 {
		t.Errorf("without a token: no Retry packet, %v", err)
	}
}
