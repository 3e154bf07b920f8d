package endtoend

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/topo"
)

// drillRow is a drill of the matrix. On a busy machine nothing is judged by its
// milliseconds. Where there may be a gap, it is held to a second or two, which tells a
// working failover from one that waits for a hold time. Where nothing may fail, a late
// answer is an answer. The README's figures come from the drills' own limits, on a quiet
// machine.
type drillRow struct {
	name    string
	args    string
	gap     string // the limit of it; empty: nothing may fail, or the drill says what may
	steered bool   // held connections of the nodes that live must stay whole, wherever the router brings them
	core    bool   // one of the most important drills: "make test-drills" runs it several times
	bfd     bool   // only BFD finds the fault in time, so the drill waits for the router's sessions
	lease   string // of the VIP on a busy machine, where a pause must not move it; empty: the usual one
	refused string // what the lab cannot do, in the words of the refusal; it may be able to elsewhere
}

// ofNodes are drills of the lab with a router.
var ofNodes = []drillRow{
	{name: "node-kill", args: "--node n3", gap: "1s", steered: true, core: true},
	{name: "node-kill", args: "--vip 2001:db8:100::1", gap: "1s"},
	{name: "drain", args: "--node n1", steered: true, core: true},
	{name: "node-restart", steered: true, core: true},
	{name: "silent-loss", gap: "1s", steered: true, core: true, bfd: true},
	{name: "link-down", gap: "1s", core: true},
	{name: "link-down-router", args: "--node n1", gap: "1s"},
	{name: "listener-hang", args: "--settle 2500ms", gap: "2s"},
	{name: "node-freeze", args: "--settle 2500ms", gap: "2s", bfd: true},
	{name: "bgp-reset", args: "--node n1", steered: true},
	{name: "bfd-cut", args: "--node n3", bfd: true},
	{name: "router-restart", args: "--after 2s"},
	{name: "leader-kill", gap: "1s"},
	{name: "memory-pressure", args: "--hold 10s", gap: "2s", bfd: true, refused: "no memory controller"},
	{name: "oom-kill", args: "--node n3", gap: "1s", bfd: true, refused: "no memory controller"},
}

// ofControl are those of such a lab that cut the nodes off from each other.
var ofControl = []drillRow{
	{name: "leader-cut"},
	{name: "quorum-loss"},
	{name: "control-cut"},
	{name: "partition", args: "--split n1|n2,n3"},
	{name: "partition", args: "--node n3 --one-way"},
	{name: "gossip-cut"},
}

// ofMachines are those of such a lab that take something away from the nodes' machines, and those that end nodes in order.
var ofMachines = []drillRow{
	{name: "disk-full"},
	{name: "disk-full-everywhere"},
	{name: "certificate-expired"},
	{name: "packet-loss"},
	{name: "latency", refused: "cannot delay packets"},
	{name: "clock-jump", refused: "shares this machine's clock"},
	{name: "arp-conflict", refused: "announces the VIP by BGP"},
	{name: "uplink-loss", refused: "no second path"}, // TestFabric runs these two
	{name: "leaf-loss", refused: "no second path"},
	{name: "site-loss", refused: "needs a second site"}, // TestTwoSites runs these two
	{name: "site-drain", refused: "needs a second site"},
	{name: "leave"},
	{name: "rolling-upgrade"},
	{name: "rolling-restart"}, // of upgraded nodes, which have two processes
}

// ofShortage are those that leave a node so little that other work on the machine would decide them.
var ofShortage = []drillRow{
	// The node has 40 descriptors left, and each connection that has come during a pause of the machine takes two.
	{name: "fd-exhaustion", args: "--interval 25ms --before 1s"},
	{name: "cpu-starve", args: "--hold 6s"}, // so long that a pause of the machine does not delay half of the answers
}

// ofServers are those of servers and clients. A server that is back has to start and to pass two checks, and then gets a
// tenth of its share. It takes up to 2 s until it answers a probe, if the machine does not pause.
var ofServers = []drillRow{
	{name: "backend-kill", args: "--after 3s"},
	{name: "backend-flap", args: "--after 3s"},
	{name: "backend-slow", args: "--after 2s"},
	{name: "backend-errors", args: "--after 3s"},
	{name: "cascade", args: "--hold 8s --after 2s"}, // so long that a pause of the machine leaves 70 % served
	{name: "all-down", args: "--after 3s"},
	{name: "burst"},
	{name: "slow-loris"},
	{name: "connection-flood"},
	{name: "large-bodies"},
	{name: "slow-bodies"},
	{name: "slow-readers"},
	{name: "syn-flood"},
	// The flood alone takes most of two slow processors. Probes then lose packets, and each loss doubles their wait.
	{name: "quic-flood", args: handshakes + "--max-slow 5s --probe-timeout 20s"},
	{name: "http2-resets"},
	{name: "greedy-client"},
}

// switched has the drills in the lab without a router that differ from the others.
var switched = []drillRow{
	{name: "node-kill", gap: "1s"},
	{name: "node-kill", args: "--vip 2001:db8:50::100", gap: "1s"},
	{name: "drain"},
	{name: "silent-loss", gap: "1s"},
	{name: "partition", gap: "1s"},
	{name: "arp-conflict", gap: "1s"},
	{name: "certificate-expired", gap: "1s"},
	{name: "leave"},
	{name: "rolling-restart", args: "--settle 3500ms", lease: "2s"}, // a node that has started grants none for as long as a lease lasts
	{name: "bgp-reset", refused: "no router"},
}

// TestDrillMatrix and the tests whose names begin with it run every drill that there is, and say what was refused.
// "make test-drills" runs them one at a time, and the drills that matter most several times.
func TestDrillMatrix(t *testing.T) {
	t.Parallel()
	t.Run("nodes", func(t *testing.T) {
		tight(t)
		s := bringUp(t, "nodes", "--disk", "128")
		s.runsDrills(t, ofNodes)
		t.Run("drain without steering", func(t *testing.T) { unsteered(t, s) })
	})
	t.Run("servers", func(t *testing.T) {
		tight(t)
		bringUp(t, "servers", "--topology", keepingNextHops(t)).runsDrills(t, slices.Concat(ofShortage, ofServers))
	})
	t.Run("switched", func(t *testing.T) {
		tight(t)
		s := bringUp(t, "switched", "--topology", "l2")
		s.runsDrills(t, switched)
		r := s.run(s.binary, "drill", "run", "node-kill", "--node", "n2", "--before", "100ms", "--lab", s.name)
		if r.code != invalid || !strings.Contains(r.stdout, "use --node "+home) {
			t.Errorf("the death of a node without the VIP: exit code %d\n%s%s", r.code, r.stdout, r.stderr)
		}
	})
}

func TestDrillMatrixOfControl(t *testing.T) {
	patient(t)
	bringUp(t, "control", "--topology", keepingNextHops(t)).runsDrills(t, ofControl)
}

func TestDrillMatrixOfMachines(t *testing.T) {
	patient(t)
	bringUp(t, "machines", "--topology", keepingNextHops(t), "--disk", "128").runsDrills(t, ofMachines)
}

func (s *testbed) runsDrills(t *testing.T, rows []drillRow) {
	for _, row := range rows {
		t.Run(strings.TrimSpace(row.name+" "+row.args), func(t *testing.T) { row.run(t, s) })
	}
}

// keepingNextHops returns the topology for drills in which the router must keep its next hops.
func keepingNextHops(t *testing.T) string {
	if alone() {
		return "anycast"
	}
	return withPatientBFD(t)
}

// alone reports whether the drills have the machine for themselves, as in "make test-drills".
func alone() bool { return os.Getenv("PHAROS_DRILL_REPEAT") != "" }

// withPatientBFD is the lab's first topology with BFD that outlasts a pause of 1.5 s. It is for drills in which the router must keep
// its next hops. With the usual 150 ms, the router rightly drops nodes whenever a busy machine stands still.
func withPatientBFD(t *testing.T) string { return withSlowBFD(t, "anycast", 7) }

// withSlowBFD returns a copy of a built-in topology whose BFD gives up after so many intervals of 250 ms. Each end waits
// for as many packets as the other one names (RFC 5880 section 6.8.4). A longer interval also saves processor time,
// since FRR's bfdd polls without a pause for up to a millisecond before each packet that it sends.
func withSlowBFD(t *testing.T, topology string, multiplier int) string {
	t.Helper()
	dir := t.TempDir()
	bundle, err := topo.Open(topology)
	if err == nil {
		bundle, err = bundle.Edited(strings.NewReplacer(
			"bfd: {}", fmt.Sprintf("bfd: {interval: 250ms, multiplier: %d}", multiplier),
			"detect-multiplier 3\n", fmt.Sprintln("detect-multiplier", multiplier),
			"-interval 50\n", "-interval 250\n"))
	}
	if err == nil {
		err = bundle.CopyTo(dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{bundle.ClusterFile(), topology + "/bfdd.conf"} {
		if text, err := os.ReadFile(filepath.Join(dir, file)); !strings.Contains(string(text), "250") {
			t.Fatalf("%s has its usual timers: %v", file, err)
		}
	}
	return filepath.Join(dir, bundle.File)
}

// The kernel of this lab keeps the processors so busy that nodes of a tight lab beside it lost their leases.
func TestDrillMatrixOfAWholeMachine(t *testing.T) {
	if runtime.GOARCH == "amd64" { // Debian has kernels that run as a process for x86 alone
		heavy(t)
		drillsOfAWholeMachine(t)
	}
}

// invalid is the exit code of a drill that proves nothing, neither good nor bad: on a busy
// machine a record may be late, or a change too quick to be seen. It is run again.
const invalid = 3

// conclusive runs a drill, and up to two more times while it proves nothing.
func (s *testbed) conclusive(t *testing.T, argv ...string) result {
	t.Helper()
	return s.conclusiveAfter(t, func() {}, argv...)
}

// conclusiveAfter is conclusive, and calls ready before each run.
func (s *testbed) conclusiveAfter(t *testing.T, ready func(), argv ...string) result {
	t.Helper()
	for run := 1; ; run++ {
		ready()
		watch, began := machinePauses(), time.Now()
		r := s.run(argv...)
		switch late, pauses := longestPause(r), watch.since(began); {
		case run == 3:
			return r
		case r.code == invalid:
			t.Logf("AGAIN  the run was invalid\n%s", r.stderr)
		case r.code == 1 && late > oracle.DefaultMaxLate:
			t.Logf("AGAIN  the run failed, but the machine paused for %v\n%s", late, r.stderr)
		case r.code == 1 && len(pauses) > 0: // The prober misses a pause of another processor.
			t.Logf("AGAIN  the run failed, but %v\n%s", pauses[0], r.stderr)
		default:
			return r
		}
	}
}

// longestPause returns how late the prober of a drill has been. The tests allow much of that, so that a run on a busy machine can pass. But
// a pause of the whole machine makes the router's BFD drop healthy nodes, so it also explains a failure.
func longestPause(r result) (pause time.Duration) {
	var report struct {
		Runs []struct {
			Prober struct {
				MaxLateMS float64 `json:"max_late_ms"`
			}
		}
	}
	_ = json.Unmarshal([]byte(r.stdout), &report) // Without a report, nothing excuses the failure.
	for _, run := range report.Runs {
		pause = max(pause, time.Duration(run.Prober.MaxLateMS*float64(time.Millisecond)))
	}
	return pause
}

// awaitWhole waits until the router has all nodes, if the lab has one and is in network namespaces. A node may still be
// away after the run before. A drill then ends at once, three times within a second, or takes the node's return for a change.
func (s *testbed) awaitWhole() {
	s.t.Helper()
	if s.lab != nil && len(s.lab.PortsOf("leaf1")) > 0 {
		s.awaitWholeFabric()
	} else if s.lab != nil && len(s.lab.NodesOf(topo.RoleRouter)) > 0 {
		s.awaitNextHops(hop1, hop2, hop3)
	}
}

// unsteered is a drill that cuts connections: else those that are steered prove nothing.
func unsteered(t *testing.T, s *testbed) {
	s.t = t
	s.apply(s.clusterYAML("vips:", "steering: {enabled: false}\n\nvips:"))
	r := s.conclusiveAfter(t, s.awaitWhole, s.binary, "drill", "run", "drain", "--node", "n1", "--lab", s.name, "--max-late", "900ms", "--held", "60", "--max-cut", "0", "-o", "json")
	if r.code != 1 || !json.Valid([]byte(r.stdout)) {
		t.Errorf("exit code %d, want 1: nothing was cut\n%s%s", r.code, r.stdout, r.stderr)
	}
}

func (row drillRow) run(t *testing.T, s *testbed) {
	args := []string{
		s.binary, "drill", "run", row.name, "--lab", s.name, "-o", "json", "--max-late", "900ms", "--max-slow", "2s",
		"--interval", "5ms", "--before", "500ms", "--settle", "500ms", "--after", "500ms", "--hold", "3s",
	}
	if row.gap != "" {
		args = append(args, "--max-gap", row.gap)
	} else {
		args = append(args, "--probe-timeout", "5s")
	}
	if row.steered {
		args = append(args, "--held", "60", "--max-cut", "0")
	}
	if times := os.Getenv("PHAROS_DRILL_REPEAT"); row.core && times != "" {
		args = append(args, "--repeat", times)
	}
	own := *s
	own.t = t
	if row.lease != "" && !alone() {
		own.apply(own.clusterYAML("mode: arp}", "mode: arp, arp: {lease: "+row.lease+"}}")) // the first VIP is the one that is probed
		defer own.apply(s.lab.ClusterFile())
	}
	ready := func() {
		own.awaitWhole()
		if row.bfd { // The run before has ended when the route was back, and BFD comes up later than BGP.
			own.watchBFD()
		}
	}
	began := time.Now()
	args = append(args, strings.Fields(row.args)...)
	r := own.conclusiveAfter(t, ready, args...)
	if row.refused != "" && r.code == 2 && strings.Contains(r.stderr, row.refused) {
		t.Logf("REFUSED  %s", strings.TrimSpace(r.stderr))
		return
	}
	var report struct{ Verdict string }
	if err := json.Unmarshal([]byte(r.stdout), &report); err != nil || r.code != 0 {
		t.Fatalf("exit code %d, %v\n%s\n%s", r.code, err, report.Verdict, r.stderr)
	}
	t.Logf("%s (%s)", report.Verdict, time.Since(began).Round(time.Second))
}

// TestTheMatrixHasEveryDrill needs no lab.
func TestTheMatrixHasEveryDrill(t *testing.T) {
	for _, s := range drill.Scenarios() {
		if !slices.ContainsFunc(slices.Concat(ofNodes, ofControl, ofMachines, ofShortage, ofServers, ofHTTP3), func(row drillRow) bool { return row.name == s.Name }) {
			t.Errorf("%s is in no row: `make test-drills` would not run it", s.Name)
		}
	}
	for _, row := range slices.Concat(ofNodes, ofControl, ofMachines, ofShortage, ofServers, ofHTTP3, switched) {
		if _, err := drill.Find(row.name); err != nil {
			t.Error(err)
		}
	}
}
