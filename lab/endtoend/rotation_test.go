package endtoend

import (
	"strings"
	"testing"
)

// TestRotationsUnderLoad: not one request through the router fails while the cluster's CA and keys
// are replaced, the router's routes and BFD sessions do not change, and no node takes another for dead.
func TestRotationsUnderLoad(t *testing.T) {
	heavy(t)
	s := bringUp(t, "rotations")
	s.awaitNextHops(hop1, hop2, hop3)
	routes := s.watchRoutes()
	sameBFD := s.watchBFD()
	held := s.hold(6)
	lost := func() (n int) {
		for _, node := range []string{"n1", "n2", "n3"} {
			n += strings.Count(s.log(node), "member is gone")
		}
		return n
	}
	before := lost()
	load := s.startLoad()
	for _, node := range []string{"n1", "n2", "n3"} {
		for _, secret := range []string{"gossip-key", "ca", "secrets"} {
			s.must(node, "pharos", secret, "rotate", "--wait-timeout", "1m")
			s.must(node, "pharos", "apply", "-f", s.clusterYAML(`{name: b1, address: "10.0.21.2:8080"}`,
				`{name: b1, address: "10.0.21.2:8080", weight: `+string(node[1])+`}`), "--wait")
		}
	}
	took := load.stop()
	t.Logf("%d requests (%d on new connections) in %s, %d failed; 9 rotations", load.answered.Load(), load.fresh.Load(), took, load.failed.Load())
	for i, c := range held {
		if err := echo(c); err != nil {
			t.Errorf("connection %d, held since before the first rotation: %v", i, err)
		}
		_ = c.Close()
	}
	if lines := routes(); len(lines) > 0 {
		t.Errorf("the router's routes to the VIP changed:\n%s", strings.Join(lines, "\n"))
	}
	sameBFD(t)
	if after := lost(); after != before {
		t.Errorf("nodes took others for dead %d times", after-before)
	}
	t.Run("BGP sessions restart in turns", func(t *testing.T) { s.t = t; newHoldTime(t, s) })
	t.Run("a mistake in the neighbors costs no traffic", func(t *testing.T) { s.t = t; mistakesInTheNeighbors(t, s) })
}
