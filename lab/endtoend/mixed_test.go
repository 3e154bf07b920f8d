package endtoend

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/topo"
)

// TestARollingUpgrade takes a cluster from the previous release to this build and on to a
// later one, node by node. On the way, nodes of two builds serve together, steer to one
// another and take changes, whichever of them leads.
func TestARollingUpgrade(t *testing.T) {
	var previous, later string
	building(t, func() { previous, later = buildPrevious(t), buildLater(t) })
	tight(t)
	start := time.Now()
	s := rolling{testbed: bringUpOf(t, "rolling", topo.DefaultName, previous), runs: map[string]string{"n1": previous, "n2": previous, "n3": previous}}

	s.upgradeTo(s.binary, "n2")
	s.awaitSteering("n1", "n2", "n3")
	s.steersTo("n1", hop1)
	s.steersTo("n2", hop2)
	s.lead(previous)
	s.changes(100)
	s.lead(s.binary)
	s.changes(200)
	s.install(s.binary)
	s.useRootDropIn()        // The package keeps an upgraded node on root, and only such a node can go back without a restart.
	damagedLog(t, s.testbed) // others of the previous release take n2 in again
	s.install(previous)
	s.upgradeTo(previous, "n2") // there is a way back
	s.shown("max_requests: 202", "get", "-o", "yaml")
	load := s.startLoad()
	s.upgradeTo(s.binary, "n1", "n2", "n3")
	s.historyHas("max_requests: 100", "max_requests: 202")
	load.stop()
	if load.answered.Load() == 0 {
		t.Error("no request was answered during the upgrade")
	}

	s.upgradeTo(later, "n1")
	document := s.poolYAML("retry_after: 5s")
	for _, asked := range []string{"n1", "n3"} {
		s.refused(asked, []string{later, "apply", "-f", document}, "retry_after")
	}
	s.refused("n1", []string{later, "apply", "-f", document}, "upgrade n2, n3", "nothing was changed")
	s.upgradeTo(later, "n2", "n3")
	s.must("n1", later, "apply", "-f", document, "--wait")
	s.goesBack("n3", later)
	t.Logf("%s beside the builds", time.Since(start).Round(time.Second))
}

// In mode arp, a node of each release must get its lease from nodes of the other one.
func TestARollingUpgradeWithoutARouter(t *testing.T) {
	var previous string
	building(t, func() { previous = buildPrevious(t) })
	tight(t)
	s := rolling{testbed: bringUpOf(t, "rollingarp", "l2", previous), runs: map[string]string{"n1": previous, "n2": previous, "n3": previous}}
	s.replace(s.binary, "n1")
	s.holdsAlone("n1", "n2", "n3")
	s.replace(s.binary, "n2")
	s.holdsAlone("n3", "n1", "n2")
}

// holdsAlone drains the other nodes until a node serves the VIP. Drained nodes still grant leases.
func (s rolling) holdsAlone(node string, others ...string) {
	s.t.Helper()
	for _, n := range others {
		s.must(n, s.runs[n], "drain", n)
	}
	s.await("the VIP at "+node, func() error {
		if now, err := s.holder(); now != node {
			return errors.Join(fmt.Errorf("it is at %q", now), err)
		}
		_, err := s.fetch("http://10.0.50.100/")
		return err
	})
	for _, n := range others {
		s.must(n, s.runs[n], "undrain", n)
	}
}

// rolling is a site whose nodes run several builds.
type rolling struct {
	*testbed
	runs map[string]string // the binary of each node
}

// upgradeTo is replace, and also waits for the router.
func (s rolling) upgradeTo(binary string, nodes ...string) {
	s.t.Helper()
	s.replace(binary, nodes...)
	s.awaitNextHops(hop1, hop2, hop3)
}

// replace has nodes go on in processes of a binary, one after the other.
func (s rolling) replace(binary string, nodes ...string) {
	s.t.Helper()
	for _, n := range nodes {
		s.must(n, binary, "upgrade", "--binary", binary)
		s.runs[n] = binary
	}
	s.awaitHeartbeats()
}

// awaitHeartbeats waits until each node hears the others. The old process of an upgrade says that it leaves, and the
// command does not wait for the first heartbeat of the new one. Until that comes, the others go by the old build.
func (s rolling) awaitHeartbeats() {
	s.t.Helper()
	for asked, own := range s.runs {
		s.await(asked+" to hear all nodes", func() error {
			var list []node
			r := s.on(asked, own, "member", "list", "-o", "json")
			if err := json.Unmarshal([]byte(r.stdout), &list); err != nil {
				return fmt.Errorf("%w: %s", err, r.stderr)
			}
			if len(list) != len(s.runs) || slices.ContainsFunc(list, func(n node) bool { return !n.Alive }) {
				return errors.New(r.stdout)
			}
			return nil
		})
	}
}

// historyHas checks that the history has kept versions with these texts through the upgrades.
func (s rolling) historyHas(texts ...string) {
	s.t.Helper()
	var history struct {
		Version uint64 `json:"version"`
		Oldest  uint64 `json:"oldest_version"`
	}
	s.must("n1", s.binary, "set", "pools.web.max_requests", "300", "--wait")
	if err := json.Unmarshal([]byte(s.must("n1", s.binary, "history", "-o", "json")), &history); err != nil {
		s.t.Fatal(err)
	}
	for version := history.Oldest; version < history.Version; version++ {
		document := s.must("n2", s.binary, "get", "-o", "yaml", "--version", fmt.Sprint(version))
		texts = slices.DeleteFunc(texts, func(text string) bool { return strings.Contains(document, text) })
	}
	if len(texts) > 0 {
		s.t.Errorf("none of the versions %+v has %q", history, texts)
	}
}

// lead has the leadership go from node to node until one of this binary has it.
func (s rolling) lead(binary string) {
	s.t.Helper()
	s.await("a leader of the other build", func() error {
		leader := s.leader("n1")
		if s.runs[leader] == binary {
			return nil
		}
		// A control plane that ends hands the leadership over.
		s.must(leader, s.binary, "upgrade", "--binary", s.runs[leader])
		return fmt.Errorf("%s led", leader)
	})
}

// steersTo has the router bring a node's connections to the other nodes, which hand
// them on to it.
func (s rolling) steersTo(node, hop string) {
	s.t.Helper()
	flows := s.flows("tcp", "198.51.100.1:81", 40)
	if others := without(flows, hop); len(others) == len(flows) {
		s.t.Fatalf("%s has none of %d connections", node, len(flows))
	}
	session := func(word string) {
		s.must("tor1", "vtysh", "-c", "configure terminal", "-c", "router bgp 65000", "-c", word+"neighbor "+hop+" shutdown")
	}
	session("")
	s.awaitNextHops(slices.DeleteFunc([]string{hop1, hop2, hop3}, func(h string) bool { return h == hop })...)
	s.whole("without a route to "+node, flows)
	session("no ")
	s.awaitNextHops(hop1, hop2, hop3)
	s.whole("with a route to "+node+" again", flows)
	for _, f := range flows {
		_ = f.Close() // else the processes that carry them go on until the end
	}
}

// poolYAML is the lab's configuration with one more key of the pool web.
func (s rolling) poolYAML(key string) string {
	return s.clusterYAML("  - name: web\n    health_check:", "  - name: web\n    "+key+"\n    health_check:")
}

// changes has each node take changes of the kinds that operators make.
func (s rolling) changes(from int) {
	s.t.Helper()
	for i, asked := range []string{"n1", "n2", "n3"} {
		own, limit := s.runs[asked], fmt.Sprintf("max_requests: %d", from+i)
		s.must(asked, own, "apply", "-f", s.poolYAML(limit), "--wait")
		s.shown(limit, "get", "-o", "yaml")
		command, state := "drain", "DRAINING"
		if i%2 == 1 {
			command, state = "maintenance", "MAINTENANCE"
		}
		out := s.must(asked, own, "server", command, "web/b1")
		if own == s.binary && !strings.Contains(out, state) {
			s.t.Errorf("server %s on %s:\n%s", command, asked, out)
		}
		s.shown(`"operator_state": "`+state, "server", "list", "-o", "json")
	}
	s.must("n1", s.runs["n1"], "server", "ready", "web/b1")
	if _, err := s.fetch(vip4); err != nil {
		s.t.Error(err)
	}
}

// shown has each node show a change by a command. One of this build must do so at once, one
// of the previous release may be a moment behind.
func (s rolling) shown(change string, command ...string) {
	s.t.Helper()
	for _, n := range []string{"n1", "n2", "n3"} {
		look := func() error {
			r := s.on(n, append([]string{s.binary}, command...)...)
			if r.code != 0 || !strings.Contains(r.stdout, change) {
				return fmt.Errorf("%s does not show %s: exit code %d\n%s%s", n, change, r.code, r.stdout, r.stderr)
			}
			return nil
		}
		if s.runs[n] != s.binary {
			s.await("the newest state on "+n, look)
		} else if err := look(); err != nil {
			s.t.Error(err)
		}
	}
}

// install replaces the program and the unit that nodes start with, as a package would.
func (s rolling) install(binary string) {
	s.t.Helper()
	link := filepath.Join(s.lab.Dir(), "bin", "pharos")
	if err := errors.Join(os.Remove(link), os.Symlink(binary, link)); err != nil {
		s.t.Fatal(err)
	}
	if binary != s.binary {
		s.usePreviousUnit()
	} else {
		s.usePackagedUnit()
	}
}

// goesBack has a node start with this build while the cluster uses what only the later one
// knows: it serves on, says what to do, and catches up once it is upgraded.
func (s rolling) goesBack(node, later string) {
	s.t.Helper()
	s.install(s.binary)
	s.end(node, syscall.SIGTERM)
	s.start(node)
	s.await(node+" to say that it must be upgraded", func() error {
		if r := s.on(node, s.binary, "status"); !strings.Contains(r.stdout, "upgrade this node") {
			return errors.New(r.stdout + r.stderr)
		}
		if r := s.on("n1", later, "member", "list"); !strings.Contains(r.stdout, "needs upgrade") {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	})
	s.awaitNextHops(hop1, hop2, hop3)
	document := s.poolYAML("retry_after: 7s")
	s.refused("n1", []string{later, "apply", "-f", document}, "upgrade "+node)
	s.upgradeTo(later, node)
	s.must("n1", later, "apply", "-f", document, "--wait")
	if out := s.must(node, later, "get", "-o", "yaml"); !strings.Contains(out, "retry_after: 7s") {
		s.t.Errorf("%s did not catch up:\n%s", node, out)
	}
}
