package status

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

func TestStatusTellsOfNativeXDP(t *testing.T) {
	d := nodetest.KernelVIP(1, config.DataplaneAuto)
	c := d.Snapshot.Config
	fs := forward.Status{On: true, Native: []string{"eth0"}, WhyNative: "interface eth1: its driver has no native XDP"}
	for _, a := range plan.VIPOf(c, c.Listeners[0].VIP).Addresses {
		fs.Services = append(fs.Services, forward.ServiceStatus{Name: c.Listeners[0].Name, Address: netip.AddrPortFrom(a, c.Listeners[0].Port), On: true})
	}
	if who, why := newDataplanes(c).of(&c.Listeners[0], false, fs); who != "kernel (nat, native XDP)" || why != "no native XDP: interface eth1: its driver has no native XDP" {
		t.Errorf("%q, %q", who, why)
	}
	c.Listeners[0].Forward.Mode = config.ForwardTunnel
	if who, why := newDataplanes(c).of(&c.Listeners[0], false, fs); who != "kernel (tunnel)" || why != "" {
		t.Errorf("of a tunnel, which drivers leave alone: %q, %q", who, why)
	}
}

func TestStatusNamesServersThatTheKernelCannotReach(t *testing.T) {
	c := nodetest.KernelVIP(1, config.DataplaneKernel).Snapshot.Config
	const fault = "server b1 gets no traffic: no route to 10.0.0.1"
	fs := forward.Status{On: true}
	for _, a := range plan.VIPOf(c, c.Listeners[0].VIP).Addresses {
		fs.Services = append(fs.Services, forward.ServiceStatus{Name: c.Listeners[0].Name, Address: netip.AddrPortFrom(a, c.Listeners[0].Port), On: true, Unreached: fault})
	}
	if who, why := newDataplanes(c).of(&c.Listeners[0], false, fs); who != "kernel (nat)" || why != fault {
		t.Errorf("the status has %q and %q, want the kernel and %q", who, why, fault)
	}
}

func TestStatusNamesAListenerForWhichTheKernelHasNoRoom(t *testing.T) {
	c := config.Config{VIPs: []config.VIP{{Name: "web", Addresses: nodetest.Addrs("198.51.100.1")}}, Pools: []config.Pool{{Name: "app"}}}
	for i := range 257 {
		c.Listeners = append(c.Listeners, config.Listener{Name: fmt.Sprint(i), VIP: "web", Port: uint16(1000 + i), Protocol: config.ProtocolTCP, Pool: "app", Dataplane: config.DataplaneAuto})
	}
	if who, why := newDataplanes(c).of(&c.Listeners[256], true, forward.Status{Services: []forward.ServiceStatus{{Name: "0"}}}); who != "user" || why != "the kernel has no room for more listeners or servers" {
		t.Errorf("a listener without room: %s, %s", who, why)
	}
}

func TestStatusSaysWhichListenersCouldUseTheKernel(t *testing.T) {
	c := config.Config{
		Pools: []config.Pool{{Name: "app"}, {Name: "hashed", Balance: config.BalanceSourceHash, SlowStart: new(time.Duration(0))}, {Name: "watched", MaxFails: 1}},
		Listeners: []config.Listener{
			{Name: "plain", Protocol: config.ProtocolTCP, Pool: "app"},
			{Name: "dns", Protocol: config.ProtocolUDP, Pool: "hashed"},
			{Name: "logged", Protocol: config.ProtocolTCP, Pool: "app", AccessLog: new(true)},
			{Name: "passive", Protocol: config.ProtocolTCP, Pool: "watched"},
			{Name: "already", Protocol: config.ProtocolTCP, Pool: "app", Dataplane: config.DataplaneAuto},
			{Name: "web", Protocol: config.ProtocolHTTP, Pool: "app"},
		},
	}
	want := map[string]string{
		"plain": "retries and timeouts of connects, counts of server errors, exact round robin, slow start",
		"dns":   "retries after ICMP errors, counts of server errors",
	}
	out := &pharosv1.NodeStatusResponse{}
	for _, l := range c.Listeners {
		out.Listeners = append(out.Listeners, &pharosv1.ListenerStatus{Name: l.Name, Protocol: string(l.Protocol)})
	}
	withKernelCandidates(out, c)
	for _, l := range out.Listeners {
		if got := strings.Join(l.KernelGivesUp, ", "); got != want[l.Name] {
			t.Errorf("%s would give up %q, want %q", l.Name, got, want[l.Name])
		}
	}
}

// BenchmarkDataplanes measures the status of TCP listeners that each have a pool. The kernel has room for 256.
func BenchmarkDataplanes(b *testing.B) {
	for _, plane := range []config.Dataplane{config.DataplaneUser, config.DataplaneAuto} {
		for _, count := range []int{40, 400, 4000} {
			c := config.Config{VIPs: []config.VIP{{Name: "web", Addresses: nodetest.Addrs("198.51.100.1")}}}
			out := &pharosv1.NodeStatusResponse{}
			for i := range count {
				name := fmt.Sprint("site", i)
				c.Pools = append(c.Pools, config.Pool{Name: name})
				c.Listeners = append(c.Listeners, config.Listener{Name: name, VIP: "web", Port: uint16(1000 + i), Protocol: config.ProtocolTCP, Pool: name, Dataplane: plane})
				out.Listeners = append(out.Listeners, &pharosv1.ListenerStatus{Name: name, Protocol: string(config.ProtocolTCP)})
			}
			b.Run(fmt.Sprint(plane, "/", count), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					withDataplanes(out, c, forward.Status{Services: []forward.ServiceStatus{{Name: "site0"}}})
					withKernelCandidates(out, c)
				}
			})
		}
	}
}
