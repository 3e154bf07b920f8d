package labcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/docker"
	"github.com/pharos-lb/pharos/lab/drill/inlab"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/netns/userns"
)

// labDriver is the program that runs the machines of a lab.
type labDriver string

const (
	driverNetns        labDriver = "netns"
	driverDocker                 = labDriver(docker.Docker)
	driverContainerlab           = labDriver(docker.Containerlab)
)

// anyLab is a lab that is up, with any driver.
type anyLab interface {
	deploy.Lab
	Dir() string
	Nodes() []netns.Node
	NetnsPath(machine string) string
	// Terminal does the same as Command, for a command that uses this program's terminal.
	Terminal(ctx context.Context, machine string, argv ...string) *exec.Cmd
}

// bringLabUp starts the machines of a lab with the driver, but no cluster.
func bringLabUp(ctx context.Context, driver labDriver, c netns.Config) (anyLab, error) {
	if driver != driverNetns {
		if _, err := netns.Open(c.Name); err == nil {
			return nil, fmt.Errorf("lab %s: %w", c.Name, netns.ErrIsUp)
		}
		return known(docker.Up(ctx, docker.Config{Name: c.Name, Bundle: c.Bundle, Driver: docker.Driver(driver), DiskBytes: c.DiskBytes, Progress: c.Progress}))
	}
	if _, err := docker.Open(c.Name); err == nil {
		return nil, fmt.Errorf("lab %s: %w", c.Name, netns.ErrIsUp)
	}
	// A lab of containers may have left namespaces with the names that this one needs.
	if err := docker.Down(ctx, c.Name); err != nil && !errors.Is(err, netns.ErrNotUp) {
		return nil, err
	}
	binary, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	c.Binary = binary
	return known(netns.Up(ctx, c))
}

// openLab opens a lab that is up. It looks for one that containerlab has deployed last, since
// only that asks the Docker engine.
func openLab(ctx context.Context, name string) (anyLab, error) {
	l, err := known(docker.Open(name))
	if errors.Is(err, netns.ErrNotUp) {
		l, err = known(netns.Open(name))
	}
	if errors.Is(err, netns.ErrNotUp) {
		if found, e := docker.Find(ctx, name); !errors.Is(e, netns.ErrNotUp) {
			return known(found, e)
		}
	}
	return l, withRemedy(name, err)
}

// OpenBreakable opens a lab that is up, for drills.
func OpenBreakable(ctx context.Context, name string) (inlab.Breakable, error) {
	l, err := openLab(ctx, name)
	if err != nil {
		return nil, err
	}
	containers, ok := l.(*docker.Lab)
	if !ok {
		return l.(*netns.Lab), nil
	}
	binary, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	outside, err := containers.FromOutside(ctx, binary)
	if err != nil {
		return nil, err
	}
	return outside, nil
}

// known returns a nil interface if there is an error. Otherwise the interface would hold a
// nil pointer, and would not be nil itself.
func known[L anyLab](l L, err error) (anyLab, error) {
	if err != nil {
		return nil, err
	}
	return l, nil
}

// takeLabDown removes a lab, even if it was only partly created.
func takeLabDown(ctx context.Context, name string) error {
	if _, err := netns.Open(name); err == nil {
		return netns.Down(ctx, name) // as in openLab, it comes before a lab that containerlab has deployed
	}
	err := docker.Down(ctx, name)
	if errors.Is(err, netns.ErrNotUp) {
		return netns.Down(ctx, name)
	}
	return err
}

func newHoldCommand() *cobra.Command {
	var namespace bool
	cmd := &cobra.Command{
		Use:    "hold",
		Short:  "Keep a container alive, or with --namespace a user's labs",
		Args:   cli.Args(0, 0, "no arguments"),
		Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := cli.Interruptible(cmd)
			defer stop()
			if namespace {
				return userns.Hold(ctx)
			}
			return userns.Reap(ctx)
		},
	}
	cmd.Flags().BoolVar(&namespace, "namespace", false, "first set up a new user namespace for labs")
	return cmd
}

// InNamespace returns a RunE that runs in the place where this user's labs are. For root,
// that is here. For other users, it is their user namespace, in which the whole program runs
// again. If the user has no namespace, it is created if create is set. Otherwise the user has
// no labs, and the error is userns.ErrNone.
func InNamespace(create bool, run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if !userns.Needed() {
			return run(cmd, args)
		}
		binary, err := os.Executable()
		if err != nil {
			return fmt.Errorf("find this program: %w", err)
		}
		code, err := userns.Enter(cmd.Context(), userns.Config{
			Executable: binary, Args: os.Args[1:], HoldArgs: []string{"lab", "hold", "--namespace"}, Create: create,
		})
		if name := cmd.Flag("lab"); err != nil && name != nil {
			return withRemedy(name.Value.String(), err)
		}
		if err != nil {
			return err
		}
		if code != 0 {
			return &cli.ExitError{Code: code} // the program in the namespace has printed the reason
		}
		return nil
	}
}

// NewHolderCommand returns the hidden command "lab hold". A program without the other lab commands
// needs it in order to call InNamespace.
func NewHolderCommand() *cobra.Command {
	lab := &cobra.Command{Use: "lab", Hidden: true}
	lab.AddCommand(newHoldCommand())
	return lab
}
