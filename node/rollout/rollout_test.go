//test:norace
package rollout

import (
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

type change = func(*config.Config)

func wrongASN(c *config.Config)      { c.Neighbors[0].ASN = 65001 }
func rightASN(c *config.Config)      { c.Neighbors[0].ASN = 65000 }
func wrongPassword(c *config.Config) { c.Neighbors[0].Password = "new" }
func otherRouter(c *config.Config)   { c.Neighbors[0].Address = tor2 }
func holdTime(c *config.Config)      { c.Neighbors[0].HoldTime += time.Minute }
func passive(c *config.Config)       { c.Neighbors[0].Passive = true }
func arpMode(c *config.Config)       { c.VIPs[0].Mode = config.ModeARP }
func bgpMode(c *config.Config)       { c.VIPs[0].Mode = config.ModeBGP }
func noNeighbors(c *config.Config)   { c.Neighbors = nil }

func rename(c *config.Config) { c.Neighbors[0].Name, c.VIPs[0].Neighbors = "leaf", []string{"leaf"} }

func secondNeighbor(c *config.Config) {
	c.Neighbors = append(c.Neighbors, config.Neighbor{Name: "tor2", Address: tor2, ASN: 65000, LocalASN: 65010})
}

func neighborOn(nodes ...string) change {
	return func(c *config.Config) { c.Neighbors[0].Nodes = nodes }
}

func vipOn(nodes ...string) change { return func(c *config.Config) { c.VIPs[0].Nodes = nodes } }

func arpOn(name string) change {
	return func(c *config.Config) { c.VIPs[0].Mode, c.VIPs[0].ARP = config.ModeARP, &config.ARP{Interface: name} }
}

func both(a, b change) change { return func(c *config.Config) { a(c); b(c) } }

func applied(ch change) func(*cluster)         { return func(c *cluster) { c.apply(ch) } }
func connectIn(d time.Duration) func(*cluster) { return func(c *cluster) { c.connect = d } }

func secondRouter(c *cluster)  { c.routers[tor2] = router{asn: 65000, password: "right"} }
func routerGetsASN(c *cluster) { c.routers[tor] = router{asn: 65001, password: "right"} }

// expect checks which nodes serve the VIP, and what each node reports. An empty text stands for no failure.
func (c *cluster) expect(serving string, failures ...string) {
	c.t.Helper()
	if got := strings.Join(c.serving(), " "); got != serving {
		c.t.Errorf("the VIP is on %q, want %q", got, serving)
	}
	c.expectFailures(failures...)
}

func (c *cluster) expectFailures(failures ...string) {
	c.t.Helper()
	for i, n := range c.nodes {
		want, got := "", ""
		if len(failures) > 0 {
			want = failures[min(i, len(failures)-1)]
		}
		if n.outcome.Failure != nil && !n.down {
			got = n.outcome.Failure.Error()
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			c.t.Errorf("%s reports %q, want %q", n.name, got, want)
		}
	}
}

func TestAChangeOfTheNetworkSettings(t *testing.T) {
	const all, rest, onN1, onN2 = "n1 n2 n3", "n2 n3", "do not work on n1", "do not work on n2"
	for _, tt := range []struct {
		name     string
		nodes    string // default: all
		before   func(*cluster)
		change   change
		within   time.Duration // until all nodes have a result
		outage   time.Duration // at most
		serving  string
		failures []string // by node; the last one is also for the rest
	}{
		{name: "a new hold time", change: holdTime, within: 6 * time.Second, serving: all},
		{name: "a new name", change: rename, within: 6 * time.Second, serving: all},
		{name: "another router", before: secondRouter, change: otherRouter, within: 6 * time.Second, serving: all},
		{
			name: "seven nodes take three turns", nodes: "a b c d e f g", change: holdTime, within: 6 * time.Second,
			serving: "a b c d e f g",
		},
		{name: "a slow router", before: connectIn(4 * time.Second), change: holdTime, within: 18 * time.Second, serving: all},
		{name: "a router that waits a minute", before: connectIn(time.Minute), change: holdTime, within: 190 * time.Second, serving: all},
		{name: "a TTL", change: func(c *config.Config) { c.Neighbors[0].TTLSecurity = 1 }, within: time.Second / 2, serving: all},
		{name: "an attribute", change: func(c *config.Config) { c.Neighbors[0].ASPathPrepend = 1 }, within: pollInterval, serving: all},
		{name: "a new neighbor that is down", change: secondNeighbor, within: pollInterval, serving: all},
		{
			name: "the router was changed first", before: routerGetsASN, change: wrongASN, within: pollInterval,
			outage: time.Second, serving: all,
		},

		{name: "a wrong ASN", change: wrongASN, within: 2 * time.Second, serving: rest, failures: []string{"bad peer AS", onN1}},
		{
			name: "a wrong password", change: wrongPassword, within: 2 * time.Second, serving: rest,
			failures: []string{"new settings", onN1},
		},
		{name: "a wrong address", change: otherRouter, within: 21 * time.Second, serving: rest, failures: []string{"no answer", onN1}},
		{name: "both sides are passive", change: passive, within: 71 * time.Second, serving: rest, failures: []string{"connected", onN1}},
		{
			name: "a lone node stops being passive", nodes: "n1", change: passive, within: 6 * time.Second,
			outage: 5500 * time.Millisecond, serving: "n1", failures: []string{"has not connected"},
		},
		{
			name: "a lone node waits for its old session", nodes: "n1", before: connectIn(8 * time.Second), change: passive,
			within: 6 * time.Second, outage: 14 * time.Second, serving: "n1", failures: []string{"keeps"},
		},
		{
			name: "a new name and a wrong ASN", change: both(rename, wrongASN), within: 2 * time.Second, serving: rest,
			failures: []string{"AS", onN1},
		},
		{
			name:   "a router without the family",
			before: func(c *cluster) { c.routers[tor2] = router{asn: 65000, password: "right", noIPv4: true} },
			change: otherRouter, within: 6 * time.Second, serving: rest, failures: []string{"address family", onN1},
		},
		{
			name:   "a mistake in one of two neighbors",
			before: func(c *cluster) { c.routers[tor2] = router{asn: 65000}; c.apply(secondNeighbor) },
			change: wrongASN, within: 2 * time.Second, serving: all, failures: []string{"bad peer AS", onN1},
		},
		{
			name: "another new neighbor does not stand in for a renamed one",
			before: func(c *cluster) {
				c.routers[tor2] = router{asn: 65000}
				c.apply(func(c *config.Config) { c.VIPs[0].Neighbors = []string{"tor"} })
			},
			change: both(both(rename, wrongASN), secondNeighbor), within: 2 * time.Second, serving: rest,
			failures: []string{"bad peer AS", onN1},
		},
		{
			name: "two nodes", nodes: "n1 n2", change: wrongASN, within: 2 * time.Second, serving: "n2",
			failures: []string{"bad peer AS", onN1},
		},
		{
			name: "a lone node goes back", nodes: "n1", change: wrongASN, within: 2 * time.Second,
			outage: 1500 * time.Millisecond, serving: "n1",
			failures: []string{"keeps the previous settings of neighbor tor, since the new ones do not work: bad peer AS"},
		},
		{
			name: "a lone node goes back to the old name", nodes: "n1", change: both(rename, otherRouter), within: 6 * time.Second,
			outage: 5500 * time.Millisecond, serving: "n1", failures: []string{"no answer"},
		},
		{
			name: "a lone node saves its session", nodes: "n1", change: wrongPassword, within: 2 * time.Second,
			serving: "n1", failures: []string{"keeps"},
		},
		{
			name: "the first node is down", before: func(c *cluster) { c.nodes[0].down = true }, change: wrongASN, within: 2 * time.Second,
			serving: "n3", failures: []string{"", "bad peer AS", onN2},
		},
		{
			name: "the first node has no session", before: func(c *cluster) { c.nodes[0].unplugged = true }, change: wrongASN,
			within: 2 * time.Second, serving: "n3", failures: []string{"", "bad peer AS", onN2},
		},
		{
			name: "a drained node goes first", before: func(c *cluster) { c.nodes[1].drained = true }, change: wrongASN,
			within:  2 * time.Second,
			serving: "n1 n3", failures: []string{onN2, "bad peer AS", onN2},
		},
		{
			name: "the only carrier goes last", before: applied(vipOn("n1")), change: wrongASN, within: 2 * time.Second,
			serving: "n1", failures: []string{onN2, "bad peer AS", onN2},
		},
		{
			name: "a canary", before: func(c *cluster) { c.nodes[2].canary = true }, change: wrongASN, within: 2 * time.Second,
			serving: "n1 n2", failures: []string{"", "", "bad peer AS"},
		},
		{
			name: "the old release goes first", before: func(c *cluster) { c.nodes[0].oldRelease = true }, change: otherRouter,
			within: 6 * time.Second, serving: rest, failures: []string{"", onN1},
		},

		{name: "the last neighbor is removed", change: noNeighbors, within: pollInterval, outage: time.Hour},
		{name: "the VIP is removed", change: func(c *config.Config) { c.VIPs = nil }, within: pollInterval, outage: time.Hour},
		{name: "a neighbor drops a node", change: neighborOn("n1", "n2"), within: time.Second / 2, serving: "n1 n2"},
		{name: "a neighbor selects nobody", change: neighborOn("lb1"), within: pollInterval, serving: all, failures: []string{nobody}},
		{
			name: "a new name selects nobody", change: both(rename, neighborOn("lb1")), within: 6 * time.Second, serving: all,
			failures: []string{"no other node serves 198.51.100.1"},
		},
		{
			name: "the working neighbor of two is removed", before: applied(secondNeighbor), within: 6 * time.Second, serving: all,
			change: func(c *config.Config) { c.Neighbors = c.Neighbors[1:] }, failures: []string{"no answer"},
		},
		{
			name: "the broken neighbor of two is removed", before: applied(secondNeighbor), within: pollInterval, serving: all,
			change: func(c *config.Config) { c.Neighbors = c.Neighbors[:1] },
		},

		{name: "a VIP moves", before: applied(vipOn("n1")), change: vipOn("n3"), within: time.Second / 2, serving: "n3"},
		{name: "a VIP selects nobody", change: vipOn("lb1"), within: pollInterval, serving: all, failures: []string{nobody}},
		{
			name: "a VIP selects a node that is down", before: func(c *cluster) { c.nodes[2].down = true }, change: vipOn("n3"),
			within: 6 * time.Second, serving: "n1 n2", failures: []string{"no other node", "no other node", ""},
		},
		{name: "a VIP moves while sessions restart", change: both(vipOn("n2", "n3"), holdTime), within: 6 * time.Second, serving: rest},
		{
			name: "a VIP selects a neighbor that is down", before: applied(secondNeighbor), within: 6 * time.Second, serving: all,
			change: func(c *config.Config) { c.VIPs[0].Neighbors = []string{"tor2"} }, failures: []string{"VIP web: no answer"},
		},
		{name: "to ARP mode", change: both(arpMode, noNeighbors), within: pollInterval, serving: all},
		{name: "to BGP mode", before: applied(arpMode), change: bgpMode, within: pollInterval, serving: all},
		{
			name: "to ARP mode on a missing interface", change: both(arpOn("eth9"), noNeighbors), within: pollInterval, serving: all,
			failures: []string{"no interface eth9"},
		},
		{
			name: "to BGP mode without a session", before: applied(both(arpMode, func(c *config.Config) { c.Neighbors = nil })),
			change: both(bgpMode, secondNeighbor), within: 6 * time.Second, serving: all, failures: []string{"no answer"},
		},
		{
			name: "a missing interface", before: applied(arpMode), change: arpOn("eth9"), within: pollInterval, serving: all,
			failures: []string{"eth9"},
		},
		{
			name: "a foreign subnet", before: applied(arpMode), change: arpOn("eth1"), within: pollInterval, serving: all,
			failures: []string{"subnet"},
		},
		{name: "the same interface by name", before: applied(arpMode), change: arpOn("eth0"), within: pollInterval, serving: all},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.nodes == "" {
				tt.nodes = all
			}
			c := newCluster(t, strings.Fields(tt.nodes)...)
			if tt.before != nil {
				tt.before(c)
				c.run(time.Minute)
			}
			original := c.config
			c.outage = 0
			c.apply(tt.change)
			if took := c.wait(); took > tt.within {
				t.Errorf("the result took %v, want at most %v", took, tt.within)
			}
			c.expectFailures(tt.failures...)
			c.run(time.Minute)
			c.expect(tt.serving, tt.failures...)
			if c.outage > tt.outage {
				t.Errorf("the VIP was lost for %v, want at most %v", c.outage, tt.outage)
			}
			for _, n := range c.nodes {
				if tt.failures == nil && !n.machine.Empty() {
					t.Errorf("%s still keeps %+v", n.name, n.machine.State)
				}
			}
			if tt.failures != nil {
				c.apply(func(c *config.Config) { *c = original })
				if took := c.wait(); took > pollInterval {
					t.Errorf("the rollback took %v", took)
				}
				c.expectFailures()
			}
		})
	}
}

func TestAfterAFailure(t *testing.T) {
	const all, rest = "n1 n2 n3", "n2 n3"
	held := []string{"the new settings of neighbor", "do not work on n1"}
	for _, tt := range []struct {
		name     string
		nodes    string
		change   change
		then     func(*cluster)
		outage   time.Duration
		serving  string
		failures []string
	}{
		{name: "the router gets the ASN", nodes: all, change: wrongASN, then: routerGetsASN, outage: time.Second / 2, serving: all},
		{
			name: "the router of a lone node gets it", nodes: "n1", change: wrongASN, then: routerGetsASN,
			outage: time.Second / 2, serving: "n1",
		},
		{name: "the new router starts", nodes: all, change: otherRouter, then: secondRouter, serving: all},
		{
			name: "the router gets the password", nodes: all, change: wrongPassword, serving: all,
			then: func(c *cluster) { c.routers[tor] = router{asn: 65000, password: "new"} },
		},
		{
			name: "a slow router resets all sessions", nodes: all, change: passive, outage: 4 * time.Second, serving: rest, failures: held,
			then: func(c *cluster) { c.connect = 4 * time.Second; c.reset() },
		},
		{name: "a correction", nodes: all, change: both(wrongASN, holdTime), then: applied(rightASN), serving: all},
		{name: "a second mistake", nodes: all, change: wrongASN, then: applied(otherRouter), serving: rest, failures: held},
		{name: "another change", nodes: all, change: wrongASN, then: applied(secondNeighbor), serving: rest, failures: held},
		{
			name: "a held node restarts", nodes: all, change: wrongASN, then: func(c *cluster) { c.restart(c.nodes[1], false) },
			serving: rest, failures: held,
		},
		{
			name: "the only held node is upgraded", nodes: "n1 n2", change: both(rename, wrongASN), serving: "n2", failures: held,
			then: func(c *cluster) { c.restart(c.nodes[1], true) },
		},
		{
			name: "the first node restarts", nodes: all, change: wrongASN, then: func(c *cluster) { c.restart(c.nodes[0], false) },
			serving: rest, failures: held,
		},
		{
			name: "a node that keeps a VIP restarts", nodes: "n1", change: vipOn("lb1"),
			then:    func(c *cluster) { c.restart(c.nodes[0], true) },
			serving: "n1", failures: []string{nobody},
		},
		{
			name: "the first node dies", nodes: "n1 n2", change: wrongASN, then: func(c *cluster) { c.nodes[0].down = true },
			serving: "n2", failures: []string{"", held[1]},
		},
		{
			name: "the held node dies", nodes: "n1 n2", change: wrongASN, then: func(c *cluster) { c.nodes[1].down = true },
			outage: time.Second / 2, serving: "n1", failures: []string{"keeps", ""},
		},
		{
			name: "the router reboots", nodes: all, change: wrongASN, outage: 20*time.Second + patience + time.Second, serving: rest,
			failures: []string{held[0], "keeps"}, then: func(c *cluster) {
				was := c.routers[tor]
				delete(c.routers, tor)
				c.run(20 * time.Second)
				c.routers[tor] = was
			},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCluster(t, strings.Fields(tt.nodes)...)
			c.apply(tt.change)
			c.run(2 * time.Minute)
			c.outage = 0
			tt.then(c)
			c.run(time.Minute)
			c.expect(tt.serving, tt.failures...)
			if c.outage > tt.outage {
				t.Errorf("the VIP was lost for %v, want at most %v", c.outage, tt.outage)
			}
		})
	}
}

func TestACorrectionDoesNotReportTheOldFailure(t *testing.T) {
	down := func(c *config.Config) { c.VIPs[0].Neighbors = []string{"tor2"} }
	for name, changes := range map[string][2]change{
		"an ASN":               {wrongASN, both(rightASN, holdTime)},
		"a neighbor's nodes":   {neighborOn("lb1"), neighborOn("n1", "n2")},
		"a VIP's nodes":        {vipOn("lb1"), vipOn("n1")},
		"a VIP's new neighbor": {both(secondNeighbor, down), func(c *config.Config) { c.Neighbors[1].Password = "right" }},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, "n1", "n2", "n3")
			secondRouter(c)
			c.apply(changes[0])
			c.run(patience)
			c.apply(changes[1])
			for end := c.now.Add(patience); c.now.Before(end) && !t.Failed(); {
				c.tick()
				c.expectFailures()
			}
		})
	}
}

func TestTheStateOfAnotherConfigurationIsIgnored(t *testing.T) {
	c := newCluster(t, "n1")
	c.apply(wrongASN)
	c.run(time.Minute)
	c.apply(otherRouter) // as if a release that does not update the state had run meanwhile
	c.restart(c.nodes[0], true)
	if n := c.nodes[0]; !n.machine.Empty() || n.live.Neighbors[0].Address != tor2 {
		t.Errorf("the node keeps %+v", n.machine.State)
	}
}

func TestACorrectChangeThatFollowsAnotherLosesNoTraffic(t *testing.T) {
	for pause := time.Duration(0); pause < 7*time.Second; pause += 3 * pollInterval {
		for _, nodes := range []string{"n1 n2", "n1 n2 n3"} {
			c := newCluster(t, strings.Fields(nodes)...)
			c.apply(holdTime)
			c.run(pause)
			c.apply(holdTime)
			c.wait()
			if c.expect(nodes); c.outage > 0 {
				t.Errorf("with %s and a pause of %v, the VIP was lost for %v", nodes, pause, c.outage)
			}
		}
	}
}
