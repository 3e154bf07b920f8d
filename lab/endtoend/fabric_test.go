package endtoend

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// ofFabric are the drills of the leaf-spine lab. The last two hold connections by themselves.
var ofFabric = []drillRow{
	{name: "node-kill", args: "--node n3", gap: "1s", steered: true, core: true},
	{name: "drain", args: "--node n1 --vip 2001:db8:100::1", steered: true, core: true},
	{name: "router-restart", refused: "run leaf-loss instead"},
	{name: "bfd-cut", refused: "run silent-loss instead"},
	{name: "uplink-loss", gap: "1s", core: true},
	{name: "leaf-loss", args: "--hold 500ms", gap: "1s", core: true},
}

// TestFabric runs drills in a lab whose links have no addresses. Its routers are the newer FRR if there is one, since
// TestCampaignInTheFabric has the installed one.
func TestFabric(t *testing.T) {
	tight(t)
	flags := []string{"--topology", "fabric"}
	if routerFrom() != "" {
		flags = append(flags, "--router-from", routerFrom())
	}
	s := bringUp(t, "fabric", flags...)
	s.runsDrills(t, ofFabric)
	// Copies of FRR's static routes would displace them, and be gone after the next fault.
	if routes := s.must("leaf2", "ip", "route", "show", "proto", "196"); strings.Count(routes, "\n") != 3 {
		t.Errorf("after leaf-loss, FRR's routes to the three backends are:\n%s", routes)
	}
}

// awaitWholeFabric waits until "lab status" shows all paths of both VIPs, by the names of their machines.
func (s *testbed) awaitWholeFabric() {
	s.t.Helper()
	whole := regexp.MustCompile(`(?m)leaf\d +(n\d%eth\d ?){3}$|spine\d +(leaf\d%eth\d ?){2}$`)
	s.await("all next hops at the leaves and spines", func() error {
		if r := s.run(s.binary, "lab", "status", "--lab", s.name); len(whole.FindAllString(r.stdout, -1)) != 8 {
			return fmt.Errorf("the status is\n%s%s", r.stdout, r.stderr)
		}
		return nil
	})
}

func TestCampaignInTheFabric(t *testing.T) {
	needLab(t)
	patient(t)
	s := &testbed{t: t, binary: build(t, false)}
	r := s.conclusive(t, s.binary, "drill", "campaign", "--topology", "fabric", "--reruns", "0", "--sequence", "upgrade:n1,silence:n2,resume:n2,leave:n3,join:n3")
	if r.code != 0 || !strings.HasPrefix(r.stdout, "PASSED: 5 steps") {
		t.Errorf("exit code %d\n%s%s", r.code, r.stderr, r.stdout)
	}
}
