package advice

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

func TestAdviceAboutVIPsWithoutNeighbors(t *testing.T) {
	const (
		web  = "vips: [{name: web, addresses: [192.0.2.1]}]\n"
		dual = "vips: [{name: web, addresses: [192.0.2.1, '2001:db8::1']}]\n"
		tor  = "neighbors: [{name: tor, address: 10.0.0.1, asn: 65000, local_asn: 65010, nodes: [n1, n2]"
	)
	for _, tt := range []struct{ name, present, next, members, want string }{
		{"no neighbor", "", web, "", "VIP web will not be announced, because there is no BGP neighbor"},
		{"a neighbor", "", web + tor + "}]", "n1", ""},
		{"a neighbor for all nodes", "", web + "neighbors: [{name: up, interface: eth1, asn: external, local_asn: 1}]", "", ""},
		{"a member without an ASN", "", web + "neighbors: [{name: up, interface: eth1, asn: external}]\nnodes: [{name: n1, asn: 1}]", "n1 n2", "only partly announced, because there is no ASN for n2"},
		{"ARP mode", "", "vips: [{name: web, addresses: [192.0.2.1], mode: arp}]", "", ""},
		{"the last neighbor is removed", web + tor + "}]", web, "n1", "VIP web will be withdrawn and become unreachable, because there is no BGP neighbor"},
		{"it was not announced before", web, web, "n1", "VIP web will not be announced"},
		{"from ARP to BGP", "vips: [{name: web, addresses: [192.0.2.1], mode: arp}]", web, "n1", "VIP web would be withdrawn"},
		{"one warning for all", "", "vips: [{name: a, addresses: [192.0.2.1]}, {name: b, addresses: [192.0.2.2]}]", "", "VIPs a, b will not"},
		{"IPv6 over an IPv4 session", "", dual + tor + "}]", "", ""},
		{"one node may have IPv6", "", dual + tor + ", next_hops: {n1: [10.0.0.2]}}]", "", ""},
		{"no node has IPv6", "", dual + tor + ", next_hops: {n1: [10.0.0.2], n2: [10.0.0.3]}}]", "", "only partly announced, because no neighbor has an IPv6 next hop"},
		{"the only family is lost", web + tor + "}]", web + tor + ", next_hops: {n1: ['2001:db8::2']}}]", "n1", "withdrawn and become unreachable, because no neighbor has an IPv4"},
		{"a selected node has no neighbor", "", "vips: [{name: web, addresses: [192.0.2.1], nodes: [n1, n3]}]\n" + tor + "}]", "", "there is no BGP neighbor for n3"},
		{"a weight for a member", "", web + tor + "}]\nnodes: [{name: n1, weight: 2}]", "n1 n2", ""},
		{"a weight for a stranger", "", web + tor + "}]\nnodes: [{name: n7, weight: 2}]", "n1 n2", "the settings for n7 have no effect, because the members of the cluster are n1, n2"},
		{"the members have other names", "", web + tor + "}]", "lb1 lb2", "will not be announced, because no member of the cluster (lb1, lb2)"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			parse := func(text string) config.Config {
				c, err := config.Parse("f", []byte(text))
				if err != nil {
					t.Fatal(err)
				}
				return c
			}
			got := strings.Join(ForChange(parse(tt.present), parse(tt.next), strings.Fields(tt.members)), "\n")
			if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") || strings.Contains(got, "\n") {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
