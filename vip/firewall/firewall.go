// Package firewall finds out whether the machine's firewall lets clients reach the ports of VIPs.
//
// Firewalls accept whatever arrives on lo, and often all that the other nodes send. So a probe is a packet that the kernel receives
// as if from a real interface (inject.go). A temporary nftables table notes whether it passes, and drops it before any socket sees
// it (witness.go). A firewall may admit only some clients on purpose. So a port counts as refused only if it is also closed to the
// sources that the rules name (rules.go, legacy.go), and no real client gets through meanwhile. In doubt, a port is not refused.
package firewall

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/pharos-lb/pharos/vip/link"
)

// Port is a port of a VIP.
type Port struct {
	netip.AddrPort
	UDP bool
}

// Refusal describes a port that the firewall rejects or drops.
type Refusal struct {
	Interfaces string // on which it does, separated by commas
	Tool       Tool
}

// Question says which ports to check.
type Question struct {
	// Ports has the interfaces on which the clients of each port arrive. It is enough if one of them admits clients.
	Ports map[Port][]link.Interface
	// IsNode reports whether an address belongs to a node of the cluster.
	IsNode func(netip.Addr) bool
}

const (
	// A refused port gets this many probes, with this time after each for a rate limit to refill, and for real clients to pass.
	attempts = 3
	pause    = 350 * time.Millisecond
	// mostProbes limits the probes from the sources that the rules name. If more are needed, no port counts as refused.
	mostProbes = 50_000
	// discard is the port of control probes (RFC 863).
	discard = 9
)

// Strangers have addresses for benchmarks (RFC 2544, RFC 5180), which no real client has.
var strangers4, strangers6 = netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("2001:2::/48")

// Check returns the refused ports. It takes a second if a port seems to be refused.
// It acts in the network namespace of the calling thread.
func Check(ctx context.Context, q Question) (map[Port]Refusal, error) {
	w, err := newWitness()
	if err != nil {
		return nil, fmt.Errorf("add the nftables table for probes: %w", err)
	}
	defer w.close()
	in, err := newInjector()
	if err != nil {
		return nil, fmt.Errorf("load the eBPF program that sends probes: %w", err)
	}
	defer in.close()
	c := check{Question: q, witness: w, injector: in, doubted: maps.Clone(q.Ports), routed: map[route]bool{}}
	return c.run(ctx)
}

// check is one run of Check.
type check struct {
	Question
	witness  *witness
	injector *injector
	doubted  map[Port][]link.Interface // the ports that nothing has passed yet
	routed   map[route]bool
	sent     []probe // A probe's index is its ID.
}

type route struct {
	index int
	ipv4  bool
}

type probe struct {
	port Port
	// A control probe goes from the same source to an unused port of the node's own address. Its ID follows that of its probe.
	control bool
	// trusted means that the firewall may admit the source to the whole machine without meaning clients.
	trusted bool
}

func (c *check) run(ctx context.Context) (map[Port]Refusal, error) {
	if err := c.sendAsStrangers(false); err != nil {
		return nil, err
	}
	if _, err := c.judge(); err != nil || len(c.doubted) == 0 {
		return nil, err
	}
	rules, err := readRules()
	if err != nil {
		return nil, fmt.Errorf("read the firewall's rules: %w", err)
	}
	maps.DeleteFunc(c.doubted, func(p Port, _ []link.Interface) bool { return rules.obscure(p) })
	if len(c.doubted) == 0 || len(c.doubted)*len(rules.sources) > mostProbes {
		return nil, nil
	}
	if err := c.witness.watchClients(rules.tracks); err != nil {
		return nil, fmt.Errorf("add the nftables rules that observe clients: %w", err)
	}
	if err := c.sendAs(rules.sources); err != nil {
		return nil, err
	}
	var stopped map[Port]bool
	for i := 0; i < attempts && len(c.doubted) > 0; i++ {
		if err := c.sendAsStrangers(true); err != nil {
			return nil, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if stopped, err = c.judge(); err != nil {
			return nil, err
		}
	}
	refused := map[Port]Refusal{}
	for p, entrances := range c.doubted {
		if stopped[p] {
			refused[p] = Refusal{Interfaces: names(entrances), Tool: rules.tool}
		}
	}
	return refused, nil
}

// judge removes the ports that a probe or a client has passed from c.doubted. It returns those at which netfilter has stopped a
// probe. A probe can also be lost for other reasons, such as rp_filter, but then its control probe is lost too.
func (c *check) judge() (stopped map[Port]bool, err error) {
	seen, err := c.witness.read()
	if err != nil {
		return nil, fmt.Errorf("read the results of the probes: %w", err)
	}
	stopped = map[Port]bool{}
	for i, p := range c.sent {
		switch id := uint32(i); {
		case p.control:
			stopped[p.port] = stopped[p.port] || seen.arrived[id]
		case seen.passed[id] && !(p.trusted && seen.passed[id+1]):
			delete(c.doubted, p.port)
		case seen.arrived[id]:
			stopped[p.port] = true
		}
	}
	maps.DeleteFunc(c.doubted, func(p Port, _ []link.Interface) bool { return seen.clients[p] })
	return stopped, nil
}

// sendAsStrangers probes from new addresses each time, since firewalls limit the rate of each source.
func (c *check) sendAsStrangers(control bool) error {
	for p, entrances := range c.doubted {
		for _, on := range entrances {
			for _, network := range c.strangers(on, p.Addr().Is4()) {
				if err := c.send(probe{port: p}, on, randomIn(network), control); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// strangers returns networks of clients that no rule names. An interface without a route to the world has clients in its subnets.
func (c *check) strangers(on link.Interface, ipv4 bool) []netip.Prefix {
	all := []netip.Prefix{strangers6}
	if ipv4 {
		all[0] = strangers4
	}
	routed, known := c.routed[route{on.Index, ipv4}]
	if !known {
		_, err := netlink.RouteGetWithOptions(all[0].Addr().AsSlice(), &netlink.RouteGetOptions{FIBMatch: true})
		routed = err == nil
		c.routed[route{on.Index, ipv4}] = routed
	}
	for _, subnet := range on.Addresses {
		if !routed && subnet.Addr().Is4() == ipv4 && subnet.Addr().IsGlobalUnicast() && !subnet.IsSingleIP() {
			all = append(all, subnet)
		}
	}
	return all
}

// sendAs probes from the sources that the rules name. Firewalls commonly open all ports to the other nodes, or to the node's subnet.
// That says nothing about clients, unless the VIP is in that subnet too.
func (c *check) sendAs(sources map[netip.Addr]bool) error {
	for p, entrances := range c.doubted {
		for _, on := range entrances {
			for source, forPorts := range sources {
				if source.Is4() != p.Addr().Is4() {
					continue
				}
				inSubnet := func(subnet netip.Prefix) bool { return subnet.Contains(source) && !subnet.Contains(p.Addr()) }
				trusted := !forPorts && (c.IsNode(source) || slices.ContainsFunc(on.Addresses, inSubnet))
				if err := c.send(probe{port: p, trusted: trusted}, on, source, trusted); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (c *check) send(p probe, on link.Interface, from netip.Addr, control bool) error {
	one := func(p probe, to Port) error {
		c.sent = append(c.sent, p)
		if err := c.injector.receive(on, frame(on.MAC, from, to, c.witness.magic, uint32(len(c.sent)-1))); err != nil {
			return fmt.Errorf("send a probe on %s: %w", on.Name, err)
		}
		return nil
	}
	own := slices.IndexFunc(on.Addresses, func(a netip.Prefix) bool { return a.Addr().Is4() == from.Is4() && a.Addr().IsGlobalUnicast() })
	if !control || own < 0 {
		return one(probe{port: p.port}, p.port)
	}
	if err := one(p, p.port); err != nil {
		return err
	}
	return one(probe{port: p.port, control: true}, Port{netip.AddrPortFrom(on.Addresses[own].Addr(), discard), p.port.UDP})
}

func randomIn(network netip.Prefix) netip.Addr {
	b := network.Masked().Addr().AsSlice()
	for bit := network.Bits(); bit < 8*len(b); bit++ {
		b[bit/8] |= byte(rand.N(2)) << (7 - bit%8)
	}
	a, _ := netip.AddrFromSlice(b)
	return a
}

func names(interfaces []link.Interface) string {
	all := make([]string, len(interfaces))
	for i := range interfaces {
		all[i] = interfaces[i].Name
	}
	return strings.Join(all, ", ")
}
