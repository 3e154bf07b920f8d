package node

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/node/handover"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/vip/netnstest"
)

// withDescriptors, with a number, is the role of a node that can open only that many more file descriptors.
const withDescriptors = "has descriptors: "

func leaveDescriptors(number string) {
	const limit = 1024
	free, _ := strconv.Atoi(number)
	if l, err := net.Listen("tcp", "127.0.0.1:0"); err == nil { // Go opens its poller now.
		_ = l.Close()
	}
	_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: limit})
	var taken []int
	for fd, err := syscall.Dup(2); err == nil; fd, err = syscall.Dup(2) {
		taken = append(taken, fd)
	}
	for _, fd := range taken[len(taken)-free:] {
		_ = syscall.Close(fd)
	}
}

// failEachStep calls start with one more free descriptor each time, so that each step that needs one fails in turn. start returns
// the error message. failEachStep ends with the last step, and leaves a role that has enough descriptors.
func failEachStep(t *testing.T, start func() string) {
	t.Setenv("GOMAXPROCS", "3")
	loopFailed := false
	for free := 0; ; free++ {
		t.Setenv(envRole, withDescriptors+strconv.Itoa(free))
		message := start()
		if !strings.Contains(message, "too many open files") || !strings.Contains(message, "raise LimitNOFILE") {
			t.Fatalf("with %d descriptors, the cause or the remedy is missing: %q", free, message)
		}
		loopFailed = loopFailed || strings.Contains(message, "event loop 3 of 3")
		if strings.Contains(message, "a node needs") {
			break
		}
	}
	if !loopFailed {
		t.Error("no start failed between two event loops")
	}
	t.Setenv(envRole, withDescriptors+strconv.Itoa(2*startDescriptors))
}

func TestAStartThatFailsAtAnyStepSaysWhyAndIsNeverReady(t *testing.T) {
	netnstest.Need(t)
	dir, _ := founded(t)
	path := filepath.Join(t.TempDir(), "notify")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	t.Setenv("PHAROS_DIR", dir)
	t.Setenv("NOTIFY_SOCKET", path)
	hear := func() string {
		b := make([]byte, 100)
		_ = manager.SetReadDeadline(time.Now().Add(patience))
		n, err := manager.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		return string(b[:n])
	}
	failEachStep(t, func() string {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		out, _ := exec.CommandContext(ctx, "/proc/self/exe").CombinedOutput()
		if _, err := manager.WriteTo([]byte("nothing"), manager.LocalAddr()); err != nil {
			t.Fatal(err)
		}
		if told := hear(); told != "nothing" || ctx.Err() != nil {
			t.Fatalf("the service manager was told %s (%v): %s", told, ctx.Err(), out)
		}
		return string(out)
	})
	node := exec.CommandContext(t.Context(), "/proc/self/exe")
	node.Stderr = os.Stderr
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	if told := hear(); told != "READY=1" {
		t.Errorf("with enough descriptors, the service manager was told %q", told)
	}
	if err := errors.Join(node.Process.Signal(syscall.SIGTERM), node.Wait()); err != nil {
		t.Error(err)
	}
}

func TestAnUpgradeThatFailsAtAnyStepOfTheStartSaysWhy(t *testing.T) {
	netnstest.NeedRoot(t)
	r := runOne(t)
	t.Setenv("PHAROS_DIR", r.dir)
	failEachStep(t, func() string {
		answer := r.node.Upgrade(handover.Request{Binary: "/proc/self/exe"})
		r.serves("first")
		return answer.Error
	})
	if answer := r.node.Upgrade(handover.Request{Binary: "/proc/self/exe"}); answer.Code != "" {
		t.Fatalf("with enough descriptors: %+v", answer)
	}
	r.serves("first")
	r.process.Forward(syscall.SIGTERM, true)
}

func TestAPartOfTheDataPlaneThatFailsEndsTheNode(t *testing.T) {
	dir, _ := founded(t)
	n, err := New(Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	// A speaker runs only once.
	used := tasks.NewGroup(t.Context())
	used.Go("speaker", func() { _ = n.speaker.Run(used.Context()) })
	used.Stop(patience)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := n.Run(ctx); err == nil || !strings.Contains(err.Error(), "BGP speaker: ") || ctx.Err() != nil {
		t.Errorf("the run ended with %v (%v)", err, ctx.Err())
	}
}
