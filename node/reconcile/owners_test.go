package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/probe"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/proxy"
)

// twoOwners returns a state in which the owners shop and blog each have a pool and a route on the platform's listener,
// and a listener of their own at a port, unless that is 0. The shop's ports are 1000 to 1999, and the blog's 2000 to 2999.
func twoOwners(version uint64, shop, blog uint16) fsm.Desired {
	c := nodetest.OneVIP(version, "a").Snapshot.Config
	for i, owner := range []string{"shop", "blog"} {
		hosts, first := []string{owner + ".example"}, uint16(1000*(i+1))
		c.Owners = append(c.Owners, config.Owner{
			Name: owner, Listeners: []string{"http-a"}, Hosts: hosts,
			Ports: []config.PortGrant{{VIP: "a", Port: first, To: first + 999}}, Networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")},
		})
		part := config.Config{
			Listeners: []config.Listener{{Name: "http-a", Routes: []config.Route{{Name: owner, Hosts: hosts, Pool: owner}}}},
			Pools:     []config.Pool{{Name: owner, Servers: []config.Server{{Name: "s", Address: "10.0.0.1:80"}}}},
		}
		if port := []uint16{shop, blog}[i]; port != 0 {
			part.Listeners = append(part.Listeners, config.Listener{Name: fmt.Sprint(owner, port), VIP: "a", Port: port, Protocol: config.ProtocolTCP, Pool: owner})
		}
		c = c.With(owner, part)
	}
	return fsm.FromSnapshot(config.Snapshot{Version: version, Config: c.WithDefaults()})
}

// occupy makes the proxy fail to bind some ports.
func (p *fakes) occupy(ports ...uint16) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuse = func(c proxy.Config) error {
		for _, l := range c.Listeners {
			if slices.Contains(ports, l.Addresses[0].Port()) {
				return &proxy.BindError{Listener: l.Name, Address: l.Addresses[0], Err: syscall.EADDRINUSE}
			}
		}
		return nil
	}
}

// wantServed checks the version, the listeners with their numbers of routes, and the owners that are reported.
func wantServed(t *testing.T, r *Reconciler, want string, failing ...string) {
	t.Helper()
	synctest.Wait()
	v := r.View()
	got := fmt.Sprint(v.Version)
	for _, l := range v.Config.Listeners {
		got += fmt.Sprintf(" %s:%d", l.Name, len(l.Routes))
	}
	if got != want || v.Failure != nil || len(v.OwnerFailures) != len(failing) || len(v.Warnings) != len(failing) {
		t.Fatalf("the node runs %s, want %s; failure: %v, warnings: %q", got, want, v.Failure, v.Warnings)
	}
	for i, owner := range failing {
		if v.OwnerFailures[owner] == nil || !strings.Contains(v.Warnings[i], "owner "+owner) {
			t.Errorf("no warning names owner %s: %q", owner, v.Warnings)
		}
	}
}

func TestAnOwnersPortInUseBlocksNobodyElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		r := reconcilerFor(t, p, false)
		p.occupy(1001, 2002)
		r.Offer(twoOwners(1, 1000, 2000))
		wantServed(t, r, "1 http-a:2 blog2000:0 shop1000:0")
		r.Offer(twoOwners(2, 1001, 2000))
		wantServed(t, r, "2 http-a:2 blog2000:0 shop1000:0", "shop")
		r.Offer(twoOwners(3, 1001, 2001))
		wantServed(t, r, "3 http-a:2 blog2001:0 shop1000:0", "shop")
		wanted := twoOwners(4, 1001, 2002)
		r.Offer(wanted)
		wantServed(t, r, "4 http-a:2 blog2001:0 shop1000:0", "blog", "shop")
		if !r.View().Desired.Snapshot.Config.Is(wanted.Snapshot.Config) {
			t.Error("the node takes its substitutes for the cluster's configuration")
		}

		if _, err := r.Drain(t.Context(), DrainLasting); err != nil {
			t.Fatal(err)
		}
		if err := r.Undrain(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		wantServed(t, r, "4 http-a:2 blog2001:0 shop1000:0", "blog", "shop")

		p.occupy(2002)
		time.Sleep(2 * retryInterval)
		wantServed(t, r, "4 http-a:2 blog2001:0 shop1001:0", "blog")
		p.occupy()
		time.Sleep(2 * retryInterval)
		wantServed(t, r, "4 http-a:2 blog2002:0 shop1001:0")
		if !slices.Equal(p.saved, []uint64{1, 2, 3, 4}) {
			t.Errorf("the saved revisions are %v", p.saved)
		}
	})
}

func TestWithoutAWorkingPartAnOwnerKeepsItsSharedRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		r := reconcilerFor(t, p, false)
		p.occupy(1000)
		r.Restore(twoOwners(1, 1000, 2000))
		wantServed(t, r, "1 http-a:2 blog2000:0", "shop")
	})
}

func TestASubstituteNeverTakesWhatHasPassedToAnotherOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		r := reconcilerFor(t, p, false)
		p.occupy(1001)
		r.Offer(twoOwners(1, 1000, 2000))
		synctest.Wait()
		d := twoOwners(2, 1001, 2000)
		d.Snapshot.Config.Index().Listener("blog2000").Name = "shop1000"
		r.Offer(d)
		wantServed(t, r, "2 http-a:2 shop1000:0", "shop")
		if owner := r.View().Config.Index().OwnerOf("listener", "shop1000"); owner != "blog" {
			t.Errorf("the listener belongs to %q", owner)
		}
	})
}

func TestAnOwnersBrokenCertificateBlocksNobodyElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		p.refuse = func(c proxy.Config) error {
			if len(c.Certificates) > 0 {
				return errors.New("the key is damaged")
			}
			return nil
		}
		r := reconcilerFor(t, p, false)
		r.Offer(twoOwners(1, 1000, 2000))
		synctest.Wait()
		d := twoOwners(2, 1001, 2001)
		d.Snapshot.Config.Certificates = []config.Certificate{{Name: "c", Owner: "shop", Chain: "damaged", Key: "damaged"}}
		r.Offer(d)
		wantServed(t, r, "2 http-a:2 blog2001:0 shop1000:0", "shop")
	})
}

func TestAnOwnersACMEOrderBlocksNobodyIfPort80IsInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		r := reconcilerFor(t, p, false)
		p.occupy(80)
		d := twoOwners(1, 0, 2000)
		c := &d.Snapshot.Config
		c.Certificates = []config.Certificate{{Name: "c", Owner: "shop", ACME: &config.ACME{Domains: []string{"shop.example"}}}}
		c.Listeners[0].Port, c.Listeners[0].Protocol, c.Listeners[0].TLS = 443, config.ProtocolHTTPS, &config.ListenerTLS{Certificates: []string{"c"}}
		d.ACME = map[string]fsm.ACMECertificate{"c": {Order: &fsm.ACMEOrder{Challenges: []fsm.ACMEChallenge{{Type: string(config.ChallengeHTTP), Token: "t"}}}}}
		r.Offer(d)
		synctest.Wait()
		if v := r.View(); v.Version != 1 || len(v.Warnings) != 1 || !strings.Contains(v.Warnings[0], "ACME") {
			t.Errorf("version %d runs, with the warnings %q", v.Version, v.Warnings)
		}
		p.occupy()
		time.Sleep(2 * retryInterval)
		if wantServed(t, r, "1 http-a:2 blog2000:0"); len(r.proxy.Status().Listeners) != 3 {
			t.Error("port 80 stays closed")
		}
	})
}

func TestThePlatformsFailureIsNoOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		r := reconcilerFor(t, p, false)
		p.occupy(81)
		r.Offer(twoOwners(1, 1000, 0))
		synctest.Wait()
		d := twoOwners(2, 1001, 0)
		d.Snapshot.Config.Listeners[0].Port = 81
		r.Offer(d)
		synctest.Wait()
		if v := r.View(); v.Version != 1 || v.FailedRevision != 2 || len(v.OwnerFailures) > 0 {
			t.Errorf("version %d runs, and these have failed: %d, %v", v.Version, v.FailedRevision, v.OwnerFailures)
		}
	})
}

func TestOtherOwnersCannotProlongAPostponement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		names := resolve.New(resolve.Config{Save: func([]resolve.Known) {}, Logger: slog.New(slog.DiscardHandler), Lookup: func(ctx context.Context, _ resolve.Question, _ func(resolve.Answer)) resolve.Answer {
			<-ctx.Done()
			return resolve.Answer{Err: ctx.Err()}
		}})
		defer tasks.Start(t.Context(), func(ctx context.Context) { _ = names.Run(ctx) })()
		p := newFakes()
		p.names = names
		r := reconcilerFor(t, p, false)
		appliedAfter(t, r, twoOwners(1, 1000, 2000))
		const every = 300 * time.Millisecond
		for version, began := uint64(2), time.Now(); r.View().Version == 1; version++ {
			if waited := time.Since(began); waited > discovery.NamesPatience+every {
				t.Fatalf("the blog's change has waited for %v", waited)
			}
			d := twoOwners(version, 1000, 2001)
			d.Snapshot.Config.Index().Pool("shop").Servers[0].Address = config.Endpoint(fmt.Sprintf("silent%d.internal:80", version))
			r.Offer(d)
			time.Sleep(every)
		}
	})
}

func TestAnOwnerTakesOnlyItsOwnVIPFromANode(t *testing.T) {
	alone := func(c *config.Config) { *c = c.With("blog", config.Config{}); c.Listeners = c.Listeners[1:] }
	for name, c := range map[string]struct {
		edit  func(*config.Config)
		empty string // the pool without servers; otherwise the probes of the shop's listener fail
		open  bool
	}{
		"an owner's pool":              {nil, "shop", true},
		"an owner's listener":          {nil, "", true},
		"the platform's pool":          {nil, "app", false},
		"a VIP of two owners":          {func(c *config.Config) { c.Listeners = c.Listeners[1:] }, "shop", true},
		"the pool of the only owner":   {alone, "shop", false},
		"the listener of the only one": {alone, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := twoOwners(1, 1000, 2000)
				if d.Snapshot.Config.VIPs[0].MinHealthy = 1; c.edit != nil {
					c.edit(&d.Snapshot.Config)
				}
				p, probes := newFakes(), &fakeSelfCheck{changes: make(chan struct{}, 1)}
				p.vitals = probes
				r := reconcilerFor(t, p, false)
				hear(r, lacking())
				r.Offer(d)
				if time.Sleep(time.Minute); !r.View().Gates["a"].Open {
					t.Fatalf("the gate is closed at first: %v", r.View().Gates["a"].Reasons)
				}
				if p.lack(r, c.empty); c.empty == "" {
					probes.say(probe.State{Targets: map[probe.Key]probe.Verdict{{Listener: "shop1000", Address: netip.AddrPortFrom(nodetest.Web4, 1000)}: {Fallen: true}}})
				}
				time.Sleep(time.Minute)
				if g := r.View().Gates["a"]; g.Open != c.open || c.open && !g.Well() {
					t.Errorf("the gate is %+v", g)
				}
			})
		})
	}
}

// BenchmarkChangeOfOneOwner measures what a node does for a change by one of 100 owners. Each has a certificate, 10 routes
// on the shared HTTPS listener, and 10 pools of 10 servers.
func BenchmarkChangeOfOneOwner(b *testing.B) {
	certificate := func(name string) config.Certificate {
		chain, key := nodetest.Certificate(b)
		return config.Certificate{Name: name, Chain: string(chain), Key: config.Secret(key)}
	}
	c := nodetest.OneVIP(1, "a").Snapshot.Config
	c.Certificates = []config.Certificate{certificate("default")}
	l := &c.Listeners[0]
	l.Protocol, l.Port, l.TLS = config.ProtocolHTTPS, 8443, &config.ListenerTLS{Certificates: []string{"default"}}
	l.Routes = []config.Route{{Name: "hidden", PathRegex: `.*\.env`, Respond: &config.Respond{Status: 403}}}
	c.VIPs[0].Addresses = nodetest.Addrs("127.0.0.1")
	for i := range 100 {
		owner := fmt.Sprint("team", i)
		c.Owners = append(c.Owners, config.Owner{Name: owner})
		shared := config.Listener{Name: l.Name, TLS: &config.ListenerTLS{Certificates: []string{owner}}}
		part := config.Config{Certificates: []config.Certificate{certificate(owner)}}
		for k := range 10 {
			pool := config.Pool{Name: fmt.Sprint(owner, "-", k)}
			for n := range 10 {
				pool.Servers = append(pool.Servers, config.Server{Name: fmt.Sprint("s", n), Address: config.Endpoint(fmt.Sprintf("127.%d.%d.%d:80", i+1, k, n+1))})
			}
			part.Pools = append(part.Pools, pool)
			shared.Routes = append(shared.Routes, config.Route{Name: pool.Name, Hosts: []string{owner + ".example"}, Path: fmt.Sprint("/", k), Pool: pool.Name})
		}
		part.Listeners = []config.Listener{shared}
		c = c.With(owner, part)
	}
	for _, changed := range []string{"pool", "route"} {
		b.Run(changed, func(b *testing.B) {
			p, d := newFakes(), fsm.FromSnapshot(config.Snapshot{Version: 1, Config: c})
			served := nodetest.ServeProxy(b, proxy.Options{Loops: 1}, proxy.Config{})
			r := New(nodefile.Config{Name: "n1"}, fakeSpeaker{p}, fakeAddrs{p}, served, Options{Secrets: p}, slog.New(slog.DiscardHandler))
			r.timer = time.NewTimer(time.Hour)
			r.adopt(b.Context(), d)
			b.ReportAllocs()
			for b.Loop() {
				b.StopTimer()
				part := d.Snapshot.Config.Part("team50")
				if d.Revision++; changed == "pool" {
					part.Pools[0].MaxRequests++
				} else {
					part.Listeners[0].Routes[0].Path = fmt.Sprint("/v", d.Revision)
				}
				d.Snapshot.Config = d.Snapshot.Config.With("team50", part)
				b.StartTimer()
				r.adopt(b.Context(), d)
				r.step(b.Context())
			}
			if v := r.View(); v.Revision != d.Revision || len(v.Warnings) > 0 {
				b.Fatal(v.Failure, v.Warnings)
			}
		})
	}
}
