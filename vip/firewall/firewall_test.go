//test:external
package firewall

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/vip/link"
	"github.com/pharos-lb/pharos/vip/netnstest"
)

func TestMain(m *testing.M) { netnstest.Run(m, netnstest.LoUp) }

const vip4, vip6 = "198.51.100.1", "2001:db8:100::1"

var ports = map[string]Port{
	"80":    {netip.MustParseAddrPort(vip4 + ":80"), false},
	"443":   {netip.MustParseAddrPort(vip4 + ":443"), false},
	"udp":   {netip.MustParseAddrPort(vip4 + ":443"), true},
	"80v6":  {netip.MustParseAddrPort("[" + vip6 + "]:80"), false},
	"udpv6": {netip.MustParseAddrPort("[" + vip6 + "]:443"), true},
}

const everything = "443 80 80v6 udp udpv6"

// enterMachine gives the test's thread, and the programs that it starts, namespaces of their own. Another node has 10.0.0.2.
func enterMachine(t *testing.T) {
	t.Helper()
	netnstest.NeedRoot(t)
	t.Parallel()
	runtime.LockOSThread() // The thread ends with the test.
	if err := unix.Unshare(unix.CLONE_NEWNET | unix.CLONE_NEWNS); err != nil {
		t.Fatal(err)
	}
	sh(t, `mount --make-rprivate /; mount -t tmpfs none /run; mount -t tmpfs none /var/log
		mkdir /run/etc /run/work; mount -t overlay none -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work /etc
		ip netns add router; ip link add eth0 type veth peer name eth0 netns router
		ip link set lo up; ip link set eth0 up; ip -n router link set eth0 up
		ip address add 10.0.0.1/24 dev eth0; ip address add 2001:db8::1/64 dev eth0 nodad
		ip address add `+vip4+` dev lo; ip address add `+vip6+` dev lo nodad
		ip route add default via 10.0.0.254; ip route add default via 2001:db8::fe
		ip -n router address add 10.0.0.254/24 dev eth0; ip -n router route add default via 10.0.0.1`)
}

func sh(t *testing.T, script string) string {
	t.Helper()
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

// start runs a program until the test ends.
func start(t *testing.T, command ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
}

// expect checks which ports are refused, each with the networks that reach it, and returns the tool.
func expect(t *testing.T, want string) (tool Tool) {
	t.Helper()
	all, err := link.List()
	if err != nil {
		t.Fatal(err)
	}
	eth0 := slices.DeleteFunc(all, func(i link.Interface) bool { return i.Name != "eth0" })
	q := Question{Ports: map[Port][]link.Interface{}, IsNode: func(a netip.Addr) bool { return a.String() == "10.0.0.2" }}
	for _, p := range ports {
		q.Ports[p] = eth0
	}
	refused, err := Check(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, name := range slices.Sorted(maps.Keys(ports)) {
		if r, ok := refused[ports[name]]; ok {
			if !r.Closed() {
				name += "(" + r.Except + ")"
			}
			if r.Used {
				name += "used"
			}
			got, tool = append(got, name), r.Tool
		}
	}
	if strings.Join(got, " ") != want {
		t.Errorf("refused: %q, want %q", got, want)
	}
	return tool
}

func nft(hook, rules string) string {
	return fmt.Sprintf("nft -f - <<END\ntable inet fw { chain c { type filter hook %s priority 0; %s; }; }\nEND\n", hook, rules)
}

// listStrangers makes the ipset "listed". Like many block lists, it has the reserved addresses from which probes come.
func listStrangers(t *testing.T) {
	t.Helper()
	if err := netlink.IpsetCreate("listed", "hash:net", netlink.IpsetCreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := netlink.IpsetAdd("listed", &netlink.IPSetEntry{IP: strangers4.Addr().AsSlice(), CIDR: uint8(strangers4.Bits())}); err != nil {
		t.Fatal(err)
	}
}

func TestRules(t *testing.T) {
	input := func(rules string) string { return nft("input", "iif lo accept; "+rules) }
	const strict = "echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter; ip route del default\n"
	rows := map[string]struct{ script, refused string }{
		"no firewall":       {"true", ""},
		"open":              {input("tcp dport 22 drop"), ""},
		"reject":            {input("tcp dport 80 reject"), "80 80v6"},
		"one family":        {input("meta nfproto ipv6 drop"), "80v6 udpv6"},
		"only UDP":          {input("udp dport 443 drop"), "udp udpv6"},
		"invalid packets":   {input("ct state new accept; drop"), ""},
		"before routing":    {nft("prerouting", "tcp dport 80 drop"), "80 80v6"},
		"another interface": {input(`iifname "eth1" drop`), ""},
		"an office":         {input("ip saddr 203.0.113.0/24 tcp dport 80 accept; tcp dport { 80, 443 } drop"), "443 80v6"},
		"all but an office": {input("ip6 saddr != 2001:db8:7::/52 drop"), "80v6(2001:db8:7::/52) udpv6(2001:db8:7::/52)"},
		"a CDN":             {input("ip saddr { 192.0.2.0/25, 203.0.113.8/29 } tcp dport 80 accept; tcp dport 80 drop"), "80v6"},
		"a management network": {
			input("ip saddr 192.168.77.0/24 tcp dport 22 accept; ip saddr 192.168.77.0/24 accept; tcp dport 80 drop"),
			"80(192.168.77.0/24) 80v6",
		},
		"a set of them": {
			input("ip saddr { 10.0.0.2, 192.0.2.0/25, 203.0.113.3-203.0.113.9 } accept; tcp dport 80 drop"),
			"80(192.0.2.0/25, 203.0.113.3-203.0.113.9) 80v6",
		},
		"a large set": {
			input("ip saddr { 192.0.2.1, 192.0.2.3, 192.0.2.5, 192.0.2.7, 192.0.2.9 } accept; tcp dport 80 drop"),
			"80(192.0.2.1, 192.0.2.3, 192.0.2.5 and others) 80v6",
		},
		"a network for the VIP": {input("ip saddr 192.0.2.0/25 ip daddr " + vip4 + " accept; meta nfproto ipv4 drop"), ""},
		"a blocked MAC address": {input("ether saddr 2:0:0:0:0:7 drop; tcp dport 80 drop"), "80 80v6"},
		"only one MAC address":  {input("ether saddr != 2:0:0:0:0:7 drop"), ""},
		"pairs": {
			input("ip saddr . tcp dport { 192.0.2.1 . 22, 192.0.2.2 . 443 } accept; tcp dport 1-999 drop"),
			"80 80v6",
		},
		"an office for SSH":      {input("ip saddr 203.0.113.0/24 tcp dport 22 accept; drop"), everything},
		"the nodes are trusted":  {input("ip saddr { 10.0.0.2, 10.0.0.64/26 } accept; drop"), everything},
		"the subnet are clients": {input("ip saddr 10.0.0.0/24 tcp dport 80 accept; ip daddr " + vip4 + " drop"), "443 udp"},
		"reserved addresses":     {input("ip saddr { 198.18.0.0/15, 240.0.0.0/4 } drop; tcp dport 80 drop"), "80 80v6"},
		"a limit is used up":     {input("tcp dport 80 limit rate 1/hour burst 1 packets accept; tcp dport { 80, 443 } drop"), "443"},
		"a limit for the log":    {input("tcp dport 80 limit rate 1/hour log; tcp dport 80 drop"), "80 80v6"},
		"rp_filter":              {strict + input("tcp dport 443 drop"), "443"},
	}
	for _, tool := range []string{"iptables-nft", "iptables-legacy"} {
		add := func(name, rules, refused string) {
			script := strings.NewReplacer("v4", tool, "v6", strings.Replace(tool, "ip", "ip6", 1)).Replace(rules)
			rows[tool+" "+name] = struct{ script, refused string }{script, refused}
		}
		add("policy", "v4 -P INPUT DROP; v4 -A INPUT -p tcp --dport 443 -j ACCEPT", "80 udp")
		add("office", "v4 -A INPUT -p udp ! -s 192.0.2.0/28 -j REJECT; v6 -A INPUT -s 2001:db8:7::/64 -j ACCEPT; v6 -P INPUT DROP",
			"80v6(2001:db8:7::/64) udp(192.0.2.0/28) udpv6(2001:db8:7::/64)")
		const office, block80 = "v4 -A INPUT -s 192.0.2.0/28 ", "; v4 -A INPUT -p tcp --dport 80 -j DROP"
		add("multiport", office+"-j ACCEPT; "+office+"-p tcp -m multiport --dports 22,70:90 -j ACCEPT; v4 -P INPUT DROP",
			"443(192.0.2.0/28) udp(192.0.2.0/28)")
		const listed = "-m set --match-set listed src "
		add("ipset of fail2ban", "v4 -A INPUT -p tcp -m multiport --dports 22,80 "+listed+"-j REJECT"+block80, "80")
		add("ipset of CrowdSec", "v4 -N ban; v4 -A ban -j LOG; v4 -A ban -j DROP; v4 -A INPUT "+listed+"-j ban"+block80, "80")
		add("ipset of Docker", "v4 -N docker; v4 -A docker "+listed+"-j ACCEPT; v4 -A FORWARD -j docker"+block80, "80")
		add("ipset of clients", "v4 -N in; v4 -A in -j ACCEPT; v4 -A INPUT "+listed+"-j in"+block80, "")
		add("ipset negated", "v4 -A INPUT -m set ! --match-set listed src -j DROP", "")
		add("blocked range", "v4 -A INPUT -m iprange --src-range 192.0.2.1-192.0.2.9 -j DROP"+block80, "80")
		add("negated range", "v4 -A INPUT -m iprange ! --src-range 192.0.2.1-192.0.2.9 -j DROP", "")
		add("negated MAC address", "v4 -A INPUT -m mac ! --mac-source 02:00:00:00:00:07 -j DROP", "")
		add("limit", "v4 -P INPUT DROP; v4 -A INPUT -p tcp --dport 80 -m limit --limit 1/hour --limit-burst 1 -j ACCEPT", "443 udp")
		add("range", "v4 -P INPUT DROP; v4 -A INPUT -m iprange --src-range 192.0.2.1-192.0.2.9 -j ACCEPT", "")
	}
	for name, row := range rows {
		t.Run(name, func(t *testing.T) {
			enterMachine(t)
			if strings.Contains(name, "ipset") {
				listStrangers(t)
			}
			changes, err := Follow()
			if err != nil {
				t.Fatal(err)
			}
			defer changes.Close()
			take := func() Change { changes.legacyNext = time.Time{}; return changes.Take() }
			sh(t, row.script)
			if got := take(); got.Rules != (row.script != "true") {
				t.Errorf("after the script: %+v", got)
			}
			if present, err := Present(); present != (row.script != "true") {
				t.Errorf("present: %v, %v", present, err)
			}
			if strings.Contains(name, "limit") {
				expect(t, row.refused) // This uses the limit up.
			}
			expect(t, row.refused)
			if got := take(); got != (Change{}) {
				t.Errorf("the check itself counts as a change: %+v", got)
			}
		})
	}
}

func TestWithoutRootsAccessToFiles(t *testing.T) {
	const office = " -A INPUT -s 192.0.2.0/28 -p tcp --dport 443 -j ACCEPT; "
	const elsewhere = "ip netns exec router iptables-legacy -P INPUT ACCEPT; "
	for name, row := range map[string]struct {
		script, refused, tables string
		tool                    Tool
	}{
		"legacy":           {"iptables-legacy" + office + "iptables-legacy -P INPUT DROP", "80 udp", "filter\n", Iptables},
		"legacy elsewhere": {elsewhere + "true", "", "", Nftables},
		"and nft here":     {elsewhere + "iptables-nft" + office + "iptables-nft -P INPUT DROP", "80 udp", "", Iptables},
	} {
		t.Run(name, func(t *testing.T) {
			enterMachine(t)
			sh(t, row.script)
			const nobody = 65534
			_, _, _ = unix.RawSyscall(unix.SYS_SETGROUPS, 0, 0, 0) // Like the next calls, this concerns only the thread.
			_ = unix.Setfsgid(nobody)
			_ = unix.Setfsuid(nobody)
			if _, hidden := legacyTables(); !hidden {
				t.Fatal("the tables are not hidden")
			}
			if present, err := Present(); !present {
				t.Errorf("no firewall is present: %v", err)
			}
			if tool := expect(t, row.refused); tool != row.tool {
				t.Errorf("the tool is %v", tool)
			}
			_ = unix.Setfsuid(0)
			if got := sh(t, "cat /proc/net/ip_tables_names /proc/net/ip6_tables_names"); got != row.tables {
				t.Errorf("the tables of iptables-legacy are %q", got)
			}
		})
	}
}

func TestProbesLeaveNoTrace(t *testing.T) {
	enterMachine(t)
	sh(t, nft("input", "tcp dport 80 reject with tcp reset; meta nfproto ipv6 udp dport 443 reject; tcp dport 443 reject")+
		"nft 'add chain inet fw out { type filter hook postrouting priority 0; }'\n"+
		"nft 'add rule inet fw out ip saddr "+vip4+" counter; add rule inet fw out ip6 saddr "+vip6+" counter'")
	socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(ports["udp"].AddrPort))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	expect(t, "443 80 80v6 udpv6")
	if rules := sh(t, "nft list ruleset"); strings.Count(rules, "packets 0 ") != 2 || strings.Contains(rules, ownPrefix) {
		t.Errorf("replies have left, or the table is still there:\n%s", rules)
	}
	if _, err := socket.WriteTo([]byte("first"), socket.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 100)
	if n, err := socket.Read(b); string(b[:n]) != "first" {
		t.Errorf("the socket got %q, %v", b[:n], err)
	}
}

func TestARealClientProvesThatAPortIsOpen(t *testing.T) {
	enterMachine(t)
	sh(t, nft("input", "ip ttl 33 accept; meta nfproto ipv4 udp dport 443 drop")+
		"ip netns exec router sh -c 'echo 33 >/proc/sys/net/ipv4/ip_default_ttl'")
	expect(t, "udp")
	router, err := os.Open("/run/netns/router")
	if err != nil {
		t.Fatal(err)
	}
	socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(ports["udp"].AddrPort))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	ctx, sent := t.Context(), make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		err := unix.Setns(int(router.Fd()), unix.CLONE_NEWNET)
		_ = router.Close()
		if sent <- err; err == nil {
			sendUntilDone(ctx)
		}
	}()
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
	_ = socket.SetDeadline(time.Now().Add(time.Minute))
	if _, err := socket.Read(make([]byte, 1)); err != nil {
		t.Fatalf("wait for the first client: %v", err)
	}
	expect(t, "")
	sh(t, "nft flush ruleset\n"+nft("input", "ip saddr 10.0.0.254 accept; meta nfproto ipv4 udp dport 443 drop")+
		"nft insert rule inet fw c ip saddr 192.0.2.0/24 accept")
	expect(t, "udp(192.0.2.0/24)used")
}

func sendUntilDone(ctx context.Context) {
	for tick := time.Tick(time.Millisecond); ctx.Err() == nil; <-tick {
		if c, err := net.Dial("udp", ports["udp"].AddrPort.String()); err == nil {
			_, _ = c.Write([]byte("hello"))
			_ = c.Close()
		}
	}
}

func TestUFW(t *testing.T) {
	enterMachine(t)
	sh(t, "sed -i '/^IPT_SYSCTL\\|^IPT_MODULES/d' /etc/default/ufw; ufw logging off; ufw allow from 10.0.0.2; ufw --force enable")
	if tool := expect(t, everything); tool != UFW {
		t.Errorf("the tool is %v", tool)
	}
	sh(t, "ufw limit 80/tcp; ufw allow from 203.0.113.0/24 to any port 443 proto udp")
	expect(t, "443 udpv6")
}

func TestFirewalld(t *testing.T) {
	enterMachine(t)
	sh(t, "mkdir /run/dbus; sed -i 's/^CleanupModulesOnExit.*/CleanupModulesOnExit=no/' /etc/firewalld/firewalld.conf")
	start(t, "dbus-daemon", "--system", "--nofork", "--nopidfile")
	netnstest.Await(t, "D-Bus", func() bool { _, err := os.Stat("/run/dbus/system_bus_socket"); return err == nil })
	start(t, "firewalld", "--nofork", "--nopid")
	sh(t, "for try in $(seq 100); do firewall-cmd --state && exit; done; exit 1")
	if tool := expect(t, everything); tool != Firewalld {
		t.Errorf("the tool is %v", tool)
	}
	sh(t, `firewall-cmd --add-port=80/tcp
		firewall-cmd --add-rich-rule='rule family=ipv4 source address=203.0.113.0/24 port port=443 protocol=udp accept'`)
	expect(t, "443 udpv6")
}
