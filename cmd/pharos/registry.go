package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/top"
)

func newRegistryCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "registry",
		Short: "Show the state of the table of servers in PostgreSQL, and accept its changes",
	}
	group(cmd)
	cmd.AddCommand(newRegistryShowCommand(o), newRegistryAcceptCommand(o))
	return cmd
}

func newRegistryShowCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use:   "show",
		Short: "Show the pools whose servers come from the table, when it was read, and pending changes",
		Args:  arguments(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.ask(cmd, 0, func(ctx context.Context, client *api.Client) error {
				answer, err := client.GetRegistry(ctx, &pharosv1.GetRegistryRequest{})
				if err != nil {
					return err
				}
				view := registryOf(answer)
				return o.show(cmd, view, view.table)
			})
		},
	}
}

func newRegistryAcceptCommand(o *options) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "accept POOL",
		Short: "Accept the removal of many servers from a pool, whose rows were deleted",
		Long: `Accept a change of the table that removes more of a pool's servers than
registry.max_removal, or that comes from a restored backup. Until you accept it, the
change stays pending and the pool is unchanged.

The command shows which servers are removed, added or changed, and asks for
confirmation, unless --yes is given.`,
		Example: "  pharos registry accept payments",
		Args:    arguments(1, 1, "the POOL's name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var waits *registryChangeView
			err := o.ask(cmd, 0, func(ctx context.Context, client *api.Client) error {
				answer, err := client.GetRegistry(ctx, &pharosv1.GetRegistryRequest{})
				if err != nil {
					return err
				}
				waits, err = registryOf(answer).waiting(args[0])
				return err
			})
			if err != nil {
				return err
			}
			var what strings.Builder
			waits.explain(&what, args[0])
			if yes {
				fmt.Fprint(cmd.ErrOrStderr(), top.Printable(what.String(), "\n"))
			} else if err := confirm(cmd, what.String()); err != nil { // no connection waits while somebody reads
				return err
			}
			return o.ask(cmd, 0, func(ctx context.Context, client *api.Client) error {
				answer, err := client.AcceptRemoval(ctx, &pharosv1.AcceptRemovalRequest{Pool: args[0], Id: waits.ID})
				if err != nil {
					return err
				}
				view := struct {
					Pool     string              `json:"pool"`
					Revision uint64              `json:"revision"`
					Change   *registryChangeView `json:"change"`
				}{args[0], answer.GetRevision(), waits}
				return o.show(cmd, view, func(w io.Writer) { fmt.Fprintf(w, "Pool %s follows the table again.\n", args[0]) })
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return cmd
}

type registryView struct {
	Mode        string             `json:"mode"`
	Read        *time.Time         `json:"read,omitempty"`
	Failure     string             `json:"failure,omitempty"`
	Skipped     []string           `json:"skipped,omitempty"`
	SkippedRows int32              `json:"skipped_rows"`
	Pools       []registryPoolView `json:"pools"`
}

type registryPoolView struct {
	Name    string              `json:"name"`
	Servers int32               `json:"servers"`
	Changed *time.Time          `json:"changed,omitempty"`
	Waiting *registryChangeView `json:"waiting,omitempty"`
}

type registryChangeView struct {
	ID      string     `json:"id"`
	Since   *time.Time `json:"since"`
	Removed []string   `json:"removed,omitempty"`
	Added   []string   `json:"added,omitempty"`
	Changed []string   `json:"changed,omitempty"`
}

// registryOf returns nil if there is no registry.
func registryOf(r *pharosv1.RegistryStatus) *registryView {
	if r == nil {
		return nil
	}
	view := &registryView{
		Mode: r.GetMode(), Read: stamp(r.GetRead()), Failure: r.GetFailure(), Skipped: r.GetSkipped(), SkippedRows: r.GetSkippedRows(),
		Pools: []registryPoolView{},
	}
	for _, p := range r.GetPools() {
		pool := registryPoolView{Name: p.GetName(), Servers: p.GetServers(), Changed: stamp(p.GetChanged())}
		if w := p.GetWaiting(); w != nil {
			pool.Waiting = &registryChangeView{ID: w.GetId(), Since: stamp(w.GetSince()), Removed: w.GetRemoved(), Added: w.GetAdded(), Changed: w.GetChanged()}
		}
		view.Pools = append(view.Pools, pool)
	}
	return view
}

// waiting returns the change of a pool that waits.
func (v *registryView) waiting(pool string) (*registryChangeView, error) {
	i := slices.IndexFunc(v.Pools, func(p registryPoolView) bool { return p.Name == pool })
	if i < 0 {
		return nil, fmt.Errorf("no pool %q has its servers in the registry: \"pharos registry show\" lists those that do", pool)
	}
	if v.Pools[i].Waiting == nil {
		return nil, fmt.Errorf("no change is pending in pool %s: it follows the table", pool)
	}
	return v.Pools[i].Waiting, nil
}

// sentence says in one line how the database is followed. led says whether the cluster has a leader, which
// alone speaks with the database.
func (v *registryView) sentence(led bool) string {
	what := map[string]string{"source": "servers follow the database", "mirror": "server health is written to the database"}[v.Mode]
	switch {
	case !led && v.Read == nil:
		return "no node reads the database, since the cluster has no leader"
	case !led:
		return fmt.Sprintf("as of %s: no node reads the database, since the cluster has no leader", clock(v.Read))
	case v.Failure != "" && v.Read == nil:
		return "the database was never reached"
	case v.Failure != "":
		return fmt.Sprintf("as of %s, %s ago", clock(v.Read), time.Since(*v.Read).Round(time.Second))
	case v.Read == nil:
		return what + ": waiting for the first sync"
	}
	return what
}

// warnings says what an operator should look at.
func (v *registryView) warnings() (all []string) {
	if v == nil {
		return nil
	}
	if v.Failure != "" {
		then := "the pools keep their last known servers"
		if v.Mode == "mirror" {
			then = "missed updates will be written later"
		}
		all = append(all, fmt.Sprintf("%s; %s", v.Failure, then))
	}
	for _, p := range v.Pools {
		if w := p.Waiting; w != nil && len(w.Removed) == 0 { // nothing else makes such a change wait
			all = append(all, fmt.Sprintf("pool %s stays as it was at %s: its table in the registry's database was restored or re-created, and has different rows; \"pharos registry accept %s\" shows and applies the changes", p.Name, clock(w.Since), p.Name))
		} else if w != nil {
			all = append(all, fmt.Sprintf("pool %s stays as it was at %s: %d of its %d servers are gone from the registry's database; \"pharos registry accept %s\" shows and removes them", p.Name, clock(w.Since), len(w.Removed), p.Servers, p.Name))
		}
	}
	if v.SkippedRows > 0 {
		all = append(all, fmt.Sprintf("%d rows of the registry's database cannot be used, such as that of %s; \"pharos registry show\" lists them", v.SkippedRows, v.Skipped[0]))
	}
	return all
}

func (v *registryView) table(w io.Writer) {
	row(w, "mode", v.Mode)
	row(w, "read", clock(v.Read))
	if v.Failure != "" {
		row(w, "failure", v.Failure)
	}
	if len(v.Pools) > 0 {
		fmt.Fprintln(w)
		row(w, "POOL", "SERVERS", "CHANGED", "WAITS FOR AN OPERATOR")
	}
	for _, p := range v.Pools {
		waits := ""
		if c := p.Waiting; c != nil {
			waits = fmt.Sprintf("%d removed, %d added, %d changed", len(c.Removed), len(c.Added), len(c.Changed))
		}
		row(w, p.Name, p.Servers, clock(p.Changed), waits)
	}
	if v.SkippedRows > 0 {
		fmt.Fprintf(w, "\nROWS THAT CANNOT BE USED (%d)\n", v.SkippedRows)
	}
	for _, s := range v.Skipped {
		fmt.Fprintln(w, s)
	}
}

// explain lists what a change does.
func (c *registryChangeView) explain(w io.Writer, pool string) {
	fmt.Fprintf(w, "Since %s, these changes to pool %s have been pending:\n", clock(c.Since), pool)
	for _, part := range []struct {
		what      string
		addresses []string
	}{{"removed", c.Removed}, {"added", c.Added}, {"changed", c.Changed}} {
		for _, a := range part.addresses {
			fmt.Fprintf(w, "  %s %s\n", part.what, a)
		}
	}
}
