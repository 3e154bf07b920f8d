package configcmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/change"
)

func newSetCommand(o *cli.Options) *cobra.Command {
	var flags change.Flags
	cmd := &cobra.Command{
		Use:   "set PATH VALUE",
		Short: "Change one value of the configuration",
		Long: `Change one value of the configuration, and leave everything else as it is. PATH lists the
keys and object names that lead to the value, separated by dots. If a named list element does
not exist, it is added.

A value is written as in a document: text needs no quotes, and a list has commas.

--canary and --confirm try the change first, as they do for "pharos apply".`,
		Example: `  pharos set pools.app.balance least_conn
  pharos set pools.app.servers.app1.weight 5 --wait
  pharos set vips.web.addresses 192.0.2.1,192.0.2.2
  pharos set pools.app.servers.app4 '{address: "10.0.0.4:8080"}' -m "add capacity"`,
		Args:              cli.Args(2, 2, "a PATH and a VALUE"),
		ValidArgsFunction: completer{o}.pathAndValue,
		RunE: func(cmd *cobra.Command, args []string) error {
			return change.Modify(o, cmd, flags, editor.Edit{Path: args[0], Value: args[1]})
		},
	}
	flags.Add(cmd)
	cli.AddForceFlag(cmd, &flags.Force)
	return cmd
}

func newUnsetCommand(o *cli.Options) *cobra.Command {
	var flags change.Flags
	cmd := &cobra.Command{
		Use:   "unset PATH",
		Short: "Remove a value or an object from the configuration",
		Long: `Remove a value from the configuration, so that its default applies, or remove an
object. See "pharos set".`,
		Example:           "  pharos unset pools.app.max_requests\n  pharos unset listeners.http.routes.old",
		Args:              cli.Args(1, 1, "a PATH"),
		ValidArgsFunction: completer{o}.path,
		RunE: func(cmd *cobra.Command, args []string) error {
			return change.Modify(o, cmd, flags, editor.Edit{Path: args[0], Remove: true})
		},
	}
	flags.Add(cmd)
	cli.AddForceFlag(cmd, &flags.Force)
	return cmd
}

// completer completes the arguments of set and unset.
type completer struct{ *cli.Options }

// path completes the path of a value, one step at a time.
func (o completer) path(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	before := begun[:max(strings.LastIndexByte(begun, '.'), 0)]
	found, directive := o.Complete(cmd, func(ctx context.Context, client *client.Client) (paths []string, err error) {
		snapshot, err := client.Config(ctx)
		if err != nil {
			return nil, err
		}
		if strings.HasPrefix(before+".", "nodes.") {
			snapshot.Config.Nodes = withMembers(ctx, client, snapshot.Config)
		}
		for _, step := range editor.Next(snapshot.Config, before) {
			if path := strings.TrimPrefix(before+"."+step, "."); strings.HasPrefix(path, begun) {
				paths = append(paths, path)
			}
		}
		return paths, nil
	}, nil)
	return found, directive | cobra.ShellCompDirectiveNoSpace
}

// pathAndValue completes a path, and then the value for it.
func (o completer) pathAndValue(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	if len(args) != 1 {
		return o.path(cmd, args, begun)
	}
	return o.Complete(cmd, func(ctx context.Context, client *client.Client) ([]string, error) {
		snapshot, err := client.Config(ctx)
		return editor.Choices(snapshot.Config, args[0]), err
	}, nil)
}
