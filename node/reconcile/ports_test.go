package reconcile

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/proxy"
)

// sharedByServices returns a state with a Service for each port. They share the VIP named shared.
func sharedByServices(version uint64, ports ...uint16) fsm.Desired {
	c, cluster := nodetest.OneVIP(version, "a").Snapshot.Config, config.Kubernetes{Name: "prod"}
	c.Kubernetes = []config.Kubernetes{cluster}
	part := config.Config{VIPs: []config.VIP{{Name: "shared", Addresses: []netip.Addr{netip.MustParseAddr("198.51.100.64")}}}}
	for _, port := range ports {
		name := fmt.Sprint("s", port)
		part.Listeners = append(part.Listeners, config.Listener{Name: name, VIP: "shared", Port: port, Protocol: config.ProtocolTCP, Pool: name})
		part.Pools = append(part.Pools, config.Pool{Name: name, Services: []config.ServiceServers{{Cluster: "prod", Service: "shop/" + name, Port: port}}})
	}
	return fsm.FromSnapshot(config.Snapshot{Version: version, Config: c.With(config.Platform, c).With(cluster.Owner(), part).WithDefaults()})
}

func TestAServicesPortInUseCostsOnlyItsListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		r := reconcilerFor(t, p, false)
		want := func(listeners string, unbound int) {
			t.Helper()
			synctest.Wait()
			var got []string
			for _, l := range r.proxy.Status().Listeners {
				got = append(got, l.Name)
			}
			slices.Sort(got)
			if v := r.View(); strings.Join(got, " ") != listeners || len(v.Unbound) != unbound || len(v.Warnings) != min(unbound, 1) || v.Failure != nil || len(v.OwnerFailures) > 0 {
				t.Fatalf("the proxy has %q, want %s; failure: %v, warnings: %q", got, listeners, v.Failure, v.Warnings)
			}
		}
		p.occupy(22, 25)
		r.Offer(sharedByServices(1, 22, 80))
		want("http-a s80", 1)
		if got := r.View().Warnings[0]; !strings.HasPrefix(got, "owner kubernetes-prod: a port of Service shop/s22 is not served: listener s22: bind 198.51.100.64:22: port taken") {
			t.Errorf("the warning is %q", got)
		}
		r.Offer(sharedByServices(2, 22, 25, 443))
		want("http-a s443", 2)
		if time.Sleep(time.Minute); !r.View().Gates["shared"].Open {
			t.Errorf("the shared address is withdrawn: %v", r.View().Gates["shared"].Reasons)
		}

		p.occupy(25)
		for version := range uint64(2 * retryInterval / time.Second) { // Changes do not postpone the retry.
			time.Sleep(time.Second)
			r.Offer(sharedByServices(3+version, 22, 25, 443))
		}
		want("http-a s22 s443", 1)
		r.Offer(sharedByServices(100, 22, 443))
		want("http-a s22 s443", 0)
	})
}

func TestManyPortsInUseAreRetriedInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		r := reconcilerFor(t, p, false)
		var ports []uint16
		for i := range uint16(5 * portsPerRetry) {
			ports = append(ports, 1000+i)
		}
		p.occupy(ports...)
		r.Offer(sharedByServices(1, ports...))
		synctest.Wait()
		p.occupy(ports[:len(ports)-1]...)
		p.mu.Lock()
		var attempts atomic.Int32
		refuse := p.refuse
		p.refuse = func(c proxy.Config) error { attempts.Add(1); return refuse(c) }
		p.mu.Unlock()
		r.Offer(sharedByServices(2, ports...))
		if synctest.Wait(); attempts.Load() != 1 {
			t.Errorf("a change takes %d attempts, want 1", attempts.Load())
		}
		if time.Sleep(time.Minute); len(r.View().Unbound) != len(ports)-1 {
			t.Errorf("%d of %d ports are left out, though the last one is free", len(r.View().Unbound), len(ports))
		}
	})
}

func TestAServiceWithoutEndpointsWithdrawsNoAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, r := announcing(t, sharedByServices(1, 80, 443))
		p.lack(r, "s80")
		hear(r, lacking("s80"))
		time.Sleep(time.Minute)
		if wantJournal(t, p); !r.View().Gates["shared"].Well() {
			t.Errorf("the gate is %+v", r.View().Gates["shared"])
		}
	})
}

func TestAFailingStateKeepsEndpointsCurrent(t *testing.T) {
	if got := withStateOf(fsm.Desired{}, fsm.Desired{}).Endpoints; got != nil {
		t.Errorf("without Services, the endpoints are %#v", got)
	}
	was, is := sharedByServices(1, 80, 443), sharedByServices(2)
	was.Endpoints, is.Endpoints = map[string]fsm.Endpoints{"gone": {"a": 1}, "stays": {"b": 1}}, map[string]fsm.Endpoints{"stays": {"c": 1}}
	if got := fmt.Sprint(withPart(is, "kubernetes-prod", partOf(was, "kubernetes-prod")).Endpoints); got != "map[gone:map[a:1] stays:map[c:1]]" {
		t.Errorf("the substitute has the endpoints %s", got)
	}
}

// BenchmarkEndpointChange changes one of 10,000 endpoints in 500 Services, in a real proxy.
func BenchmarkEndpointChange(b *testing.B) {
	var ports []uint16
	endpoints := map[string]fsm.Endpoints{}
	pods := func(service uint16, count int) fsm.Endpoints {
		all := fsm.Endpoints{}
		for i := range count {
			all[fmt.Sprintf("10.%d.%d.%d:80", service>>8, service&255, i+1)] = 1 // Nothing connects to them.
		}
		return all
	}
	for port := uint16(20000); port < 20500; port++ {
		ports = append(ports, port)
		endpoints[fmt.Sprintf("prod/shop/s%d/%[1]d/tcp", port)] = pods(port, 20)
	}
	p, d := newFakes(), sharedByServices(1, ports...)
	c := &d.Snapshot.Config
	c.VIPs, c.Listeners, c.Pools, d.Endpoints = c.VIPs[1:], c.Listeners[1:], c.Pools[len(c.Pools)-len(ports):], endpoints
	c.VIPs[0].Addresses = nodetest.Addrs("127.0.0.1")
	quiet, served := slog.New(slog.DiscardHandler), nodetest.ServeProxy(b, proxy.Options{Loops: 1}, proxy.Config{})
	r := New(nodefile.Config{Name: "n1"}, fakeSpeaker{p}, fakeAddrs{p}, served, Options{Secrets: p, Names: discovery.NewResolver(b.TempDir(), quiet)}, quiet)
	r.timer = time.NewTimer(time.Hour)
	r.adopt(b.Context(), d)
	var encoder fsm.DesiredEncoder
	var file []byte
	for _, phase := range []struct {
		name string
		run  func()
	}{
		{"serve", func() { r.adopt(b.Context(), d) }},
		{"serve and step", func() { r.adopt(b.Context(), d); r.step(b.Context()) }},
		{"encode", func() { file, _ = encoder.Encode(file[:0], d, nil) }},
	} {
		b.Run(phase.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				d.Revision++
				d.Endpoints = fsm.MergedEndpoints(d.Endpoints, map[string]fsm.Endpoints{"prod/shop/s20000/20000/tcp": pods(20000, 20+int(d.Revision%2))})
				phase.run()
			}
			if v := r.View(); v.Failure != nil || len(v.Warnings) > 0 || len(served.Status().Pools[1].Servers) != 20 {
				b.Fatal(v.Failure, v.Warnings)
			}
		})
	}
}
