package fault

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
	"time"
)

// Loss drops packets on a node's links, without any notification. It does so at the first and
// last point in the kernel, because the sender would notice an error at any other point. It
// does not affect the loopback interface.
type Loss struct {
	TCP, UDP []uint16     // ports of one of the two ends; both empty: all packets
	Of       []netip.Addr // only packets from and to these machines; empty: all
	On       string       // only on this interface; empty: on all
	OneWay   bool         // only incoming packets are dropped
	Percent  int          // percentage of these packets that is dropped, at random; 0: all
}

// LostPercent is the percentage of packets that a drill drops to simulate a bad cable.
const LostPercent = 2

// table is the nft table for the drops. A machine can have only one such fault at a time.
const table = "netdev pharos_drill"

// Script returns a script that drops the packets with nft(8).
func (l Loss) Script() Script {
	devices := "devices=" + cmp.Or(l.On, `$(ip -o link show | sed -n 's/^[0-9]*: \([^:@]*\)[:@].*link\/ether.*/\1/p' | paste -sd, -)`)
	var b strings.Builder
	b.WriteString(`set -e
` + devices + `
nft "table ` + table + ` {
  counter dropped { }
`)
	l.chain(&b, "from", "ingress", "saddr")
	if !l.OneWay {
		l.chain(&b, "to", "egress", "daddr")
	}
	b.WriteString(`}"`)
	s := Script{Break: b.String(), Revert: DeleteTable(table), Count: countPackets(table, "dropped")}
	if len(l.TCP)+len(l.UDP)+len(l.Of)+l.Percent == 0 && !l.OneWay {
		// The steering program answers other nodes from tc ingress, which bypasses both nft hooks. This filter returns
		// TC_ACT_SHOT. It cannot be added to an interface without clsact, which has no such program either.
		each := "\nfor d in $(echo $devices | tr , ' '); do tc filter %s dev $d egress pref 7443 %s 2>/dev/null || true; done\n"
		s.Break += fmt.Sprintf(each, "add", "bpf da bytecode '1,6 0 0 2'")
		s.Revert = devices + fmt.Sprintf(each, "del", "bpf") + s.Revert
	}
	return s
}

func (l Loss) chain(b *strings.Builder, name, hook, end string) {
	fmt.Fprintf(b, "  chain %s {\n    type filter hook %s devices = { $devices } priority -500; policy accept;\n", name, hook)
	chance := ""
	if l.Percent > 0 {
		chance = fmt.Sprintf("numgen random mod 100 < %d ", l.Percent)
	}
	for _, from := range l.machines(end) {
		for _, what := range l.ports() {
			fmt.Fprintf(b, "    %s%s%scounter name dropped drop\n", from, what, chance)
		}
	}
	b.WriteString("  }\n")
}

func (l Loss) machines(end string) []string {
	if len(l.Of) == 0 {
		return []string{""}
	}
	var out []string
	for _, a := range l.Of {
		out = append(out, fmt.Sprintf("%s %s %s ", nftFamily(a), end, a))
	}
	return out
}

func (l Loss) ports() []string {
	var out []string
	for _, p := range l.TCP {
		out = append(out, fmt.Sprintf("tcp dport %d ", p), fmt.Sprintf("tcp sport %d ", p))
	}
	for _, p := range l.UDP {
		out = append(out, fmt.Sprintf("udp dport %d ", p), fmt.Sprintf("udp sport %d ", p))
	}
	if len(out) == 0 {
		return []string{""}
	}
	return out
}

// DeleteTable returns a script that deletes an nft table if it exists.
func DeleteTable(table string) string {
	return "nft list table " + table + " >/dev/null 2>&1 || exit 0\nnft delete table " + table
}

func countPackets(table, counter string) string {
	return "nft list counter " + table + " " + counter + ` | sed -n 's/.*packets \([0-9]*\) .*/\1/p'`
}

func nftFamily(a netip.Addr) string {
	if a.Is6() {
		return "ip6"
	}
	return "ip"
}

// DelayedBy is the time by which a drill delays packets.
const DelayedBy = 20 * time.Millisecond

// Delay returns a script that delays each packet that a machine sends on its links. It needs
// netem, which not every kernel has: see DelayCheck.
func Delay(by time.Duration) Script {
	return Script{
		Break:  fmt.Sprintf("set -e\nfor d in %s; do tc qdisc replace dev $d root netem delay %dus limit 100000; done", links, by.Microseconds()),
		Revert: "for d in " + links + "; do tc qdisc del dev $d root 2>/dev/null; done; :",
	}
}

const links = `$(ip -o link show | sed -n 's/^[0-9]*: \([^:@]*\)[:@].*link\/ether.*/\1/p')`

// DelayCheck is a script that fails with a reason if Delay is not possible. That is also so
// if Delay would replace a queueing discipline that somebody has chosen. The script changes
// nothing.
const DelayCheck = `tc qdisc add dev lo root netem delay 1us && tc qdisc del dev lo root || exit 1
usual=" noqueue mq pfifo_fast fq_codel $(cat /proc/sys/net/core/default_qdisc) "
for d in ` + links + `; do
  kind=$(tc qdisc show dev $d root | sed -n '1s/^qdisc \([^ ]*\).*/\1/p')
  case "$usual" in *" ${kind:-noqueue} "*) ;; *) echo "$d has the queueing discipline $kind, which would be lost" >&2; exit 1 ;; esac
done`

// DeadServers returns a script that makes servers look dead to a machine, as if their
// processes had been killed. The machine's connections to them are reset, and new ones are
// refused. The servers notice only that, and other machines notice nothing.
func DeadServers(servers []netip.AddrPort) Script {
	const table = "inet pharos_drill_servers"
	var rules, ends strings.Builder
	for _, s := range servers {
		family := nftFamily(s.Addr())
		fmt.Fprintf(&rules, "    %s daddr %s tcp dport %d counter name refused reject with tcp reset\n", family, s.Addr(), s.Port())
		fmt.Fprintf(&rules, "    %s daddr %s udp dport %d counter name refused reject\n", family, s.Addr(), s.Port())
		fmt.Fprintf(&ends, "ss -K state connected dst '%s' >/dev/null\n", s)
	}
	return Script{
		Break: `set -e
nft "table ` + table + ` {
  counter refused { }
  chain to {
    type filter hook output priority -500; policy accept;
` + rules.String() + `  }
}"
` + ends.String(),
		Revert: DeleteTable(table),
		Count:  countPackets(table, "refused"),
	}
}

// Rogue returns a script that adds another machine to a segment, through an interface of the
// machine that runs the script. The new machine has an address that is already in use. It
// announces the address and answers ARP or NDP for it, but no program listens there.
func Rogue(device string, address netip.Addr) Script {
	const name = "pharos-drill-rogue"
	family, announce, flags := "ipv4", "arp_notify", ""
	if address.Is6() {
		family, announce, flags = "ipv6", "ndisc_notify", " nodad"
	}
	return Script{
		Break: fmt.Sprintf(`set -e
ip netns add %[1]s
ip link add link %[2]s name eth0 netns %[1]s type macvlan mode bridge
ip netns exec %[1]s sh -c 'echo 1 >/proc/sys/net/%[3]s/conf/eth0/%[4]s'
ip -n %[1]s addr add %[5]s/%[6]d dev eth0%[7]s
ip -n %[1]s link set eth0 up
ip -n %[1]s route add default dev eth0`, name, device, family, announce, address, address.BitLen(), flags),
		// The packets that it has sent: announcements and answers.
		Count:  "ip netns exec " + name + " cat /sys/class/net/eth0/statistics/tx_packets",
		Revert: fmt.Sprintf("[ ! -e /run/netns/%[1]s ] || ip netns delete %[1]s", name),
	}
}
