package plan

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/vip/link"
)

const forwardedDocument = `
vips: [{name: web, addresses: [198.51.100.1, "2001:db8::1"]}]
listeners:
  - {name: dns, vip: web, port: 53, protocol: udp, pool: dns, dataplane: kernel, timeouts: {idle: 5s}}
  - {name: mail, vip: web, port: 25, protocol: tcp, pool: mail, dataplane: auto, forward: {mode: tunnel, server_down: reset, max_opening: 7}}
  - {name: logged, vip: web, port: 26, protocol: tcp, pool: mail, dataplane: auto, access_log: true}
  - {name: plain, vip: web, port: 27, protocol: tcp, pool: mail}
pools:
  - name: dns
    balance: source_hash
    max_requests_per_server: 9
    servers: [{name: a, address: "10.0.0.1:53", max_requests: 3}, {name: b, address: "[2001:db8:1::1]:5353"}]
  - name: mail
    servers: [{name: a, address: "10.0.9.1:25", weight: 3}]
`

func TestForwardTable(t *testing.T) {
	c := nodetest.Parse(t, forwardedDocument)
	prefix := netip.MustParsePrefix
	got := ForwardTable(ForwardedOf(c), nodetest.HealthyPools(ProxyConfig(c)), nodefile.Config{Name: "n1", Addresses: nodetest.Addrs("10.0.1.2", "2001:db8:5::2")}, Environment{
		Interfaces: []link.Interface{
			{Name: "lo", Addresses: []netip.Prefix{prefix("10.0.1.2/32")}},
			{Name: "eth0", Addresses: []netip.Prefix{prefix("10.0.1.2/24")}},
			{Name: "eth1", Addresses: []netip.Prefix{prefix("10.0.9.2/24")}}, // the servers'
			{Name: "eth2", Addresses: []netip.Prefix{prefix("192.0.2.2/24")}},
		},
		FirstPort: 1024, LastPort: 9999, Members: nodetest.Addrs("10.0.2.2"), SteeringPort: 7479,
	}, false)
	a4, a6 := netip.MustParseAddr("198.51.100.1"), netip.MustParseAddr("2001:db8::1")
	dns := forward.Service{Name: "dns", Protocol: forward.UDP, Mode: forward.ModeNAT, Idle: 5 * time.Second, OnDown: forward.MoveFlows, BySource: true}
	dns4, dns6 := dns, dns
	dns4.Address, dns6.Address = netip.AddrPortFrom(a4, 53), netip.AddrPortFrom(a6, 53)
	dns4.Servers = []forward.Server{{Name: "a", Address: netip.MustParseAddrPort("10.0.0.1:53"), Weight: 1, State: forward.Serving, Probed: true, MaxFlows: 3}}
	dns6.Servers = []forward.Server{{Name: "b", Address: netip.MustParseAddrPort("[2001:db8:1::1]:5353"), Weight: 1, State: forward.Serving, Probed: true, MaxFlows: 9}}
	mail := forward.Service{
		Name: "mail", Protocol: forward.TCP, Mode: forward.ModeTunnel, Idle: time.Hour, OnDown: forward.ResetFlows, MaxOpening: 7,
		Servers: []forward.Server{{Name: "a", Address: netip.MustParseAddrPort("10.0.9.1:25"), Weight: 3, State: forward.Serving, Probed: true}},
	}
	mail4, mail6 := mail, mail
	mail4.Address, mail6.Address = netip.AddrPortFrom(a4, 25), netip.AddrPortFrom(a6, 25)
	want := &forward.Table{
		Services: []forward.Service{dns4, dns6, mail4, mail6},
		Sources: []forward.Source{
			{Address: netip.MustParseAddr("10.0.1.2"), FirstPort: 1024, LastPort: 9999},
			{Address: netip.MustParseAddr("2001:db8:5::2"), FirstPort: 1024, LastPort: 9999},
		},
		Interfaces: []string{"eth0", "eth1"}, Members: nodetest.Addrs("10.0.2.2"), SteeringPort: 7479,
		MaxFlows: 262144, // The node file has no forward_flows.
	}
	if diff := cmp.Diff(want, got, nodetest.EquateAddrs); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestForwardingIsOnEachInterfaceThatBringsPackets(t *testing.T) {
	var interfaces []link.Interface
	for i, address := range []string{"10.0.1.2/24", "10.0.9.2/24", "198.51.100.2/24", "10.7.0.2/24", "192.0.2.2/24"} {
		interfaces = append(interfaces, link.Interface{Name: fmt.Sprint("eth", i), Index: 10 + i, Addresses: []netip.Prefix{netip.MustParsePrefix(address)}})
	}
	for _, tt := range []struct {
		name, vip, control string
		want               []string
		entrance           int
	}{
		{"one network for routers and nodes", "mode: bgp", "10.0.1.2:7443", []string{"eth0", "eth1"}, 0},
		{"the nodes have a network of their own", "mode: bgp", "10.7.0.2:7443", []string{"eth0", "eth1", "eth3"}, 10},
		{"ARP in the subnet of the VIP", "mode: arp", "10.0.1.2:7443", []string{"eth0", "eth1", "eth2"}, 12},
		{"ARP on a named interface", "mode: arp, arp: {interface: eth2, nodes: [{name: n1, interface: eth4}]}", "10.0.1.2:7443", []string{"eth0", "eth1", "eth4"}, 14},
		{"ARP on a missing interface", "mode: arp, arp: {interface: eth9}", "10.0.1.2:7443", []string{"eth0", "eth1"}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := nodetest.Parse(t, `vips: [{name: a, addresses: [198.51.100.1], `+tt.vip+`}]
listeners: [{name: a, vip: a, port: 80, protocol: tcp, pool: p, dataplane: kernel}]
pools: [{name: p, servers: [{name: a, address: "10.0.9.1:80"}]}]
`)
			self := nodefile.Config{Name: "n1", Address: tt.control, Addresses: nodetest.Addrs("10.0.1.2")}
			got := ForwardTable(ForwardedOf(c), nodetest.HealthyPools(ProxyConfig(c)), self, Environment{Interfaces: interfaces, Members: nodetest.Addrs("10.7.0.3")}, false)
			if !slices.Equal(got.Interfaces, tt.want) || got.Services[0].Entrance != tt.entrance {
				t.Errorf("the interfaces are %v and the entrance is %d, want %v and %d", got.Interfaces, got.Services[0].Entrance, tt.want, tt.entrance)
			}
		})
	}
}

// The kernel uses the health that the proxy has determined, and the states that operators
// have set.
func TestForwardedServersFollowTheirHealth(t *testing.T) {
	checked := time.Unix(1, 0)
	for _, tt := range []struct {
		name   string
		server backend.ServerStatus
		ending bool
		want   forward.State
	}{
		{"takes work", backend.ServerStatus{State: "HEALTHY", Healthy: true, EffectiveWeight: 1}, false, forward.Serving},
		{"a backup that is not needed", backend.ServerStatus{State: "HEALTHY", Healthy: true, Backup: true}, false, forward.Draining},
		{"has failed its checks", backend.ServerStatus{State: "UNHEALTHY", LastCheck: checked}, false, forward.Down},
		{"has failed, and is tried since all have", backend.ServerStatus{State: "UNHEALTHY", LastCheck: checked, EffectiveWeight: 1}, false, forward.Serving},
		{"was not checked since this process began", backend.ServerStatus{State: "UNHEALTHY"}, false, forward.Draining},
		{"is drained by an operator", backend.ServerStatus{State: "DRAINING", Healthy: true, LastCheck: checked}, false, forward.Draining},
		{"is drained, and has failed", backend.ServerStatus{State: "DRAINING", LastCheck: checked}, false, forward.Down},
		{"is under maintenance, and not checked any more", backend.ServerStatus{State: "MAINTENANCE", LastCheck: checked}, false, forward.Draining},
		{"the node's drain ends", backend.ServerStatus{State: "HEALTHY", Healthy: true, EffectiveWeight: 1}, true, forward.Draining},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := Forwarded{}.servers(backend.PoolStatus{Servers: []backend.ServerStatus{tt.server}}, tt.ending)
			if len(got) != 1 || got[0].State != tt.want {
				t.Errorf("got %+v, want state %d", got, tt.want)
			}
		})
	}
}

func TestDatagramsLeaveAServerInMaintenance(t *testing.T) {
	udp := Forwarded{Listener: config.Listener{Protocol: config.ProtocolUDP}}
	if got := udp.servers(backend.PoolStatus{Servers: []backend.ServerStatus{{State: maintenance}}}, false); got[0].State != forward.Down {
		t.Errorf("the kernel gets %+v", got)
	}
}

func TestOwnPorts(t *testing.T) {
	for _, tt := range []struct {
		text        string
		first, last uint16
		why         string
	}{
		{"10000-11023", 10000, 11023, ""},
		{"61000-65535", 61000, 65535, ""},
		{"10000-32768", 0, 0, "is 32768 to 60999"},
		{"60999-65000", 0, 0, "is 32768 to 60999"},
		{"10000-11022", 0, 0, "at least 1024 ports"},
		{"1000-20000", 0, 0, "above 1023"},
		{"10000", 0, 0, "such as"},
		{"10000-70000", 0, 0, "such as"},
	} {
		first, last, why := OwnPorts(tt.text, 32768, 60999)
		if first != tt.first || last != tt.last || !strings.Contains(why, tt.why) || (why == "") != (tt.why == "") {
			t.Errorf("%s: %d to %d, %q", tt.text, first, last, why)
		}
	}
}

func TestFreePorts(t *testing.T) {
	for _, tt := range []struct{ low, high, first, last uint16 }{
		{32768, 60999, 1024, 32767},
		{1024, 60999, 61000, 65535},
		{2000, 60999, 61000, 65535},
		{10000, 65535, 1024, 9999},
		{2048, 65535, 1024, 2047},
		{2047, 65535, 0, 0}, // a port less than are needed
		{1024, 65000, 0, 0},
		{1024, 65535, 0, 0},
		{1, 65535, 0, 0},
	} {
		first, last, why := FreePorts(tt.low, tt.high)
		if first != tt.first || last != tt.last {
			t.Errorf("beside %d to %d: %d to %d, want %d to %d", tt.low, tt.high, first, last, tt.first, tt.last)
		}
		if (why == "") != (last > 0) || last == 0 && !strings.Contains(why, fmt.Sprintf("is %d to %d", tt.low, tt.high)) {
			t.Errorf("beside %d to %d: the reason is %q", tt.low, tt.high, why)
		}
	}
}

func TestTheKernelDoesNotIgnoreTheLimitOfServersByDNS(t *testing.T) {
	const doc = `vips: [{name: a, addresses: [198.51.100.1]}]
listeners: [{name: a, vip: a, port: 80, protocol: tcp, pool: p, dataplane: kernel, forward: {mode: nat}}]
pools: [{name: p, servers_by_dns: [{name: app, dns: "app.example:80", max_requests: 3}]}]
`
	c, err := config.Parse("f", []byte(doc))
	if err != nil {
		t.Fatal(err)
	}
	if got := ForwardedOf(c)[0].servers(backend.PoolStatus{Servers: []backend.ServerStatus{{Name: "app@10.0.0.1"}}}, false); got[0].MaxFlows != 3 {
		t.Errorf("the server is %+v, want a limit of 3", got[0])
	}
	if _, err := config.Parse("f", []byte(strings.Replace(doc, "nat", "dsr", 1))); err == nil || !strings.Contains(err.Error(), "servers_by_dns[0].max_requests") {
		t.Errorf("mode dsr cannot have the limit, but the error is %v", err)
	}
}

func TestStatesOfServersWithPathFaults(t *testing.T) {
	at := netip.MustParseAddrPort("10.0.21.2:80")
	const fault = "no decap (listener db)"
	for _, row := range []struct {
		name     string
		protocol config.Protocol
		failOpen bool
		server   backend.ServerStatus
		want     forward.State
	}{
		{"TCP connections stay", config.ProtocolTCP, true, backend.ServerStatus{LastReason: fault, LastCheck: time.Unix(1, 0)}, forward.Draining},
		{"the checks fail too", config.ProtocolTCP, true, backend.ServerStatus{LastReason: "timeout", LastCheck: time.Unix(1, 0)}, forward.Down},
		{"UDP flows may move", config.ProtocolUDP, true, backend.ServerStatus{LastReason: fault}, forward.Down},
		{"the last resort", config.ProtocolTCP, true, backend.ServerStatus{LastReason: fault, EffectiveWeight: 1}, forward.Serving},
		{"the last resort of the proxy alone", config.ProtocolTCP, false, backend.ServerStatus{LastReason: fault, EffectiveWeight: 1}, forward.Draining},
	} {
		l := Forwarded{Listener: config.Listener{Name: "db", Pool: "pg", Protocol: row.protocol, Dataplane: config.DataplaneKernel}, pool: config.Pool{FailOpen: &row.failOpen}}
		l.Forward.Mode = config.ForwardTunnel
		l.faults = PathErrors([]Forwarded{l}, forward.Status{Services: []forward.ServiceStatus{{Name: "db", On: true, Servers: []forward.ServerStatus{{Address: at, Fault: "no decap"}}}}})["pg"]
		row.server.Address = at
		if got := l.servers(backend.PoolStatus{Servers: []backend.ServerStatus{row.server}}, false)[0]; got.State != row.want || !got.Probed {
			t.Errorf("%s: the kernel gets %+v, want state %d", row.name, got, row.want)
		}
	}
}

// The VIP has two addresses. Server a has decap for the first, and server b has none.
func TestAnAddressThatWorksNowhereTakesNoServerOut(t *testing.T) {
	a, b := netip.MustParseAddrPort("10.0.21.2:80"), netip.MustParseAddrPort("10.0.22.2:80")
	listeners := []Forwarded{{Listener: config.Listener{Name: "db", Pool: "pg"}}}
	fs := forward.Status{Services: []forward.ServiceStatus{
		{Name: "db", On: true, Servers: []forward.ServerStatus{{Address: a, Answers: true}, {Address: b, Fault: "silent"}}},
		{Name: "db", On: true, Servers: []forward.ServerStatus{{Address: a, Fault: "silent"}, {Address: b, Fault: "silent"}}},
	}}
	if got := PathErrors(listeners, fs)["pg"]; got[a] != "" || got[b] == "" {
		t.Errorf("the faults are %v, want one of b", got)
	}
	fs.Services[0].Servers[1], fs.Services[1].Servers[1] = forward.ServerStatus{Address: b, Answers: true}, forward.ServerStatus{Address: b, Answers: true}
	if got := PathErrors(listeners, fs)["pg"]; got[a] == "" || got[b] != "" {
		t.Errorf("when b has both addresses, the faults are %v, want one of a", got)
	}
}

func TestServicesAtOneAddressAreOneServerOfTheKernel(t *testing.T) {
	at, other := netip.MustParseAddrPort("10.0.0.1:80"), netip.MustParseAddrPort("10.0.0.2:80")
	l := Forwarded{pool: config.Pool{Services: make([]config.ServiceServers, 3)}}
	got := l.servers(backend.PoolStatus{Servers: []backend.ServerStatus{
		{Name: "a@1", Address: at},
		{Name: "b@1", Address: at, Weight: 2, EffectiveWeight: 2},
		{Name: "c@1", Address: at, Weight: 3, EffectiveWeight: 3},
		{Name: "c@2", Address: other, Weight: 3, EffectiveWeight: 3},
	}}, false)
	if len(got) != 2 || got[0].Weight != 5 || got[0].State != forward.Serving || got[1].Weight != 3 {
		t.Errorf("got %+v", got)
	}
}

func TestTheKernelCrossesZonesOnlyForAFamilyThatItsOwnLacks(t *testing.T) {
	c := nodetest.Parse(t, `
vips: [{name: web, addresses: [198.51.100.1, "2001:db8::1"]}]
listeners: [{name: l, vip: web, port: 80, protocol: tcp, pool: p, dataplane: kernel}]
pools: [{name: p, servers: [{name: a, address: "10.0.0.1:80"}, {name: b, address: "10.0.0.2:80"}, {name: c, address: "[2001:db8:1::1]:80"}]}]
`)
	pools := nodetest.HealthyPools(ProxyConfig(c))
	for _, i := range []int{1, 2} {
		pools[0].Servers[i].EffectiveWeight, pools[0].Servers[i].ZoneUse = 0, "reserve"
	}
	var serving []string
	for _, service := range ForwardTable(ForwardedOf(c), pools, nodefile.Config{Name: "n1"}, Environment{}, false).Services {
		for _, s := range service.Servers {
			if s.State == forward.Serving {
				serving = append(serving, s.Name)
			}
		}
	}
	if !slices.Equal(serving, []string{"a", "c"}) {
		t.Errorf("new flows go to %v, want a and c", serving)
	}
}
