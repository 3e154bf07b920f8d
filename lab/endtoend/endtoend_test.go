package endtoend

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	vnetns "github.com/vishvananda/netns"

	"github.com/pharos-lb/pharos/lab/netns"
)

// patience bounds each wait for an event. It is far above what a healthy run
// takes, so that only a thing that never happens runs into it.
const patience = 60 * time.Second

// TestMain gives the binary a directory of the tests' own for the drills that it
// keeps: none goes to a home. A binary with the race detector ends at a race.
func TestMain(m *testing.M) {
	if os.Getenv(envWatchesPauses) != "" {
		if err := reportPauses(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	state, err := os.MkdirTemp("", "pharos-endtoend")
	if err == nil {
		err = errors.Join(os.Setenv("XDG_STATE_HOME", state), os.Setenv("GORACE", "halt_on_error=1 exitcode=66 atexit_sleep_ms=0 clear_shadow_mmap_threshold=16777216"))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	debug.SetGCPercent(800) // The heap is small, and the clients of the tests under load make much garbage.
	code := m.Run()
	_ = os.RemoveAll(state) // it is in the temporary directory
	os.Exit(code)
}

// testbed is a lab with a cluster in it.
type testbed struct {
	t      *testing.T
	name   string
	binary string
	lab    *netns.Lab
	env    []string // environment variables for the binary, in addition to those of the tests
}

// bringUp has the binary under test bring up a lab of its own, with these flags, which goes
// away with the test.
func bringUp(t *testing.T, name string, flags ...string) *testbed {
	t.Helper()
	needLab(t)
	return bringUpBy(t, build(t, false), name, flags...)
}

// bringUpBy is bringUp with another binary.
func bringUpBy(t *testing.T, binary, name string, flags ...string) *testbed {
	t.Helper()
	s := &testbed{t: t, name: fmt.Sprintf("%s-%d", name, os.Getpid()), binary: binary}
	// Labs run side by side. With one history for all, the last drill could be that of another lab.
	s.env = []string{"XDG_STATE_HOME=" + t.TempDir()}
	s.goesDown()
	up := s.run(append([]string{s.binary, "lab", "up", "--lab", s.name}, flags...)...)
	s.lab, _ = netns.Open(s.name)
	if up.code != 0 || s.lab == nil {
		t.Fatalf("lab up: exit code %d\n%s%s", up.code, up.stdout, up.stderr)
	}
	return s
}

// goesDown has the lab go away with the test.
func (s *testbed) goesDown() {
	t := s.t
	t.Cleanup(func() {
		if t.Failed() {
			s.showLogs()
		}
		if out, err := exec.Command(s.binary, "lab", "down", "--lab", s.name).CombinedOutput(); err != nil {
			t.Errorf("lab down: %v\n%s", err, out)
		}
	})
}

// needLab skips what cannot have a lab, where that may be.
func needLab(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		if os.Getenv("PHAROS_REQUIRE_ROOT") == "1" {
			t.Fatal("these tests need root, and PHAROS_REQUIRE_ROOT=1 says that they must run")
		}
		t.Skip("needs root")
	}
	if testing.Short() {
		t.Skip("long: a whole lab")
	}
}

// build returns the binary under test. It builds one unless `make test` has done that.
func build(t *testing.T, race bool) string {
	t.Helper()
	given, cgo := "PHAROS_BIN", "0"
	if race {
		given, cgo = "PHAROS_RACE_BIN", "1"
	}
	if bin := os.Getenv(given); bin != "" {
		return bin
	}
	bin := filepath.Join(publicDir(t), "pharos")
	cmd := exec.Command("go", "build", "-trimpath", fmt.Sprint("-race=", race), "-ldflags=-w", "-o", bin, "github.com/pharos-lb/pharos/cmd/pharos")
	cmd.Env = append(os.Environ(), "CGO_ENABLED="+cgo)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the binary: %v\n%s", err, out)
	}
	return bin
}

// result is the output and the exit code of a command.
type result struct {
	stdout, stderr string
	code           int
}

func (s *testbed) run(argv ...string) result {
	s.t.Helper()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), s.env...)
	return s.finish(cmd)
}

// on runs a command on a machine of the lab.
func (s *testbed) on(machine string, argv ...string) result {
	s.t.Helper()
	return s.finish(s.lab.Command(context.Background(), machine, argv...))
}

func (s *testbed) finish(cmd *exec.Cmd) result {
	s.t.Helper()
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		s.t.Fatalf("run %v: %v", cmd.Args, err)
	}
	return result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// must runs a command on a machine of the lab and gives its output.
func (s *testbed) must(machine string, argv ...string) string {
	s.t.Helper()
	r := s.on(machine, argv...)
	if r.code != 0 {
		s.t.Fatalf("%s on %s: exit code %d\n%s%s", strings.Join(argv, " "), machine, r.code, r.stdout, r.stderr)
	}
	return r.stdout
}

// refused runs a command that must fail with an error that has all of these
// words in it.
func (s *testbed) refused(machine string, argv []string, words ...string) {
	s.t.Helper()
	r := s.on(machine, argv...)
	if r.code == 0 {
		s.t.Errorf("%s on %s: exit code 0, want a refusal\n%s", strings.Join(argv, " "), machine, r.stdout)
	}
	for _, w := range words {
		if !strings.Contains(r.stderr, w) {
			s.t.Errorf("%s on %s: the error does not say %q:\n%s", strings.Join(argv, " "), machine, w, r.stderr)
		}
	}
}

// await polls until check says nil; it is for what has no event to wait for. What takes longer is asked for less
// often: a command costs as much as a lab at rest does.
func (s *testbed) await(what string, check func() error) {
	s.t.Helper()
	deadline := time.Now().Add(patience)
	for pause := 20 * time.Millisecond; ; pause = min(pause*3/2, 300*time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("waited %s for %s: %v", patience, what, err)
		}
		time.Sleep(pause)
	}
}

// nextHops are the router's for the IPv4 VIP, by node address.
func (s *testbed) nextHops() []string {
	var routes []struct {
		Gateway  string
		Nexthops []struct{ Gateway string }
	}
	// Not by a command on that machine: it would mount the router's files each time.
	r := s.run("ip", "-n", s.lab.Namespace("tor1"), "-j", "route", "show", "198.51.100.1")
	if err := json.Unmarshal([]byte(r.stdout), &routes); err != nil || r.code != 0 {
		s.t.Fatalf("ip -j route: %v in %q, %s", err, r.stdout, r.stderr)
	}
	var hops []string
	for _, r := range routes {
		if r.Gateway != "" {
			hops = append(hops, r.Gateway)
		}
		for _, h := range r.Nexthops {
			hops = append(hops, h.Gateway)
		}
	}
	return hops
}

func (s *testbed) awaitNextHops(want ...string) {
	s.t.Helper()
	s.await(fmt.Sprintf("next hops %v at the router", want), func() error {
		if got := s.nextHops(); fmt.Sprint(got) != fmt.Sprint(want) {
			return fmt.Errorf("it has %v", got)
		}
		return nil
	})
}

// fetch asks the VIP for a page as the client, and says which node's address
// the backend saw.
func (s *testbed) fetch(url string) (peer string, err error) {
	_, peer, err = s.fetchFrom(url)
	return peer, err
}

// fetchFrom is fetch, and also says which backend has answered.
func (s *testbed) fetchFrom(url string) (backend, peer string, err error) {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: s.dialFromClient}
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport, Timeout: 10 * time.Second}).Get(url)
	if err != nil {
		return "", "", err
	}
	defer response.Body.Close()
	var answer struct{ Backend, Peer string }
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil || answer.Backend == "" {
		return "", "", fmt.Errorf("fetch %s: %s, %+v, %w", url, response.Status, answer, err)
	}
	return answer.Backend, answer.Peer, nil
}

// dialFromClient makes a connection in the client's network namespace.
func (s *testbed) dialFromClient(ctx context.Context, network, address string) (conn net.Conn, err error) {
	if lost := s.inNetworkOf("client", func() { conn, err = (&net.Dialer{}).DialContext(ctx, network, address) }); lost != nil {
		return nil, lost
	}
	return conn, err
}

// inNetworkOf has do make its sockets on a machine of the lab: they stay in the network
// namespace that their thread was in.
func (s *testbed) inNetworkOf(machine string, do func()) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := vnetns.Get()
	if err != nil {
		return err
	}
	defer own.Close()
	space, err := vnetns.GetFromPath(s.lab.NetnsPath(machine))
	if err != nil {
		return err
	}
	defer space.Close()
	if err := vnetns.Set(space); err != nil {
		return err
	}
	do()
	if back := vnetns.Set(own); back != nil {
		panic(back) // anything that this thread does next would be in the wrong place
	}
	return nil
}

// node is a line of `pharos member list`.
type node struct {
	Name           string
	Alive, Leader  bool
	Ready          bool
	Draining       bool
	AppliedVersion uint64 `json:"applied_version"`
	ClockOffset    string `json:"clock_offset"`
}

func (s *testbed) members(asked string) []node {
	var out []node
	r := s.on(asked, "pharos", "member", "list", "-o", "json")
	if r.code == 0 {
		if err := json.Unmarshal([]byte(r.stdout), &out); err != nil {
			s.t.Fatalf("member list: %v in %q", err, r.stdout)
		}
	}
	return out
}

// leader waits until the asked node knows one.
func (s *testbed) leader(asked string) string {
	s.t.Helper()
	var name string
	s.await("a leader", func() error {
		for _, n := range s.members(asked) {
			if n.Leader && n.Alive {
				name = n.Name
				return nil
			}
		}
		return errors.New("nobody leads")
	})
	return name
}

// signal sends a signal to a node's process and waits for its end.
func (s *testbed) end(node string, signal os.Signal) {
	s.t.Helper()
	pid, err := s.lab.Pid(node)
	if err != nil {
		s.t.Fatal(err)
	}
	p, err := os.FindProcess(pid)
	if err != nil {
		s.t.Fatal(err)
	}
	if err := p.Signal(signal); err != nil {
		s.t.Fatalf("signal %s: %v", node, err)
	}
	s.await(node+"'s end", func() error {
		if _, err := s.lab.Pid(node); !errors.Is(err, netns.ErrStopped) { // what a new start asks, too
			return errors.New("it still runs")
		}
		return nil
	})
}

func (s *testbed) start(nodes ...string) {
	s.t.Helper()
	for _, n := range nodes {
		if err := s.lab.Start(context.Background(), n); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *testbed) log(node string) string {
	b, _ := os.ReadFile(s.lab.LogFile(node, "main"))
	return string(b)
}

// showLogs writes without a line of code beside it: those are of the reasons.
func (s *testbed) showLogs() {
	if s.lab == nil {
		return
	}
	show := func(format string, args ...any) { fmt.Fprintf(s.t.Output(), format+"\n", args...) }
	for _, n := range s.lab.Nodes() {
		text := s.log(n.Name)
		if _, race, ok := strings.Cut(text, "WARNING: DATA RACE"); ok {
			s.t.Logf("%s: data race:%s", n.Name, race)
		}
		lines := strings.Split(text, "\n")
		last := max(0, len(lines)-100)
		telling := slices.DeleteFunc(slices.Clone(lines[:last]), func(line string) bool {
			return !strings.Contains(line, "level=WARN") && !strings.Contains(line, "level=ERROR") && !strings.Contains(line, "BFD") && !strings.Contains(line, "BGP")
		})
		show("what mattered in %s's log:\n%s", n.Name, strings.Join(telling[max(0, len(telling)-100):], "\n"))
		show("the end of it:\n%s", strings.Join(lines[last:], "\n"))
	}
}

// publicDir is t.TempDir for files that nodes use, which do not run as root.
func publicDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// write puts a file where the lab's machines find it.
func (s *testbed) write(name, contents string) string {
	s.t.Helper()
	path := filepath.Join(publicDir(s.t), name)
	if err := os.WriteFile(path, []byte(contents), 0o644); err != nil {
		s.t.Fatal(err)
	}
	return path
}
