package views

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Registry is the state of the PostgreSQL service registry.
type Registry struct {
	Mode        string         `json:"mode"`
	Read        *time.Time     `json:"read,omitempty"`
	Failure     string         `json:"failure,omitempty"`
	Skipped     []string       `json:"skipped,omitempty"`
	SkippedRows int32          `json:"skipped_rows"`
	Pools       []registryPool `json:"pools"`
}

type registryPool struct {
	Name    string          `json:"name"`
	Servers int32           `json:"servers"`
	Changed *time.Time      `json:"changed,omitempty"`
	Waiting *RegistryChange `json:"waiting,omitempty"`
}

// RegistryChange is a change in the registry that waits for "pharos registry accept".
type RegistryChange struct {
	ID      string     `json:"id"`
	Since   *time.Time `json:"since"`
	Removed []string   `json:"removed,omitempty"`
	Added   []string   `json:"added,omitempty"`
	Changed []string   `json:"changed,omitempty"`
}

// RegistryOf returns nil if there is no registry.
func RegistryOf(r *pharosv1.RegistryStatus) *Registry {
	if r == nil {
		return nil
	}
	view := &Registry{
		Mode: r.GetMode(), Read: cli.Timestamp(r.GetRead()), Failure: r.GetFailure(), Skipped: r.GetSkipped(), SkippedRows: r.GetSkippedRows(),
		Pools: []registryPool{},
	}
	for _, p := range r.GetPools() {
		pool := registryPool{Name: p.GetName(), Servers: p.GetServers(), Changed: cli.Timestamp(p.GetChanged())}
		if w := p.GetWaiting(); w != nil {
			pool.Waiting = &RegistryChange{ID: w.GetId(), Since: cli.Timestamp(w.GetSince()), Removed: w.GetRemoved(), Added: w.GetAdded(), Changed: w.GetChanged()}
		}
		view.Pools = append(view.Pools, pool)
	}
	return view
}

// Waiting returns the change of a pool that waits.
func (v *Registry) Waiting(pool string) (*RegistryChange, error) {
	i := slices.IndexFunc(v.Pools, func(p registryPool) bool { return p.Name == pool })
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
func (v *Registry) sentence(led bool) string {
	what := map[string]string{"source": "servers follow the database", "mirror": "server health is written to the database"}[v.Mode]
	switch {
	case !led && v.Read == nil:
		return "no node reads the database, since the cluster has no leader"
	case !led:
		return fmt.Sprintf("as of %s: no node reads the database, since the cluster has no leader", cli.Time(v.Read))
	case v.Failure != "" && v.Read == nil:
		return "the database was never reached"
	case v.Failure != "":
		return fmt.Sprintf("as of %s, %s ago", cli.Time(v.Read), time.Since(*v.Read).Round(time.Second))
	case v.Read == nil:
		return what + ": waiting for the first sync"
	}
	return what
}

// warnings says what an operator should look at.
func (v *Registry) warnings() (all []string) {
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
			all = append(all, fmt.Sprintf("pool %s stays as it was at %s: its table in the registry's database was restored or re-created, and has different rows; \"pharos registry accept %s\" shows and applies the changes", p.Name, cli.Time(w.Since), p.Name))
		} else if w != nil {
			all = append(all, fmt.Sprintf("pool %s stays as it was at %s: %d of its %d servers are gone from the registry's database; \"pharos registry accept %s\" shows and removes them", p.Name, cli.Time(w.Since), len(w.Removed), p.Servers, p.Name))
		}
	}
	if v.SkippedRows > 0 {
		all = append(all, fmt.Sprintf("%d rows of the registry's database cannot be used, such as that of %s; \"pharos registry show\" lists them", v.SkippedRows, v.Skipped[0]))
	}
	return all
}

// Table writes the output of "pharos registry show".
func (v *Registry) Table(w io.Writer) {
	cli.Row(w, "mode", v.Mode)
	cli.Row(w, "read", cli.Time(v.Read))
	if v.Failure != "" {
		cli.Row(w, "failure", v.Failure)
	}
	if len(v.Pools) > 0 {
		fmt.Fprintln(w)
		cli.Row(w, "POOL", "SERVERS", "CHANGED", "WAITS FOR AN OPERATOR")
	}
	for _, p := range v.Pools {
		waits := ""
		if c := p.Waiting; c != nil {
			waits = fmt.Sprintf("%d removed, %d added, %d changed", len(c.Removed), len(c.Added), len(c.Changed))
		}
		cli.Row(w, p.Name, p.Servers, cli.Time(p.Changed), waits)
	}
	if v.SkippedRows > 0 {
		fmt.Fprintf(w, "\nROWS THAT CANNOT BE USED (%d)\n", v.SkippedRows)
	}
	for _, s := range v.Skipped {
		cli.Printf(w, "%s\n", s)
	}
}

// Explain lists what a change does.
func (c *RegistryChange) Explain(w io.Writer, pool string) {
	fmt.Fprintf(w, "Since %s, these changes to pool %s have been pending:\n", cli.Time(c.Since), pool)
	for _, kind := range []struct {
		what      string
		addresses []string
	}{{"removed", c.Removed}, {"added", c.Added}, {"changed", c.Changed}} {
		for _, a := range kind.addresses {
			fmt.Fprintf(w, "  %s %s\n", kind.what, a)
		}
	}
}
