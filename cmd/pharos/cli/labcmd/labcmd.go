// Package labcmd is the family of commands that runs a whole cluster with its network on one machine.
package labcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/config/unit"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/netns/userns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// Commands is the [cli.Family] of this package.
func Commands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{newLabCommand(o)}
}

// defaultLab is the lab that commands use if no --lab is given.
const defaultLab = "anycast"

// newLabCommand creates "pharos lab" and all its subcommands.
func newLabCommand(o *cli.Options) *cobra.Command {
	lab := &cobra.Command{
		Use:   "lab",
		Short: "Run a whole cluster with its router, backends and a client on this machine",
		Long: `A lab is a topology brought up with network namespaces on this machine: three nodes
of Pharos, an FRR router that spreads flows over them by ECMP, three backends and a
client. It needs no container engine, and no root if the kernel allows unprivileged
user namespaces. The same topologies run with Docker and containerlab: see
"pharos docs labs".`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cli.Usage(cmd, "there is no command \"%s %s\"", cmd.CommandPath(), args[0])
			}
			return cmd.Help()
		},
	}
	var name string
	flags := lab.PersistentFlags()
	flags.StringVar(&name, "lab", defaultLab, `name of the lab: see "pharos lab list"`)
	flags.StringVar(&name, "name", defaultLab, "the former name of --lab")
	flags.Lookup("name").Hidden = true
	lab.AddCommand(
		newUpCommand(&name),
		newDownCommand(&name),
		newListCommand(o),
		newStatusCommand(&name),
		newExportCommand(&name),
		newStartCommand(&name),
		newMemberCommand(&name, "remove", "Remove a stopped node from the lab's cluster, and delete its data", deploy.Remove),
		newMemberCommand(&name, "join", "Rejoin a removed node to the lab's cluster, and start it", deploy.Join),
		newExecCommand(&name),
		newShellCommand(&name),
		newArpwatchCommand(),
		newBackendCommand(),
		newHoldCommand(),
		newMovedBenchCommand(),
	)
	return lab
}

func newUpCommand(name *string) *cobra.Command {
	var topology, driver, routerFrom string
	var bare bool
	var disk int64
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Bring a lab up and deploy a cluster in it",
		Args:  cli.Args(0, 0, "no arguments"),
	}
	cmd.Flags().StringVar(&topology, "topology", topo.DefaultName, "containerlab topology file, or one that is built in: "+strings.Join(topo.Names(), ", "))
	cmd.Flags().StringVar(&driver, "driver", string(driverNetns), "what runs the machines: netns (network namespaces), docker, or containerlab (containers; run \"make images\" first)")
	cmd.Flags().BoolVar(&bare, "bare", false, "only machines, router and backends: deploy no cluster")
	cmd.Flags().Var(cli.Size{Value: &disk, Unit: unit.MiB}, "disk", "give each node its own in-memory data disk of this size, in MiB or such as 1G (default: this machine's disk)")
	cmd.Flags().StringVar(&routerFrom, "router-from", "", "run the router's FRR or BIRD from a release unpacked in this directory (default: the installed version)")
	run := func(cmd *cobra.Command, _ []string) error {
		if limit := int64(1 << 20); disk > limit {
			return cli.Usage(cmd, "--disk %d: must be at most %d", disk, limit)
		}
		ctx, stop := cli.Interruptible(cmd)
		defer stop()
		bundle, err := topo.Open(topology)
		if err != nil {
			return err
		}
		if bare && labDriver(driver) != driverNetns {
			if bundle, err = bundle.WithoutFormation(); err != nil {
				return err
			}
		}
		if routerFrom != "" {
			if routerFrom, err = filepath.Abs(routerFrom); err != nil {
				return err
			}
		}
		// Without --lab, a lab is named after its topology, so labs of different topologies
		// can run side by side.
		if !named(cmd) {
			*name = bundle.Topology.Name
		}
		progress := cli.Progress(cmd.OutOrStdout())
		l, err := bringLabUp(ctx, labDriver(driver), netns.Config{Name: *name, Bundle: bundle, DiskBytes: uint64(disk) << 20, RouterFrom: routerFrom, Progress: progress})
		if err != nil || bare {
			return withRemedy(*name, err)
		}
		if err := deploy.Cluster(ctx, l, progress); err != nil {
			if ctx.Err() != nil {
				// The user has interrupted the command, so nothing should stay.
				return errors.Join(err, takeLabDown(context.WithoutCancel(ctx), *name))
			}
			return fmt.Errorf("%w\nthe lab stays up for debugging (%s): `pharos lab down%s` removes it",
				err, l.LogFile(l.NodesOf(topo.RoleNode)[0].Name, "main"), labFlag(*name))
		}
		clusters := "cluster of"
		if sites := l.Sites(); len(sites) > 1 {
			clusters = fmt.Sprintf("%d clusters with", len(sites))
		}
		progress(fmt.Sprintf("lab %s is up: %s %d nodes deployed", *name, clusters, len(l.NodesOf(topo.RoleNode))))
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch labDriver(driver) {
		case driverNetns:
			return InNamespace(true, run)(cmd, args)
		case driverDocker, driverContainerlab:
			if routerFrom != "" {
				return cli.Usage(cmd, "--router-from can only be used with --driver %s: containers run the FRR of their image, which `make images FRR_IMAGE=...` selects", driverNetns)
			}
			return run(cmd, args)
		}
		return cli.Usage(cmd, "--driver %q: must be %s, %s or %s", driver, driverNetns, driverDocker, driverContainerlab)
	}
	return cmd
}

// labFlag returns the flag that makes a command use this lab. It is empty for the default
// lab.
func labFlag(name string) string {
	if name == defaultLab {
		return ""
	}
	return " --lab " + name
}

// named reports whether the command line names a lab.
func named(cmd *cobra.Command) bool { return cmd.Flags().Changed("lab") || cmd.Flags().Changed("name") }

// withRemedy adds the command that helps to an error about a lab that is, or is not, up.
func withRemedy(name string, err error) error {
	up := labFlag(name)
	if up != "" && slices.Contains(topo.Names(), name) {
		up = " --topology " + name
	}
	switch {
	case errors.Is(err, netns.ErrNotUp), errors.Is(err, userns.ErrNone):
		return fmt.Errorf("%w: start it with `pharos lab up%s`, or pass one from `pharos lab list` with --lab", err, up)
	case errors.Is(err, netns.ErrIsUp):
		return fmt.Errorf("%w: run `pharos lab down%s` first, or choose another name with --lab", err, labFlag(name))
	}
	return err
}

func newDownCommand(name *string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Remove a lab completely, even after a crash",
		Args:  cli.Args(0, 0, "no arguments"),
	}
	remove := InNamespace(false, func(cmd *cobra.Command, _ []string) error {
		progress := cli.Progress(cmd.OutOrStdout())
		if err := takeLabDown(cmd.Context(), *name); err != nil {
			return err
		}
		progress("lab " + *name + " is removed")
		return nil
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := remove(cmd, args)
		if errors.Is(err, netns.ErrNotUp) || errors.Is(err, userns.ErrNone) {
			// The lab does not exist, which is what the user wants.
			fmt.Fprintf(cmd.OutOrStdout(), "lab %s is not up\n", *name)
			return nil
		}
		return err
	}
	return cmd
}

func newStartCommand(name *string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "start NODE",
		Short: "Restart a node's process if it is not running",
		Args:  cli.Args(1, 1, "NODE"),
	}
	cmd.RunE = InNamespace(false, func(cmd *cobra.Command, args []string) error {
		l, err := openLab(cmd.Context(), *name)
		if err != nil {
			return err
		}
		err = l.Start(cmd.Context(), args[0])
		if errors.Is(err, netns.ErrRunning) {
			fmt.Fprintf(cmd.OutOrStdout(), "%s is already running\n", args[0])
			return nil
		}
		return err
	})
	return cmd
}

// newMemberCommand creates a command with which drills remove a node from the lab's
// cluster, or let it join again.
func newMemberCommand(name *string, verb, short string, change func(ctx context.Context, lab deploy.Lab, node string) error) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " NODE", Short: short, Args: cli.Args(1, 1, "NODE"), Hidden: true}
	cmd.RunE = InNamespace(false, func(cmd *cobra.Command, args []string) error {
		l, err := openLab(cmd.Context(), *name)
		if err != nil {
			return err
		}
		return change(cmd.Context(), l, args[0])
	})
	return cmd
}

// newMovedBenchCommand tells those who type the former commands where the benchmarks are.
func newMovedBenchCommand() *cobra.Command {
	return &cobra.Command{
		Use:                "bench",
		Aliases:            []string{"bench-failover", "bench-idle", "bench-l4"},
		Short:              "Moved to the program pharos-bench",
		Hidden:             true,
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			name := cmp.Or(strings.TrimPrefix(strings.TrimPrefix(cmd.CalledAs(), "bench"), "-"), "proxy")
			return &cli.ExitError{Code: cli.ExitUsage, Err: fmt.Errorf(`the benchmarks are a separate program: run "pharos-bench %s"`, name)}
		},
	}
}

func newExecCommand(name *string) *cobra.Command {
	cmd := &cobra.Command{
		Use:                   "exec NODE -- COMMAND [ARGUMENT...]",
		Short:                 "Run a command on a machine of the lab",
		Example:               "  pharos lab exec tor1 -- vtysh -c 'show bgp summary'\n  pharos lab exec n1 -- pharos status",
		Args:                  cli.Args(2, math.MaxInt, "NODE and a COMMAND"),
		DisableFlagsInUseLine: true,
	}
	cmd.RunE = InNamespace(false, func(cmd *cobra.Command, args []string) error {
		node, argv := args[0], args[1:]
		if argv[0] == "--" {
			argv = argv[1:]
		}
		if len(argv) == 0 {
			return cli.Usage(cmd, "there is no command to run after --")
		}
		return becomeLabCommand(cmd.Context(), *name, node, argv)
	})
	// All arguments after NODE belong to the command, also without "--".
	cmd.Flags().SetInterspersed(false)
	return cmd
}

func newShellCommand(name *string) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "shell NODE",
		Short:   "Open a shell on a machine of the lab",
		Example: "  pharos lab shell client",
		Args:    cli.Args(1, 1, "a NODE"),
	}
	cmd.RunE = InNamespace(false, func(cmd *cobra.Command, args []string) error {
		shell := os.Getenv("SHELL")
		if _, err := exec.LookPath(shell); shell == "" || err != nil {
			shell = "sh"
		}
		return becomeLabCommand(cmd.Context(), *name, args[0], []string{shell})
	})
	return cmd
}

// becomeLabCommand replaces this program by a command on a machine of the lab. So the command
// uses this terminal, and gets signals and returns its exit code directly.
func becomeLabCommand(ctx context.Context, lab, node string, argv []string) error {
	l, err := openLab(ctx, lab)
	if err != nil {
		return err
	}
	prepare := l.Command
	if _, err := unix.IoctlGetTermios(0, unix.TCGETS); err == nil {
		prepare = l.Terminal
	}
	cmd := prepare(ctx, node, argv...)
	if cmd.Err != nil {
		names := cli.Map(l.Nodes(), func(n netns.Node) string { return n.Name })
		return fmt.Errorf("%w: the lab has %s", cmd.Err, strings.Join(names, ", "))
	}
	return fmt.Errorf("run %s: %w", cmd.Path, syscall.Exec(cmd.Path, cmd.Args, cmd.Environ()))
}
