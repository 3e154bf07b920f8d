package failover

import (
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/topo"
)

func TestKeepalivedConfig(t *testing.T) {
	k := keepalivedNode{name: "n2", device: "eth1", priority: 140, advert: 50 * time.Millisecond, vip: netip.MustParseAddr("10.0.50.100")}
	golden(t, "keepalived-50ms.conf", []byte(k.config()))
	k.advert = time.Second
	golden(t, "keepalived-1s.conf", []byte(k.config()))
}

func TestHAProxyConfig(t *testing.T) {
	golden(t, "haproxy.cfg", []byte(haproxyConfig(80, []server{
		{"b1", netip.MustParseAddrPort("10.0.50.21:8080")}, {"b2", netip.MustParseAddrPort("10.0.50.22:8080")},
	})))
}

func TestBGPDConfig(t *testing.T) {
	n := bgpdNode{name: "n1", address: netip.MustParseAddr("10.0.1.2"), router: netip.MustParseAddr("10.0.1.1"), asn: 65010, remote: 65000, vip: netip.MustParseAddr("198.51.100.1")}
	golden(t, "bgpd.conf", []byte(n.config()))
	golden(t, "zebra.conf", []byte(zebraConfig(n.name)))
	n.bfd = true
	if want := " neighbor 10.0.1.1 bfd profile nodes\n"; !strings.Contains(n.config(), want) {
		t.Errorf("%s, want %q in it", n.config(), want)
	}
}

func TestWithBFD(t *testing.T) {
	got, err := withBFD([]byte("neighbors: [{name: a, bfd: {}}, {name: b, bfd: {}}]\npools: [{name: web}]"), fastBFD)
	if err != nil || strings.Count(string(got), "interval: 15ms") != 2 || !strings.Contains(string(got), "name: web") {
		t.Errorf("%s, %v, want both intervals and the pool", got, err)
	}
}

func TestClusterConfig(t *testing.T) {
	bundle, err := topo.Open("l2")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := bundle.CopyTo(dir); err != nil {
		t.Fatal(err)
	}
	document, err := os.ReadFile(dir + "/" + bundle.ClusterFile())
	if err != nil {
		t.Fatal(err)
	}
	got, err := clusterConfig(document, 100*time.Millisecond, "n1")
	if err != nil {
		t.Fatal(err)
	}
	golden(t, "cluster.yaml", got)
	for _, tt := range []struct{ name, document, says string }{
		{"no VIP", "pools: []", "the first VIP in the lab's configuration"},
		{"a VIP by BGP", "vips: [{name: web, addresses: [198.51.100.1]}]", "must have mode arp"},
		{"no YAML", "{", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := clusterConfig([]byte(tt.document), time.Second, "n1"); err == nil || !strings.Contains(err.Error(), tt.says) {
				t.Errorf("%v, want %q in it", err, tt.says)
			}
		})
	}
}

func TestApart(t *testing.T) {
	s := apart("sw1-n1", []string{"sw1-n2", "sw1-n3"})
	golden(t, "apart.sh", []byte(s.Break+"\n\n"+s.Revert+"\n\n"+s.Count+"\n"))
}

func TestSelect(t *testing.T) {
	for _, tt := range []struct {
		name               string
		contenders, faults []string
		want               int    // contenders and faults
		says               string // the error; empty: none
	}{
		{"all", nil, nil, len(Contenders()) + len(Faults()), ""},
		{"some", []string{"frr-bgp", "pharos-arp"}, []string{"kill"}, 3, ""},
		{"a contender that there is not", []string{"ucarp"}, nil, 0, `unknown contender "ucarp": it must be one of pharos-bgp, pharos-bgp-15ms`},
		{"a fault that there is not", nil, []string{"fire"}, 0, `unknown fault "fire": it must be one of kill, silence`},
		{"a fault that hits none of them", []string{"frr-bgp"}, []string{"partition"}, 0, "none of these faults applies"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, f, err := Select(tt.contenders, tt.faults)
			switch {
			case tt.says == "" && err != nil:
				t.Error(err)
			case tt.says != "" && (err == nil || !strings.Contains(err.Error(), tt.says)):
				t.Errorf("%v, want %q in it", err, tt.says)
			case len(c)+len(f) != tt.want:
				t.Errorf("%v, %v, want %d in all", c, f, tt.want)
			}
		})
	}
}
