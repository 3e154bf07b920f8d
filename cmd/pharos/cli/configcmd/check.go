package configcmd

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/advice"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/change"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/document"
	"github.com/pharos-lb/pharos/node/inherit"
	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/node/plan"
)

type checkView struct {
	Valid  bool             `json:"valid"`
	Faults []fieldErrorView `json:"faults"`
	// Sealed names the objects whose secrets could not be checked, since they are sealed.
	Sealed []string `json:"sealed,omitempty"`
	// Unread is the number of references whose values --no-secrets has left out.
	Unread int `json:"unread,omitempty"`
	// Warnings are about what is valid, but probably a mistake.
	Warnings []string `json:"warnings,omitempty"`
	// Inherited says which routes inherit guards.
	Inherited []inherit.Inherited `json:"inherited,omitempty"`
}

type fieldErrorView struct {
	File    string `json:"file"`
	Line    int    `json:"line"`
	Column  int    `json:"column"`
	Path    string `json:"path,omitempty"`
	Message string `json:"message"`
}

// errInvalid ends a check whose errors have already been printed.
var errInvalid = errors.New("")

func newCheckCommand(o *cli.Options) *cobra.Command {
	var from documentFlags
	cmd := &cobra.Command{
		Use:   "check -f FILE",
		Short: "Check a configuration document without a cluster",
		Long: `Check a configuration document as apply does, but without a node, for an editor or a
pipeline. Each error is printed with its line, column and field, and the exit code
is 1 if there is any. It also lists the routes that inherit guards.

Only the cluster can open secrets that it has sealed ("sealed:v1:..."), such as
those in the output of "pharos get -o yaml". Use apply --dry-run to check them.
With --owner, the same holds for the grant and for conflicts with other owners.`,
		Example: "  pharos check -f cluster.yaml\n  pharos check -f cluster.yaml -o json",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			doc, err := from.join(o, cmd)
			var found configdoc.Checked
			if err == nil {
				found, err = check(doc, o.Owner, from.allowEmpty)
			}
			if err != nil && !errors.As(err, &found.FieldErrors) {
				return err
			}
			if o.AsTable() && len(found.FieldErrors) > 0 {
				return &client.Error{Message: fmt.Sprintf("the document has %d error(s)", len(found.FieldErrors)), FieldErrors: found.FieldErrors}
			}
			view := checkView{Valid: len(found.FieldErrors) == 0, Faults: []fieldErrorView{}, Sealed: found.Sealed}
			if view.Valid {
				view.Unread, view.Warnings = doc.Skipped, doc.Warnings(advice.For(found.Config))
				view.Inherited = inherit.List(found.Config)
			}
			change.PrintWarnings(cmd, view.Warnings)
			for _, f := range found.FieldErrors {
				view.Faults = append(view.Faults, fieldErrorView(f))
			}
			if err := o.Show(cmd, view, func(w io.Writer) {
				checkTable(w, doc, found)
				inheritedTable(w, view.Inherited)
			}); err != nil {
				return err
			}
			if !view.Valid {
				return errInvalid
			}
			return nil
		},
	}
	from.add(cmd)
	cmd.Flags().BoolVar(&from.noSecrets, "no-secrets", false, "check without the values of ${env:...} and ${file:...} in secrets, as in a job that does not have them")
	return cmd
}

// check checks the document of an owner, or of the platform.
func check(doc *document.Document, owner string, allowEmpty bool) (configdoc.Checked, error) {
	if err := configdoc.CheckMemory(doc.Text, memory.Limit()); err != nil {
		return configdoc.Checked{}, err
	}
	var found configdoc.Checked
	if owner == config.Platform {
		found = configdoc.Check(doc.Name, doc.Text, allowEmpty, plan.Refusals)
	} else {
		found = configdoc.CheckPart(doc.Name, doc.Text, allowEmpty)
		gaps := inherit.Gaps(config.Config{Pools: found.Config.Pools}) // The order of routes is the platform's.
		for _, gap := range gaps {
			found.FieldErrors.Add(gap.FieldError)
		}
		if len(gaps) > 0 {
			found.FieldErrors = config.Locate(doc.Name, doc.Text, found.FieldErrors)
		}
	}
	if len(found.FieldErrors) == 0 {
		found.FieldErrors = found.Config.NewMistakes(config.Config{})
	}
	found.FieldErrors = doc.Locate(found.FieldErrors)
	return found, nil
}

func checkTable(w io.Writer, doc *document.Document, found configdoc.Checked) {
	c := found.Config
	fmt.Fprintf(w, "%s is valid: %d VIP(s), %d neighbor(s), %d certificate(s), %d listener(s), %d pool(s).\n",
		doc.Name, len(c.VIPs), len(c.Neighbors), len(c.Certificates), len(c.Listeners), len(c.Pools))
	if doc.Skipped > 0 { // Their stand-ins count as sealed.
		fmt.Fprintf(w, "Not checked: the values of %d reference(s), and sealed secrets.\n", doc.Skipped)
	} else if len(found.Sealed) > 0 {
		fmt.Fprintf(w, "Not checked: the sealed secrets of %s. Only the cluster that sealed them can open them.\n", strings.Join(found.Sealed, ", "))
	}
}

func inheritedTable(w io.Writer, all []inherit.Inherited) {
	for _, kind := range []struct {
		plain bool
		title string
	}{
		{false, "These routes add a guard, and inherit others:"},
		{true, "These are plain routes, or inside one. If release 0.3.0 stored them, they inherit only once this document is applied:"},
	} {
		some := slices.DeleteFunc(slices.Clone(all), func(one inherit.Inherited) bool { return one.Plain != kind.plain })
		if len(some) > 0 {
			fmt.Fprintln(w, kind.title)
		}
		for _, one := range some {
			from := "its listener"
			if one.From != "" {
				from = "route " + one.From
			}
			fmt.Fprintf(w, "  %s/%s: %s of %s\n", one.Listener, one.Route, strings.Join(one.Keys, ", "), from)
		}
	}
	if len(all) > 0 {
		fmt.Fprintln(w, "To make an exception, write auth: {enabled: false}, limits: [], waf: {enabled: false} or max_body.")
	}
}
