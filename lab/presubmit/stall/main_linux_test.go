package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"
)

// stalledCode is the exit code of a child that has seen one of its threads held.
const stalledCode = 7

func TestMain(m *testing.M) {
	if os.Getenv("PHAROS_TEST_STALLED") != "" {
		watchOwnThreads()
	}
	os.Exit(m.Run())
}

// watchOwnThreads keeps threads busy, and ends the process when one of them sees that another one is held.
func watchOwnThreads() {
	for range 2 {
		go func() {
			runtime.LockOSThread()
			for {
				files, _ := filepath.Glob("/proc/self/task/*/status")
				for _, file := range files {
					if status, _ := os.ReadFile(file); bytes.Contains(status, []byte("(tracing stop)")) {
						os.Exit(stalledCode)
					}
				}
			}
		}()
	}
	<-time.After(time.Minute)
	os.Exit(0)
}

func TestOneThreadIsHeldWhileAnotherGoesOn(t *testing.T) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "PHAROS_TEST_STALLED=1", "GOMAXPROCS=2")
	if code, err := run(cmd, 100*time.Millisecond); code != stalledCode || err != nil {
		t.Errorf("the exit code is %d (%v), want %d", code, err, stalledCode)
	}
}

func TestACommandThatIsKilledOrMissingFails(t *testing.T) {
	for _, cmd := range []*exec.Cmd{exec.Command("sh", "-c", "kill -KILL $$"), exec.Command(filepath.Join(t.TempDir(), "missing"))} {
		if code, err := run(cmd, time.Millisecond); code == 0 || err == nil {
			t.Errorf("%s has the exit code %d and the error %v, want a failure", cmd, code, err)
		}
	}
}
