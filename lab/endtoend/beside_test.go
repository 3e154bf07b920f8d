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
// A test with a lab says which of two kinds it is. If it says nothing, it runs alone, before the others. That is for
// labs that keep the processors busy.

// tight is for a lab that is judged by fractions of a second. It runs beside others only while the processors have room.
func tight(t *testing.T) { awaitTurn(t, false) }

// patient is for a lab that may run beside another patient one even if the processors have no room. It must take well
// below one processor, and must pass if its processes stand still for a second. If its router has to keep the nodes,
// it therefore needs withPatientBFD.
func patient(t *testing.T) { awaitTurn(t, true) }

// longest are the tests that take about a minute or more. They begin before shorter ones of their kind, so that none of
// them runs alone at the end.
var longest = []string{
	"TestDrillsOfACluster", "TestDrillMatrix", "TestDocker", "TestAlertsFireInTheirDrills", "TestAlertsFireInTheirDrillsOfCapacity",
	"TestSystemd", "TestDrillsOfAClusterThatEndEarly", "TestDrillMatrixOfMachines", "TestDrillMatrixOfControl",
}

// light are the tests whose labs mostly wait. Each takes at most half as much processor time in a second as a usual lab.
var light = []string{
	"TestAlertsFireInTheirDrills", "TestAlertsFireInTheirDrillsByARP", "TestAlertsFireInTheirDrillsOfCapacity", "TestDrillMatrixOfControl",
	"TestDrillsOfACluster", "TestDrillsOfAClusterByARP", "TestDrillsOfAClusterThatEndEarly", "TestDrillsOfAClustersRouter",
	"TestSystemd", "TestTheManualsMove",
}

// lookEvery is how often the load is read, and a lab may begin. A lab that has just begun shows in the next reading.
const lookEvery = 2 * time.Second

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
}

// awaitTurn returns when the test may bring up its lab. The turn ends with the test.
func awaitTurn(t *testing.T, patient bool) {
	t.Helper()
	needLab(t)
	t.Parallel()
	queue.once.Do(func() {
		most, _ := strconv.Atoi(os.Getenv("PHAROS_LABS"))
		queue.room = room{processors: runtime.GOMAXPROCS(0), most: most}
		go giveTurns() // It ends with the process.
	})
	top, _, _ := strings.Cut(t.Name(), "/")
	mine := turn{kind: kind{patient: patient, light: slices.Contains(light, top)}, long: slices.Contains(longest, top), begins: make(chan struct{})}
	asked := time.Now()
	queue.Lock()
	queue.waiting = append(queue.waiting, mine)
	beginNext(false)
	queue.Unlock()
	<-mine.begins
	t.Attr("waited", time.Since(asked).String()) // The progress report subtracts it.
	t.Cleanup(func() {
		queue.Lock()
		defer queue.Unlock()
		queue.room.leave(mine.kind)
		beginNext(false)
	})
}

// giveTurns reads the load, and lets a lab begin if there is room for it.
func giveTurns() {
	before, aside, at := busyTime(), timeOfLowPriority(), time.Now()
	for now := range time.Tick(lookEvery) {
		busy, low := busyTime(), timeOfLowPriority()
		queue.Lock()
		// Work with a low priority does not count, since it gives way. When that work ends, its processes
		// leave the sum, and the difference is negative.
		queue.room.note(max(0, busy-before-max(0, low-aside)), now.Sub(at))
		beginNext(true)
		queue.Unlock()
		before, aside, at = busy, low, now
	}
}

// beginNext lets one lab begin, if one fits. Without a new reading of the load, it only keeps the machine from being empty.
func beginNext(measured bool) {
	if !measured && queue.room.running > 0 {
		return
	}
	rank := func(w turn) (r int) {
		switch {
		case w.patient && queue.room.fit() <= usualShares:
			r = 4 // A small machine can run patient labs in pairs only if no others are left.
		case w.light:
			r = 2 // Light labs are saved for the gaps that the others leave.
		}
		if !w.long {
			r++
		}
		return r
	}
	slices.SortStableFunc(queue.waiting, func(a, b turn) int { return cmp.Compare(rank(a), rank(b)) })
	// A light lab may go ahead, unless it would take room that the first lab is waiting for.
	for i, next := range queue.waiting {
		if (i == 0 || next.light && !queue.waiting[0].light && queue.room.fullOfUsual()) && queue.room.enter(next.kind) {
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
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range files {
		text, _ := os.ReadFile(file) // The process may have ended.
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
