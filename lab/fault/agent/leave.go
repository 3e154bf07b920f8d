package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/lab/fault"
)

const (
	// keptName is the directory, in the node's data directory, that has the node's files while
	// it is not a member. wayName is the file in it that says how the node can join again.
	keptName = "before-the-drill"
	wayName  = "way-back.json"
	nodeFile = "pharos.yaml"
	// tokenLife is how long the join token is valid. It is longer than the fault, since the
	// node may need several attempts to join.
	tokenLife = 30 * time.Minute
)

// wayBack is the data that a node needs to join again.
type wayBack struct {
	Server, Token, Name, Address string
	Peers                        []string // control addresses of all others
	Left                         bool     // the node is no longer a member
}

// leave returns a fault that removes the node from its cluster for good. Everything that is
// needed to join again is on disk, so that another process can do it.
func (o order) leave() fault.Injector {
	i := fault.Funcs{
		InjectWith: o.away,
		RevertWith: func(ctx context.Context) error {
			if err := Rejoin(ctx, o.Dir); err != nil {
				return err
			}
			_, err := o.process(unix.SIGTERM, true).Revert(ctx)
			return err
		},
	}
	return &fault.Failsafe{Injector: i, Fallback: func(context.Context) (*exec.Cmd, error) {
		const script = `dir=$1 binary=$2; shift 2; "$binary" drill rejoin "$dir" && exec "$@"`
		cmd := exec.Command("sh", append([]string{"-c", script, "rejoin", o.Dir, o.Binary}, o.start()...)...)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		return cmd, nil
	}}
}

// away ends the node, moves its files away, and lets another member remove it.
func (o order) away(ctx context.Context) error {
	way, err := o.findWay(ctx)
	if err != nil {
		return fmt.Errorf("find a member to rejoin through before %s leaves: %w", o.Node, err)
	}
	kept := filepath.Join(o.Dir, keptName)
	if err := os.Mkdir(kept, 0o700); err != nil {
		return fmt.Errorf("create a directory for the node's files: %w", err)
	}
	if err := way.write(kept); err != nil {
		return err
	}
	if o.Unit != "" { // systemd could start a service again that was only killed
		if out, err := exec.CommandContext(ctx, "systemctl", "stop", o.Unit).CombinedOutput(); err != nil {
			return fmt.Errorf("stop %s: %w: %s", o.Unit, err, out)
		}
	} else if _, err := o.process(unix.SIGTERM, true).Inject(ctx); err != nil {
		return err
	}
	if o.answers() {
		return fmt.Errorf("%s was restarted immediately, but a node that leaves the cluster must stay stopped", o.Node)
	}
	if err := move(o.Dir, kept); err != nil {
		return err
	}
	client, err := client.DialDir(kept, way.Server, client.Patient)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	if _, err := client.RemoveMember(ctx, &pharosv1.RemoveMemberRequest{Name: o.Node}); err != nil {
		return fmt.Errorf("remove %s from the cluster: %w", o.Node, err)
	}
	way.Left = true
	return way.write(kept)
}

// findWay creates a join token, and finds another member that answers.
func (o order) findWay(ctx context.Context) (way wayBack, err error) {
	own, err := client.DialDir(o.Dir, o.Control.String(), client.Patient)
	if err != nil {
		return way, err
	}
	defer func() { _ = own.Close() }()
	members, err := own.Members(ctx, &pharosv1.MembersRequest{})
	if err != nil {
		return way, err
	}
	way = wayBack{Name: o.Node, Address: o.Control.String()}
	for _, m := range members.GetMembers() {
		if m.GetName() == o.Node {
			continue
		}
		way.Peers = append(way.Peers, m.GetControlAddress())
		if m.GetAlive() && (way.Server == "" || m.GetLeader()) {
			way.Server = m.GetControlAddress()
		}
	}
	if way.Server == "" {
		return way, errors.New("no other member is alive")
	}
	token, err := own.CreateToken(ctx, &pharosv1.CreateTokenRequest{Ttl: durationpb.New(o.For + tokenLife)})
	way.Token = token.GetToken()
	return way, err
}

// Rejoin lets the node in dir join its cluster again, with its old node file. If the node has
// not left the cluster yet, it gets all its files back. If it was never about to leave,
// Rejoin does nothing. After an error, Rejoin can be called again. It does not start the
// node.
func Rejoin(ctx context.Context, dir string) error {
	kept := filepath.Join(dir, keptName)
	// The fault's failsafe and a starting node may both call this, and the token works only once.
	if lock, err := os.Open(kept); err == nil {
		defer func() { _ = lock.Close() }()
		if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
			return fmt.Errorf("lock %s: %w", kept, err)
		}
	}
	text, err := os.ReadFile(filepath.Join(kept, wayName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var way wayBack
	if err == nil {
		err = json.Unmarshal(text, &way)
	}
	if err != nil {
		return fmt.Errorf("read the saved rejoin information: %w", err)
	}
	if !way.Left {
		if err := move(kept, dir); err != nil {
			return err
		}
		return os.RemoveAll(kept)
	}
	joined, err := setup.HasIdentity(dir)
	if err == nil && !joined {
		_, err = setup.Join(ctx, setup.Joining{Server: way.Server, Token: way.Token, Name: way.Name, Address: way.Address, Dir: dir})
	}
	if err != nil {
		return fmt.Errorf("rejoin the cluster: %w: to rejoin manually, run \"pharos token create\" on %s, run \"pharos join\" here, and restore %s from %s", err, way.Server, nodeFile, kept)
	}
	if err := way.giveBack(filepath.Join(kept, nodeFile), filepath.Join(dir, nodeFile)); err != nil {
		return fmt.Errorf("restore the node file: %w", err)
	}
	return os.RemoveAll(kept)
}

// giveBack restores the node file. If the file has no peers, as on the first node of a
// cluster, it adds them, since a node that has joined needs them.
func (w wayBack) giveBack(from, to string) error {
	text, err := os.ReadFile(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the file was already restored
	}
	if err == nil && !bytes.HasPrefix(text, []byte("peers:")) && !bytes.Contains(text, []byte("\npeers:")) {
		text = append(bytes.TrimRight(text, "\n"), "\npeers:\n"...)
		for _, p := range w.Peers {
			text = append(text, "- "+strconv.Quote(p)+"\n"...)
		}
	}
	if err == nil {
		err = atomicfile.Write(from, text, 0o644)
	}
	if err == nil {
		err = os.Rename(from, to)
	}
	return err
}

func (w wayBack) write(kept string) error {
	text, err := json.Marshal(w)
	if err == nil {
		err = atomicfile.Write(filepath.Join(kept, wayName), text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("save the rejoin information: %w", err)
	}
	return nil
}

// move moves all files of a node from one directory to another. It leaves the holder's socket
// and the data for the way back.
func move(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return fmt.Errorf("move the node's files away: %w", err)
	}
	for _, e := range entries {
		if name := e.Name(); name != keptName && !strings.HasPrefix(name, wayName) && name != socketName {
			if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
				return fmt.Errorf("move the node's files away: %w", err)
			}
		}
	}
	return nil
}
