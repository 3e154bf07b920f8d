package labcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/docker"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/netns/userns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// labSummary is an element of "pharos lab list -o json". An incomplete lab has only a name and a state.
type labSummary struct {
	Name   string    `json:"name"`
	State  string    `json:"state"` // up or incomplete
	Driver labDriver `json:"driver,omitempty"`
	Nodes  int       `json:"nodes,omitempty"`
}

func newListCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List your labs on this machine",
		Long: `List the labs that this user has started. An incomplete lab is still starting, or has
crashed: "pharos lab down --lab NAME" removes it.`,
		Args: cli.Args(0, 0, "no arguments"),
	}
	show := func(labs []labSummary) error {
		return o.Show(cmd, labs, func(w io.Writer) { printLabs(w, labs) })
	}
	list := InNamespace(false, func(cmd *cobra.Command, _ []string) error {
		labs, err := listLabs(cmd.Context())
		return errors.Join(show(labs), err)
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := list(cmd, args)
		if errors.Is(err, userns.ErrNone) {
			return show([]labSummary{})
		}
		return err
	}
	return cmd
}

// listLabs returns the labs that it has found, also with an error.
func listLabs(ctx context.Context) ([]labSummary, error) {
	names, errNetns := netns.List()
	containers, errDocker := docker.List(ctx)
	labs := []labSummary{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append(names, containers...)))) {
		summary := labSummary{Name: name, State: "incomplete"}
		if l, err := openLab(ctx, name); err == nil {
			summary = labSummary{Name: name, State: "up", Driver: driverNetns, Nodes: len(l.NodesOf(topo.RoleNode))}
			if inContainers, ok := l.(*docker.Lab); ok {
				summary.Driver = labDriver(inContainers.Driver())
			}
		}
		labs = append(labs, summary)
	}
	return labs, errors.Join(errNetns, errDocker)
}

func printLabs(w io.Writer, labs []labSummary) {
	if len(labs) == 0 {
		fmt.Fprintln(w, `There are no labs: "pharos lab up" starts one.`)
		return
	}
	cli.Row(w, "NAME", "STATE", "DRIVER", "NODES")
	for _, l := range labs {
		if l.Driver == "" {
			cli.Row(w, l.Name, l.State, "-", "-")
		} else {
			cli.Row(w, l.Name, l.State, string(l.Driver), strconv.Itoa(l.Nodes))
		}
	}
}
