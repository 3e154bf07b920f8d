// Package nodeaddr keeps owners and Kubernetes Services away from the nodes themselves. A configuration does not say
// which addresses the nodes have, and these change, so the rule is no part of its validation: the API refuses a new
// document, and each node enforces the rule for what it runs. The package does no I/O.
package nodeaddr

import (
	"fmt"
	"hash/fnv"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config"
)

// Hash stands for an address of a node, or for a port at which Pharos listens there. Heartbeats have no room for the
// addresses themselves. A collision refuses an address that is no node's.
type Hash uint32

func hashOf(a netip.Addr, port uint16) Hash {
	h, bytes := fnv.New32a(), a.As16() // An IPv4 address and its mapped form have the same bytes.
	_, _ = h.Write(append(bytes[:], byte(port>>8), byte(port)))
	return Hash(h.Sum32())
}

// OfAddress returns the hash of an address.
func OfAddress(a netip.Addr) Hash { return hashOf(a, 0) }

// OfPort returns the hashes of a host:port at which Pharos listens, and of its address. A host that is no single
// address stands for all. Any other text has no hashes.
func OfPort(hostPort string) []Hash {
	host, text, _ := net.SplitHostPort(hostPort)
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return nil
	}
	if a, err := netip.ParseAddr(host); err == nil && !a.IsUnspecified() {
		return []Hash{hashOf(a, uint16(port)), OfAddress(a)}
	}
	return []Hash{hashOf(netip.IPv6Unspecified(), uint16(port))}
}

// Set has what leads to the nodes. It must not change once it is in use. A nil Set has nothing.
type Set struct {
	Hashes   map[Hash]bool
	Networks []netip.Prefix // all of their addresses are this node's, as is the case for a network on lo
}

// Add adds hashes.
func (s *Set) Add(hashes ...Hash) {
	if s.Hashes == nil {
		s.Hashes = map[Hash]bool{}
	}
	for _, h := range hashes {
		s.Hashes[h] = true
	}
}

// Rule decides for one configuration where the nodes may connect.
type Rule struct {
	set  *Set
	cfg  config.Config
	vips func() map[netip.Addr]bool
}

// For returns the rule for a configuration.
func (s *Set) For(c config.Config) Rule { return Rule{s, c, sync.OnceValue(c.VIPAddresses)} }

// The default range of node ports in Kubernetes. It is reserved for them, so a machine has no service of its own there.
const firstNodePort, lastNodePort = 30000, 32767

// Owner returns why the nodes must not connect to an address for an owner, or nil. A node's address must be granted as
// a single address, and the ports of Pharos itself cannot be granted.
func (r Rule) Owner(owner string, at netip.AddrPort) error {
	a := at.Addr().Unmap().WithZone("")
	node, err := r.classify(a, at.Port())
	if !node || err != nil {
		return err
	}
	single := netip.PrefixFrom(a, a.BitLen())
	if grant := r.cfg.Grant(owner); grant != nil && slices.Contains(grant.Networks, single) {
		return nil
	}
	return fmt.Errorf("%s is an address of a node, which a wider network does not include: "+
		"use another address, or ask the platform to grant %s", a, single)
}

// Service is like Owner for an endpoint of a Kubernetes Service. A node may also be a Kubernetes node, with node ports.
func (r Rule) Service(at netip.AddrPort) error {
	node, err := r.classify(at.Addr().Unmap().WithZone(""), at.Port())
	if !node || err != nil || firstNodePort <= at.Port() && at.Port() <= lastNodePort {
		return err
	}
	return fmt.Errorf("%s is on a node of Pharos, where a Service can use only the node ports %d to %d: correct the Service's endpoints",
		at, firstNodePort, lastNodePort)
}

// classify reports whether an address is a node's, and returns an error for a port of Pharos. Loopback addresses and
// VIPs do not count as a node's, since the validation of grants has rules for them.
func (r Rule) classify(a netip.Addr, port uint16) (node bool, _ error) {
	if r.set == nil || !a.IsValid() {
		return false, nil
	}
	has := r.set.Hashes
	node = a.IsUnspecified() || has[OfAddress(a)] || config.Covers(r.set.Networks, a)
	onAll := has[hashOf(netip.IPv6Unspecified(), port)] && (node || a.IsLoopback() || r.vips()[a])
	if port != 0 && (onAll || has[hashOf(a, port)]) {
		return true, fmt.Errorf("%s is the control, gossip or metrics port of a node, which no grant includes: use another address",
			netip.AddrPortFrom(a, port))
	}
	return node && !a.IsLoopback() && !r.vips()[a], nil
}
