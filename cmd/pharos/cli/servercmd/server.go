// Package servercmd is the family of commands that manages the servers of pools, and the service registry
// that supplies them.
package servercmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/change"
)

// Commands is the [cli.Family] of this package.
func Commands(o *cli.Options) []*cobra.Command {
	return o.CompleteFlags(newServerCommand(o), newRegistryCommand(o), newExportCommand(o))
}

func newServerCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "server",
		Short: "List, add, remove, drain and weight the servers of pools",
		Long: `"list" shows the backend servers of all pools. "drain" and "maintenance" take servers
out of service, "ready" puts them back, and "weight" changes their share of the
traffic, on all nodes at once. Such a change lasts until you change it again or
remove the server from the configuration. It survives restarts, and applying a
document does not undo it.

A server is named POOL/SERVER. For "drain", "maintenance" and "ready", an IP address or
a host name stands for all servers on that machine, in all pools. A change that would
take the last usable server out of a pool needs --force.

"add" and "remove" change the configuration itself.`,
	}
	cli.Group(cmd)
	cmd.AddCommand(
		newServerListCommand(o),
		newServerStateCommand(o, "drain", view.StateDraining, "Stop sending new traffic to servers, and let in-flight requests finish",
			`Stop sending new traffic to servers. In-flight requests and connections can finish,
and clients with session persistence still reach their server. Health checks
continue.

With --idle it also waits until nothing is in flight to them, and fails if that
takes longer than --timeout; the servers stay drained.`),
		newServerStateCommand(o, "maintenance", view.StateMaintenance, "Take servers out of service at once",
			`Stop sending new traffic to servers, even from clients with session persistence, and
stop their health checks. In-flight requests can finish.

With --idle it also waits until they have finished, and fails if that takes longer
than --timeout; the servers stay in maintenance.`),
		newServerStateCommand(o, "ready", view.StateReady, "Put servers back into service",
			`Put servers back into service: they receive traffic once they are healthy.

With --wait it returns when they are healthy on all live nodes, and fails if that takes
longer than --timeout; the servers stay in service.`),
		newServerWeightCommand(o),
		newServerAddCommand(o),
		newServerRemoveCommand(o),
	)
	return cmd
}

func newServerListCommand(o *cli.Options) *cobra.Command {
	var pool, node string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "Show each server and its state on the nodes",
		Long: `Show each server of the configuration, with its operator overrides and its state on
the live nodes. Where the nodes differ, the state that most of them see is shown,
such as 2/3 HEALTHY, with the details of the node that saw the most failures. In
flight is the sum of all nodes. During a slow start, the weight is followed by the lowest
one in effect. With --node, only what that node sees is shown.`,
		Example: "  pharos server list --pool app\n  pharos server list --node n2 -o json",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Call(o, cmd, (*client.Client).ListServers, &pharosv1.ListServersRequest{Pool: pool, Node: node}, func(answer *pharosv1.ListServersResponse) error {
				view := serverListOf(answer)
				return o.Show(cmd, view, view.table)
			})
		},
	}
	cmd.Flags().StringVar(&pool, "pool", "", "show only the servers of this pool")
	cmd.Flags().StringVar(&node, "node", "", "show the servers as this node sees them")
	return cmd
}

// waiting holds the flags of commands that change something on all nodes, and can wait for them.
type waiting struct {
	wait    bool
	comment string
}

func (f *waiting) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.wait, "wait", false, "return when every live node has applied the change, or after --timeout")
	cli.AddCommentFlag(cmd, &f.comment)
}

func newServerStateCommand(o *cli.Options, verb, state, short, long string) *cobra.Command {
	var flags waiting
	var idle, force bool
	cmd := &cobra.Command{
		Use:     verb + " POOL/SERVER|MACHINE...",
		Short:   short,
		Long:    long,
		Example: fmt.Sprintf("  pharos server %[1]s app/b1 app/b2 --wait\n  pharos server %[1]s 10.0.21.2", verb),
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usage(cmd, "%q takes servers as POOL/SERVER, or the addresses of their machines", cmd.CommandPath())
			}
			return serverNames(0)(cmd, slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !strings.Contains(arg, "/") }))
		},
		ValidArgsFunction: o.CompleteArgs(listedNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return operate(o, cmd, &pharosv1.OperateServersRequest{
				Servers: args, State: state, Comment: flags.comment, Force: force,
				Wait: flags.wait || idle, UntilIdle: idle, UntilHealthy: flags.wait && state == view.StateReady,
			})
		},
	}
	flags.add(cmd)
	if state == view.StateReady {
		cmd.Flags().Lookup("wait").Usage = "return when every live node finds the servers healthy, or fail after --timeout"
	} else {
		cli.AddForceFlag(cmd, &force)
		cmd.Flags().BoolVar(&idle, "idle", false, "like --wait, but also wait until the servers have no request or connection left")
	}
	return cmd
}

func newServerWeightCommand(o *cli.Options) *cobra.Command {
	var flags waiting
	var force bool
	cmd := &cobra.Command{
		Use:   "weight POOL/SERVER WEIGHT|reset",
		Short: "Override the configured weight of a server",
		Long: fmt.Sprintf(`Give a server a weight, 0 to %d, in place of the configured one. With 0 it gets no
new traffic. "reset" goes back to the configured weight.`, view.MaxWeight),
		Example:           "  pharos server weight app/b1 10 --wait\n  pharos server weight app/b1 reset",
		Args:              serverAndValue("a POOL/SERVER and a WEIGHT or \"reset\""),
		ValidArgsFunction: o.CompleteArgs(listedNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			request := &pharosv1.OperateServersRequest{Servers: args[:1], Wait: flags.wait, Comment: flags.comment, Force: force}
			if args[1] == "reset" {
				request.ResetWeight = true
			} else {
				weight, err := strconv.ParseInt(args[1], 10, 32)
				if err != nil || weight < 0 || weight > view.MaxWeight {
					return cli.Usage(cmd, "the weight %q is invalid: it must be 0 to %d, or \"reset\"", args[1], view.MaxWeight)
				}
				request.Weight = new(int32(weight))
			}
			return operate(o, cmd, request)
		},
	}
	flags.add(cmd)
	cli.AddForceFlag(cmd, &force)
	return cmd
}

// serverAndValue checks that there are two arguments, of which the first names a server.
func serverAndValue(names string) cobra.PositionalArgs {
	return cobra.MatchAll(cli.Args(2, 2, names), func(cmd *cobra.Command, args []string) error { return serverNames(1)(cmd, args[:1]) })
}

// serverNames checks that all arguments have the form POOL/SERVER, and that there are enough
// of them.
func serverNames(least int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < least {
			return cli.Usage(cmd, "%q takes the names of servers, as POOL/SERVER", cmd.CommandPath())
		}
		for _, arg := range args {
			if pool, server, ok := strings.Cut(arg, "/"); !ok || pool == "" || server == "" {
				return cli.Usage(cmd, "%q is not the name of a server: write POOL/SERVER, as \"pharos server list\" shows them", arg)
			}
		}
		return nil
	}
}

// operate makes a change of servers, and shows the result. It returns an error if the change
// has not finished in the time to wait for it.
func operate(o *cli.Options, cmd *cobra.Command, request *pharosv1.OperateServersRequest) error {
	var allowance time.Duration
	if request.GetWait() {
		request.WaitTimeout = durationpb.New(o.Timeout)
		allowance = cli.AnswerMargin
	}
	return o.Ask(cmd, allowance, func(ctx context.Context, client *client.Client) error {
		answer, err := client.OperateServers(ctx, request)
		if err != nil {
			return err
		}
		view := operationOf(answer)
		if err := o.Show(cmd, view, view.table); err != nil {
			return err
		}
		if request.GetUntilIdle() {
			warnOfDownMembers(ctx, cmd, client)
		}
		return view.unfinished()
	})
}

// warnOfDownMembers names the members whose connections nobody could count. They are most likely off, and must not block a deployment.
func warnOfDownMembers(ctx context.Context, cmd *cobra.Command, client *client.Client) {
	answer, _ := client.Members(ctx, &pharosv1.MembersRequest{}) // The change was made in any case.
	for _, m := range answer.GetMembers() {
		if !m.GetAlive() {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s is down or unreachable, so its connections are not counted\n", m.GetName())
		}
	}
}

func listedNames(ctx context.Context, client *client.Client) (all []string, err error) {
	answer, err := client.ListServers(ctx, &pharosv1.ListServersRequest{})
	return cli.Map(answer.GetServers(), func(s *pharosv1.Server) string { return s.GetPool() + "/" + s.GetName() }), err
}

func newServerAddCommand(o *cli.Options) *cobra.Command {
	var flags change.Flags
	var backup bool
	var zone string
	weight := 1
	cmd := &cobra.Command{
		Use:     "add POOL/SERVER ADDRESS",
		Short:   "Add a server to a pool",
		Long:    `Add a server to a pool of the configuration. It receives traffic once it is healthy.`,
		Example: "  pharos server add app/app4 10.0.0.4:8080 --weight 3",
		Args:    serverAndValue("a POOL/SERVER and an ADDRESS"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if weight < 0 || weight > view.MaxWeight {
				return cli.Usage(cmd, "--weight %d: must be 0 to %d", weight, view.MaxWeight)
			}
			pool, name, _ := strings.Cut(args[0], "/")
			server := fmt.Sprintf("address: %q, weight: %d", args[1], weight)
			if backup {
				server += ", backup: true"
			}
			if zone != "" {
				server += fmt.Sprintf(", zone: %q", zone)
			}
			return change.Modify(o, cmd, flags, editor.Edit{Path: "pools." + pool + ".servers", Add: name, Value: "{" + server + "}"})
		},
	}
	flags.Add(cmd)
	cmd.Flags().IntVar(&weight, "weight", weight, "the server's relative share of the traffic")
	cmd.Flags().BoolVar(&backup, "backup", false, "use the server only while all others are down")
	cmd.Flags().StringVar(&zone, "zone", "", "the server's zone; nodes prefer the servers of their own zone")
	return cmd
}

func newServerRemoveCommand(o *cli.Options) *cobra.Command {
	var flags change.Flags
	cmd := &cobra.Command{
		Use:   "remove POOL/SERVER",
		Short: "Remove a server from a pool",
		Long: `Remove a server from a pool of the configuration. To make sure that its requests and connections
have finished, run "pharos server drain --idle" first.`,
		Example: "  pharos server remove app/app4 --wait",
		Args:    serverNames(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return cli.Usage(cmd, "%q takes one POOL/SERVER, and was given %d", cmd.CommandPath(), len(args))
			}
			pool, name, _ := strings.Cut(args[0], "/")
			return change.Modify(o, cmd, flags, editor.Edit{Path: "pools." + pool + ".servers." + name, Remove: true})
		},
	}
	flags.Add(cmd)
	cli.AddForceFlag(cmd, &flags.Force)
	return cmd
}
