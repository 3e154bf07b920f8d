// Package crash kills processes in the middle of their writing, for tests in all directories.
package crash

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	// env has the directory in which a process of this package works.
	env = "PHAROS_TEST_CRASH"
	// lanes is how many writers one process has, each in a directory of its own. One kill meets each
	// at another point, which is quicker than a process for each.
	lanes = 8
	// prefix begins the lines in which a process tells what is done.
	prefix = "done: "
	// latest is how long after an event a process is killed at most.
	latest = 15 * time.Millisecond
)

// Points runs work in processes that are killed, until work was interrupted at the given number of
// points. work gets a directory in which it goes on after each kill, and calls done with the name of
// each thing that it has acknowledged. It must write until it is killed; it returns only an error.
//
// After each kill, check looks at the directory, with the names of all that was acknowledged there.
// The test is started again in each process, so it must do nothing before it calls Points.
func Points(t *testing.T, points int, work Work, check Check) {
	t.Helper()
	if dir := os.Getenv(env); dir != "" {
		writeIn(dir, work)
	}
	interrupt(t, points, t.TempDir(), func(writers *os.Process) { _ = writers.Kill() }, func() {}, check)
}

// Work is what is interrupted, and Check looks at what is left: see Points.
type (
	Work  func(dir string, run int, done func(name string)) error
	Check func(t *testing.T, dir string, done []string)
)

// interrupt has processes write below root. At some moment it calls end, which must end the process, and then
// restore, after which the checks can read the files.
func interrupt(t *testing.T, points int, root string, end func(*os.Process), restore func(), check Check) {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	seed := uint64(len(t.Name())) // the same delays each time; where they meet the writers still differs
	random := rand.New(rand.NewPCG(seed, seed))
	acknowledged := make([][]string, lanes)
	for run := 0; run*lanes < points && !t.Failed(); run++ {
		cmd := exec.Command(exe, "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), env+"="+root+","+strconv.Itoa(run))
		var complaints strings.Builder
		cmd.Stderr = &complaints
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		begun, working := map[int]bool{}, true
		for lines := bufio.NewScanner(out); lines.Scan(); {
			lane, name, ok := strings.Cut(strings.TrimPrefix(lines.Text(), prefix), " ")
			i, err := strconv.Atoi(lane)
			if !ok || err != nil || !strings.HasPrefix(lines.Text(), prefix) {
				continue // the test's own output
			}
			acknowledged[i] = append(acknowledged[i], name)
			begun[i] = true
			if len(begun) == lanes && working { // all of them write
				working = false
				time.AfterFunc(time.Duration(random.Int64N(int64(latest))), func() { end(cmd.Process) })
			}
		}
		if err := cmd.Wait(); working {
			t.Fatalf("run %d: the process ended by itself: %v\n%s", run, err, complaints.String())
		}
		restore()
		for i := range lanes {
			check(t, laneDir(root, i), acknowledged[i])
		}
	}
}

func laneDir(root string, i int) string { return filepath.Join(root, strconv.Itoa(i)) }

// writeIn is the life of a process that is to be killed.
func writeIn(where string, work Work) {
	root, number, _ := strings.Cut(where, ",")
	run, err := strconv.Atoi(number)
	failed := make(chan error, lanes+1)
	if err != nil {
		failed <- err
	}
	for i := range lanes {
		go func() {
			failed <- work(laneDir(root, i), run, func(name string) {
				// A single write arrives completely or not at all.
				_, _ = os.Stdout.WriteString(fmt.Sprintf("%s%d %s\n", prefix, i, name))
			})
		}()
	}
	fmt.Fprintln(os.Stderr, <-failed)
	os.Exit(1)
}
