package endtoend

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Most labs wait most of the time, so several run side by side. How many fit depends on the machine: two labs have
// overloaded two slow processors, and three take half of two fast ones. So the tests measure what a lab takes here.
//
// A test with a lab says which of three kinds it is. If it says nothing, it runs alone, before the others.

// tight is for a lab that is judged by fractions of a second. It runs beside others only while the processors have room.
func tight(t *testing.T) { t.Cleanup(awaitTurn(t, kind{})) }

// patient is for a lab that may run beside another patient one, or beside heavy work, even if the processors have no
// room. It must take well below one processor, and must pass if its processes stand still for a second. If its router has
// to keep the nodes, it therefore needs withPatientBFD.
func patient(t *testing.T) { t.Cleanup(awaitTurn(t, kind{patient: true})) }

// heavy is for a lab that keeps the processors busy. Such labs run first and one at a time, with only patient ones beside them.
func heavy(t *testing.T) { t.Cleanup(awaitTurn(t, kind{heavy: true})) }

// building runs compilers or the like as heavy work, since they would starve a tight lab. The test says its kind afterwards.
func building(t *testing.T, build func()) {
	t.Helper()
	defer awaitTurn(t, kind{heavy: true})()
	build()
}

// longest are the tests that take about a minute or more. They begin before shorter ones, so that none of
// them runs alone at the end.
var longest = []string{
	"TestDrillsOfACluster", "TestDrillMatrix", "TestDocker", "TestAlertsFireInTheirDrills", "TestAlertsFireInTheirDrillsOfCapacity",
	"TestSystemd", "TestDrillsOfAClusterThatEndEarly", "TestDrillMatrixOfMachines", "TestDrillMatrixOfControl",
	"TestDrillsOfAClustersRouter", "TestCluster", "TestTheManualsCluster", "TestTheManualsLabs", "TestARollingUpgrade", "TestCampaign",
	"TestDashboardDuringFailures", "TestDrillMatrixOfHTTP3", "TestTwoSites", "TestFabric", "TestARollingUpgradeAndItsRollback",
}

// light are the tests whose labs mostly wait. Each takes at most half as much processor time in a second as a usual lab.
var light = []string{
	"TestAlertsFireInTheirDrills", "TestAlertsFireInTheirDrillsByARP", "TestAlertsFireInTheirDrillsOfCapacity", "TestDrillMatrixOfControl",
	"TestDrillsOfACluster", "TestDrillsOfAClusterByARP", "TestDrillsOfAClusterThatEndEarly", "TestDrillsOfAClustersRouter",
	"TestSystemd", "TestTheManualsMove",
}

// lookEvery is how often the load is read, and a lab may begin. A lab that has just begun shows in the next reading.
const lookEvery = 2 * time.Second

// lineUpFor is how long the first test in the queue waits for the others. Go resumes all parallel tests at once, in no
// fixed order. Without this wait, a long lab that happens to come first would delay the heavy ones.
const lineUpFor = 100 * time.Millisecond

// turn is the place of a test in the queue.
type turn struct {
	kind
	long   bool
	begins chan struct{}
}

// queue has the labs that wait, and knows those that run.
var queue struct {
	sync.Mutex
	once    sync.Once
	room    room
	waiting []turn
	open    bool                         // The tests have had time to line up.
	waited  map[*testing.T]time.Duration // how long each test has waited in all, from its first turn on
}

// awaitTurn returns when the test may bring up its lab. The test must call end when its turn is over.
func awaitTurn(t *testing.T, k kind) (end func()) {
	t.Helper()
	needLab(t)
	queue.Lock()
	before, again := queue.waited[t]
	queue.Unlock()
	if !again {
		t.Parallel()
	}
	queue.once.Do(func() {
		most, _ := strconv.Atoi(os.Getenv("PHAROS_LABS"))
		queue.Lock()
		defer queue.Unlock()
		queue.room, queue.waited = room{processors: runtime.GOMAXPROCS(0), most: most}, map[*testing.T]time.Duration{}
		time.AfterFunc(lineUpFor, giveTurns) // giveTurns runs until the process ends.
	})
	top, _, _ := strings.Cut(t.Name(), "/")
	k.light = !k.heavy && slices.Contains(light, top)
	mine := turn{kind: k, long: slices.Contains(longest, top), begins: make(chan struct{})}
	asked := time.Now()
	queue.Lock()
	queue.waiting = append(queue.waiting, mine)
	if queue.open && queue.room.empty() {
		beginNext()
	}
	queue.Unlock()
	<-mine.begins
	waited := before + time.Since(asked)
	queue.Lock()
	queue.waited[t] = waited
	queue.Unlock()
	t.Attr("waited", waited.String()) // The progress report subtracts it.
	watch, began := machinePauses(), time.Now()
	return func() {
		if t.Failed() {
			for _, p := range watch.since(began) {
				t.Log(p)
			}
		}
		queue.Lock()
		defer queue.Unlock()
		queue.room.leave(mine.kind)
		beginNext()
	}
}

// giveTurns reads the load, and lets a lab begin if there is room for it.
func giveTurns() {
	queue.Lock()
	queue.open = true
	beginNext()
	queue.Unlock()
	before, aside, at := busyTime(), timeOfLowPriority(), time.Now()
	for now := range time.Tick(lookEvery) {
		busy, low := busyTime(), timeOfLowPriority()
		queue.Lock()
		// Work with a low priority does not count, since it gives way. When that work ends, its processes
		// leave the sum, and the difference is negative.
		queue.room.note(max(0, busy-before-max(0, low-aside)), now.Sub(at))
		beginNext()
		queue.Unlock()
		before, aside, at = busy, low, now
	}
}

// beginNext lets one lab begin, if one fits.
func beginNext() {
	rank := func(w turn) (r int) {
		switch {
		case w.heavy:
			return -1
		case w.patient && queue.room.fit() <= usualShares:
			r = 4 // A small machine can run patient labs in pairs only if no others are left.
		case w.light && !w.long:
			r = 2 // Short light labs are saved for the gaps that the others leave.
		}
		if !w.long {
			r++
		}
		return r
	}
	slices.SortStableFunc(queue.waiting, func(a, b turn) int { return cmp.Compare(rank(a), rank(b)) })
	// A lab may go ahead, unless it would take room that the first one is waiting for.
	mayPass := func(w turn) bool {
		first := queue.waiting[0]
		return queue.room.heavy || w.light && !first.light && !first.heavy && queue.room.fullOfUsual()
	}
	for i, next := range queue.waiting {
		if (i == 0 || mayPass(next)) && queue.room.enter(next.kind) {
			close(next.begins)
			queue.waiting = slices.Delete(queue.waiting, i, i+1)
			return
		}
	}
}

// tick is the unit of the times in /proc.
const tick = 10 * time.Millisecond

// busyTime returns how long the machine's processors have worked, or were taken by its host. The columns are described
// in proc_stat(5).
func busyTime() time.Duration {
	text, err := os.ReadFile("/proc/stat")
	var user, nice, system, idle, iowait, irq, softirq, steal int64
	if err == nil {
		_, err = fmt.Sscanf(string(text), "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal)
	}
	if err != nil {
		panic(fmt.Errorf("read the load from /proc/stat: %w", err))
	}
	return time.Duration(user+nice+system+irq+softirq+steal) * tick
}

// timeOfLowPriority returns how long the processes that lab/presubmit/meanwhile.sh runs have worked, with their children
// that have ended. The column "nice" of /proc/stat would leave out their time in the kernel.
func timeOfLowPriority() (sum time.Duration) {
	own, _ := unix.Getpriority(unix.PRIO_PROCESS, 0) // The system call returns 20 minus the nice value.
	processes, _ := filepath.Glob("/proc/[0-9]*")    // With "/stat" in the pattern, Glob would list each of these directories.
	for _, process := range processes {
		text, _ := os.ReadFile(process + "/stat") // The process may have ended.
		if nice, worked := niceAndTime(text); nice >= 20-own+10 {
			sum += worked
		}
	}
	return sum
}

// niceAndTime reads the file "stat" of a process. The time includes that of its children that have ended.
func niceAndTime(stat []byte) (nice int, worked time.Duration) {
	// proc_pid_stat(5) numbers the fields from 1. Field 3 follows the name, 14 to 17 are times, and 19 is the nice value.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) <= 19-3 {
		return 0, 0
	}
	field := func(n int) int { v, _ := strconv.Atoi(fields[n-3]); return v }
	return field(19), time.Duration(field(14)+field(15)+field(16)+field(17)) * tick
}

func TestTheWorkOfAProcessIsRead(t *testing.T) {
	// The name has a bracket and a space. The process waits for one child that works, and then reads its own file.
	const script = `printf 'a) b' >/proc/$$/comm; (for ((i = 0; i < 50000; i++)); do :; done); read -r stat </proc/$$/stat; echo "$stat"`
	cmd := exec.CommandContext(t.Context(), "nice", "-n", "3", "bash", "-c", script)
	stat, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	own, _ := unix.Getpriority(unix.PRIO_PROCESS, 0)
	nice, worked := niceAndTime(stat)
	if want := min(20-own+3, 19); nice != want {
		t.Errorf("the nice value is %d, want %d: %s", nice, want, stat)
	}
	// The kernel rounds each of the four times down, and the process works a little longer after it has read them.
	if whole := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(); worked == 0 || worked > whole {
		t.Errorf("the process has worked for %v, want nearly %v: %s", worked, whole, stat)
	}
	if _, worked := niceAndTime(nil); worked != 0 {
		t.Errorf("a process that has ended has worked for %v", worked)
	}
}
