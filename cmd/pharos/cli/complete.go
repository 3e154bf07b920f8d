package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/contexts"
)

// completeTimeout limits how long a shell waits for names, since a person is typing.
const completeTimeout = 2 * time.Second

// Names returns the possible values of a word, as the cluster knows them.
type Names func(context.Context, *client.Client) ([]string, error)

// CompleteArgs returns a function that completes the first argument of a command, or every
// argument if its usage line has "...".
func (o *Options) CompleteArgs(of Names) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 && !strings.Contains(cmd.Use, "...") {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return o.Complete(cmd, of, args)
	}
}

// CompleteFlags adds completion to the flags that name a node, a pool or a neighbor of the
// cluster, in these commands and their subcommands. It returns the commands.
func (o *Options) CompleteFlags(commands ...*cobra.Command) []*cobra.Command {
	for _, cmd := range commands {
		for name, of := range map[string]Names{"node": NodeNames, "canary-node": NodeNames, "pool": poolNames, "neighbor": neighborNames} {
			if cmd.Flags().Lookup(name) == nil {
				continue
			}
			_ = cmd.RegisterFlagCompletionFunc(name, func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
				return o.Complete(cmd, of, nil)
			}) // It fails only if the flag has a function already.
		}
		o.CompleteFlags(cmd.Commands()...)
	}
	return commands
}

// Complete returns the names that are not on the command line yet. It returns none if the
// node does not answer: the command itself then reports the error.
func (o *Options) Complete(cmd *cobra.Command, of Names, there []string) (found []string, _ cobra.ShellCompDirective) {
	o.Timeout = min(o.Timeout, completeTimeout)
	if o.aim(cmd) != nil { // Only now are the flags parsed.
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	_ = o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) (err error) {
		found, err = of(ctx, client)
		return err
	})
	return slices.DeleteFunc(found, func(name string) bool { return slices.Contains(there, name) }), cobra.ShellCompDirectiveNoFileComp
}

// CompleteContext completes the name of a context.
func CompleteContext(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	file, _ := contexts.Load() // The command itself reports the error.
	return file.Names(), cobra.ShellCompDirectiveNoFileComp
}

// NodeNames returns the names of the members.
func NodeNames(ctx context.Context, client *client.Client) ([]string, error) {
	answer, err := client.Members(ctx, &pharosv1.MembersRequest{})
	return Map(answer.GetMembers(), (*pharosv1.Member).GetName), err
}

func poolNames(ctx context.Context, client *client.Client) ([]string, error) {
	snapshot, err := client.ConfigWith(ctx, nil, "pool", "")
	if err != nil {
		return nil, err
	}
	return Map(snapshot.Config.Pools, func(p config.Pool) string { return p.Name }), nil
}

func neighborNames(ctx context.Context, client *client.Client) ([]string, error) {
	snapshot, err := client.ConfigWith(ctx, nil, "neighbor", "")
	if err != nil {
		return nil, err
	}
	return Map(snapshot.Config.Neighbors, func(n config.Neighbor) string { return n.Name }), nil
}
