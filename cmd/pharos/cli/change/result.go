package change

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

// Result is the outcome of a change.
type Result struct {
	Version uint64          `json:"version"`
	DryRun  bool            `json:"dry_run,omitempty"`
	Changes []views.Change  `json:"changes"`
	Nodes   []views.Applied `json:"nodes,omitempty"`
	Trial   *views.Trial    `json:"trial,omitempty"`
	// Warnings is about what is valid, but probably a mistake.
	Warnings []string `json:"warnings,omitempty"`
}

// ResultOf converts a node's answer.
func ResultOf(answer *pharosv1.ApplyResponse) Result {
	view := Result{Version: answer.GetVersion(), Changes: views.ChangesOf(answer.GetChanges()), Warnings: answer.GetWarnings()}
	view.Nodes = views.AppliedOf(answer.GetNodes())
	return view
}

// Removed prints the VIPs and listeners that a change removes, with a line for each kind.
// Their traffic ends, so people should not have to search for them among the other changes.
func Removed(w io.Writer, changes []views.Change, removes string) {
	for _, kind := range []struct{ name, title string }{{"vip", "VIP"}, {"listener", "listener"}} {
		var names []string
		for _, c := range changes {
			if c.Kind == kind.name && c.Action == "remove" {
				names = append(names, c.Name)
			}
		}
		if len(names) > 0 {
			fmt.Fprintf(w, "%s %d %s(s): %s\n", removes, len(names), kind.title, strings.Join(names, ", "))
		}
	}
}

// WarnAbout prints what the cluster or this command finds strange in a document.
func WarnAbout(cmd *cobra.Command, request *pharosv1.ApplyRequest, view Result) {
	warnCut(cmd, request, view.Changes)
	PrintWarnings(cmd, view.Warnings)
}

// PrintWarnings prints warnings about a configuration to standard error.
func PrintWarnings(cmd *cobra.Command, warnings []string) {
	for _, text := range warnings {
		cli.Printf(cmd.ErrOrStderr(), "pharos: warning: %s\n", text)
	}
}

// warnCut warns that a document may be incomplete if it removes objects and its last line
// has no newline: the command that wrote it may have ended too early. It is no error, since
// some editors leave the last newline out.
func warnCut(cmd *cobra.Command, request *pharosv1.ApplyRequest, changes []views.Change) {
	removes := slices.ContainsFunc(changes, func(c views.Change) bool { return c.Action == "remove" })
	if removes && request.OfVersion == nil && !request.GetAllowEmpty() && !bytes.HasSuffix(request.GetDocument(), []byte("\n")) {
		fmt.Fprintf(cmd.ErrOrStderr(), "pharos: warning: %s does not end with a newline, and it removes objects: check that the file is complete\n", request.GetFile())
	}
}

func applyTable(w io.Writer, view Result) {
	removes := "Removed"
	if view.DryRun {
		removes = "Would remove"
	}
	Removed(w, view.Changes, removes)
	views.ChangeLines(w, view.Changes)
	switch {
	case view.DryRun:
		fmt.Fprintf(w, "The document is valid: %d change(s) to version %d. Nothing was changed.\n", len(view.Changes), view.Version)
	case len(view.Changes) == 0:
		fmt.Fprintf(w, "Version %d: no changes.\n", view.Version)
	default:
		fmt.Fprintf(w, "Version %d: %d change(s).\n", view.Version, len(view.Changes))
	}
	if len(view.Nodes) == 0 {
		return
	}
	views.AppliedTable(w, view.Nodes)
}

// unapplied returns an error if one of the nodes does not run the new version.
func (v Result) unapplied() error {
	names := views.Unapplied(v.Nodes)
	if len(names) == 0 {
		return nil
	}
	if v.inProgress() {
		return fmt.Errorf("the cluster has accepted version %d, and the change is still in progress on %s: %s",
			v.Version, strings.Join(names, ", "), continues)
	}
	return fmt.Errorf("the cluster has accepted version %d, but it does not run on %s: fix the reason that is shown, or apply a corrected configuration", v.Version, strings.Join(names, ", "))
}

const continues = `it continues without this command: "pharos get neighbors" shows the sessions, and "pharos status" any failure`

// inProgress reports whether the wait has ended during a change of neighbors or VIPs, and no node has failed.
func (v Result) inProgress() bool {
	failed := slices.ContainsFunc(v.Nodes, func(n views.Applied) bool { return !n.Applied && !n.InProgress })
	return !failed && len(views.Unapplied(v.Nodes)) > 0
}

// untried returns an error if a node cannot run the configuration on trial.
func (v Result) untried() error {
	if v.inProgress() {
		return fmt.Errorf("the change on trial is still in progress on %s: %s", strings.Join(views.Unapplied(v.Nodes), ", "), continues)
	}
	for _, n := range v.Nodes {
		if !n.Applied && !n.InProgress {
			return fmt.Errorf("%s cannot run the configuration: %s: %s rolls it back immediately", n.Node, n.Reason, v.Trial.Command("trial abort"))
		}
	}
	return nil
}
