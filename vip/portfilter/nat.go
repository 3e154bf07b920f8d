package portfilter

import (
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Docker, Podman and kube-proxy publish a port by destination NAT for all local addresses. The kernel then forwards the packets,
// so they never reach the input hook. Two NAT chains of the table therefore run before theirs. The kernel calls NAT chains only for
// the first packet of a tracked connection, so replies pass, and a machine without connection tracking runs none of these rules.

// natMode says what the NAT chains of the table do.
type natMode int

const (
	// natNone leaves the chains out. It is for a kernel that lacks them.
	natNone natMode = iota
	// natRefuse refuses the closed ports. They stay closed even when another program adds its first NAT rule.
	natRefuse
	// natPin translates each VIP to itself. A connection is translated only once, so its packets reach the input hook, and listeners
	// keep their clients too. Such a rule turns connection tracking on, so it is only for machines that already use NAT.
	natPin
)

// beforeOtherNAT is a priority after connection tracking (-200), and before kube-proxy (-110) and iptables (-100).
const beforeOtherNAT = -190

func addNATRules(c *nftables.Conn, t *nftables.Table, all []*family, closed *nftables.Chain, mode natMode) {
	hook := func(name string, at *nftables.ChainHook) *nftables.Chain {
		priority := nftables.ChainPriorityRef(beforeOtherNAT)
		return c.AddChain(&nftables.Chain{Table: t, Name: name, Type: nftables.ChainTypeNAT, Hooknum: at, Priority: priority})
	}
	prerouting, output := hook("nat_prerouting", nftables.ChainHookPrerouting), hook("nat_output", nftables.ChainHookOutput)
	if mode == natRefuse {
		addRule(c, prerouting, meta(expr.MetaKeyL4PROTO, expr.CmpOpEq, unix.IPPROTO_TCP), opensNothing(), accept)
	}
	for _, f := range all {
		is, destination := meta(expr.MetaKeyNFPROTO, expr.CmpOpEq, f.number), header(expr.PayloadBaseNetworkHeader, f.destination, f.size)
		if mode == natRefuse {
			addRule(c, prerouting, is, in(f.ports, destination, protocol, destinationPort), accept)
			addRule(c, prerouting, is, in(f.vips, destination), goTo(closed))
			continue
		}
		pin := append(key(destination), &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.number), RegAddrMin: first})
		addRule(c, prerouting, is, in(f.vips, destination), pin)
		// The machine's own connections, such as the self-check, must reach the listeners. The other ports are not closed to them.
		addRule(c, output, is, in(f.ports, destination, protocol, destinationPort), pin)
		addRule(c, output, is, in(f.allPorts, destination, protocol), pin)
	}
}

// hasNATChains reports whether another program has a chain for destination NAT in nftables, which includes iptables-nft.
func hasNATChains() (bool, error) {
	chains, err := (&nftables.Conn{}).ListChains()
	return slices.ContainsFunc(chains, func(c *nftables.Chain) bool {
		return c.Type == nftables.ChainTypeNAT && !strings.HasPrefix(c.Table.Name, tablePrefix) &&
			(*c.Hooknum == *nftables.ChainHookPrerouting || *c.Hooknum == *nftables.ChainHookOutput)
	}), err
}

// hasLegacyNAT reports whether iptables-legacy may have a NAT table. The kernel sends no notifications about it.
func hasLegacyNAT() bool {
	return slices.ContainsFunc([]string{"ip_tables_names", "ip6_tables_names"}, func(file string) bool {
		names, err := os.ReadFile("/proc/thread-self/net/" + file) // The file is missing unless iptables-legacy was used.
		if errors.Is(err, os.ErrPermission) {
			// Only root may read it. Each NAT rule turns connection tracking on, and once that is on, natPin costs little.
			return tracksConnections()
		}
		return slices.Contains(strings.Fields(string(names)), "nat")
	})
}

func tracksConnections() bool {
	count, err := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_count")
	return err == nil && strings.TrimSpace(string(count)) != "0"
}
