package plan

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"math/bits"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/bgp/discover"
	"github.com/pharos-lb/pharos/bgp/relay"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// VIPAddresses lists every address that belongs on the loopback interface.
func VIPAddresses(c config.Config) []netip.Addr {
	var out []netip.Addr
	for _, v := range c.VIPs {
		out = append(out, v.Addresses...)
	}
	return out
}

// BGPState returns the state for the BGP speaker of the node self. It announces the VIPs for
// which open returns true. The passwords in c must be in clear text. Neighbors that get equal
// routes share their list.
func BGPState(c config.Config, self nodefile.Config, open func(vip string) bool) (bgp.State, error) {
	state := bgp.State{RouterID: routerID(self), Addresses: self.Addresses}
	var routes []bgp.Route     // This collects the routes of the current neighbor.
	var distinct [][]bgp.Route // This has the distinct route lists of earlier neighbors, so that equal lists are shared.
	for n := range c.NeighborsOf(self.Name) {
		if n.LocalASN == 0 {
			continue // RouteTo has the reason.
		}
		role, err := relay.ParseRole(string(n.LocalRole))
		if err != nil {
			return bgp.State{}, fmt.Errorf("neighbor %s: %w", n.Name, err)
		}
		bn := bgp.Neighbor{
			Name: n.Name, Address: n.Address, Port: n.Port, ASN: n.ASN, LocalASN: n.LocalASN,
			HoldTime: n.HoldTime, ConnectRetry: n.ConnectRetry,
			Password: relay.Password(n.Password), TTLSecurity: n.TTLSecurity, Multihop: n.Multihop,
			Passive: n.Passive, Source: n.SourceOf(self.Name), LocalRole: role, BFD: bfdConfig(n),
			Discover: discover.Target{Interface: n.Interface, Gateway: gatewayFamilies[n.Gateway]},
		}
		if n.ASN == config.ExternalASN {
			bn.ASN = 0
		}
		routes = routes[:0]
		for _, v := range c.VIPs {
			if v.Mode != config.ModeBGP || !open(v.Name) {
				continue
			}
			for _, a := range v.Addresses {
				route, refused, err := RouteTo(n, v, self, a)
				if err != nil {
					return bgp.State{}, fmt.Errorf("neighbor %s, vip %s: %w", n.Name, v.Name, err)
				}
				if refused == nil {
					routes = append(routes, route)
				}
			}
		}
		if len(routes) > 0 {
			at := slices.IndexFunc(distinct, func(l []bgp.Route) bool { return slices.EqualFunc(l, routes, bgp.Route.Equal) })
			if at < 0 {
				at, distinct = len(distinct), append(distinct, slices.Clone(routes))
			}
			bn.Routes = distinct[at]
		}
		state.Neighbors = append(state.Neighbors, bn)
	}
	return state, nil
}

var gatewayFamilies = map[config.Family]discover.Family{"ipv4": discover.IPv4, "ipv6": discover.IPv6}

func bfdConfig(n config.Neighbor) *bfd.Config {
	if n.BFD == nil {
		return nil
	}
	return &bfd.Config{Interval: n.BFD.Interval, Multiplier: n.BFD.Multiplier}
}

// RouteTo returns the route by which this node announces an address of a VIP to a neighbor
// that lists the node, or the reason why it never does. Attributes that the VIP sets override
// those of the neighbor. Communities of both are combined.
func RouteTo(n config.Neighbor, v config.VIP, self nodefile.Config, a netip.Addr) (bgp.Route, *announce.Reason, error) {
	if !v.SelectsNode(self.Name) {
		return bgp.Route{}, &announce.Reason{Code: announce.ReasonNotSelected, Message: announce.NotSelectedMessage}, nil
	}
	if !v.SelectsNeighbor(n.Name) {
		return bgp.Route{}, &announce.Reason{Code: announce.ReasonNeighborNotSelected, Message: "the VIP's list of neighbors does not include this one"}, nil
	}
	if n.LocalASN == 0 {
		return bgp.Route{}, &announce.Reason{Code: announce.ReasonInvalid, Message: config.NoLocalASN}, nil
	}
	hop, ok := nextHop(n, self, a)
	if !ok {
		return bgp.Route{}, &announce.Reason{Code: announce.ReasonNoNextHop, Message: fmt.Sprintf("this node has no address of the same family as %s to use as next hop", a)}, nil
	}
	communities, err := parseCommunities(n.Communities, v.Communities)
	if err != nil {
		return bgp.Route{}, nil, err
	}
	large, err := parseLargeCommunities(n.LargeCommunities, v.LargeCommunities)
	if err != nil {
		return bgp.Route{}, nil, err
	}
	r := bgp.Route{
		Prefix: PrefixOf(a), NextHop: hop,
		Communities: communities, LargeCommunities: large, MED: cmp.Or(v.MED, n.MED),
	}
	if n.ASN == n.LocalASN {
		r.LocalPref = cmp.Or(v.LocalPreference, n.LocalPreference)
	} else {
		r.Prepend = *cmp.Or(v.ASPathPrepend, &n.ASPathPrepend)
	}
	return r, nil, nil
}

// nextHops returns the number of routes that this node would announce for a VIP if its gate
// were open.
func nextHops(c config.Config, self nodefile.Config, v config.VIP) int {
	count := 0
	for n := range c.NeighborsOf(self.Name) {
		for _, a := range v.Addresses {
			if _, refused, err := RouteTo(n, v, self, a); refused == nil && err == nil {
				count++
			}
		}
	}
	return count
}

// nextHop returns the address of this node to which a neighbor should send a VIP's packets.
// It is one of the neighbor's next_hops for this node, or else one of the node's own
// addresses, and always of the VIP's address family. If there are several, nextHop takes the
// one that is probably on the neighbor's subnet: it has the longest common prefix with the
// neighbor's address. For a discovered router, only the speaker knows the node's address on the
// link, so the result is unspecified.
func nextHop(n config.Neighbor, self nodefile.Config, vip netip.Addr) (netip.Addr, bool) {
	candidates := self.Addresses
	if o, ok := n.NextHops[self.Name]; ok {
		candidates = o
	} else if n.Unnumbered() || n.Gateway != "" && n.OverIPv4() == vip.Is4() {
		return netip.IPv6Unspecified(), true
	}
	best, common := netip.Addr{}, -1
	for _, a := range candidates {
		if a.Is4() != vip.Is4() {
			continue
		}
		same := 0
		if a.BitLen() == n.Address.BitLen() {
			same = commonBits(a, n.Address)
		}
		if same > common {
			best, common = a, same
		}
	}
	return best, best.IsValid()
}

// commonBits returns the length of the longest common prefix of two addresses of one family.
func commonBits(a, b netip.Addr) int {
	x, y := a.As16(), b.As16()
	for i := range x {
		if differ := x[i] ^ y[i]; differ != 0 {
			return 8*i + bits.LeadingZeros8(differ) - (128 - a.BitLen())
		}
	}
	return a.BitLen()
}

// routerID returns the node's first IPv4 address. If the node has none, routerID makes a
// stable number from its name: a router ID need not be an address of the node, but must
// differ from those of its neighbors (RFC 6286 2.1).
func routerID(self nodefile.Config) netip.Addr {
	for _, a := range self.Addresses {
		if a.Is4() {
			return a
		}
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(self.Name))
	var b [4]byte
	binary.BigEndian.PutUint32(b[:], h.Sum32()|1)
	if b[0] == 0 || b[0] == 127 || b[0] >= 224 { // Routers that follow RFC 4271 section 6.2 want a unicast address.
		b[0] = 1 + b[0]%126
	}
	return netip.AddrFrom4(b)
}

// parseCommunities joins lists of communities in order, without duplicates.
func parseCommunities(lists ...[]string) ([]uint32, error) {
	var out []uint32
	for _, s := range slices.Concat(lists...) {
		c, ok := formats.ParseCommunity(s)
		if !ok {
			return nil, fmt.Errorf("%q is not a BGP community", s)
		}
		if !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	return out, nil
}

// parseLargeCommunities joins lists of large communities in order, without duplicates.
func parseLargeCommunities(lists ...[]string) ([]bgp.LargeCommunity, error) {
	var out []bgp.LargeCommunity
	for _, s := range slices.Concat(lists...) {
		parts, ok := formats.ParseLargeCommunity(s)
		if !ok {
			return nil, fmt.Errorf("%q is not a large BGP community", s)
		}
		if c := (bgp.LargeCommunity{ASN: parts[0], Function: parts[1], Value: parts[2]}); !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	return out, nil
}

// PrefixOf returns the prefix that holds only this address.
func PrefixOf(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// OpenBGPState does the same as BGPState for a configuration whose passwords are sealed.
func OpenBGPState(c config.Config, s Secrets, self nodefile.Config, open func(vip string) bool) (bgp.State, error) {
	opened, err := c.MapPasswords(s.OpenSecret)
	if err != nil {
		return bgp.State{}, fmt.Errorf("decrypt the passwords: %w", err)
	}
	return BGPState(opened, self, open)
}
