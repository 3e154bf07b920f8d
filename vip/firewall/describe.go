package firewall

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

func (p Port) protocol() string {
	if p.UDP {
		return "udp"
	}
	return "tcp"
}

func (p Port) String() string { return strings.ToUpper(p.protocol()) + " " + p.AddrPort.String() }

// Tool is the program that manages a firewall. Where several seem to, the greatest value is the likeliest.
type Tool int

// These are the tools that are recognized.
const (
	Nftables Tool = iota
	Iptables
	UFW
	Firewalld
)

// Unused returns the refused ports that no client is known to reach. The others are a fault only if another node admits everybody.
func Unused(refused map[Port]Refusal) map[Port]Refusal {
	unused := maps.Clone(refused)
	maps.DeleteFunc(unused, func(_ Port, r Refusal) bool { return r.Used })
	return unused
}

// Describe names some refused ports, of which there must be at least one, and says how to open the first. Closed ports come first,
// and it names only ports that the same networks reach.
func Describe(refused map[Port]Refusal) string {
	const mostNamed = 4
	ports := slices.SortedFunc(maps.Keys(refused), func(a, b Port) int {
		return cmp.Or(cmp.Compare(refused[a].Except, refused[b].Except), cmp.Compare(a.protocol(), b.protocol()), a.Compare(b.AddrPort))
	})
	first := refused[ports[0]]
	ports = slices.DeleteFunc(ports, func(p Port) bool { return refused[p].Except != first.Except })
	var named []string
	for _, p := range ports[:min(len(ports), mostNamed)] {
		named = append(named, p.String())
	}
	list := strings.Join(named, ", ")
	if len(ports) > mostNamed {
		list += fmt.Sprintf(" and %d more ports", len(ports)-mostNamed)
	}
	remedy := first.Tool.remedy(ports[0])
	if len(ports) > 1 {
		remedy += ", and likewise for the other ports"
	}
	if !first.Closed() {
		return fmt.Sprintf("the machine's firewall admits only %s to %s on %s: for other clients, %s",
			first.Except, list, first.Interfaces, remedy)
	}
	return fmt.Sprintf("the machine's firewall blocks clients of %s on %s: %s", list, first.Interfaces, remedy)
}

func (t Tool) remedy(p Port) string {
	switch t {
	case Firewalld:
		return fmt.Sprintf("run `firewall-cmd --permanent --add-port=%d/%s` for that interface's zone, then `firewall-cmd --reload`",
			p.Port(), p.protocol())
	case UFW:
		return fmt.Sprintf("run `ufw allow %d/%s`", p.Port(), p.protocol())
	case Iptables:
		program := "iptables"
		if p.Addr().Is6() {
			program = "ip6tables"
		}
		return fmt.Sprintf("accept `-p %s --dport %d` in the INPUT chain of %s", p.protocol(), p.Port(), program)
	}
	return fmt.Sprintf("accept `%s dport %d` in the input chain that `nft list ruleset` shows", p.protocol(), p.Port())
}
