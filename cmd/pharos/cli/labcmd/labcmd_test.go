package labcmd

import (
	"bytes"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// runLab runs "pharos lab" with arguments.
func runLab(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	cmd := newLabCommand(&cli.Options{})
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs(args)
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}

func TestLabRefusals(t *testing.T) {
	if os.Geteuid() != 0 {
		// Others run the whole program again in a namespace: see lab/netns/userns.
		if os.Getenv("PHAROS_REQUIRE_ROOT") == "1" {
			t.Fatal("PHAROS_REQUIRE_ROOT=1, and this is not root")
		}
		t.Skip("asks for labs of root: needs root")
	}
	broken := filepath.Join(t.TempDir(), "broken.clab.yml")
	if err := os.WriteFile(broken, []byte("name: x\ntopology:\n  nodes:\n    a: {kind: srl}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		name string
		args []string
		code int // 1 if the error has none
		want string
	}{
		{"an unknown subcommand", []string{"upp"}, 2, `there is no command "lab upp"`},
		{"an argument too many", []string{"up", "now"}, 2, `"lab up" takes no arguments`},
		{"a name that is a path", []string{"up", "--lab", "../x"}, 1, `"../x" is not a valid lab name`},
		{"a topology that is not there", []string{"up", "--topology", "/gone.clab.yml"}, 1, "/gone.clab.yml"},
		{"a topology with a fault", []string{"up", "--topology", broken}, 1, `broken.clab.yml:4:8: topology.nodes.a: kind "srl"`},
		{"a driver that is not there", []string{"up", "--driver", "podman"}, 2, `--driver "podman": must be netns, docker or containerlab`},
		{"a disk too small for containers", []string{"up", "--driver", "docker", "--disk", "63"}, 1, "the minimum is 67108864"},
		{"the status of no lab", []string{"status", "--lab", "no-such-lab"}, 1, "start it with `pharos lab up --lab no-such-lab`"},
		{"the former flag", []string{"status", "--name", "no-such-lab"}, 1, "lab no-such-lab: the lab is not up"},
		{"an unknown output", []string{"status", "-o", "xml"}, 2, `-o "xml": must be table or json`},
		{"exec without a command", []string{"exec", "n1"}, 2, `"lab exec" takes NODE and a COMMAND`},
		{"exec with nothing after the dashes", []string{"exec", "n1", "--"}, 2, "there is no command to run after --"},
		{"exec in no lab", []string{"exec", "--lab", "no-such-lab", "n1", "--", "true"}, 1, "is not up"},
		{"an export without a directory", []string{"export"}, 2, `"lab export" takes a DIR`},
		{"an export over other files", []string{"export", filepath.Dir(broken)}, 1, "is not empty: name a new directory"},
		{"a shell nowhere", []string{"shell"}, 2, `"lab shell" takes a NODE`},
		{"a backend without addresses", []string{"backend", "--name", "b1"}, 1, "listen address is required"},
		{"a backend on no address", []string{"backend", "--listen", "nonsense"}, 1, "backend backend: listen for http"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			out, err := runLab(t, tt.args...)
			if err == nil {
				t.Fatalf("succeeded: %s", out)
			}
			code := 1
			var coded interface{ ExitCode() int }
			if errors.As(err, &coded) {
				code = coded.ExitCode()
			}
			if code != tt.code || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("exit code %d, error %q; want %d, %q", code, err, tt.code, tt.want)
			}
		})
	}
	// The lab does not exist, which is what the user wants, so there is no error.
	if out, err := runLab(t, "down", "--lab", "no-such-lab"); err != nil || !strings.Contains(out, "lab no-such-lab is not up") {
		t.Errorf("down of no lab: %q, %v", out, err)
	}
}

func TestLabHidesWhatIsNotForUsers(t *testing.T) {
	visible := map[string]bool{}
	for _, c := range newLabCommand(&cli.Options{}).Commands() {
		visible[c.Name()] = !c.Hidden
	}
	for name, want := range map[string]bool{
		"up": true, "down": true, "list": true, "status": true, "exec": true, "shell": true,
		"backend": false, "hold": false, "arpwatch": false,
	} {
		if got, ok := visible[name]; !ok || got != want {
			t.Errorf("%s: there %v, visible %v; want visible %v", name, ok, got, want)
		}
	}
}

func TestRemediesNameTheLab(t *testing.T) {
	for _, x := range []struct {
		lab  string
		err  error
		want string
	}{
		{"anycast", netns.ErrNotUp, "`pharos lab up`"},
		{"l2", netns.ErrNotUp, "`pharos lab up --topology l2`"},
		{"x", netns.ErrIsUp, "`pharos lab down --lab x`"},
	} {
		if err := withRemedy(x.lab, x.err); !errors.Is(err, x.err) || !strings.Contains(err.Error(), x.want) {
			t.Errorf("lab %s: got %v, want %s", x.lab, err, x.want)
		}
	}
}

func TestLabStatusTable(t *testing.T) {
	status := labStatus{
		Name: "anycast",
		Nodes: []labNodeStatus{
			{Name: "tor1", Role: topo.RoleRouter, Addresses: []netip.Addr{netip.MustParseAddr("10.0.1.1")}, Processes: []netns.Process{{Name: "bgpd", Pid: 7, Alive: true}, {Name: "zebra", Pid: 6, Alive: true}}},
			{Name: "n2", Role: topo.RoleNode, Addresses: []netip.Addr{netip.MustParseAddr("10.0.2.2")}, Processes: []netns.Process{{Name: "main", Pid: 9}}},
			{Name: "client", Role: topo.RoleClient},
		},
		VIPs: []labVIPStatus{
			{Address: netip.MustParseAddr("198.51.100.1"), NextHops: map[string][]netip.Addr{
				"tor1": {netip.MustParseAddr("10.0.1.2"), netip.MustParseAddr("10.0.3.2")}, "tor2": {netip.MustParseAddr("10.2.1.2")},
			}},
			{Address: netip.MustParseAddr("2001:db8:100::1"), NextHops: map[string][]netip.Addr{"tor1": {}}},
		},
	}
	var out bytes.Buffer
	if err := status.print(&out); err != nil {
		t.Fatal(err)
	}
	want := `MACHINE  ROLE    ADDRESS   PROCESSES
tor1     router  10.0.1.1  bgpd (7), zebra (6)
n2       node    10.0.2.2  main (ended)
client   client  -         -

VIP              ROUTER  NEXT HOPS
198.51.100.1     tor1    10.0.1.2 10.0.3.2
198.51.100.1     tor2    10.2.1.2
2001:db8:100::1  tor1    none: no node announces it
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", out.String(), want)
	}
}

func TestLabStatusTableWithoutARouter(t *testing.T) {
	status := labStatus{
		Name:  "l2",
		Nodes: []labNodeStatus{{Name: "n1", Role: topo.RoleNode}},
		VIPs:  []labVIPStatus{{Address: netip.MustParseAddr("10.0.50.100"), Holder: "n1"}, {Address: netip.MustParseAddr("2001:db8:50::100")}},
	}
	var out bytes.Buffer
	if err := status.print(&out); err != nil {
		t.Fatal(err)
	}
	want := `MACHINE  ROLE  ADDRESS  PROCESSES
n1       node  -        -

VIP               ANSWERED FOR BY
10.0.50.100       n1
2001:db8:50::100  no node
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", out.String(), want)
	}
}
