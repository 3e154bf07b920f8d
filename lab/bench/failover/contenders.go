package failover

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Contender is one of the compared programs, which runs on the three nodes of a lab, with its
// settings.
type Contender struct {
	Name string
	// Segment means that its nodes share the VIP on one segment, where one of them answers
	// for it (topology l2). Otherwise a router distributes the flows over all nodes by BGP
	// (topology anycast).
	Segment bool
	// Ours means that it is Pharos, which must reach its goals.
	Ours bool
	// Beside are the names of the contenders that it is compared with.
	Beside []string
	// NotWorseThan are those in Beside that it must not be worse than. They have comparable
	// settings: a default is compared with a default, and a tuned setting with tuned ones.
	NotWorseThan []string

	bfd    time.Duration // interval of BFD on the nodes and the router, with a multiplier of 3; 0: no BFD
	lease  time.Duration // lease time of Pharos on a segment
	advert time.Duration // advertisement interval of keepalived
	names  bool          // no address is shared: a name has those of two servers (see roundRobin)
}

// These are the contenders that Pharos on a segment is compared with, the slowest first.
var keepaliveds = []string{"keepalived-1s", "keepalived-100ms", "keepalived-50ms"}

// These are the default interval of BFD, and the fast settings that the manual recommends.
const (
	defaultBFD = 50 * time.Millisecond
	fastBFD    = 15 * time.Millisecond
	fastLease  = 50 * time.Millisecond
)

// Contenders returns all contenders, in the order of their turns.
func Contenders() []Contender {
	return []Contender{
		{Name: "pharos-bgp", Ours: true, Beside: []string{"frr-bgp", "frr-bfd"}, bfd: defaultBFD},
		{Name: "pharos-bgp-15ms", Ours: true, Beside: []string{"frr-bfd-15ms"}, bfd: fastBFD},
		{Name: "frr-bgp"},
		{Name: "frr-bfd", bfd: defaultBFD},
		{Name: "frr-bfd-15ms", bfd: fastBFD},
		{Name: "pharos-arp", Segment: true, Ours: true, Beside: keepaliveds, NotWorseThan: keepaliveds[:1], lease: 250 * time.Millisecond},
		{Name: "pharos-arp-100ms", Segment: true, Ours: true, Beside: keepaliveds, NotWorseThan: keepaliveds, lease: 100 * time.Millisecond},
		{Name: "pharos-arp-50ms", Segment: true, Ours: true, Beside: []string{keepaliveds[2], "keepalived-10ms"}, NotWorseThan: keepaliveds[2:], lease: fastLease},
		{Name: keepaliveds[0], Segment: true, advert: time.Second},
		{Name: keepaliveds[1], Segment: true, advert: 100 * time.Millisecond},
		{Name: keepaliveds[2], Segment: true, advert: 50 * time.Millisecond},
		{Name: "keepalived-10ms", Segment: true, advert: 10 * time.Millisecond}, // the shortest interval of VRRP
		{Name: "dns-round-robin", names: true},
	}
}

// Fault is a fault of a node. Each turn injects it and reverts it.
type Fault string

// These are the faults.
const (
	Kill      Fault = "kill"      // SIGKILL of the contender's programs on the node; reverted by starting them
	Silence   Fault = "silence"   // all packets of the node are dropped
	Link      Fault = "link"      // the node's interface is set down
	Freeze    Fault = "freeze"    // SIGSTOP of all processes of the node
	Stop      Fault = "stop"      // a planned stop: a drain, or the end of the program that announces the VIP
	Partition Fault = "partition" // the nodes cannot reach this one, but clients and servers can
)

// Faults returns all faults, in the order of their turns.
func Faults() []Fault { return []Fault{Kill, Silence, Link, Freeze, Stop, Partition} }

// hits reports whether a contender gets a fault. A partition makes no sense if a router
// distributes the traffic, since the nodes then need not agree. Servers with a common name are
// killed or silenced: to their clients, the other faults look the same.
func (f Fault) hits(c Contender) bool {
	if c.names {
		return f == Kill || f == Silence
	}
	return f != Partition || c.Segment
}

// Names returns the names of all contenders and faults.
func Names() (contenders, faults []string) {
	for _, c := range Contenders() {
		contenders = append(contenders, c.Name)
	}
	for _, f := range Faults() {
		faults = append(faults, string(f))
	}
	return contenders, faults
}

// Select returns the contenders and faults with these names. Without names, it returns all.
// The error lists all valid names.
func Select(contenders, faults []string) ([]Contender, []Fault, error) {
	allContenders, allFaults := Names()
	for _, want := range []struct {
		what       string
		names, all []string
	}{{"contender", contenders, allContenders}, {"fault", faults, allFaults}} {
		for _, name := range want.names {
			if !slices.Contains(want.all, name) {
				return nil, nil, fmt.Errorf("unknown %s %q: it must be one of %s", want.what, name, strings.Join(want.all, ", "))
			}
		}
	}
	cs := slices.DeleteFunc(Contenders(), func(c Contender) bool { return len(contenders) > 0 && !slices.Contains(contenders, c.Name) })
	fs := slices.DeleteFunc(Faults(), func(f Fault) bool { return len(faults) > 0 && !slices.Contains(faults, string(f)) })
	if !slices.ContainsFunc(fs, func(f Fault) bool { return slices.ContainsFunc(cs, f.hits) }) {
		return nil, nil, fmt.Errorf("none of these faults applies to any of these contenders: a %s does not affect those that announce by BGP", Partition)
	}
	return cs, fs, nil
}
