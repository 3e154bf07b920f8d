package configcmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/config/advice"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/change"
	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/node/plan"
)

type checkView struct {
	Valid  bool             `json:"valid"`
	Faults []fieldErrorView `json:"faults"`
	// Sealed names the objects whose secrets could not be checked, since they are sealed.
	Sealed []string `json:"sealed,omitempty"`
	// Warnings are about what is valid, but probably a mistake.
	Warnings []string `json:"warnings,omitempty"`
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
is 1 if there is any.

Only the cluster can open secrets that it has sealed ("sealed:v1:..."), such as
those in the output of "pharos get -o yaml". Use apply --dry-run to check them.`,
		Example: "  pharos check -f cluster.yaml\n  pharos check -f cluster.yaml -o json",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			name, document, err := cli.ReadDocument(cmd, from.file)
			if err != nil {
				return err
			}
			if err := configdoc.CheckMemory(document, memory.Limit()); err != nil {
				return err
			}
			found := configdoc.Check(name, document, from.allowEmpty, plan.Refusals)
			if o.AsTable() && len(found.FieldErrors) > 0 {
				return &client.Error{Message: fmt.Sprintf("the document has %d error(s)", len(found.FieldErrors)), FieldErrors: found.FieldErrors}
			}
			view := checkView{Valid: len(found.FieldErrors) == 0, Faults: []fieldErrorView{}, Sealed: found.Sealed, Warnings: advice.For(found.Config)}
			change.PrintWarnings(cmd, view.Warnings)
			for _, f := range found.FieldErrors {
				view.Faults = append(view.Faults, fieldErrorView(f))
			}
			if err := o.Show(cmd, view, func(w io.Writer) { checkTable(w, name, found) }); err != nil {
				return err
			}
			if !view.Valid {
				return errInvalid
			}
			return nil
		},
	}
	from.add(cmd)
	return cmd
}

func checkTable(w io.Writer, name string, found configdoc.Checked) {
	c := found.Config
	fmt.Fprintf(w, "%s is valid: %d VIP(s), %d neighbor(s), %d certificate(s), %d listener(s), %d pool(s).\n",
		name, len(c.VIPs), len(c.Neighbors), len(c.Certificates), len(c.Listeners), len(c.Pools))
	if len(found.Sealed) > 0 {
		fmt.Fprintf(w, "Not checked: the sealed secrets of %s. Only the cluster that sealed them can open them.\n", strings.Join(found.Sealed, ", "))
	}
}
