package netns

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/lab/topo"
)

const (
	frrDaemons = "/usr/lib/frr" // directory of the daemons in Debian's package
	frrConfig  = "/etc/frr"
	frrRun     = "/run/frr"
	// frrManagement is the daemon that manages the configuration of other daemons, since FRR
	// 9.
	frrManagement = "mgmtd"
	// frrIntegrated is the common configuration file of all daemons. vtysh sends each daemon
	// its part.
	frrIntegrated = frrConfig + "/frr.conf"
)

// frrManaged are the daemons whose configuration files frrManagement reads, if it exists.
// They then do not read the files themselves.
var frrManaged = []string{"staticd", "ripd", "ripngd"}

// frrPrograms returns the FRR daemons for which a node has a configuration file, which may be
// empty. zebra comes first, since the others connect to it. FRR 10 also needs mgmtd, through
// which the others are configured. Everything runs as root, because a user namespace has no
// other user. The lab's own /etc/group makes root a member of FRR's vty group.
func frrPrograms(n topo.Node, from string) ([]program, error) {
	var daemons []string
	for _, b := range n.Binds {
		name, isConf := strings.CutSuffix(path.Base(b.Target), ".conf")
		if isConf && path.Dir(b.Target) == frrConfig && name != "vtysh" && name != "frr" {
			daemons = append(daemons, name)
		}
	}
	if !slices.Contains(daemons, "zebra") {
		return nil, fmt.Errorf("node %s: image frr needs one file for each daemon bound to %s, zebra.conf among them", n.Name, frrConfig)
	}
	slices.Sort(daemons)
	zebra := slices.Index(daemons, "zebra")
	daemons = slices.Concat([]string{"zebra"}, daemons[:zebra], daemons[zebra+1:])
	_, err := os.Stat(filepath.Join(from, frrDaemons, frrManagement))
	managed := err == nil
	if managed {
		daemons = append([]string{frrManagement}, daemons...)
	}
	programs := make([]program, 0, len(daemons))
	for _, d := range daemons {
		argv := []string{filepath.Join(frrDaemons, d), "-u", "root", "-g", "root", "-i", filepath.Join(frrRun, d+".pid"), "-P", "0"}
		if d != frrManagement && !(managed && slices.Contains(frrManaged, d)) {
			argv = append(argv, "-f", filepath.Join(frrConfig, d+".conf"))
		}
		programs = append(programs, program{name: d, argv: argv})
	}
	return programs, nil
}

// withRootInFRR returns the contents of /etc/group with root in FRR's vty group.
func withRootInFRR(groups []byte) []byte {
	var b bytes.Buffer
	for line := range bytes.Lines(groups) {
		if !bytes.HasPrefix(line, []byte("frrvty:")) {
			b.Write(line)
		}
	}
	b.WriteString("frrvty:x:0:root\n")
	return b.Bytes()
}

// startFRR starts the daemons of a router, and waits until each of them answers.
func (l *Lab) startFRR(ctx context.Context, n topo.Node, programs []program) error {
	for _, p := range programs {
		socket := p.name + ".vty"
		if p.name == "zebra" {
			socket = "zserv.api"
		}
		if err := l.startDaemon(ctx, n.Name, p, socket); err != nil {
			return err
		}
	}
	for _, p := range programs {
		if err := l.awaitAnswer(ctx, n.Name, p.name, "vtysh", "-d", p.name, "-c", "show version"); err != nil {
			return err
		}
	}
	if !boundTo(n, frrIntegrated) {
		return nil
	}
	// FRR's own start script does the same with this file.
	if out, err := l.Command(ctx, n.Name, "vtysh", "-b").CombinedOutput(); err != nil {
		return fmt.Errorf("lab %s: make %s read %s: %w: %s", l.state.Name, n.Name, frrIntegrated, err, bytes.TrimSpace(out))
	}
	return nil
}

func boundTo(n topo.Node, target string) bool {
	return slices.ContainsFunc(n.Binds, func(b topo.Bind) bool { return b.Target == target })
}

const (
	birdDaemon = "/usr/sbin/bird" // path in Debian's package
	birdConfig = "/etc/bird"
	birdRun    = "/run/bird"
)

// birdPrograms returns the only program of BIRD.
func birdPrograms(n topo.Node) ([]program, error) {
	file := filepath.Join(birdConfig, "bird.conf")
	if !boundTo(n, file) {
		return nil, fmt.Errorf("node %s: image bird needs a file bound to %s", n.Name, file)
	}
	return []program{{name: "bird", argv: []string{birdDaemon, "-f", "-c", file, "-s", filepath.Join(birdRun, "bird.ctl")}}}, nil
}

func (l *Lab) startBIRD(ctx context.Context, n topo.Node, programs []program) error {
	for _, p := range programs {
		if err := l.startDaemon(ctx, n.Name, p, "bird.ctl"); err != nil {
			return err
		}
		if err := l.awaitAnswer(ctx, n.Name, p.name, "birdc", "show", "status"); err != nil {
			return err
		}
	}
	return nil
}
