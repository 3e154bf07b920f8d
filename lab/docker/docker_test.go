package docker

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

func labOf(t *testing.T, topology string, driver Driver) *Lab {
	t.Helper()
	t.Setenv(topo.PasswordVariable, "secret")
	bundle, err := topo.Open(topology)
	if err != nil {
		t.Fatal(err)
	}
	l, err := newLab("x", bundle, state{Driver: driver, Host: "unix:///s", Topology: bundle.File, Variables: bundle.Variables})
	if err != nil {
		t.Fatal(err)
	}
	if bundle, err = l.withHostDirs(bundle); err != nil {
		t.Fatal(err)
	}
	l.topology = bundle.Topology
	return l
}

func TestContainersAreAsTheTopologySays(t *testing.T) {
	l := labOf(t, "dual-router", Docker)
	router, _ := l.topology.Node("tor1")
	got := strings.Join(l.createArgs(router), " ")
	for _, want := range []string{
		"create --name clab-x-tor1 --hostname tor1 --network none ", " --label pharos.lab=x ", " --env PHAROS_LAB_PASSWORD=secret ",
		" --sysctl net.ipv4.ip_forward=1 ", " --sysctl net.ipv6.conf.all.disable_ipv6=0 ", " --cap-add NET_ADMIN ", " --cap-add SYS_ADMIN ",
		" --volume /run/pharos-lab-containers/x/topology/dual-router/tor1/bgpd.conf:/etc/frr/bgpd.conf ",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	if strings.Contains(got, "privileged") || !strings.HasSuffix(got, " frr:lab") {
		t.Errorf("made by\n%s", got)
	}
	node, _ := l.topology.Node("n1")
	if args := l.createArgs(node); !slices.Equal(args[len(args)-6:], []string{"--entrypoint", "/bin/sh", "pharos:lab", "/lab/node-start", "serve", "--wait"}) {
		t.Errorf("n1 is made by %v", args)
	}
	got = strings.Join(l.createArgs(node), " ")
	if want := " --volume /run/pharos-lab-containers/x/topology/clab-x/.tls/ca:/lab/ca:ro "; !strings.Contains(got, want) {
		t.Errorf("no %q in\n%s", want, got)
	}
	l = labOf(t, "l2", Docker)
	if machines := l.machines(); len(machines) != 7 || slices.ContainsFunc(machines, func(n topo.Node) bool { return n.Name == "sw1" }) {
		t.Errorf("a switch is no container: %v", machines)
	}
}

// A container's end must not take a node's data out of reach, nor a drill a directory that is
// the user's.
func TestNodesKeepTheirDataInTheLabsFolder(t *testing.T) {
	const folder = "/run/pharos-lab-containers/x/nodes/n1"
	l := labOf(t, "anycast", Docker)
	node, _ := l.topology.Node("n1")
	if got := strings.Join(l.createArgs(node), " "); !strings.Contains(got, " --volume "+folder+":/var/lib/pharos ") {
		t.Errorf("made by\n%s", got)
	}
	if got := l.HostDir("n1"); got != folder {
		t.Errorf("n1 has its data in %q", got)
	}
	if dirs := l.hostDirs(); len(dirs) != 3 {
		t.Errorf("directories for %v", dirs)
	}

	const own = `name: own
topology:
  nodes:
    n1: {kind: linux, image: x, labels: {pharos.role: node}, binds: ["/srv/n1:/var/lib/pharos"]}
`
	file := filepath.Join(t.TempDir(), "own.clab.yml")
	if err := os.WriteFile(file, []byte(own), 0o600); err != nil {
		t.Fatal(err)
	}
	l = labOf(t, file, Docker)
	node, _ = l.topology.Node("n1")
	if got := l.HostDir("n1"); got != "" || len(node.Binds) != 1 {
		t.Errorf("the topology has the data in /srv/n1, the lab in %q, by %v", got, node.Binds)
	}
}

func TestContainerlabIsGivenTheLabsPasswordAndEngine(t *testing.T) {
	l := labOf(t, "dual-router", Containerlab)
	cmd := l.containerlab(t.Context(), "deploy")
	if got, want := strings.Join(cmd.Args, " "), "containerlab deploy --topo /run/pharos-lab-containers/x/topology/deployed.clab.yml"; got != want {
		t.Errorf("runs %s, want %s", got, want)
	}
	for _, want := range []string{"PHAROS_LAB_PASSWORD=secret", "DOCKER_HOST=unix:///s"} {
		if !slices.Contains(cmd.Env, want) {
			t.Errorf("no %s in its environment", want)
		}
	}
}

// If something is missing, the error says what to do.
func TestWhatIsMissingIsNamed(t *testing.T) {
	l := labOf(t, "anycast", Containerlab)
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	wants := func(what, advice string) {
		t.Helper()
		var missing *MissingError
		if err := l.checkTools(t.Context()); !errors.As(err, &missing) || !strings.Contains(missing.What, what) || !strings.Contains(missing.Advice, advice) {
			t.Errorf("error %v, want one of %s, %s", err, what, advice)
		}
	}
	program := func(name, script string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	wants("docker is not installed", "docker.io")
	program("docker", "exit 1")
	wants("containerlab is not installed", "https://containerlab.dev/install/")
	program("containerlab", "exit 0")
	wants("image frr:lab", "make images")
	program("docker", "exit 0")
	if err := l.checkTools(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestExecLinesRunInOrderUpToTheFirstThatFails(t *testing.T) {
	script := execScript([][]string{{"echo", "it's", "$HOME"}, {"sh", "-c", "exit 3"}, {"echo", "never"}})
	out, err := exec.Command("sh", "-c", script).CombinedOutput()
	if want := "it's $HOME\nexec: sh -c exit 3: exit code 3\n"; err == nil || string(out) != want {
		t.Errorf("%q, %v; want %q and a failure", out, err, want)
	}
}

func TestAMachineThatIsNoneIsRefused(t *testing.T) {
	l := labOf(t, "l2", Docker)
	for _, name := range []string{"sw1", "gone"} {
		if err := l.Command(t.Context(), name, "true").Run(); !errors.Is(err, netns.ErrNoNode) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := Open("no-such-lab"); !errors.Is(err, netns.ErrNotUp) {
		t.Errorf("open nothing: %v", err)
	}
}
