package endtoend

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"time"
)

// shares returns the fraction of the flows that the router's kernel sends to each next hop of a VIP.
func (s *testbed) shares(family, vip string) map[string]float64 {
	var routes []struct {
		Nexthops []struct {
			Dev    string
			Weight float64
		}
	}
	r := s.run("ip", "-n", s.lab.Namespace("tor1"), family, "-j", "route", "show", vip)
	if err := json.Unmarshal([]byte(r.stdout), &routes); err != nil {
		s.t.Fatalf("ip -j route: %v in %q, %s", err, r.stdout, r.stderr)
	}
	shares, sum := map[string]float64{}, 0.0
	for _, route := range routes {
		for _, h := range route.Nexthops {
			shares[h.Dev], sum = h.Weight, sum+h.Weight
		}
	}
	for link := range shares {
		shares[link] /= sum
	}
	return shares
}

// weighs reports whether the router's shares for n1, n2 and n3 are within 10 % of these weights, in both families.
func (s *testbed) weighs(weights ...float64) bool {
	for family, vip := range map[string]string{"-4": "198.51.100.1", "-6": "2001:db8:100::1"} {
		shares := s.shares(family, vip)
		for i, w := range weights {
			if want := w / (weights[0] + weights[1] + weights[2]); math.Abs(shares[fmt.Sprint("eth", i+1)]-want) > want/10 {
				return false
			}
		}
	}
	return true
}

// TestUnequalNodes follows the manual's section: it changes weights and lets a node start slowly, while connections
// and UDP flows must stay on their nodes.
func TestUnequalNodes(t *testing.T) {
	tight(t)
	s := bringUp(t, "weights", "--topology", withPatientBFD(t))
	const idle = 8 * time.Second // The flows rest while a command runs, which is slow on a busy machine.
	s.echoDatagrams("b1", "10.0.21.2:8081")
	s.apply(s.write("more.yaml", strings.TrimSpace(s.must("n1", "cat", s.clusterYAML("protocol: tcp, pool: echo}", fmt.Sprintf(`protocol: tcp, pool: echo}
  - {name: datagrams, vip: web, port: 83, protocol: udp, pool: one, dataplane: user, timeouts: {idle: %v}}`, idle))))+`
  - {name: one, servers: [{name: b1, address: "10.0.21.2:8081"}]}
`))
	s.awaitSteering("n1", "n2", "n3")
	connections, datagrams := s.flows("tcp", "198.51.100.1:81", 40), s.flows("udp", "198.51.100.1:83", 40)
	// during keeps the flows busy until a condition holds, and for one more round.
	during := func(what string, done func() bool) {
		t.Helper()
		s.await(what, func() error {
			over := done()
			for _, f := range datagrams {
				_ = f.SetDeadline(time.Now().Add(patience))
				_, _ = io.WriteString(f, "\n")
				if peer, err := greeted(f); err != nil || peer != f.peer {
					t.Fatalf("before %s, a UDP flow moved from %s to %s (%v)", what, f.peer, peer, err)
				}
			}
			if s.whole(what, connections); !over {
				return fmt.Errorf("the shares are %v", s.shares("-4", "198.51.100.1"))
			}
			return nil
		})
	}
	// For one idle timeout after the last event, the nodes look for the owners of unknown flows anyway.
	calm := time.Now().Add(idle + time.Second)
	during("the nodes' calm", func() bool { return time.Now().After(calm) })

	var out string
	for _, command := range openManual(t).block(t, "routers", "pharos set nodes.") {
		out = s.must("n1", strings.Fields(command)...)
	}
	if !strings.Contains(strings.Join(strings.Fields(out), " "), "n1 - 1 - n2 - 4 - n3 - 9 -") {
		t.Errorf("get nodes shows:\n%s", out)
	}
	during("the weights 1:4:9", func() bool { return s.weighs(1, 4, 9) })

	s.must("n1", "pharos", "set", "neighbors.tor1-n3.slow_start", "15s")
	s.must("tor1", "vtysh", "-c", "clear bgp 10.0.3.2")
	during("the first step of n3", func() bool { return s.weighs(1, 4, 9.0/5) })
	if out := s.must("n1", "pharos", "explain", "vip", "web"); !strings.Contains(out, "rising to 9 Mbit/s (slow start)") {
		t.Errorf("explain vip does not show the slow start:\n%s", out)
	}
	during("the full weight of n3", func() bool { return s.weighs(1, 4, 9) })
	if out := s.must("n1", "pharos", "get", "announcements", "--node", "n3", "-o", "wide"); strings.Count(out, "link bandwidth 9 Mbit/s") != 2 {
		t.Errorf("get announcements does not show the bandwidth:\n%s", out)
	}
	// Equal shares would deviate by 367 %. The limit leaves room for chance.
	if r := s.conclusive(t, s.binary, "drill", "spread", "--lab", s.name, "--connections", "1000", "--max-deviation", "60", "--max-late", "900ms"); r.code != 0 {
		t.Errorf("drill spread: exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
}
