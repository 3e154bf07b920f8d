package failover

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestFalseFailoversAreCountedOnce(t *testing.T) {
	const (
		both  = `198.51.100.1 proto bgp metric 20 \	nexthop via 10.0.1.2 dev eth1 weight 1 \	nexthop via 10.0.2.2 dev eth2 weight 1`
		one   = "198.51.100.1 via 10.0.2.2 dev eth2 proto bgp metric 20"
		home  = "198.51.100.1 dev eth1 lladdr 02:00:00:00:00:01 REACHABLE"
		other = "198.51.100.1 dev eth1 lladdr 02:00:00:00:00:02 STALE"
	)
	routes, mac := []string{"10.0.1.2", "10.0.2.2"}, []string{"02:00:00:00:00:01"}
	for _, tt := range []struct {
		name        string
		hops, lines []string
		want        int
	}{
		{"the route stays", routes, []string{both, "", "198.51.100.10 via 10.0.1.2 dev eth1"}, 0},
		{"a node leaves and returns twice", routes, []string{one, both, one, both}, 2},
		{"all nodes leave in turn", routes, []string{one, "Deleted " + one, one, both}, 1},
		{"all nodes leave at once", routes, []string{"Deleted " + both, both}, 1},
		{"the client's entry expires", mac, []string{home, "Deleted " + home, "198.51.100.1 dev eth1 FAILED", home}, 0},
		{"the VIP moves and returns", mac, []string{other, other, home}, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			path, got := pathWatch{vip: netip.MustParseAddr("198.51.100.1"), hops: tt.hops}, 0
			for _, line := range tt.lines {
				if path.failsOver(line) {
					got++
				}
			}
			if got != tt.want {
				t.Errorf("%d failovers, want %d", got, tt.want)
			}
		})
	}
}

func TestSoakNeedsALoadThatWasServed(t *testing.T) {
	var row SoakRow
	err := row.readLoad("  900 requests in 1.00s, 1MB read\n  Socket errors: connect 1, read 2, write 3, timeout 4\n  Non-2xx or 3xx responses: 5\n")
	if err != nil || row.Requests != 900 || row.Errors != 15 {
		t.Errorf("%+v, %v, want 900 requests and 15 errors", row, err)
	}
	if new(SoakRow).readLoad("  0 requests in 1.00s, 0.00B read\n") == nil {
		t.Error("a soak without requests counts")
	}
}

func TestSoakOptions(t *testing.T) {
	if err := (SoakOptions{Contenders: []string{"pharos-arp-50ms"}, Duration: time.Minute}).Validate(); err != nil {
		t.Error(err)
	}
	err := SoakOptions{Contenders: []string{"dns-round-robin"}, Nice: 20}.Validate()
	for _, field := range []string{"contender:", "duration:", "nice:"} {
		if err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%v, want %q in it", err, field)
		}
	}
}
