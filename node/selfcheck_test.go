package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/probe"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/frontend/frontendtest"
	"github.com/pharos-lb/pharos/proxy/loop/choice"
	"github.com/pharos-lb/pharos/proxy/loop/uring"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/tls"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

// everyListener has one listener of each kind, each hard to come by: the server is
// dead, clients must have a certificate and begin with a PROXY header, and one
// request in a thousand seconds is all that they may make.
func everyListener(t testing.TB, address netip.Addr) proxy.Config {
	chain, key := nodetest.Certificate(t)
	at := []netip.AddrPort{netip.AddrPortFrom(address, 0)}
	anywhere := []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}
	limit := func() *shed.ClientConfig {
		return &shed.ClientConfig{Rate: 0.001, Burst: 1, Connections: 1, PrefixV6: 64}
	}
	c := proxy.Config{
		Certificates: []tls.Certificate{{Name: "web", Chain: chain, Key: key}},
		TicketKeys:   []tls.TicketKey{{ID: "one", Key: [32]byte{1}, Encrypt: true}},
		Pools: []backend.Config{{
			Name: "dead", FailClosed: true, Servers: []backend.Server{{Name: "a", Address: netip.MustParseAddrPort("127.0.0.1:1"), Weight: 1}},
			Timeouts: backend.Timeouts{Connect: time.Minute, Response: time.Minute, Idle: time.Minute},
		}},
	}
	for _, p := range []proxy.Protocol{proxy.TCP, proxy.TLS, proxy.HTTP, proxy.HTTPS, proxy.UDP} {
		l := proxy.Listener{Name: string(p), Addresses: at, Protocol: p, Pool: "dead", Idle: time.Hour, Clients: limit()}
		switch p {
		case proxy.HTTP:
			l.AcceptProxy, l.HTTP = anywhere, frontendtest.Filled(frontend.HTTP{Log: true})
		case proxy.HTTPS:
			l.AcceptProxy, l.HTTP = anywhere, frontendtest.Filled(frontend.HTTP{Log: true})
			l.TLS = &tls.ServerConfig{Certificates: []string{"web"}, StrictSNI: true, ClientAuth: tls.RequireClientCert, ClientCA: chain}
		case proxy.TCP, proxy.TLS:
			l.AcceptProxy, l.Log = anywhere, true
		default:
			l.Log = true
		}
		c.Listeners = append(c.Listeners, l)
	}
	return c
}

// targetsOf are all addresses that a proxy listens on.
func targetsOf(p *proxy.Proxy, interval, timeout time.Duration) []probe.Target {
	kinds := map[proxy.Protocol]probe.Kind{proxy.TCP: probe.Stream, proxy.TLS: probe.Stream, proxy.HTTP: probe.HTTP, proxy.HTTPS: probe.HTTPS, proxy.UDP: probe.Datagram}
	var out []probe.Target
	for _, l := range p.Status().Listeners {
		for _, a := range l.Addresses {
			out = append(out, probe.Target{
				Key: probe.Key{Listener: l.Name, Address: a}, Kind: kinds[l.Protocol],
				Interval: interval, Timeout: timeout, Fall: 3,
			})
		}
	}
	return out
}

// watchOver runs a self-check on a proxy until the test ends.
func watchOver(t testing.TB, p *proxy.Proxy) *probe.SelfCheck {
	v := newSelfCheck(p, nil, nil, t.TempDir(), slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); _ = v.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	return v
}

type lines struct {
	mu sync.Mutex
	bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Buffer.Write(b)
}

func TestEveryListenerIsProvenAndNoProbeIsTraffic(t *testing.T) {
	for _, engine := range []choice.Kind{choice.Epoll, choice.IOUring} {
		for _, address := range []string{"127.0.0.1", "::1"} {
			t.Run(fmt.Sprintf("%s/%s", engine, address), func(t *testing.T) {
				var refused *uring.NotAllowedError
				if _, err := choice.Make(engine); errors.As(err, &refused) {
					t.Skip(err)
				}
				var log lines
				p := nodetest.ServeProxy(t, proxy.Options{Engine: engine, AccessLog: accesslog.New(&log)}, everyListener(t, netip.MustParseAddr(address)))
				v := watchOver(t, p)
				targets := targetsOf(p, 20*time.Millisecond, time.Minute)
				v.Follow(targets)
				limit := time.After(time.Minute)
				for !allProven(v.State(), targets) {
					select {
					case <-v.Changes():
					case <-limit:
						t.Fatalf("%+v", v.State())
					}
				}
				v.Follow(nil)
				st := p.Status()
				for _, l := range st.Listeners {
					if l.Accepted+l.Requests+l.Failed+l.Handshakes+l.Unintroduced != 0 || l.Connections != 0 {
						t.Errorf("%s counts %+v", l.Name, l)
					}
				}
				if st.Connections != 0 || st.InFlight != 0 || st.Datagrams != (proxy.DatagramStatus{}) {
					t.Errorf("%d connections, %d in flight, %+v", st.Connections, st.InFlight, st.Datagrams)
				}
				if n := st.Pools[0].Servers[0].Connections; n != 0 {
					t.Errorf("the server was given %d", n)
				}
				log.mu.Lock()
				defer log.mu.Unlock()
				if log.Len() != 0 {
					t.Errorf("the access log has %s", log.String())
				}
			})
		}
	}
}

func allProven(s probe.State, targets []probe.Target) bool {
	for _, t := range targets {
		if !s.Targets[t.Key].Proven {
			return false
		}
	}
	return true
}

// processorTime returns the CPU time that this process has used.
func processorTime(t testing.TB) time.Duration {
	t.Helper()
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// This measures the cost of a probe, at both ends. By default, there are ten per second for
// each address of each listener.
func BenchmarkProbe(b *testing.B) {
	p := nodetest.ServeProxy(b, proxy.Options{}, everyListener(b, netip.MustParseAddr("127.0.0.1")))
	for _, target := range targetsOf(p, time.Second, time.Minute) {
		b.Run(target.Listener, func(b *testing.B) {
			once := probe.Once(target, probePorts{p}, probe.Answers{Word: proxy.ProbeWord, Status: proxy.ProbeStatus})
			before := processorTime(b)
			for b.Loop() {
				if err := once(b.Context()); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64((processorTime(b)-before).Microseconds())/float64(b.N), "cpu-us/op")
		})
	}
}

func TestTargetsAreMadeAnewUnlessOnlyPoolsOfTheProxyChange(t *testing.T) {
	was := config.Config{VIPs: []config.VIP{{Name: "v"}}, Listeners: []config.Listener{{Name: "l", VIP: "v", Protocol: config.ProtocolHTTP}}}
	kernel := []config.Listener{{Name: "l", VIP: "v", Protocol: config.ProtocolTCP, Dataplane: config.DataplaneAuto}}
	pools := []config.Pool{{Name: "p"}}
	for name, test := range map[string]struct {
		was, is config.Config
		same    bool
	}{
		"a pool":                 {was, config.Config{VIPs: was.VIPs, Listeners: was.Listeners, Pools: pools}, true},
		"a VIP":                  {was, config.Config{VIPs: []config.VIP{{Name: "w"}}, Listeners: was.Listeners}, false},
		"a listener":             {was, config.Config{VIPs: was.VIPs}, false},
		"a pool of the kernel's": {config.Config{Listeners: kernel}, config.Config{Listeners: kernel, Pools: pools}, false},
	} {
		if got := plan.SameTargets(test.was, test.is); got != test.same {
			t.Errorf("%s has changed: got %v", name, got)
		}
	}
}

func TestTheKernelIsProbed(t *testing.T) {
	at, broken := netip.MustParseAddrPort("198.51.100.1:80"), errors.New("action 2")
	service := func(on bool, reason forward.Reason) forward.Status {
		return forward.Status{On: true, Services: []forward.ServiceStatus{{Address: at, Protocol: forward.TCP, On: on, Reason: reason, Why: "why"}}}
	}
	for _, tt := range []struct {
		name   string
		prober fakeProber
		want   error // errors.Is
	}{
		{"a server gets it", fakeProber{nil, false, service(true, "")}, nil},
		{"the program is broken", fakeProber{broken, false, service(true, "")}, broken},
		{"no server takes any", fakeProber{broken, false, service(true, forward.ReasonNoServer)}, nil},
		{"it is left to the node's sockets", fakeProber{broken, false, service(false, forward.ReasonNoSource)}, probe.ErrNotForwarded},
		{"nothing is forwarded", fakeProber{forward.ErrOff, false, forward.Status{}}, probe.ErrNotForwarded},
		{"the kernel has not looked yet", fakeProber{forward.ErrOff, true, forward.Status{}}, probe.ErrPending},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if err := askKernel(tt.prober)(at, false); !errors.Is(err, tt.want) {
				t.Errorf("got %v, want %v", err, tt.want)
			}
		})
	}
}

type fakeProber struct {
	err    error
	busy   bool
	status forward.Status
}

func (p fakeProber) Probe(netip.AddrPort, forward.Protocol) error { return p.err }
func (p fakeProber) Ready() bool                                  { return !p.busy }

func (p fakeProber) Service(netip.AddrPort, forward.Protocol) (forward.ServiceStatus, bool) {
	if len(p.status.Services) == 0 {
		return forward.ServiceStatus{}, false
	}
	return p.status.Services[0], true
}
