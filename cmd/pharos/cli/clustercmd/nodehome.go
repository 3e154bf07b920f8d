package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/datadir"
	"github.com/pharos-lb/pharos/node/formation"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// bootstrapTimeout limits the creation of the first state, which takes a few writes to
// disk.
const bootstrapTimeout = time.Minute

// nodeHome has the functions by which commands change the data directory of a node. Tests
// replace them, to simulate a disk or a bootstrap that fails.
type nodeHome struct {
	// write creates the node file. It returns an error if there is one already.
	write func(dir string, c nodefile.Config) error
	// bootstrap creates the first state of a new cluster, either all of it or nothing.
	bootstrap func(ctx context.Context, dir string, founded setup.Founded) error
	// machineName and machineAddress return what a new node is called, and where others reach
	// it, if nobody says so.
	machineName    func() (string, error)
	machineAddress func() (netip.Addr, error)
}

// nodeFiles returns the nodeHome that works on the real files.
func nodeFiles() nodeHome {
	return nodeHome{
		write: writeNodeFile,
		bootstrap: func(ctx context.Context, dir string, founded setup.Founded) error {
			return datadir.Bootstrap(ctx, dir, founded.Token)
		},
		machineName:    nodefile.HostName,
		machineAddress: nodefile.MainAddress,
	}
}

// writeNodeFile creates the node file. One that vacant has accepted stays, if it describes the same node.
func writeNodeFile(dir string, c nodefile.Config) error {
	if file, err := nodefile.Load(dir); err == nil && file.Name == c.Name && file.Address == c.Address {
		return nil
	}
	return nodefile.Write(dir, c)
}

// newConfig creates the contents of a node file from the values of the flags. If own has no
// addresses, the node gets the host of its control address, and the address of the other
// family (IPv4 or IPv6) on the same interface.
func newConfig(name, address string, own []string) (nodefile.Config, error) {
	c := nodefile.Config{Name: name, Address: cli.WithPort(address)}
	for _, text := range own {
		a, err := netip.ParseAddr(formats.BareAddress(text))
		if err != nil {
			return nodefile.Config{}, fmt.Errorf("--node-address %q is not an IP address", text)
		}
		c.Addresses = append(c.Addresses, a)
	}
	c = c.WithDefaults()
	if len(own) == 0 && len(c.Addresses) == 1 {
		c.Addresses = nodefile.OwnAddresses(c.Addresses[0])
	}
	if err := c.Validate(); err != nil {
		return nodefile.Config{}, fmt.Errorf("the node cannot be created: %s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return c, nil
}

// hasAddress returns an error if this machine does not have the address of the new node.
func hasAddress(control string) error {
	host, _, err := net.SplitHostPort(control)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return fmt.Errorf("this machine does not have the address %s: use --address with one of its own addresses that the other nodes can reach", host)
	}
	if err != nil {
		return fmt.Errorf("check the address of this node: %w", err)
	}
	return listener.Close()
}

// vacant returns an error if dir already has a node, complete or not.
func vacant(dir string) error {
	const advice = "nothing was changed; start that node with \"pharos serve\", or use another --dir"
	if formation.Committing(dir) {
		return fmt.Errorf("%s is about to be a member of a new cluster: nothing was changed; repeat \"pharos init --peers\", or start \"pharos serve\"", dir)
	}
	file, err := nodefile.Load(dir)
	switch {
	case err == nil && file.SecretFile != "" && formation.Blank(dir):
		// The machine was reinstalled with the files that formed the cluster.
	case err == nil:
		return fmt.Errorf("%s already has the files of a node: %s", dir, advice)
	case !errors.Is(err, nodefile.ErrNoNode):
		return fmt.Errorf("%s seems to have the files of a node already: %s: %w", dir, advice, err)
	}
	if taken, err := setup.HasIdentity(dir); err != nil {
		return err
	} else if taken {
		return fmt.Errorf("%s already belongs to a cluster: %s", dir, advice)
	}
	return nil
}

// "pharos serve" may run before there is a node: as a service, or in a container. "init", "join"
// and "restore" must know that, since the node then starts automatically.

// startWait is the longest time that a command waits for the node that it has made to run.
const startWait = 20 * time.Second

// holdPlace marks dir as the one whose node this process waits for, until release is called or the
// process ends. The mark is a shared lock on the directory (flock(2)), so nothing stays on disk.
func holdPlace(dir string) (release func()) {
	_ = os.MkdirAll(dir, 0o700)
	d, err := os.Open(dir)
	if err != nil {
		return func() {} // "init" reports the same error
	}
	_ = unix.Flock(int(d.Fd()), unix.LOCK_SH) // without it, "init" tells how to start the node as well
	return func() { _ = d.Close() }
}

// placeHeld reports whether a process waits for the node of dir.
func placeHeld(dir string) bool {
	d, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer func() { _ = d.Close() }()
	return unix.Flock(int(d.Fd()), unix.LOCK_EX|unix.LOCK_NB) == unix.EWOULDBLOCK
}

// awaitStart waits until a node that starts automatically takes connections on its control port.
func awaitStart(ctx context.Context, control string) (runs bool) {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	for tick := time.NewTicker(50 * time.Millisecond); ; {
		if conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", control); err == nil {
			_ = conn.Close()
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
}

// units are the directories in which a package or an administrator installs units of systemd.
var units = []string{"/etc/systemd/system", "/usr/lib/systemd/system"}

// tellStart writes how the node in dir starts, or that it runs already.
func tellStart(w io.Writer, dir string, held, runs bool) {
	switch {
	case runs:
		fmt.Fprintln(w, "The service has started the node.")
		return
	case held:
		fmt.Fprintf(w, "The service that waits for the node has not started it within %s. Its log says why: journalctl -u pharos\n", startWait)
		return
	}
	start := "pharos serve --dir " + dir
	for _, folder := range units {
		if dir == cli.DefaultDir && exists(filepath.Join(folder, "pharos.service")) {
			start = "systemctl start pharos"
		}
	}
	fmt.Fprintf(w, "Start the node:\n\n%s\n", start)
}
