// Package firewall finds out whether the machine's firewall lets clients reach the ports of VIPs.
//
// Firewalls accept whatever arrives on lo, and often all that the other nodes send. So a probe is a packet that the kernel receives
// as if from a real interface (inject.go). A temporary nftables table notes whether it passes, and drops it before any socket sees
// it (witness.go). A firewall may admit only some clients on purpose. So a port counts as refused only if it is also closed to the
// sources that the rules name (rules.go, legacy.go), and no real client gets through meanwhile. In doubt, a port is not refused.
// A rule that admits a network to the whole machine may or may not mean clients, so the result names such networks.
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
	// Except names the networks that reach the port, because they may reach the whole machine. It is empty if the port is closed.
	Except string
	// Used means that a real client has got through, so the networks in Except may be all that the port is meant for.
	Used bool
}

// Closed reports whether no client reaches the port.
func (r Refusal) Closed() bool { return r.Except == "" }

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
	// mostProbes limits the pairs of probes from the sources that the rules name. If more are needed, no port counts as refused.
	mostProbes = 50_000
	// discard is the port of control probes (RFC 863).
	discard = 9
)

// Strangers have addresses for benchmarks (RFC 2544, RFC 5180), which no real client has.
var strangers4, strangers6 = netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("2001:2::/48")

// Block lists often have the strangers' addresses, since these are reserved. Those of AS112 (RFC 7534) are public, and no clients either.
var public4, public6 = netip.MustParsePrefix("192.175.48.0/24"), netip.MustParsePrefix("2620:4f:8000::/48")

// Check returns the refused ports. It takes a second or two if a port seems to be refused.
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
	c := check{
		Question: q, witness: w, injector: in,
		doubted: maps.Clone(q.Ports), except: map[Port][]network{}, routed: map[route]bool{},
	}
	return c.run(ctx)
}

// check is one run of Check.
type check struct {
	Question
	witness  *witness
	injector *injector
	doubted  map[Port][]link.Interface // the ports that are not known to be open
	except   map[Port][]network        // the networks that pass a port, and may reach the whole machine
	used     map[Port]bool             // the ports that real clients have passed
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
	control, hasControl bool
	// general is the network of the source, if a rule names it, but none does so for this port.
	general network
	// internal means that the source is another node or a neighbor, which firewalls admit without meaning clients.
	internal bool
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
	if rules.hidden { // The node's own filter also drops packets for a moment, which must not create a table.
		stopped, err := c.repeat(ctx)
		if err != nil {
			return nil, err
		}
		if err := rules.readHiddenLegacy(stopped); err != nil {
			return nil, fmt.Errorf("read the firewall's rules: %w", err)
		}
	}
	maps.DeleteFunc(c.doubted, func(p Port, _ []link.Interface) bool { return covers(rules.unclear, p) })
	if len(c.doubted) == 0 || len(c.doubted)*len(rules.sources) > mostProbes {
		return nil, nil
	}
	if err := c.witness.watchClients(rules.tracks); err != nil {
		return nil, fmt.Errorf("add the nftables rules that observe clients: %w", err)
	}
	if err := c.sendAs(rules.sources); err != nil {
		return nil, err
	}
	stopped, err := c.repeat(ctx)
	if err != nil {
		return nil, err
	}
	refused := map[Port]Refusal{}
	for p := range stopped {
		refused[p] = Refusal{Interfaces: names(c.doubted[p]), Tool: rules.tool, Except: nameNetworks(c.except[p]), Used: c.used[p]}
	}
	return refused, nil
}

// repeat probes as strangers several times, and returns the ports at which netfilter has stopped all of them.
func (c *check) repeat(ctx context.Context) (stopped map[Port]bool, err error) {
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
	maps.DeleteFunc(stopped, func(p Port, is bool) bool { return !is || len(c.doubted[p]) == 0 })
	return stopped, nil
}

// judge removes the ports that prove to be open from c.doubted. It returns those at which netfilter has stopped a
// probe. A probe can also be lost for other reasons, such as rp_filter, but then its control probe is lost too.
func (c *check) judge() (stopped map[Port]bool, err error) {
	seen, err := c.witness.read()
	if err != nil {
		return nil, fmt.Errorf("read the results of the probes: %w", err)
	}
	stopped = map[Port]bool{}
	clear(c.except)
	for i, p := range c.sent {
		switch id := uint32(i); {
		case p.control:
			stopped[p.port] = stopped[p.port] || seen.arrived[id]
		case !seen.passed[id]:
			stopped[p.port] = stopped[p.port] || seen.arrived[id]
		case p.general == network{} || p.hasControl && !seen.passed[id+1]:
			delete(c.doubted, p.port)
		case !p.internal:
			c.except[p.port] = append(c.except[p.port], p.general)
		}
	}
	// A client from such a network, as a monitor may be, does not show that the port is open to others.
	c.used = seen.clients
	maps.DeleteFunc(c.doubted, func(p Port, _ []link.Interface) bool { return c.used[p] && len(c.except[p]) == 0 })
	return stopped, nil
}

// sendAsStrangers probes from new addresses each time, since firewalls limit the rate of each source. A thorough round has
// control probes, and public addresses too.
func (c *check) sendAsStrangers(thorough bool) error {
	for p, entrances := range c.doubted {
		public := public6
		if p.Addr().Is4() {
			public = public4
		}
		for _, on := range entrances {
			networks := c.strangers(on, p.Addr().Is4())
			if thorough {
				networks = append(networks, public)
			}
			for _, from := range networks {
				if err := c.send(probe{port: p, hasControl: thorough}, on, randomIn(from)); err != nil {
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
func (c *check) sendAs(sources map[network][]span) error {
	for p, entrances := range c.doubted {
		for _, on := range entrances {
			for source, ports := range sources {
				if source.first.Is4() != p.Addr().Is4() {
					continue
				}
				one := probe{port: p}
				if !covers(ports, p) {
					inSubnet := func(subnet netip.Prefix) bool { return subnet.Contains(source.first) && !subnet.Contains(p.Addr()) }
					one.general, one.hasControl = source, true
					one.internal = c.IsNode(source.first) || slices.ContainsFunc(on.Addresses, inSubnet)
				}
				if err := c.send(one, on, source.first); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// send sends a probe, and its control probe if it asks for one and the interface has an address for that.
func (c *check) send(p probe, on link.Interface, from netip.Addr) error {
	one := func(p probe, to Port) error {
		c.sent = append(c.sent, p)
		if err := c.injector.receive(on, frame(on.MAC, from, to, c.witness.magic, uint32(len(c.sent)-1))); err != nil {
			return fmt.Errorf("send a probe on %s: %w", on.Name, err)
		}
		return nil
	}
	own := slices.IndexFunc(on.Addresses, func(a netip.Prefix) bool { return a.Addr().Is4() == from.Is4() && a.Addr().IsGlobalUnicast() })
	p.hasControl = p.hasControl && own >= 0
	if err := one(p, p.port); err != nil || !p.hasControl {
		return err
	}
	return one(probe{port: p.port, control: true}, Port{netip.AddrPortFrom(on.Addresses[own].Addr(), discard), p.port.UDP})
}

func randomIn(prefix netip.Prefix) netip.Addr {
	b := prefix.Masked().Addr().AsSlice()
	for bit := prefix.Bits(); bit < 8*len(b); bit++ {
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
