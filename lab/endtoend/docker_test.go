package endtoend

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/lab/topo"
	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// TestDocker brings the lab's topologies up with containers, by an engine of the
// test's own, from images that are made here.
func TestDocker(t *testing.T) {
	tight(t)
	dir, err := os.MkdirTemp("", "docker") // short: a socket's path is at most 107 long
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	e, err := startDockerEngine(t.Context(), dir)
	var unavailable *dockerUnavailableError
	if errors.As(err, &unavailable) && os.Getenv("PHAROS_REQUIRE_ROOT") != "1" {
		t.Skip(unavailable)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.Stop(); err != nil {
			t.Error(err)
		}
	})
	d := &containers{t: t, binary: build(t, false), name: fmt.Sprintf("docker-%d", os.Getpid()), env: []string{"DOCKER_HOST=" + e.Host()}}
	d.loadsReleasedImage(dir)
	d.run("../images/build.sh", "node", d.binary)
	d.run("../images/build.sh", "router")
	for _, tt := range []struct {
		name, topology string
		disk           string // MiB; 0: this machine's
		check          func()
	}{
		// Up returns when the router has every node as a next hop or, without a router, when
		// a node answers for each VIP.
		{"anycast", "anycast", "0", d.anycast},
		{"l2", "l2", "0", d.answers},
		{"dual-router", "dual-router", "0", d.routers},
		{"deployed", d.exported("dual-router"), "0", d.deployed},
		{"planned", withoutBFD(t), "128", d.planned},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d.t = t
			defer func() {
				d.lab("down")
				if left := d.run("docker", "ps", "--all", "--quiet"); left != "" {
					t.Errorf("containers are left: %s", left)
				}
			}()
			said := d.lab("up", "--driver", "docker", "--topology", tt.topology, "--disk", tt.disk)
			// containerlab only starts the containers, so that must be enough.
			if !strings.Contains(said, "the nodes have formed their cluster") || strings.Contains(said, "configuration applied") {
				t.Errorf("the nodes needed help:\n%s", said)
			}
			tt.check()
		})
	}
}

// containers is a lab that an engine runs.
type containers struct {
	t      *testing.T
	binary string
	name   string
	env    []string
}

func (d *containers) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), d.env...)
	return cmd
}

func (d *containers) run(argv ...string) string {
	d.t.Helper()
	cmd := d.command(argv[0], argv[1:]...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		d.t.Fatalf("%s: %v\n%s%s", strings.Join(argv, " "), err, out, stderr.Bytes())
	}
	return strings.TrimSpace(string(out))
}

func (d *containers) lab(command string, args ...string) string {
	d.t.Helper()
	return d.run(append([]string{d.binary, "lab", command, "--lab", d.name}, args...)...)
}

func (d *containers) status() (status struct {
	VIPs []struct {
		Address  netip.Addr
		NextHops map[string][]string `json:"next_hops"`
	}
},
) {
	d.t.Helper()
	if err := json.Unmarshal([]byte(d.lab("status", "-o", "json")), &status); err != nil || len(status.VIPs) == 0 {
		d.t.Fatalf("status: %+v, %v", status, err)
	}
	return status
}

// answers wants every connection of the client to the first VIP answered, over both
// families.
func (d *containers) answers() {
	d.t.Helper()
	for _, vip := range d.status().VIPs[:2] {
		(&testbed{t: d.t}).await("answers of "+vip.Address.String(), func() error { return d.reaches(netip.AddrPortFrom(vip.Address, 80)) })
	}
}

// reaches wants 50 connections of the client in a row answered by the lab's backends.
func (d *containers) reaches(target netip.AddrPort) error {
	d.t.Helper()
	out := d.lab("exec", "client", "--", "pharos", "drill", "probe", "--target", target.String(),
		"--count", "50", "--interval", "10ms", "--require-peer", "--timeout", "5s")
	answered := 0
	err := record.Read(strings.NewReader(out), func(l record.Line) error {
		if l.Probe != nil && l.Probe.Outcome == record.OK {
			answered++
		}
		return nil
	})
	if err == nil && answered != 50 {
		err = fmt.Errorf("%d of 50 connections answered", answered)
	}
	return err
}

// routers wants both to have the password that the topology names, and to know the way.
func (d *containers) routers() {
	d.t.Helper()
	for _, router := range []string{"tor1", "tor2"} {
		config := d.lab("exec", router, "--", "vtysh", "-c", "show running-config")
		if !strings.Contains(config, " neighbor NODES4 password ") || strings.Contains(config, "$") {
			d.t.Errorf("%s has the configuration\n%s", router, config)
		}
	}
	for _, backend := range []string{"10.0.0.21:8080", "[2001:db8::22]:8080"} {
		(&testbed{t: d.t}).await("answers of "+backend, func() error { return d.reaches(netip.MustParseAddrPort(backend)) })
	}
}

// anycast wants answers, has a node end as containers are told to, and looks at what it was allowed.
func (d *containers) anycast() {
	d.t.Helper()
	d.answers()
	node := "clab-" + d.name + "-n2"
	if got := d.run("docker", "inspect", "--format", "{{.HostConfig.Privileged}} {{.HostConfig.CapAdd}}", node); !strings.HasPrefix(got, "false") {
		d.t.Errorf("privileged, and capabilities: %s", got)
	}
	(&testbed{t: d.t}).await("steering to work in containers", func() error {
		var status struct {
			Steering struct {
				On     bool
				Reason string
			}
		}
		if err := json.Unmarshal([]byte(d.lab("exec", "n1", "--", "pharos", "status", "-o", "json")), &status); err != nil || !status.Steering.On {
			return fmt.Errorf("%+v, %v", status, err)
		}
		return nil
	})
	d.run("docker", "stop", "--time", "60", node)
	if code := d.run("docker", "inspect", "--format", "{{.State.ExitCode}}", node); code != "0" {
		d.t.Errorf("SIGTERM ended the node with exit code %s, want 0", code)
	}
	// On a busy machine, BFD may have one of the others away for a moment.
	(&testbed{t: d.t}).await("the two others as next hops", func() error {
		if hops := d.status().VIPs[0].NextHops["tor1"]; !slices.Equal(hops, []string{"10.0.1.2", "10.0.3.2"}) {
			return fmt.Errorf("the router has %v", hops)
		}
		return nil
	})
	d.answers()
	d.lab("start", "n2")
	(&testbed{t: d.t}).await("all nodes as next hops", func() error {
		if hops := d.status().VIPs[0].NextHops["tor1"]; len(hops) != 3 {
			return fmt.Errorf("the router has %v", hops)
		}
		return nil
	})
	for _, drill := range []string{"drain", "node-kill", "silent-loss"} {
		d.drill(drill, "--node", "n2")
	}
}

// drill wants a drill to pass.
func (d *containers) drill(drill ...string) {
	d.t.Helper()
	// Whether containers break and repair is asked here; how fast, labs in network namespaces
	// show. On a busy machine BFD may have a node away just when a drill begins. Such a run
	// proves nothing, and only that is repeated.
	(&testbed{t: d.t}).await(drill[0], func() error {
		out, err := d.command(d.binary, append([]string{
			"drill", "run", "--lab", d.name, "--history", "off", "--interval", "10ms",
			"--max-gap", "5s", "--max-failed", "-1", "--max-return-failed", "-1", "--max-late", "1s",
		}, drill...)...).CombinedOutput()
		if exit := new(exec.ExitError); errors.As(err, &exit) && exit.ExitCode() == invalid {
			return fmt.Errorf("%w: %s", err, out)
		} else if err != nil {
			d.t.Errorf("%s: %v\n%s", drill[0], err, out)
		}
		return nil
	})
}

// withoutBFD is the lab's first topology for what needs no BFD, which on a busy machine
// takes nodes away that are well.
func withoutBFD(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../topo")); err != nil {
		t.Fatal(err)
	}
	// The router must not ask for it either: FRR 10.3 would wait for it.
	for name, words := range map[string]string{"cluster.yaml": "bfd: {}, ", "bgpd.conf": " neighbor NODES bfd profile nodes\n"} {
		file := filepath.Join(dir, "anycast", name)
		with, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		without := bytes.ReplaceAll(with, []byte(words), nil)
		if bytes.Contains(without, []byte("bfd")) || len(without) == len(with) {
			t.Fatalf("%s asks for BFD in other words than this test knows:\n%s", file, with)
		}
		if err := os.WriteFile(file, without, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "anycast.clab.yml")
}

// planned are the drills that show more without BFD: the death of a process, which its
// container's network outlives, and those in which nothing may fail, and that need a node's
// data. It is to be there after the container's end, to fill its disk, and to be gone permanently.
func (d *containers) planned() {
	d.keepsData("n1")
	for _, row := range []drillRow{
		{name: "cascade", args: "--hold 8s --after 2s"}, // the router must keep all nodes, which BFD does not on a busy machine
		{name: "node-kill", gap: "1500ms"},
		{name: "node-restart"},
		{name: "disk-full"},
		{name: "certificate-expired"},
		{name: "leave"},
	} {
		d.t.Run(row.name, func(t *testing.T) { row.run(t, &testbed{t: t, name: d.name, binary: d.binary, env: d.env}) })
	}
}

// keepsData wants a node's data where the lab's own topology file says, by which
// containerlab brings the same lab up.
func (d *containers) keepsData(node string) {
	d.t.Helper()
	var status struct{ Dir string }
	if err := json.Unmarshal([]byte(d.lab("status", "-o", "json")), &status); err != nil {
		d.t.Fatal(err)
	}
	bundle, err := topo.Open(filepath.Join(status.Dir, "topology", topo.DefaultFile))
	if err != nil {
		d.t.Fatal(err)
	}
	n, _ := bundle.Topology.Node(node)
	data := slices.IndexFunc(n.Binds, func(b topo.Bind) bool { return b.Target == "/var/lib/pharos" })
	if data < 0 {
		d.t.Fatalf("the topology binds %v for %s", n.Binds, node)
	}
	if _, err := os.Stat(filepath.Join(n.Binds[data].Source, "pharos.yaml")); err != nil {
		d.t.Error(err)
	}
}
