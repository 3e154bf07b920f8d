package firewall

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
)

// rules has what the firewall's rules say about the clients that they may admit. The rules are not evaluated: the probes do that.
type rules struct {
	tool    Tool
	sources map[network][]span // the networks that may be admitted, each with the ports that the same rules name
	unclear []span             // the ports about which a stranger's probe says nothing
	tracks  bool               // a rule uses connection tracking
	stops   bool               // a rule or a policy may stop packets
	hidden  bool               // only tables of iptables-legacy that cannot be listed can have stopped a probe
}

// span is a range of ports.
type span struct{ first, last uint16 }

var allPorts = span{0, math.MaxUint16}

func covers(spans []span, p Port) bool {
	return slices.ContainsFunc(spans, func(s span) bool { return s.first <= p.Port() && p.Port() <= s.last })
}

// rule is what matters of one rule.
type rule struct {
	ports   []span
	sources []network // only the first ones of a set
	inverts bool      // it matches the other sources
	verdict verdict
	target  string // the chain to which it jumps or goes
	limits  bool   // its rate or number of connections may be used up at the moment
	opaque  bool   // it selects clients by something that a probe cannot imitate
}

// verdict is what a rule does with a packet.
type verdict int

const (
	continues verdict = iota // it only logs or counts
	denies
	returns
	jumps
	admits   // it may do so, as a goto or a queue may
	branches // it has a verdict map, which may lead to any chain
)

// table has the rules of the chains of a table, without those at the hooks that clients do not pass.
type table struct {
	chains map[string][]rule
	hooked []string
}

// reach returns the rules of some chains, and of all chains that these lead to.
func (t table) reach(from ...string) (all []rule) {
	seen := map[string]bool{}
	for from = slices.Clone(from); len(from) > 0; from = from[1:] {
		if seen[from[0]] {
			continue
		}
		seen[from[0]] = true
		for _, one := range t.chains[from[0]] {
			all = append(all, one)
			if one.target != "" {
				from = append(from, one.target)
			}
		}
	}
	return all
}

// addTable adds the rules that the packets of clients can meet, and so not those that Docker has for forwarding.
func (r *rules) addTable(t table) {
	all := t.reach(t.hooked...)
	if slices.ContainsFunc(all, func(one rule) bool { return one.verdict == branches }) {
		all = t.reach(slices.Collect(maps.Keys(t.chains))...)
	}
	mayAdmit := map[string]bool{}
	for _, one := range all {
		r.stops = r.stops || one.verdict == denies || one.verdict == branches || one.verdict == admits && one.opaque
		if one.verdict == jumps {
			if _, known := mayAdmit[one.target]; !known {
				mayAdmit[one.target] = slices.ContainsFunc(t.reach(one.target), func(in rule) bool { return in.verdict >= admits })
			}
			if !mayAdmit[one.target] { // such as a chain that logs and drops
				one.verdict = denies
			}
		}
		r.add(one)
	}
}

func (r *rules) add(one rule) {
	// A rule that denies what it matches admits nobody. One that denies everything else is an allow list.
	favors := one.verdict != denies || one.inverts
	switch opaque := one.opaque && favors; {
	case one.verdict == continues:
		return
	case opaque && len(one.ports) == 0:
		r.unclear = append(r.unclear, allPorts)
	case opaque || one.limits: // A limit for all ports, as against SYN floods, is so high that real clients pass during a check.
		r.unclear = append(r.unclear, one.ports...)
	}
	for _, n := range one.sources {
		if favors && n.first.IsGlobalUnicast() {
			r.sources[n] = append(r.sources[n], one.ports...)
		}
	}
}

// extension notes a match or a target of iptables, with its data.
func (r *rules) extension(one *rule, name string, data []byte) {
	// selects notes a match that is negated if a bit of its flags is set.
	selects := func(flagsAt int, negated byte) {
		one.opaque = true
		one.inverts = one.inverts || len(data) <= flagsAt || data[flagsAt]&negated != 0
	}
	switch name {
	case "conntrack", "state":
		r.tracks = true
	case "limit", "hashlimit", "connlimit", "quota":
		one.limits = true
	case "multiport":
		one.ports = append(one.ports, multiport(data)...)
	case "set": // struct xt_set_info
		selects(3, 0x01)
	case "geoip": // struct xt_geoip_match_info
		selects(0, 0x04)
	case "iprange": // struct xt_iprange_mtinfo
		selects(64, 0x30)
	case "mac": // struct xt_mac_info
		selects(8, 0x01)
	case "policy": // "--pol none" is a negation too.
		one.opaque, one.inverts = true, true
	case "SYNPROXY", "NFQUEUE":
		one.opaque, one.verdict = true, admits
	case "REJECT":
		one.verdict = denies
	}
}

// multiport returns the destination ports that a struct xt_multiport_v1 may match.
func multiport(data []byte) (all []span) {
	const destination, portsAt, rangesAt, negatedAt = 1, 2, 32, 47
	if len(data) <= negatedAt || data[0] != destination || data[negatedAt] != 0 {
		return []span{allPorts}
	}
	port := func(i int) uint16 { return binary.NativeEndian.Uint16(data[portsAt+2*i:]) }
	for i := 0; i < min(int(data[1]), negatedAt-rangesAt); i++ {
		first := port(i)
		if data[rangesAt+i] != 0 {
			i++
		}
		all = append(all, span{first, port(i)})
	}
	return all
}

// addPorts takes the ports of iptables' match tcp or udp, which has all ports if it is only about flags.
func (one *rule) addPorts(s span) {
	if s != allPorts {
		one.ports = append(one.ports, s)
	}
}
