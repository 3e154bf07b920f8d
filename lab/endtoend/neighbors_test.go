package endtoend

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// newHoldTime makes a change for which each node must restart its BGP session. The router must keep a route to the VIP.
func newHoldTime(t *testing.T, s *testbed) {
	s.awaitNextHops(hop1, hop2, hop3)
	routes := s.watchRoutes()
	changed := s.write("hold.yaml", strings.ReplaceAll(s.configuration(), "hold_time: ", "hold_time: 1"))
	s.must("n1", "pharos", "apply", "-f", changed, "--wait")
	var ages []time.Duration
	s.await("three new sessions", func() error {
		var sessions map[string]struct {
			State  string        `json:"bgpState"`
			Number int           `json:"connectionsEstablished"`
			Age    time.Duration `json:"bgpTimerUpMsec"`
		}
		err := json.Unmarshal([]byte(s.must("tor1", "vtysh", "-c", "show bgp neighbors json")), &sessions)
		ages = nil
		for _, one := range sessions {
			if one.State == "Established" && one.Number > 1 {
				ages = append(ages, one.Age*time.Millisecond)
			}
		}
		if len(ages) != 3 {
			return errors.Join(err, fmt.Errorf("the router has %+v", sessions))
		}
		return nil
	})
	// The routes alone prove little, since FRR hides a gap of less than 50 ms. It counts these ages in whole seconds.
	if slices.Max(ages)-slices.Min(ages) <= time.Second {
		t.Errorf("the sessions have restarted together: their ages are %v", ages)
	}
	s.awaitNextHops(hop1, hop2, hop3)
	if changes := strings.Join(routes(), "\n"); strings.Contains(changes, "Deleted 198.51.100.1") {
		t.Errorf("the router had no route to the VIP for a moment:\n%s", changes)
	}
}

// mistakesInTheNeighbors applies wrong settings under load. The router must keep a route to the VIP, and no request may fail.
func mistakesInTheNeighbors(t *testing.T, s *testbed) {
	s.awaitNextHops(hop1, hop2, hop3)
	s.awaitSteering("n1", "n2", "n3")
	right, routes, load := s.configuration(), s.watchRoutes(), s.startLoad()
	fails := func(document string, causes ...string) {
		t.Helper()
		r := s.on("n2", "pharos", "apply", "-f", s.write("wrong.yaml", document), "--wait", "--wait-timeout", "1m", "-o", "json")
		for _, cause := range causes {
			if r.code != 1 || !strings.Contains(r.stdout, cause) {
				t.Errorf("exit code %d, want 1 and %q:\n%s%s", r.code, cause, r.stdout, r.stderr)
			}
		}
	}

	wrong := strings.ReplaceAll(right, "asn: 65000", "asn: 65001")
	fails(wrong, "the router reports AS 65000", "do not work on n1")
	s.awaitNextHops(hop2, hop3)
	s.must("n2", "pharos", "upgrade")
	s.must("n1", "pharos", "server", "add", "web/late", "10.0.21.2:8081")
	s.must("n1", "pharos", "server", "drain", "web/late", "--wait")
	s.await("the cause in the status of an upgraded node", func() error {
		status := s.must("n2", "pharos", "status", "-o", "json")
		if !strings.Contains(status, "keeps the previous settings of neighbor tor1-n2") || !strings.Contains(status, "reports AS 65000") {
			return errors.New(status)
		}
		return nil
	})
	s.awaitNextHops(hop2, hop3)
	s.apply(s.write("right.yaml", right))
	s.awaitNextHops(hop1, hop2, hop3)

	// The router is passive too, which looks like a slow router for longer than this command waits.
	passive := s.write("passive.yaml", strings.ReplaceAll(right, "hold_time: ", "passive: true\n    hold_time: "))
	r := s.on("n2", "pharos", "apply", "-f", passive, "--canary", "3s", "--canary-node", "n1", "-o", "json")
	if r.code != 1 || !strings.Contains(r.stdout, "not known to work yet") {
		t.Errorf("exit code %d, want 1 and a rollback of the canary:\n%s%s", r.code, r.stdout, r.stderr)
	}
	s.awaitNextHops(hop1, hop2, hop3)
	s.awaitSteering("n1", "n2", "n3")
	r = s.on("n2", "pharos", "apply", "-f", passive, "--wait", "--wait-timeout", "5s")
	if r.code != 1 || !strings.Contains(r.stderr, "still in progress on n1, n2, n3") {
		t.Errorf("exit code %d, want 1 and a change in progress:\n%s%s", r.code, r.stdout, r.stderr)
	}
	s.awaitNextHops(hop2, hop3)
	s.apply(s.write("right.yaml", right))
	s.awaitNextHops(hop1, hop2, hop3)

	fails(strings.Replace(right, "mode: bgp", "mode: arp", 1), "no interface of this node has an address in the subnet")
	s.apply(s.write("right.yaml", right))
	load.stop()
	if changes := strings.Join(routes(), "\n"); strings.Contains(changes, "Deleted 198.51.100.1") {
		t.Errorf("the router had no route to the VIP for a moment:\n%s", changes)
	}
}
