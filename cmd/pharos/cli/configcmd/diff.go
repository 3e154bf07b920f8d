package configcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/change"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

// errDiffers ends diff --exit-code with exit code 1 and prints nothing.
var errDiffers = errors.New("")

func newDiffCommand(o *cli.Options) *cobra.Command {
	var from documentFlags
	var exitCode, requests bool
	cmd := &cobra.Command{
		Use:   "diff -f FILE | VERSION [VERSION]",
		Short: "Show what apply would change, or compare versions or routing",
		Long: `Compare configurations:
  -f FILE          check the document, and compare it with the current configuration
  VERSION          compare an earlier version with the current one
  VERSION VERSION  compare two versions

Nothing changes. The exit code is 0 whether there are differences or not; with
--exit-code it is 1 if there are, and 3 if the document is invalid or the comparison
fails. An operator with the role view may do this too, but is not told whether a
password or another credential differs.

With --requests, it shows which requests from the last hour the document or version
would route differently: to another route's pool, to another path, or to a direct
response from the node. Each node records a few thousand distinct requests, without
header and cookie values, so the counts of rare requests are estimates. Nothing is sent
to a server. Only the role admin sees the queries of clients, and may try new conditions
on them.`,
		Example: "  pharos diff -f cluster.yaml\n  pharos diff 41\n  pharos diff 41 43\n  pharos diff --requests cluster.yaml",
		Args:    cli.Args(0, 2, "one or two VERSIONs, or none and -f FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if requests {
				return diffRequests(o, cmd, from, args, exitCode)
			}
			compare := compareVersions(cmd, args)
			if len(args) == 0 {
				doc, err := from.read(o, cmd)
				if err != nil {
					return err
				}
				compare = func(ctx context.Context, client *client.Client) (change.Result, error) {
					request := &pharosv1.ApplyRequest{File: doc.Name, Document: doc.Text, DryRun: true, Force: true, AllowEmpty: from.allowEmpty}
					answer, err := client.Apply(ctx, request)
					view := change.ResultOf(answer)
					view.Warnings = doc.Warnings(view.Warnings)
					change.WarnAbout(cmd, request, view)
					return view, doc.LocateError(err)
				}
			} else if len(from.files) > 0 {
				return cli.Usage(cmd, "compare a file or versions, but not both")
			}
			return o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) error {
				view, err := compare(ctx, client)
				if err != nil {
					return err
				}
				if err := o.Show(cmd, view, func(w io.Writer) { diffTable(w, view) }); err != nil {
					return err
				}
				if exitCode && len(view.Changes) > 0 {
					return errDiffers
				}
				return nil
			})
		},
	}
	from.add(cmd)
	cmd.Flags().BoolVar(&exitCode, "exit-code", false, "exit with 1 if there are differences, and with 3 for an invalid document or another failure")
	cmd.Flags().BoolVar(&requests, "requests", false, "show which requests from the last hour would be routed differently; -f before FILE is optional")
	compare := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := compare(cmd, args)
		if exitCode {
			return diffOutcome(err, o.Stale())
		}
		return err
	}
	return cmd
}

// diffOutcome keeps the exit codes 0 and 1 for comparisons that have succeeded. stale is why the node may be behind.
func diffOutcome(err error, stale string) error {
	_, coded := errors.AsType[*cli.ExitError](err)
	compared := err == nil || errors.Is(err, errDiffers)
	switch {
	case compared && stale != "":
		err = errors.New("the node may not have the current configuration, so the result is unknown: ask a node that has a quorum")
	case compared, coded:
		return err
	}
	return &cli.ExitError{Code: cli.ExitNoResult, Err: err}
}

// compareVersions returns a function that compares the versions that the arguments name. One alone is
// compared with the present configuration.
func compareVersions(cmd *cobra.Command, args []string) func(context.Context, *client.Client) (change.Result, error) {
	return func(ctx context.Context, client *client.Client) (change.Result, error) {
		var compared [2]config.Snapshot
		for i := range compared {
			var version *uint64
			if i < len(args) {
				v, err := versionOf(cmd, args[i])
				if err != nil {
					return change.Result{}, err
				}
				version = &v
			}
			var err error
			if compared[i], err = client.ConfigOf(ctx, version); err != nil {
				return change.Result{}, err
			}
		}
		return change.Result{Version: compared[1].Version, Changes: views.ChangesOf(view.Changes(extendingAlso(compared[0].Config, compared[1].Config), extendingAlso(compared[1].Config, compared[0].Config)))}, nil
	}
}

// extendingAlso adds the shared listeners of another part of an owner, so that its first route is not shown as a new listener.
func extendingAlso(part, other config.Config) config.Config {
	known := part.Index()
	for _, l := range other.Listeners {
		if l.Extends() && known.Listener(l.Name) == nil {
			part.Listeners = append(slices.Clip(part.Listeners), config.Listener{Name: l.Name})
		}
	}
	return part
}

func diffTable(w io.Writer, view change.Result) {
	change.Removed(w, view.Changes, "Would remove")
	views.ChangeLines(w, view.Changes)
	if len(view.Changes) == 0 {
		fmt.Fprintf(w, "No changes to version %d.\n", view.Version)
	}
}

// diffRequests shows which requests of the last hour another configuration would send elsewhere. It is in a file, or that
// of an earlier version.
func diffRequests(o *cli.Options, cmd *cobra.Command, from documentFlags, args []string, exitCode bool) error {
	request, locate := &pharosv1.CompareRequestsRequest{}, func(err error) error { return err }
	switch version, err := strconv.ParseUint(append(args, "")[0], 10, 64); {
	case len(args) > 1:
		return cli.Usage(cmd, "--requests compares with one file or version, and was given %q", args)
	case len(args) == 1 && len(from.files) > 0:
		return cli.Usage(cmd, "compare a file or versions, but not both")
	case err == nil:
		request.OfVersion = &version
	default:
		if len(args) == 1 {
			from.files = args
		}
		doc, err := from.read(o, cmd)
		if err != nil {
			return err
		}
		request.File, request.Document, locate = doc.Name, doc.Text, doc.LocateError
	}
	return locate(cli.Call(o, cmd, (*client.Client).CompareRequests, request, func(answer *pharosv1.CompareRequestsResponse) error {
		view := movedRequestsOf(answer)
		if err := o.Show(cmd, view, view.table); err != nil {
			return err
		}
		if exitCode && len(view.Moves) > 0 {
			return errDiffers
		}
		return nil
	}))
}

type movedRequestsView struct {
	Requests uint64            `json:"requests"` // This many requests were compared.
	Moves    []requestMoveView `json:"moves"`
	Unasked  []views.Unasked   `json:"unasked,omitempty"`
}

type requestMoveView struct {
	Requests uint64          `json:"requests"`
	Method   string          `json:"method"`
	Host     string          `json:"host"`
	Path     string          `json:"path"`
	Below    bool            `json:"below"` // path is the beginning of several
	Before   destinationView `json:"before"`
	After    destinationView `json:"after"`
	Unsure   bool            `json:"unsure,omitempty"`
}

type destinationView struct {
	Listener string `json:"listener,omitempty"`
	Route    string `json:"route,omitempty"`
	Pools    string `json:"pools,omitempty"`
	Answer   string `json:"answer,omitempty"`
	Host     string `json:"host,omitempty"`
	Target   string `json:"target,omitempty"` // The server gets this target for one sample request of the group.
}

func movedRequestsOf(answer *pharosv1.CompareRequestsResponse) movedRequestsView {
	view := movedRequestsView{Requests: answer.GetRequests(), Moves: []requestMoveView{}, Unasked: views.UnaskedOf(answer.GetUnasked())}
	of := func(d *pharosv1.RequestDestination) destinationView {
		return destinationView{d.GetListener(), d.GetRoute(), d.GetPools(), d.GetAnswer(), d.GetHost(), d.GetTarget()}
	}
	for _, m := range answer.GetMoves() {
		view.Moves = append(view.Moves, requestMoveView{
			Requests: m.GetRequests(), Method: m.GetMethod(), Host: m.GetHost(), Path: m.GetPath(), Below: m.GetBelow(), Before: of(m.GetBefore()), After: of(m.GetAfter()), Unsure: m.GetUnsure(),
		})
	}
	return view
}

func (v movedRequestsView) table(w io.Writer) {
	if len(v.Moves) > 0 {
		cli.Row(w, "REQUESTS", "WHICH", "NOW", "THEN")
	}
	moved, unsure := uint64(0), false
	for _, m := range v.Moves {
		which := m.Method + " " + m.Host + m.Path
		if m.Below {
			which += "…"
		}
		now, then := m.Before.text(), m.After.text()
		if now == then { // the server gets something else
			now, then = now+", "+m.Before.Host+m.Before.Target, then+", "+m.After.Host+m.After.Target
		}
		if m.Unsure {
			then, unsure = "perhaps "+then, true
		} else {
			moved += m.Requests
		}
		cli.Row(w, m.Requests, which, now, then)
	}
	if unsure {
		fmt.Fprintln(w, "Perhaps: the result depends on a header or cookie that no route has checked so far.")
	}
	switch {
	case v.Requests == 0:
		fmt.Fprintln(w, "The nodes have had no requests in the last hour.")
	case moved == 0:
		fmt.Fprintf(w, "None of the last hour's %d requests are known to be affected.\n", v.Requests)
	default:
		fmt.Fprintf(w, "%d of the last hour's %d requests would go elsewhere.\n", moved, v.Requests)
	}
	views.PrintUnasked(w, v.Unasked)
}

func (d destinationView) text() string {
	return "route " + cmp.Or(d.Route, "-") + ": " + cmp.Or(d.Pools, d.Answer)
}
