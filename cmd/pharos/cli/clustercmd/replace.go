package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/formation"
	"github.com/pharos-lb/pharos/node/handover"
	"github.com/pharos-lb/pharos/node/nodefile"
)

const (
	// stopWait is the time for a node to stop, beyond its drain_timeout.
	stopWait = 20 * time.Second
	// restartWait is the time for a service manager to start the service again.
	restartWait = 5 * time.Second
)

// occupant is the node that a data directory has, and that init or join may have to replace.
type occupant struct {
	o       *cli.Options
	cmd     *cobra.Command
	cluster string
	file    nodefile.Config
	inputs  []string // files that the command reads, which may be in the data directory
}

// occupantOf returns nil if the directory has no complete node. It first finishes a replacement that was interrupted.
func occupantOf(o *cli.Options, cmd *cobra.Command, inputs ...string) (*occupant, error) {
	n := &occupant{o: o, cmd: cmd, inputs: inputs}
	var fileErr, identityErr error
	n.file, fileErr = nodefile.Load(o.Dir)
	if formation.Replacing(o.Dir) {
		return nil, n.setAside(func() error { return nil })
	}
	if n.cluster, identityErr = setup.ClusterID(o.Dir); fileErr != nil || identityErr != nil {
		return nil, nil // vacant and blank explain what is wrong
	}
	return n, nil
}

// differs reports whether a command gives the node another name or address.
func (n *occupant) differs(in formation.Input) bool {
	return in.Name != "" && !strings.EqualFold(in.Name, n.file.Name) ||
		in.Address != "" && len(in.Peers) == 0 && cli.WithPort(in.Address) != n.file.Address
}

// unused reports whether the node's cluster certainly has no other member, and has never had a configuration.
func (n *occupant) unused() bool {
	if len(n.file.Peers) > 0 {
		return false
	}
	if !formation.Runs(n.o.Dir) {
		return formation.Unused(n.o.Dir, n.file)
	}
	// Only a leader has applied its whole log. Get waits for that.
	if !awaitLeader(n.o, n.cmd, n.file.Address) {
		return false
	}
	return n.o.AskAt(n.cmd, n.file.Address, 0, func(ctx context.Context, c *client.Client) error {
		if _, err := c.Get(ctx, &pharosv1.GetRequest{}); err != nil {
			return err
		}
		status, err := c.Status(ctx, &pharosv1.StatusRequest{})
		if err == nil && (len(status.GetMembers()) != 1 || status.GetVersion() != 0 || c.Stale() != "") {
			return errors.New("the cluster is in use")
		}
		return err
	}) == nil
}

// hint returns the command that replaces the node.
func (n *occupant) hint(args ...string) string {
	words := append([]string{n.cmd.CommandPath()}, args...)
	n.cmd.Flags().Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		switch f.Name {
		case "replace":
		case "token": // Errors end up in logs.
			words = append(words, "--token TOKEN")
		default:
			words = append(words, "--"+f.Name+"="+shellWord(value))
		}
	})
	return fmt.Sprintf("if that cluster was a mistake, stop %s and discard it with: %s --replace %s",
		n.file.Name, strings.Join(words, " "), n.cluster)
}

var plainWord = regexp.MustCompile(`^[\w./:,-]+$`)

func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// replace stops the node, and leaves a blank directory.
func (n *occupant) replace() error {
	cancel, err := formation.BeginReplace(n.o.Dir, n.cluster)
	if err != nil {
		return err
	}
	return n.setAside(cancel)
}

// setAside finishes a replacement. It calls cancel if the node cannot be told to stop.
func (n *occupant) setAside(cancel func() error) error {
	if formation.Runs(n.o.Dir) || n.pid() > 0 {
		if err := n.stop(cancel); err != nil {
			return err
		}
	}
	aside, err := formation.FinishReplace(n.o.Dir, n.inputs...)
	if err != nil {
		return fmt.Errorf("set the files of the old node aside: %w: correct that, and repeat the command", err)
	}
	fmt.Fprintf(n.cmd.ErrOrStderr(), "The earlier node was replaced. All its files, with the node file, are now in %s.\n", aside)
	return nil
}

func (n *occupant) pid() int { return handover.Pid(n.o.Dir) }

// stop ends the node's process, and waits until the service waits for a new node, if there is a service.
func (n *occupant) stop(cancel func() error) error {
	ctx, dir, pid := n.cmd.Context(), n.o.Dir, 0
	started := poll(ctx, restartWait, func() bool {
		pid = n.pid()
		return pid > 0
	})
	if !started || syscall.Kill(pid, syscall.SIGTERM) != nil {
		return errors.Join(errors.New("the node runs, and this command cannot stop it: stop it, and repeat the command"), cancel())
	}
	if !poll(ctx, n.file.DrainTimeout+stopWait, func() bool { return placeHeld(dir) || syscall.Kill(pid, 0) != nil }) {
		return fmt.Errorf("the node's process %d has not stopped: end it, and repeat the command", pid)
	}
	poll(ctx, restartWait, func() bool { return placeHeld(dir) })
	return nil
}

// poll reports whether done has returned true within the time limit.
func poll(ctx context.Context, limit time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for tick := time.Tick(50 * time.Millisecond); !done(); {
		select {
		case <-ctx.Done():
			return false
		case <-tick:
		}
	}
	return true
}

// restartIfReplaced starts "pharos serve" again in this process, if init or join has stopped the node to replace it.
// Under systemd, the unit does that.
func (s *serving) restartIfReplaced(dir string) error {
	if !formation.Replacing(dir) || handover.Managed() || s.process.Predecessor() != nil {
		return nil
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	s.flush()
	return syscall.Exec(program, os.Args, os.Environ())
}
