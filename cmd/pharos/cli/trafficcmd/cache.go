package trafficcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

func newCacheCommand(o *cli.Options) *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "cache",
		Short: "Show cache usage, and purge cached responses",
		Long:  `"list" shows the usage of the routes' in-memory caches, and "purge" removes cached responses.`,
	}, newCacheListCommand(o), newCachePurgeCommand(o))
}

func newCacheListCommand(o *cli.Options) *cobra.Command {
	var node string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "Show the size and hit ratio of each route's cache",
		Long: `For each route with a cache, show the number of cached responses on all nodes, their
memory use, and the hit ratio since the nodes' processes started. With --node, show
only that node.`,
		Example: "  pharos cache list\n  pharos cache list --node n2 -o json",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Call(o, cmd, (*client.Client).ListCaches, &pharosv1.ListCachesRequest{Node: node}, func(answer *pharosv1.ListCachesResponse) error {
				view := cacheListOf(answer)
				return o.Show(cmd, view, view.table)
			})
		},
	}
	cmd.Flags().StringVar(&node, "node", "", "show only the caches of this node")
	return cmd
}

func newCachePurgeCommand(o *cli.Options) *cobra.Command {
	var request pharosv1.PurgeCacheRequest
	cmd := &cobra.Command{
		Use:   "purge [LISTENER[/ROUTE]]",
		Short: "Remove stored responses from the caches of all nodes",
		Long: `Remove stored responses from the caches of all nodes, selected by listener, route,
host, path or tag. If you combine filters, a response must match all of them. --all
alone removes everything.

The path is the one that clients request. In it, * matches any text, and a path
without "?" matches any query string. Tags come from the Cache-Tag or Surrogate-Key
header of the server's response.

Responses that are still being fetched during the purge are not cached. If a node
cannot be reached, the command reports it and exits with code 1.`,
		Example:           "  pharos cache purge --path '/shop/*'\n  pharos cache purge web/shop --host shop.example.com\n  pharos cache purge --tag product-17 --tag product-18\n  pharos cache purge --all",
		Args:              cli.Args(0, 1, "a LISTENER or LISTENER/ROUTE, or nothing"),
		ValidArgsFunction: o.CompleteArgs(routeNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				request.Listener, request.Route, _ = strings.Cut(args[0], "/")
				if request.Listener == "" || request.Route == "" && strings.Contains(args[0], "/") {
					return cli.Usage(cmd, "%q is not the name of a listener or route: write LISTENER or LISTENER/ROUTE, as \"pharos get routes\" shows them", args[0])
				}
			}
			narrow := len(args) > 0 || request.GetHost() != "" || request.GetPath() != "" || len(request.GetTags()) > 0
			switch {
			case narrow && request.GetEverything():
				return cli.Usage(cmd, "--all cannot be used with a listener, a route, --host, --path or --tag")
			case !narrow && !request.GetEverything():
				return cli.Usage(cmd, "select responses by listener, route, --host, --path or --tag, or remove everything with --all")
			}
			return cli.Call(o, cmd, (*client.Client).PurgeCache, &request, func(answer *pharosv1.PurgeCacheResponse) error {
				view := cachePurgeOf(answer)
				if err := o.Show(cmd, view, view.table); err != nil {
					return err
				}
				if len(view.Unasked) > 0 {
					return errors.New("the purge did not reach some nodes: repeat the command when they can be reached; a node that restarts begins with an empty cache")
				}
				return nil
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&request.Path, "path", "", "remove responses for this path, such as '/shop/*'")
	flags.StringVar(&request.Host, "host", "", "remove responses for this host, such as '*.example.com'")
	flags.StringArrayVar(&request.Tags, "tag", nil, "remove responses with this tag; repeat it to match any of several tags")
	flags.BoolVar(&request.Everything, "all", false, "remove everything")
	return cmd
}

// routeNames returns the listeners that have routes, and these.
func routeNames(ctx context.Context, client *client.Client) (all []string, err error) {
	snapshot, err := client.ConfigWith(ctx, nil, "listener", "")
	if err != nil {
		return nil, err
	}
	for _, l := range snapshot.Config.Listeners {
		if len(l.Routes) > 0 {
			all = append(all, l.Name)
		}
		for _, r := range l.Routes {
			all = append(all, l.Name+"/"+r.Name)
		}
	}
	return all, nil
}

// cacheView is the cache of one route.
type cacheView struct {
	Listener string `json:"listener"`
	Route    string `json:"route"`
	Entries  int64  `json:"entries"`
	Bytes    int64  `json:"bytes"`
	Hits     uint64 `json:"hits"`
	Misses   uint64 `json:"misses"`
	// Nodes has the same for each node.
	Nodes []cacheOnNodeView `json:"nodes,omitempty"`
}

type cacheOnNodeView struct {
	Node    string `json:"node"`
	Entries int64  `json:"entries"`
	Bytes   int64  `json:"bytes"`
	Hits    uint64 `json:"hits"`
	Misses  uint64 `json:"misses"`
}

type cacheListView struct {
	Caches  []*cacheView    `json:"caches"`
	Unasked []views.Unasked `json:"unasked,omitempty"`
}

func cacheListOf(answer *pharosv1.ListCachesResponse) cacheListView {
	view := cacheListView{Caches: []*cacheView{}, Unasked: views.UnaskedOf(answer.GetUnasked())}
	known := map[[2]string]*cacheView{}
	for _, n := range answer.GetNodes() {
		for _, c := range n.GetCaches() {
			key := [2]string{c.GetListener(), c.GetRoute()}
			sum := known[key]
			if sum == nil {
				sum = &cacheView{Listener: c.GetListener(), Route: c.GetRoute()}
				known[key] = sum
				view.Caches = append(view.Caches, sum)
			}
			sum.Entries, sum.Bytes = sum.Entries+c.GetEntries(), sum.Bytes+c.GetBytes()
			sum.Hits, sum.Misses = sum.Hits+c.GetHits(), sum.Misses+c.GetMisses()
			sum.Nodes = append(sum.Nodes, cacheOnNodeView{
				Node: n.GetNode(), Entries: c.GetEntries(), Bytes: c.GetBytes(), Hits: c.GetHits(), Misses: c.GetMisses(),
			})
		}
	}
	return view
}

func (v cacheListView) table(w io.Writer) {
	cli.Row(w, "LISTENER/ROUTE", "RESPONSES", "MEMORY", "REQUESTS", "FROM THE CACHE")
	for _, c := range v.Caches {
		share := "-"
		if all := c.Hits + c.Misses; all > 0 {
			share = fmt.Sprintf("%.1f %%", 100*float64(c.Hits)/float64(all))
		}
		cli.Row(w, c.Listener+"/"+c.Route, c.Entries, size(c.Bytes), c.Hits+c.Misses, share)
	}
	views.PrintUnasked(w, v.Unasked)
}

type purgedView struct {
	Node    string `json:"node"`
	Entries int64  `json:"entries"`
	Bytes   int64  `json:"bytes"`
}

type cachePurgeView struct {
	Nodes   []purgedView    `json:"nodes"`
	Unasked []views.Unasked `json:"unasked,omitempty"` // these may still have the responses
}

func cachePurgeOf(answer *pharosv1.PurgeCacheResponse) cachePurgeView {
	view := cachePurgeView{Nodes: []purgedView{}, Unasked: views.UnaskedOf(answer.GetUnasked())}
	for _, n := range answer.GetNodes() {
		view.Nodes = append(view.Nodes, purgedView{Node: n.GetNode(), Entries: n.GetEntries(), Bytes: n.GetBytes()})
	}
	return view
}

func (v cachePurgeView) table(w io.Writer) {
	cli.Row(w, "NODE", "REMOVED", "MEMORY")
	for _, n := range v.Nodes {
		cli.Row(w, n.Node, n.Entries, size(n.Bytes))
	}
	views.PrintUnasked(w, v.Unasked)
}

// size returns a number of bytes in the largest unit of which there is at least one.
func size(bytes int64) string {
	unit, n := 0, float64(bytes)
	for n >= 1024 && unit < 4 {
		n, unit = n/1024, unit+1
	}
	if unit == 0 {
		return fmt.Sprint(bytes, " B")
	}
	return fmt.Sprintf("%.1f %s", n, []string{"", "KiB", "MiB", "GiB", "TiB"}[unit])
}
