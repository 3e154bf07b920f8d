package announce

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/vip/firewall"
)

// behindFirewall returns a node whose firewall refuses some ports, such as "80", "udp443" or "80v6". One network reaches "80few",
// and clients have used "80used".
func behindFirewall(mode config.Mode, ports string) *Facts {
	c := config.Config{
		VIPs:   []config.VIP{{Name: "web", Mode: mode, Addresses: []netip.Addr{nodetest.Web4, nodetest.Web6}}},
		Owners: []config.Owner{{Name: "shop"}},
		Listeners: []config.Listener{
			{Port: 80}, {Port: 443, HTTP3: true}, {Port: 53, Protocol: config.ProtocolUDP}, {Port: 8080, Owner: "shop"},
		},
	}
	for port := range uint16(mostTold + 1) {
		c.Listeners = append(c.Listeners, config.Listener{Port: 1000 + port})
	}
	f := &Facts{
		Running:  new(fsm.FromSnapshot(config.Snapshot{Version: 1, Config: c})),
		Sessions: func() []bgp.SessionStatus { return nil }, NextHops: func(config.VIP, netip.Addr) int { return 1 },
	}
	f.Probes.Refused = map[firewall.Port]firewall.Refusal{}
	words := strings.Fields(ports)
	for i := range c.Listeners {
		l := &f.Running.Snapshot.Config.Listeners[i]
		l.Name, l.VIP = fmt.Sprint(l.Port), "web"
		f.Proxy.Listeners = append(f.Proxy.Listeners, proxy.ListenerStatus{Name: l.Name, Accepting: true})
		for word, p := range map[string]firewall.Port{
			l.Name: portOf(l, nodetest.Web4), l.Name + "v6": portOf(l, nodetest.Web6),
			"udp" + l.Name: {AddrPort: netip.AddrPortFrom(nodetest.Web4, l.Port), UDP: true},
		} {
			if slices.Contains(words, word) || ports == "many" && word == l.Name && l.Port >= 1000 {
				f.Probes.Refused[p] = firewall.Refusal{Interfaces: "eth0"}
			}
			if used := slices.Contains(words, word+"used"); used || slices.Contains(words, word+"few") {
				f.Probes.Refused[p] = firewall.Refusal{Interfaces: "eth0", Except: "192.168.77.0/24", Used: used}
			}
		}
	}
	f.Needs = NeedsOf(f.Running)
	return f
}

func TestWhoWithdrawsForAFirewall(t *testing.T) {
	for name, c := range map[string]struct {
		here, there string
		withdraws   bool
	}{
		"the other node admits the port":         {"80", "", true},
		"a UDP listener":                         {"53", "", true},
		"all nodes alike":                        {"80", "80", false},
		"one more port":                          {"80 443", "80", true},
		"each has a port that the other lacks":   {"80", "443", false},
		"the other node cannot tell":             {"80", "0.3.0", false},
		"only a management network":              {"80few", "", true},
		"and a monitor in it":                    {"80used", "", true},
		"all nodes serve one network":            {"80few", "80few", false},
		"only the other has seen a client":       {"80few", "80used", false},
		"the other node admits one network":      {"80", "80few", true},
		"the other node admits none":             {"80few", "80", false},
		"HTTP/3":                                 {"udp443", "", false},
		"an owner's port":                        {"8080", "", false},
		"more than a heartbeat can name":         {"many", "", true},
		"the port may be among the other's many": {"80", "many", false},
	} {
		for _, mode := range []config.Mode{config.ModeBGP, config.ModeARP} {
			t.Run(name+" "+string(mode), func(t *testing.T) {
				var here, there Decider
				now := time.Now()
				there.Step(behindFirewall(mode, c.there), now)
				other := member.Meta{Name: "n2", AppliedVersion: 1, Shortfalls: new(there.Shortfalls())}
				if c.there != "0.3.0" {
					other.Software = "0.4.0"
				}
				run := func(ports string) Gate {
					f := behindFirewall(mode, ports)
					f.Others = []member.Meta{other}
					for range 10 {
						now = now.Add(time.Second)
						here.Step(f, now)
					}
					return here.Addresses()[nodetest.Web4]
				}
				run("")
				g := run(c.here)
				reasons := Codes(slices.Concat(g.Reasons, g.Overruled))
				want := ReasonFirewall
				if c.here == "80few" && !c.withdraws {
					want = ReasonRestricted
				}
				if g.Well() == c.withdraws || g.Open == c.withdraws || !slices.Equal(reasons, []ReasonCode{want}) {
					t.Errorf("got %+v, want a withdrawal: %v", g, c.withdraws)
				}
				if mode == config.ModeBGP && !here.IsOpen(nodetest.Web6) {
					t.Error("the IPv6 address is withdrawn too")
				}
				if g := run(""); !g.Open || len(g.Overruled) > 0 {
					t.Errorf("after the port has opened: %+v", g)
				}
			})
		}
	}
}

func TestASiteForOneNetworkIsHealthy(t *testing.T) {
	for ports, reasons := range map[string]int{"80few": 1, "80used": 0} {
		f := behindFirewall(config.ModeBGP, ports)
		f.Running.Snapshot.Config.Listeners = f.Running.Snapshot.Config.Listeners[:1]
		var d Decider
		for now, i := time.Now(), 0; i < 10; i++ {
			d.Step(f, now.Add(time.Duration(i)*time.Second))
		}
		g := d.Addresses()[nodetest.Web4]
		if !g.Open || g.Rank != RankActive || strings.Count(fmt.Sprint(g.Overruled), "admits only 192.168.77.0/24") != reasons {
			t.Errorf("%s: %+v", ports, g)
		}
	}
}

func TestASiteBehindClosedFirewallsIsDown(t *testing.T) {
	f := behindFirewall(config.ModeBGP, "80")
	f.Running.Snapshot.Config.Listeners = f.Running.Snapshot.Config.Listeners[:1]
	var d Decider
	for now, i := time.Now(), 0; i < 10; i++ {
		d.Step(f, now.Add(time.Duration(i)*time.Second))
	}
	four, six := d.Addresses()[nodetest.Web4], d.Addresses()[nodetest.Web6]
	if !four.Open || four.Rank != RankDown || six.Rank != RankActive {
		t.Errorf("IPv4 has %+v, and IPv6 %+v", four, six)
	}
}
