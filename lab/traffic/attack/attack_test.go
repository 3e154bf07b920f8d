package attack

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestValidate(t *testing.T) {
	err := Config{Kind: "siege", Connections: 20000, Duration: 2 * time.Hour}.Validate()
	for _, field := range []string{"kind: ", "target: ", "connections: ", "duration: "} {
		if err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%v, want %q in it", err, field)
		}
	}
	target := netip.MustParseAddrPort("127.0.0.1:80")
	if err := (Config{Kind: Bodies, Target: target, Connections: 1, Duration: time.Second}).Validate(); err == nil || !strings.Contains(err.Error(), "body: ") {
		t.Errorf("%v", err)
	}
}

// Each kind does what it is for, until its context ends.
func TestAttacks(t *testing.T) {
	const clients = 3
	for _, tc := range []struct {
		kind Kind
		// what the server saw, at least, once the attack has met it
		open, requests, bytes int64
	}{
		{kind: Burst, requests: clients},
		{kind: Loris, open: clients},
		{kind: Flood, open: clients},
		{kind: Bodies, requests: 1, bytes: 5000},
		{kind: Uploads, open: clients},
		{kind: Readers, requests: clients},
		{kind: Greedy, requests: 100},
	} {
		t.Run(string(tc.kind), func(t *testing.T) {
			var open, requests, bytes atomic.Int64
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				n, _ := io.Copy(io.Discard, r.Body)
				bytes.Add(n)
				requests.Add(1)
			}))
			server.Config.ConnState = func(_ net.Conn, s http.ConnState) {
				switch s {
				case http.StateNew:
					open.Add(1)
				case http.StateClosed:
					open.Add(-1)
				}
			}
			server.Start()
			defer server.Close()
			a, err := New(Config{
				Kind: tc.kind, Target: netip.MustParseAddrPort(server.Listener.Addr().String()),
				Connections: clients, Duration: time.Minute, BodyBytes: 5000,
			})
			if err != nil {
				t.Fatal(err)
			}
			a.tick = time.Millisecond
			ctx, cancel := context.WithCancel(t.Context())
			over := make(chan struct{})
			go func() { defer close(over); a.Run(ctx) }()
			deadline := time.Now().Add(20 * time.Second)
			for a.Met() == 0 || open.Load() < tc.open || requests.Load() < tc.requests || bytes.Load() < tc.bytes {
				if time.Now().After(deadline) {
					cancel()
					t.Fatalf("within 20s it met the server %d times: %d open, %d requests, %d bytes", a.Met(), open.Load(), requests.Load(), bytes.Load())
				}
				time.Sleep(time.Millisecond)
			}
			if tc.open > 0 && requests.Load() > 0 {
				t.Error("a request came to its end")
			}
			cancel()
			<-over
		})
	}
}

// Some kinds are for the network of a lab. The tests run in the machine's own.
func TestSomeFloodsTakePlaceInLabsOnly(t *testing.T) {
	for _, kind := range []Kind{Syns, Initials, Resets} {
		_, err := New(Config{Kind: kind, Target: netip.MustParseAddrPort("127.0.0.1:1"), Connections: 1, Duration: time.Second})
		if err == nil || !strings.Contains(err.Error(), "only in the network of a lab") {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// A client that ends sends nothing more: with a thousand clients, even one last byte each
// would be a flood.
func TestASlowClientSaysNothingAtItsEnd(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	const clients = 100
	a, err := New(Config{Kind: Loris, Target: netip.MustParseAddrPort(l.Addr().String()), Connections: clients, Duration: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	a.tick = 10000 * time.Hour // none says another byte
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go a.Run(ctx)
	const begins = "GET / HTTP/1.1\r\nX-Slow: "
	var conns []net.Conn
	for range clients {
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		head := make([]byte, len(begins))
		if _, err := io.ReadFull(c, head); err != nil || string(head) != begins {
			t.Fatalf("%q, %v", head, err)
		}
		conns = append(conns, c)
	}
	cancel()
	for _, c := range conns {
		if rest, err := io.ReadAll(c); err != nil || len(rest) > 0 {
			t.Fatalf("%d bytes at its end, %v", len(rest), err)
		}
	}
}

func TestAnAttackEndsByItself(t *testing.T) {
	a, err := New(Config{Kind: Flood, Target: netip.MustParseAddrPort("127.0.0.1:1"), Connections: 2, Duration: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	a.tick = time.Millisecond
	a.Run(t.Context())
	if a.Met() != 0 {
		t.Error("it met a port that is closed")
	}
}
