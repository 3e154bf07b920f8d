package firewall

import (
	"encoding/binary"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"
)

// rules has what the firewall's rules say about the clients that they may admit. The rules are not evaluated: the probes do that.
type rules struct {
	tool    Tool
	sources map[netip.Addr]bool // an address of each network that may be admitted; true: for certain ports
	unclear []span              // the ports about which a stranger's probe says nothing
	tracks  bool                // a rule uses connection tracking
}

// span is a range of ports.
type span struct{ first, last uint16 }

var allPorts = span{0, math.MaxUint16}

// rule is what matters of one rule.
type rule struct {
	ports   []span
	sources []netip.Addr // only the first ones of a set
	bogons  bool         // it names the strangers' network, as lists of reserved addresses do
	inverts bool         // it matches the other sources
	decides bool         // it does more than to log or count
	denies  bool
	limits  bool // its rate or number of connections may be used up at the moment
	opaque  bool // it admits clients by something that a probe cannot imitate
}

func (r *rules) obscure(p Port) bool {
	return slices.ContainsFunc(r.unclear, func(s span) bool { return s.first <= p.Port() && p.Port() <= s.last })
}

func (r *rules) add(one rule) {
	switch opaque := one.opaque || one.bogons; {
	case !one.decides:
		return
	case opaque && len(one.ports) == 0:
		r.unclear = append(r.unclear, allPorts)
	case opaque || one.limits: // A limit for all ports, as against SYN floods, is so high that real clients pass during a check.
		r.unclear = append(r.unclear, one.ports...)
	}
	for _, a := range one.sources {
		if a.IsGlobalUnicast() && (!one.denies || one.inverts) {
			r.sources[a] = r.sources[a] || len(one.ports) > 0
		}
	}
}

func (one *rule) addSource(a netip.Addr, room int) {
	one.bogons = one.bogons || a == strangers4.Addr() || a == strangers6.Addr()
	if len(one.sources) < room {
		one.sources = append(one.sources, a)
	}
}

// extension notes a match or a target of iptables.
func (r *rules) extension(one *rule, name string) {
	switch name {
	case "conntrack", "state":
		r.tracks = true
	case "limit", "hashlimit", "connlimit", "quota":
		one.limits = true
	case "multiport":
		one.ports = append(one.ports, allPorts)
	case "set", "geoip", "iprange", "mac", "policy":
		one.opaque = true
	case "SYNPROXY", "NFQUEUE":
		one.opaque, one.decides = true, true
	case "REJECT":
		one.denies, one.decides = true, true
	}
}

// filtersInput reports whether a chain of another program is at a hook that the packets of clients pass.
func filtersInput(c *nftables.Chain) bool {
	const inetIngress = 5
	return c.Hooknum != nil && c.Type == nftables.ChainTypeFilter && !strings.HasPrefix(c.Table.Name, ownPrefix) &&
		(*c.Hooknum == unix.NF_INET_PRE_ROUTING || *c.Hooknum == unix.NF_INET_LOCAL_IN || *c.Hooknum == inetIngress)
}

// Present reports whether the machine has a firewall for incoming packets.
func Present() (bool, error) {
	legacy := &rules{sources: map[netip.Addr]bool{}}
	for _, t := range legacyTables() {
		if err := legacy.readLegacy(t); err != nil || legacy.tool >= Iptables { // Some rule or policy denies packets.
			return err == nil, err
		}
	}
	chains, err := (&nftables.Conn{}).ListChains()
	if err != nil {
		return false, fmt.Errorf("list the chains of nftables: %w", err)
	}
	return slices.ContainsFunc(chains, filtersInput), nil
}

func readRules() (*rules, error) {
	r := &rules{sources: map[netip.Addr]bool{}}
	for _, t := range legacyTables() {
		if err := r.readLegacy(t); err != nil {
			return nil, err
		}
	}
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.CloseLasting() }()
	chains, err := conn.ListChains()
	if err != nil {
		return nil, err
	}
	filtering := map[nftables.Table]bool{}
	for _, c := range chains {
		filtering[*c.Table] = filtering[*c.Table] || filtersInput(c)
	}
	for _, c := range chains {
		if !filtering[*c.Table] || c.Hooknum != nil && !filtersInput(c) {
			continue
		}
		all, err := conn.GetRules(c.Table, c)
		if err != nil {
			return nil, fmt.Errorf("chain %s of table %s: %w", c.Name, c.Table.Name, err)
		}
		switch {
		case c.Table.Name == "firewalld":
			r.tool = Firewalld
		case strings.HasPrefix(c.Name, "ufw") && len(all) > 0:
			r.tool = max(r.tool, UFW)
		case c.Name == "INPUT" && (len(all) > 0 || c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop):
			r.tool = max(r.tool, Iptables)
		}
		for _, one := range all {
			if err := r.readRule(conn, c.Table, one.Exprs); err != nil {
				return nil, fmt.Errorf("chain %s of table %s: %w", c.Name, c.Table.Name, err)
			}
		}
	}
	return r, nil
}

// A set of sources needs only a few samples, since its elements are treated alike. That does not hold for a map or a concatenation.
const fewSamples, manySamples = 4, 1024

func (r *rules) readRule(conn *nftables.Conn, table *nftables.Table, exprs []expr.Any) error {
	var one rule
	var loads []*expr.Payload // since the last comparison
	for _, e := range exprs {
		switch e := e.(type) {
		case *expr.Payload:
			loads = append(loads, e)
			const macSourceAt = 6
			one.opaque = one.opaque || e.Base == expr.PayloadBaseLLHeader && e.Offset == macSourceAt
		case *expr.Cmp:
			one.compare(loads, e.Register, e.Data, e.Data, e.Op != expr.CmpOpEq, manySamples)
			loads = nil
		case *expr.Range:
			one.compare(loads, e.Register, e.FromData, e.ToData, e.Op != expr.CmpOpEq, manySamples)
			loads = nil
		case *expr.Lookup:
			if err := one.lookUp(conn, table, loads, e); err != nil {
				return err
			}
			loads = nil
		case *expr.Verdict:
			one.decides, one.denies = true, e.Kind == expr.VerdictDrop
		case *expr.Reject:
			one.decides, one.denies = true, true
		case *expr.Limit, *expr.Connlimit, *expr.Quota:
			one.limits = true
		case *expr.Queue, *expr.SynProxy:
			one.opaque, one.decides = true, true
		case *expr.Ct:
			r.tracks = true
		case *expr.Target:
			r.extension(&one, e.Name)
		case *expr.Match:
			r.extension(&one, e.Name)
			switch info := e.Info.(type) {
			case *xt.Tcp:
				one.addPorts(span{info.DstPorts[0], info.DstPorts[1]})
			case *xt.Udp:
				one.addPorts(span{info.DstPorts[0], info.DstPorts[1]})
			}
		}
	}
	r.add(one)
	return nil
}

// addPorts takes the ports of iptables' match tcp or udp, which has all ports if it is only about flags.
func (one *rule) addPorts(s span) {
	if s != allPorts {
		one.ports = append(one.ports, s)
	}
}

func (one *rule) lookUp(conn *nftables.Conn, table *nftables.Table, loads []*expr.Payload, e *expr.Lookup) error {
	one.decides = one.decides || e.IsDestRegSet
	if len(loads) == 0 {
		return nil
	}
	set, err := conn.GetSetByName(table, e.SetName)
	if err != nil {
		return err
	}
	elements, err := conn.GetSetElements(set)
	room := fewSamples
	if set.IsMap || set.KeyType.Bytes != loads[0].Len {
		room = manySamples
	}
	room += len(one.sources)
	for _, element := range elements {
		if !element.IntervalEnd {
			one.compare(loads, e.SourceRegister, element.Key, element.Key, e.Invert, room)
		}
	}
	return err
}

// compare notes the source addresses and destination ports among the values with which loaded fields are compared.
func (one *rule) compare(loads []*expr.Payload, register uint32, from, to []byte, inverted bool, room int) {
	const portAt, source4At, source6At = 2, 12, 8
	for _, load := range loads {
		at := registerOffset(load.DestRegister) - registerOffset(register)
		if at < 0 || at+int(load.Len) > len(from) {
			continue
		}
		var address []byte // The load of a prefix can be shorter.
		switch network := load.Base == expr.PayloadBaseNetworkHeader; {
		case load.Base == expr.PayloadBaseTransportHeader && load.Offset == portAt && load.Len == 2:
			one.ports = append(one.ports, span{binary.BigEndian.Uint16(from[at:]), binary.BigEndian.Uint16(to[at:])})
		case network && load.Offset == source4At:
			address = make([]byte, 4)
		case network && load.Offset == source6At && load.Len > 1: // One byte is the TTL of IPv4.
			address = make([]byte, 16)
		}
		copy(address, from[at:at+int(load.Len)])
		if a, ok := netip.AddrFromSlice(address); ok {
			one.addSource(a, room)
			one.inverts = one.inverts || inverted
		}
	}
}

// registerOffset returns a register's position in bytes. The same memory has registers of 16 and of 4 bytes.
func registerOffset(number uint32) int {
	if number >= unix.NFT_REG32_00 {
		return 4 * int(number-unix.NFT_REG32_00)
	}
	return 16 * (int(number) - unix.NFT_REG_1)
}
