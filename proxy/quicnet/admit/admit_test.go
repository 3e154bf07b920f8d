package admit

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/testutils/simnet"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7/accept"
	"github.com/pharos-lb/pharos/proxy/limit/sources"
	"github.com/pharos-lb/pharos/proxy/listener"
)

// rig is a port in a simulated network. It is also the engine and the router.
type rig struct {
	simnet.PerfectRouter
	t         *testing.T
	listener  *listener.Listener
	admission *Admission
	adopted   chan *quic.Conn
	opening   atomic.Int64
	holds     atomic.Int64
	noRoom    atomic.Bool
	hellos    atomic.Int64 // the ClientHellos for which a certificate was chosen
	lastPort  int

	mu       sync.Mutex
	deaf     map[string]bool // These addresses get no packets, like forged ones.
	from, to map[string]int  // bytes, by the client's address
	retries  int
	refusals []accept.Refusal
}

var serverAddress = &net.UDPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 443}

const (
	latency = 10 * time.Millisecond
)

// simulate runs a test, and checks that all places and all memory are returned afterwards.
func simulate(t *testing.T, test func(*testing.T, *rig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, adopted: make(chan *quic.Conn, 1000), deaf: map[string]bool{}, from: map[string]int{}, to: map[string]int{}}
		public, key, _ := ed25519.GenerateKey(nil)
		template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), SubjectKeyId: make([]byte, 6000)} // a long chain, to tempt amplification
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
		if err != nil {
			t.Fatal(err)
		}
		config := &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			r.hellos.Add(1)
			return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
		}}
		config.SetSessionTicketKeys([][32]byte{[32]byte(key)})
		r.listener = listener.New("web", &frontend.Frontend{TLS: &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return config, nil }}})
		r.listener.Denied = new(sources.Denied)
		r.listener.Tally.Begin()
		r.admission = New(slog.New(slog.DiscardHandler), r, func() bool { return !r.noRoom.Load() })
		transport := &quic.Transport{Conn: simnet.NewBlockingSimConn(serverAddress, r)}
		if err := r.admission.Listen(transport, r); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = errors.Join(transport.Close(), transport.Conn.Close())
			time.Sleep(time.Minute)
			synctest.Wait()
			r.admission.mu.Lock()
			defer r.admission.mu.Unlock()
			if p := r.admission.places; p.unproved+p.proved+len(p.byClient) != 0 || r.opening.Load() != 0 || r.holds.Load() != 0 {
				t.Errorf("left: the places %+v, %d handshakes, %d holds", p, r.opening.Load(), r.holds.Load())
			}
		})
		test(t, r)
	})
}

func (r *rig) AdoptQUIC(_ *listener.Listener, c *quic.Conn) { r.adopted <- c }
func (r *rig) Opening() *atomic.Int64                       { return &r.opening }
func (r *rig) Owner() *listener.Listener                    { return r.listener }
func (r *rig) Connected(*quic.Conn)                         {}

func (r *rig) Hold() func() {
	r.holds.Add(1)
	return func() { r.holds.Add(-1) }
}

func (r *rig) RefusedQUIC(_ *listener.Listener, _ netip.AddrPort, why accept.Refusal) {
	r.locked(func() { r.refusals = append(r.refusals, why) })
}

func (r *rig) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

func (r *rig) SendPacket(p simnet.Packet) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	to := addressOf(p.To).Addr().String()
	r.from[addressOf(p.From).Addr().String()] += len(p.Data)
	r.to[to] += len(p.Data)
	if p.Data[0]&0xf0 == 0xf0 { // RFC 9000 section 17.2.5
		r.retries++
	}
	if !r.deaf[to] {
		time.AfterFunc(latency, func() { _ = r.PerfectRouter.SendPacket(p) })
	}
	return nil
}

func (r *rig) retried() (n int) {
	r.locked(func() { n, r.retries = r.retries, 0 })
	return n
}

func (r *rig) transport(from string) *quic.Transport {
	r.lastPort++
	t := &quic.Transport{Conn: simnet.NewBlockingSimConn(&net.UDPAddr{IP: net.ParseIP(from), Port: r.lastPort}, r)}
	r.t.Cleanup(func() { _ = errors.Join(t.Close(), t.Conn.Close()) })
	return t
}

func clientTLS(protocol string) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, ServerName: "web.example", NextProtos: []string{protocol}, CurvePreferences: []tls.CurveID{tls.X25519}}
}

func (r *rig) dial(from string) (*quic.Conn, error) {
	return r.transport(from).Dial(r.t.Context(), serverAddress, clientTLS("h3"), nil)
}

// connect returns both ends of a connection.
func (r *rig) connect(from string) (client, server *quic.Conn) {
	r.t.Helper()
	client, err := r.dial(from)
	if err != nil {
		r.t.Fatal(err)
	}
	select {
	case server = <-r.adopted:
	case <-client.Context().Done():
		r.t.Fatal(context.Cause(client.Context()))
	}
	return client, server
}

// forge sends the first packet of n handshakes from an address that never answers.
func (r *rig) forge(from, protocol string, n int) {
	r.locked(func() { r.deaf[from] = true })
	for range n {
		t := r.transport(from)
		ctx, cancel := context.WithTimeout(r.t.Context(), unprovedEvery)
		_, _ = t.Dial(ctx, serverAddress, clientTLS(protocol), &quic.Config{InitialPacketSize: 1200})
		cancel()
	}
	time.Sleep(2 * latency)
}

func TestRFC9000Section8AnUnprovedAddressGetsThreeTimesItsBytes(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		r.forge("198.18.0.1", "h3", 1)
		time.Sleep(time.Minute)
		r.locked(func() {
			if from, to := r.from["198.18.0.1"], r.to["198.18.0.1"]; to < 2*from || to > 3*from {
				t.Errorf("%d bytes were answered with %d", from, to)
			}
		})
	})
}

func TestAResumedSessionCarriesNoEarlyData(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		config := clientTLS("h3")
		config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		for _, resumed := range []bool{false, true} {
			began := time.Now()
			c, err := r.transport("203.0.113.1").DialEarly(t.Context(), serverAddress, config, nil)
			if err != nil || time.Since(began) < 2*latency {
				t.Fatalf("the client could send after %v: %v", time.Since(began), err)
			}
			<-r.adopted
			time.Sleep(time.Second) // The ticket comes.
			if s := c.ConnectionState(); s.TLS.DidResume != resumed || s.Used0RTT {
				t.Errorf("resumed: %v, want %v; 0-RTT: %v", s.TLS.DidResume, resumed, s.Used0RTT)
			}
		}
	})
}

func TestAFloodOfInitialsGetsRetryAndCountsAgainstNobody(t *testing.T) {
	// The second kind fails at once, so it would never fill the places by itself.
	for protocol, counted := range map[string]uint64{"h3": 0, "other": mostUnproved} {
		t.Run(protocol, func(t *testing.T) {
			simulate(t, func(t *testing.T, r *rig) {
				r.forge("198.18.0.1", protocol, mostUnproved+50)
				if open, retries := r.opening.Load(), r.retried(); open != mostUnproved-int64(counted) || retries < 50 {
					t.Errorf("%d handshakes are open, and %d packets got Retry", open, retries)
				}
				if r.connect("203.0.113.1"); r.retried() == 0 {
					t.Error("a client got no Retry during the flood")
				}
				time.Sleep(3 * handshakeSilence)
				if r.connect("203.0.113.1"); r.retried() != 0 {
					t.Error("a client got Retry after the flood")
				}
				if l := r.listener; l.Handshakes.Load() != counted || l.Tally.Counts().Requests != 0 {
					t.Errorf("%d failed handshakes are counted, and a canary sees %+v", l.Handshakes.Load(), l.Tally.Counts())
				}
			})
		})
	}
}

func TestABurstLosesNoRetry(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		r.listener.Denied.Change([]netip.Prefix{netip.MustParsePrefix("198.18.0.0/15")}, nil)
		r.locked(func() { r.deaf["198.18.0.1"] = true })
		from := r.transport("198.18.0.1")
		initial := append([]byte("\xc0\x00\x00\x00\x01\x08anyoneID\x00\x00\x44\x9e"), make([]byte, 1182)...) // A Retry needs only the header.
		const burst = 500
		for range burst {
			_ = r.PerfectRouter.SendPacket(simnet.Packet{From: from.Conn.LocalAddr(), To: serverAddress, Data: initial})
		}
		if synctest.Wait(); r.retried() != burst {
			t.Error("not all packets got Retry")
		}
	})
}

func TestRealClientsGetNoRetry(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		for range 3 { // More clients than places come within the time for which a failed one keeps its place.
			var all sync.WaitGroup
			for range mostUnproved / 2 {
				from := r.transport("203.0.113.1")
				all.Go(func() {
					if _, err := from.Dial(t.Context(), serverAddress, clientTLS("h3"), nil); err != nil {
						t.Error(err)
					}
				})
				time.Sleep(time.Millisecond)
			}
			all.Wait()
		}
		if n := r.retried(); n != 0 {
			t.Errorf("%d packets got Retry", n)
		}
	})
}

func TestAProvedClientThatFailsCountsForACanary(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		config := &quic.Config{TokenStore: quic.NewLRUTokenStore(1, 1)}
		for _, protocol := range []string{"h3", "other"} {
			if _, err := r.transport("203.0.113.1").Dial(t.Context(), serverAddress, clientTLS(protocol), config); (err == nil) != (protocol == "h3") {
				t.Fatalf("%s: %v", protocol, err)
			}
			time.Sleep(time.Second) // The token comes.
		}
		if l := r.listener; !maps.Equal(l.Ended.Counts(), map[string]uint64{"bad-handshake": 1}) || l.Tally.Counts().Requests != 1 {
			t.Errorf("the reasons are %v, and a canary sees %+v", l.Ended.Counts(), l.Tally.Counts())
		}
	})
}

func refused(err error) bool {
	e, ok := errors.AsType[*quic.TransportError](err)
	return ok && e.ErrorCode == quic.ConnectionRefused
}

func TestADeniedClientCostsNoHandshakeAndIsCountedOnlyWithProof(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		r.listener.Denied.Change([]netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")}, nil)
		r.forge("203.0.113.1", "h3", 3)
		if _, err := r.dial("203.0.113.2"); !refused(err) {
			t.Errorf("got %v", err)
		}
		r.locked(func() {
			if len(r.refusals) != 1 || r.refusals[0] != accept.NotAllowed || r.hellos.Load() != 0 {
				t.Errorf("the refusals are %v, after %d handshakes", r.refusals, r.hellos.Load())
			}
		})
	})
}

func TestAFullNodeRefusesConnections(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		r.noRoom.Store(true)
		if _, err := r.dial("203.0.113.1"); !refused(err) || r.hellos.Load() != 0 {
			t.Errorf("got %v after %d handshakes", err, r.hellos.Load())
		}
		r.noRoom.Store(false)
		r.connect("203.0.113.1")
	})
}

func TestAFloodGetsItsHandshakesOneByOne(t *testing.T) {
	var p places
	now := time.Now()
	for !p.crowded(now) {
		p.take(netip.Addr{}, false, now)
	}
	if p.unproved != unprovedBurst || p.crowded(now.Add(unprovedEvery)) {
		t.Errorf("%d handshakes began at once, and then the places are %+v", p.unproved, p)
	}
	if first, second := p.freeAt(now), p.freeAt(now); first.Sub(now) != handshakeSilence || second.Sub(first) != handshakeSilence/mostUnproved {
		t.Errorf("two places are free after %v and %v", first.Sub(now), second.Sub(now))
	}
}

func TestAFewClientsCannotTakeAllPlaces(t *testing.T) {
	var p places
	for client := 0; p.proved < mostProved; client++ {
		got := 0
		for ; p.take(netip.AddrFrom16([16]byte{0x20, 7: byte(client), 15: byte(got)}), true, time.Now()); got++ { // in one /64
		}
		if want := map[bool]int{true: mostOfOne, false: fewOfOne}[client < 4]; got != want {
			t.Fatalf("client %d got %d places, want %d", client, got, want)
		}
	}
	if p.take(netip.MustParseAddr("203.0.113.1"), true, time.Now()) {
		t.Error("there is a place beyond the limit")
	}
}

func TestASilentRequestOutlivesTheClientsIdleTimeoutButADeadClientDoesNot(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		client, server := r.connect("203.0.113.1") // Its idle timeout is 30 s.
		time.Sleep(10 * time.Minute)
		if err := context.Cause(client.Context()); err != nil {
			t.Fatal(err)
		}
		r.locked(func() { r.deaf["203.0.113.1"] = true })
		time.Sleep(keepAlive + deadAfter)
		if server.Context().Err() == nil {
			t.Error("the connection of a dead client stays")
		}
	})
}
