package endtoend

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/report"
	"github.com/pharos-lb/pharos/lab/topo"
)

// TestTwoSites runs the drills of sites as the manual shows them, and then lets the sites' servers die.
func TestTwoSites(t *testing.T) {
	tight(t)
	manual := openManual(t)
	s := bringUp(t, "twosites", "--topology", withSlowBFD(t, "two-sites", 3))
	drill := func(t *testing.T, line string) report.Run {
		t.Helper()
		argv := slices.Concat([]string{s.binary}, strings.Fields(line)[1:], []string{
			"--lab", s.name, "-o", "json", "--max-late", "900ms", "--interval", "5ms", "--before", "500ms", "--settle", "500ms", "--after", "500ms",
		})
		r := s.conclusiveAfter(t, func() { s.awaitSites("east", "west") }, argv...)
		var document report.Document
		if err := json.Unmarshal([]byte(r.stdout), &document); err != nil || r.code != 0 {
			t.Fatalf("exit code %d, %v\n%s\n%s", r.code, err, document.Verdict, r.stderr)
		}
		return document.Runs[0]
	}
	step := func(name string, f func(t *testing.T)) {
		t.Run(name, func(t *testing.T) { s.t = t; f(t) })
		s.t = t
	}
	step("the clusters are separate", func(t *testing.T) {
		for asked, want := range map[string]string{"n1": "n1 n2 n3", "n4": "n4 n5 n6"} {
			var names []string
			for _, m := range s.members(asked) {
				names = append(names, m.Name)
			}
			if got := strings.Join(names, " "); got != want {
				t.Errorf("%s has the members %s, want %s", asked, got, want)
			}
		}
	})
	step("drills that do not fit are refused", func(t *testing.T) {
		for line, want := range map[string]string{"all-down": "has several sites", "cascade": "has several sites", "site-loss --node north": "has east, west"} {
			if r := s.run(append([]string{s.binary, "drill", "run", "--lab", s.name}, strings.Fields(line)...)...); r.code != 2 || !strings.Contains(r.stderr, want) {
				t.Errorf("%s: exit code %d, want 2 and %q\n%s", line, r.code, want, r.stderr)
			}
		}
	})
	step("a node's drain moves nothing between the sites", func(t *testing.T) {
		run := drill(t, "pharos drill run drain --node n4 --vip 2001:db8:100::1 --held 30 --max-cut 0 --probe-timeout 5s")
		if len(run.OtherRouters) != 1 || len(run.OtherRouters[0].NextHops) != 1 {
			t.Errorf("the core's record is %+v, want one state", run.OtherRouters)
		}
	})
	step("site-drain", func(t *testing.T) {
		run := drill(t, manual.command(t, "drills", "pharos drill run site-drain")+" --probe-timeout 5s")
		if run.Victim != "west" || len(run.Held) == 0 {
			t.Errorf("it drained %q, and reports the held connections %+v", run.Victim, run.Held)
		}
	})
	step("site-loss", func(t *testing.T) {
		s.await("BFD with both sites", func() error {
			if out := s.must("core", "vtysh", "-c", "show bfd peers brief"); strings.Count(out, " up") != 2 {
				return fmt.Errorf("the core has %s", out)
			}
			return nil
		})
		run := drill(t, manual.command(t, "drills", "pharos drill run site-loss"))
		if run.Victim != "east" || run.Failed == 0 || len(run.Checks) != 1 {
			t.Errorf("%d connections failed when %q was lost, with the checks %+v", run.Failed, run.Victim, run.Checks)
		}
	})
	step("a site without servers loses its traffic", func(*testing.T) {
		s.killServers("west")
		s.servedBy("east")
		s.start("b4", "b5", "b6")
		s.awaitSites("east", "west")
	})
	step("a standby gets nothing until the active site fails", func(t *testing.T) {
		document, err := s.lab.ClusterConfig("west")
		if err != nil {
			t.Fatal(err)
		}
		s.must("n4", "pharos", "apply", "--wait", "-f", s.write("standby.yaml", strings.Replace(string(document), "site: active", "site: standby", 1)))
		s.servedBy("east")
		if r := s.run(s.binary, "drill", "run", "site-drain", "--lab", s.name, "--node", "n5"); !strings.Contains(r.stderr, "site west carries no traffic") {
			t.Errorf("a drill of the standby: exit code %d\n%s", r.code, r.stderr)
		}
		s.killServers("east")
		s.servedBy("west")
	})
	step("the VIP stays when no site has servers", func(t *testing.T) {
		s.killServers("west")
		s.await("all nodes of west to know", func() error {
			for _, node := range []string{"n4", "n5", "n6"} {
				if out := s.must(node, "pharos", "status", "-o", "json"); strings.Contains(out, `"healthy": true`) {
					return fmt.Errorf("%s has a healthy server", node)
				}
			}
			return nil
		})
		for _, url := range []string{vip4, "http://[2001:db8:100::1]/"} {
			s.await("a node's own answer", func() error {
				if _, err := s.fetch(url); err == nil || !strings.Contains(err.Error(), " Service Unavailable") && !strings.Contains(err.Error(), " Bad Gateway") {
					return fmt.Errorf("it got %w", err)
				}
				return nil
			})
		}
	})
}

// The second site must notice nothing of what happens to the nodes of the first.
func TestCampaignInTwoSites(t *testing.T) {
	tight(t)
	s := &testbed{t: t}
	r := s.conclusive(t, build(t, false), "drill", "campaign", "--topology", "two-sites", "--sequence", "drain:n1,kill:n2,server-down:b1", "--reruns", "0")
	if r.code != 0 || !strings.HasPrefix(r.stdout, "PASSED: 3 steps") {
		t.Errorf("exit code %d\n%s%s", r.code, r.stderr, r.stdout)
	}
}

func (s *testbed) killServers(site string) {
	s.t.Helper()
	for _, server := range deploy.At(site, s.lab.NodesOf(topo.RoleBackend)) {
		s.end(server.Name, syscall.SIGKILL)
	}
}

// siteAt returns the site of the machine with an address.
func (s *testbed) siteAt(address netip.Addr) string {
	for _, n := range s.lab.Nodes() {
		if slices.Contains(n.Addresses, address) {
			return n.Site
		}
	}
	return address.String()
}

// awaitSites waits until the core sends both addresses of the VIP to these sites.
func (s *testbed) awaitSites(want ...string) {
	s.t.Helper()
	for _, vip := range s.lab.VIPs() {
		s.await(fmt.Sprintf("the core to send %s to %v", vip, want), func() error {
			hops, err := deploy.RouterNextHops(s.t.Context(), s.lab, "core", vip)
			if err == nil && !slices.EqualFunc(hops, want, func(hop netip.Addr, site string) bool { return s.siteAt(hop) == site }) {
				err = fmt.Errorf("it has %v", hops)
			}
			return err
		})
	}
}

// servedBy waits until the core has chosen one site, which must then answer every request.
func (s *testbed) servedBy(site string) {
	s.t.Helper()
	s.awaitSites(site)
	for range 20 {
		if peer, err := s.fetch(vip4); err != nil || s.siteAt(netip.MustParseAddrPort(peer).Addr()) != site {
			s.t.Fatalf("a request went through %q, want a node of %s (%v)", peer, site, err)
		}
	}
}
