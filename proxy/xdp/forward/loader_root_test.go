package forward

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
	"github.com/pharos-lb/pharos/proxy/xdp/loader"
	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// unprivilegedEnv has the Table for a process that runs as the packaged service does.
const unprivilegedEnv = "PHAROS_FORWARD_TEST_TABLE"

// unprivileged is such a process.
type unprivileged struct {
	*exec.Cmd
	input  io.Closer
	status Status // after it has applied the table
}

// forwardUntilEOF is the main function of that process.
func forwardUntilEOF(t *testing.T, encoded string) {
	var table Table
	if err := json.Unmarshal([]byte(encoded), &table); err != nil || loader.Privileged() {
		t.Fatalf("privileged: %t, %v", loader.Privileged(), err)
	}
	f := New(Config{})
	if err := f.Apply(&table); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		for changes := f.Changes(); !f.Ready(); changes = f.Changes() {
			<-changes
		}
		_ = json.NewEncoder(os.Stdout).Encode(f.Status())
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	_ = f.Run(ctx)
}

func (s *segment) unprivileged(socket string, table *Table) (p unprivileged) {
	s.t.Helper()
	encoded, err := json.Marshal(table)
	if err != nil {
		s.t.Fatal(err)
	}
	p.Cmd = xdptest.Unprivileged("TestForwardingWithoutRoot", socket)
	p.Env = append(p.Env, fmt.Sprintf("%s=%s", unprivilegedEnv, encoded))
	p.input, _ = p.StdinPipe() // Start fails, too, if there are no descriptors.
	out, _ := p.StdoutPipe()
	if err := inNodeErr(s, p.Start); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(p.kill)
	if line, _ := bufio.NewReader(out).ReadBytes('\n'); json.Unmarshal(line, &p.status) != nil {
		s.t.Fatalf("the process says %q", line)
	}
	return p
}

func (p unprivileged) kill() {
	_ = p.Process.Kill()
	_ = p.Wait()
}

func (p unprivileged) stop() error {
	_ = p.input.Close()
	return p.Wait()
}

func TestForwardingWithoutRoot(t *testing.T) {
	if table := os.Getenv(unprivilegedEnv); table != "" {
		forwardUntilEOF(t, table)
		return
	}
	s := newSegmentOf(t, "n1")
	s.In("r", func() { s.Wire("n1") })
	s.serve("s1")
	s.serve("s2")
	table := s.native(ModeNAT)
	socket := s.Loader("n1", Object())
	var held []xdptest.Connection
	root, stopRoot := s.forward("n1", table)
	native := root.Status().Native // Before Linux 6.3, a veth has no native XDP.
	continues := func(status Status, when string) {
		t.Helper()
		if !status.On || len(status.Native) != len(native) || status.Services[0].Counts.Active != uint64(len(held)/2) {
			t.Fatalf("%s, with %d connections, the status is %+v", when, len(held), status)
		}
		held = append(held, s.held(1)...)
		s.mustWork(held, when)
	}
	continues(root.Status(), "as root")
	root.Leave()
	stopRoot()
	first := s.unprivileged(socket, table)
	continues(first.status, "after a process of root")
	first.kill()
	s.mustWork(held, "without a process")

	otherVersion := Object()
	otherVersion.ELF = nil
	unfit := map[string]string{"start pharos-bpf.socket": socket + "-missing", "same binary": s.Loader("n1", otherVersion)}
	for remedy, socket := range unfit {
		p := s.unprivileged(socket, table)
		if p.status.On || p.status.Reason != ReasonPermission || !strings.Contains(p.status.Why, remedy) {
			t.Errorf("the status does not say %q: %+v", remedy, p.status)
		}
		p.kill()
	}

	second := s.unprivileged(socket, table)
	continues(second.status, "after a crash")
	third := s.unprivileged(socket, table)
	if err := second.stop(); err != nil {
		t.Fatal(err)
	}
	continues(third.status, "after an upgrade")

	// A process removes its programs without the loader, which cannot be started while the machine shuts down.
	if err := os.Remove(socket); err != nil {
		t.Fatal(err)
	}
	if err := third.stop(); err != nil {
		t.Fatal(err)
	}
	s.In("n1", func() {
		for _, attached := range []func(string) (int, error){
			place.Attached,
			attach.Driver{Name: driver, Kernel: &netlink.Handle{}}.Attached,
		} {
			if id, err := attached("eth0"); id != 0 || err != nil {
				t.Errorf("program %d is left: %v", id, err)
			}
		}
	})
}
