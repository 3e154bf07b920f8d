package probe

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/vip/firewall"
)

// fakeFirewall refuses all ports for some checks.
type fakeFirewall struct {
	mu             sync.Mutex
	change         firewall.Change
	refusals, runs int
}

func (f *fakeFirewall) check(_ context.Context, ports map[firewall.Port]bool) (map[firewall.Port]firewall.Refusal, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	refused := map[firewall.Port]firewall.Refusal{}
	if f.runs++; f.runs <= f.refusals {
		for p := range ports {
			refused[p] = firewall.Refusal{Interfaces: "eth0"}
		}
	}
	return refused, nil
}

func (f *fakeFirewall) take() firewall.Change {
	f.mu.Lock()
	defer f.mu.Unlock()
	change := f.change
	f.change = firewall.Change{}
	return change
}

func TestAPortStaysUsedUntilItsNetworksChange(t *testing.T) {
	port := firewall.Port{AddrPort: netip.MustParseAddrPort("192.0.2.1:80")}
	var found firewall.Refusal
	v := New(Config{Firewall: func(context.Context, map[firewall.Port]bool) (map[firewall.Port]firewall.Refusal, error) {
		return map[firewall.Port]firewall.Refusal{port: found}, nil
	}})
	v.Follow([]Target{{Key: Key{"web", port.AddrPort}}})
	for _, step := range []struct {
		except       string
		client, used bool
	}{{"10.0.0.0/8", false, false}, {"10.0.0.0/8", true, true}, {"10.0.0.0/8", false, true}, {"10.7.0.0/16", false, false}} {
		found = firewall.Refusal{Except: step.except, Used: step.client}
		err := v.checkFirewall(t.Context(), map[firewall.Port]bool{port: true}, v.State())
		if got := v.State().Refused[port]; err != nil || got.Except != step.except || got.Used != step.used {
			t.Errorf("%+v: got %+v, %v", step, got, err)
		}
	}
}

func TestWhenTheFirewallIsChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeFirewall{refusals: 1}
		v := New(Config{Firewall: f.check})
		go v.watchFirewall(t.Context(), f.take)
		at := func(name, address string) Key { return Key{name, netip.MustParseAddrPort(address)} }
		v.Follow([]Target{{Key: at("web", "192.0.2.1:443"), QUIC: true}, {Key: at("forwarded", "192.0.2.1:25"), Kernel: true}})
		if got := v.Refused(t.Context()); len(got) != 2 {
			t.Errorf("new ports: refused %v, want 443 by TCP and UDP", got)
		}
		for _, step := range []struct {
			what                    string
			change                  firewall.Change
			wait                    time.Duration
			refusals, runs, refused int
		}{
			{"the ports open unnoticed", firewall.Change{}, time.Minute, 0, 1, 0},
			{"nothing changes", firewall.Change{}, time.Hour, 9, 0, 0},
			{"a reload", firewall.Change{Rules: true}, 2 * time.Second, 1, 2, 0},
			{"a set changes soon after", firewall.Change{Elements: true}, 2 * time.Second, 9, 0, 0},
			{"its check is due", firewall.Change{}, elementsEvery, 9, 2, 2},
			{"the ports are opened", firewall.Change{Rules: true}, 2 * time.Second, 0, 1, 0},
		} {
			f.mu.Lock()
			f.change, f.refusals, f.runs = step.change, step.refusals, 0
			f.mu.Unlock()
			<-time.After(step.wait)
			synctest.Wait()
			f.mu.Lock()
			if got := v.State().Refused; len(got) != step.refused || f.runs != step.runs {
				t.Errorf("%s: %d checks have found %v, want %d and %d ports", step.what, f.runs, got, step.runs, step.refused)
			}
			f.mu.Unlock()
		}
	})
}
