package failover

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"
)

// This file has the configurations of the contenders. They follow each program's own
// documentation for such a network, and use its defaults for everything else.

// keepalivedNode has the settings that differ between nodes and contenders.
type keepalivedNode struct {
	name     string
	device   string
	priority int // 1 to 254; the living node with the highest one has the VIP (keepalived preempts by default)
	advert   time.Duration
	vip      netip.Addr
}

// config returns the configuration, with VRRP version 3 (RFC 5798). All nodes start as
// BACKUP, which is the default.
func (k keepalivedNode) config() string {
	advert := fmt.Sprintf("    advert_int %g\n", k.advert.Seconds())
	if k.advert == time.Second {
		advert = "" // the default
	}
	return fmt.Sprintf(`global_defs {
    router_id %s
    vrrp_version 3
}

vrrp_instance web {
    interface %s
    virtual_router_id 51
    priority %d
%s    virtual_ipaddress {
        %s/32 dev %s
    }
}
`, k.name, k.device, k.priority, advert, k.vip, k.device)
}

// server is a server of a pool.
type server struct {
	name    string
	address netip.AddrPort
}

// haproxyConfig returns a configuration with which HAProxy listens on a port of all
// addresses, and so also on the VIP's while the node has it. Its health checks are the same
// as those of Pharos in the lab.
func haproxyConfig(port uint16, servers []server) string {
	var b strings.Builder
	fmt.Fprintf(&b, `global
    maxconn 8192

defaults
    mode http
    timeout connect 5s
    timeout client 30s
    timeout server 30s

frontend web
    bind :%d
    default_backend web

backend web
    option httpchk GET /healthz
    default-server check inter 500ms fall 3 rise 2
`, port)
	for _, s := range servers {
		fmt.Fprintf(&b, "    server %s %s\n", s.name, s.address)
	}
	return b.String()
}

// bgpdNode has the settings that differ between the nodes that announce the VIP by FRR's
// bgpd.
type bgpdNode struct {
	name        string
	address     netip.Addr // the node's own address, which is the next hop
	router      netip.Addr
	asn, remote int
	vip         netip.Addr
	bfd         bool // The session uses the profile of bfdProfile.
}

// config returns the configuration. It has the shortest hold time that BGP allows (RFC 4271 4.2):
// without BFD, the router's session ends 3 s after the last message of a node.
func (n bgpdNode) config() string {
	bfd := ""
	if n.bfd {
		bfd = fmt.Sprintf(" neighbor %s bfd profile nodes\n", n.router)
	}
	return fmt.Sprintf(`hostname %s
log stdout informational
!
router bgp %d
 bgp router-id %s
 no bgp ebgp-requires-policy
 no bgp network import-check
 neighbor %s remote-as %d
 neighbor %s timers 1 3
 neighbor %s timers connect 1
%s !
 address-family ipv4 unicast
  network %s/32
 exit-address-family
exit
!
line vty
`, n.name, n.asn, n.address, n.router, n.remote, n.router, n.router, bfd, n.vip)
}

// bfdProfile returns the lines that set the timers of FRR's bfdd, on a node or on the lab's router.
func bfdProfile(interval time.Duration) []string {
	return []string{
		"bfd", " profile nodes", "  detect-multiplier 3",
		fmt.Sprintf("  receive-interval %d", interval.Milliseconds()), fmt.Sprintf("  transmit-interval %d", interval.Milliseconds()),
		" exit", "exit",
	}
}

// withBFD sets the interval of BFD for all neighbors in the lab's configuration of Pharos.
func withBFD(document []byte, interval time.Duration) ([]byte, error) {
	var doc struct {
		Neighbors []map[string]any
		Rest      map[string]any `yaml:",inline"`
	}
	if err := yaml.Load(document, &doc); err != nil {
		return nil, err
	}
	for _, n := range doc.Neighbors {
		n["bfd"] = map[string]any{"interval": interval.String()}
	}
	return yaml.Dump(doc)
}

// zebraConfig returns the configuration of zebra, which informs bgpd about interfaces. It
// installs no routes here.
func zebraConfig(name string) string {
	return fmt.Sprintf(`hostname %s
log stdout informational
! Without this, FRR 8.4 loses kernel next-hop objects permanently when a link flaps.
no zebra nexthop kernel enable
!
line vty
`, name)
}

// clusterConfig changes the lab's configuration of Pharos so that it is comparable with the
// other contenders. It has one VIP with one address, as keepalived has. The VIP has a home
// node, which gets it back after a second.
func clusterConfig(document []byte, lease time.Duration, home string) ([]byte, error) {
	var doc struct {
		VIPs, Listeners []map[string]any
		Rest            map[string]any `yaml:",inline"`
	}
	if err := yaml.Load(document, &doc); err != nil {
		return nil, err
	}
	var vip map[string]any
	if len(doc.VIPs) > 0 {
		vip, doc.VIPs = doc.VIPs[0], doc.VIPs[:1]
	}
	addresses, _ := vip["addresses"].([]any)
	if len(addresses) == 0 || vip["mode"] != "arp" {
		return nil, errors.New("the first VIP in the lab's configuration must have mode arp")
	}
	vip["addresses"] = addresses[:1]
	vip["arp"] = struct {
		Lease        string
		PreemptDelay string `yaml:"preempt_delay"`
		Nodes        []map[string]any
	}{lease.String(), preemptDelay.String(), []map[string]any{{"name": home, "priority": 150}}}
	doc.Listeners = slices.DeleteFunc(doc.Listeners, func(l map[string]any) bool { return l["vip"] != vip["name"] })
	return yaml.Dump(doc)
}

// preemptDelay is the time after which a VIP returns to its home node. With keepalived, it
// returns at once.
const preemptDelay = time.Second
