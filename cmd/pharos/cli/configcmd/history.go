package configcmd

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/change"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

type historyView struct {
	Version     uint64         `json:"version"`        // This is the current version.
	Oldest      uint64         `json:"oldest_version"` // This is the oldest version that is still available.
	Trial       *views.Trial   `json:"trial,omitempty"`
	OwnerTrials []*views.Trial `json:"owner_trials,omitempty"`
	Records     []recordView   `json:"records"`          // The newest record comes first.
	Drains      []views.Event  `json:"drains,omitempty"` // These are the drains and undrains of nodes, the newest first.
}

type recordView struct {
	Version  uint64         `json:"version"`
	Revision uint64         `json:"revision"`
	Time     time.Time      `json:"time"`
	By       string         `json:"by"`
	From     string         `json:"from,omitempty"`
	Comment  string         `json:"comment,omitempty"`
	Owner    string         `json:"owner,omitempty"`
	Changes  []views.Change `json:"changes"`
}

func (r recordView) author() string {
	if r.Owner == "" {
		return r.By
	}
	return r.By + " for " + r.Owner
}

func historyViewOf(answer *pharosv1.HistoryResponse) historyView {
	view := historyView{Version: answer.GetVersion(), Oldest: answer.GetOldestVersion(), Trial: views.TrialOf(answer.GetTrial()), Records: []recordView{}}
	view.OwnerTrials, view.Drains = views.TrialsOf(answer.GetOwnerTrials()), views.EventsOf(answer.GetDrains())
	for _, r := range answer.GetRecords() {
		view.Records = append(view.Records, recordView{
			Version: r.GetVersion(), Revision: r.GetRevision(), Time: r.GetTime().AsTime(), By: r.GetBy(), From: r.GetFrom(), Comment: r.GetComment(),
			Owner: r.GetOwner(), Changes: views.ChangesOf(r.GetChanges()),
		})
	}
	return view
}

func newHistoryCommand(o *cli.Options) *cobra.Command {
	limit := 20
	cmd := &cobra.Command{
		Use:   "history",
		Short: "Show who changed the configuration, when and why",
		Long: `Show the latest changes of the configuration, the newest first, the server states and
weights set by operators, and the drains of nodes. "history show" has all details of a version,
"diff" compares two of them, and "rollback" restores one.

The section "history" of the configuration says how many changes are kept.`,
		Example: "  pharos history\n  pharos history show 41\n  pharos diff 41 43\n  pharos rollback 41 --wait",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 0 {
				return cli.Usage(cmd, "--limit %d: must be 0 (all) or more", limit)
			}
			return cli.Call(o, cmd, (*client.Client).History, &pharosv1.HistoryRequest{Limit: int32(min(limit, 1<<20))}, func(answer *pharosv1.HistoryResponse) error {
				view := historyViewOf(answer)
				return o.Show(cmd, view, func(w io.Writer) { historyTable(w, view) })
			})
		},
	}
	cmd.Flags().IntVar(&limit, "limit", limit, "how many changes to show; 0: all")
	cmd.AddCommand(newHistoryShowCommand(o))
	return cmd
}

func historyTable(w io.Writer, view historyView) {
	if view.Trial != nil {
		cli.Printf(w, "%s.\n", view.Trial.Sentence())
	}
	for _, t := range view.OwnerTrials {
		cli.Printf(w, "%s.\n", t.Sentence())
	}
	if len(view.Records)+len(view.Drains) == 0 {
		fmt.Fprintf(w, "Version %d has no history yet: it begins with the next change.\n", view.Version)
		return
	}
	cli.Row(w, "VERSION", "TIME", "BY", "FROM", "CHANGES", "COMMENT")
	drains := view.Drains
	for _, r := range view.Records {
		for ; len(drains) > 0 && drains[0].Time.After(r.Time); drains = drains[1:] {
			drainRow(w, drains[0])
		}
		cli.Row(w, r.Version, cli.Time(&r.Time), r.author(), r.From, summary(r.Changes), r.Comment)
	}
	for _, d := range drains {
		drainRow(w, d)
	}
}

// drainRow prints a drain or an undrain, which makes no version.
func drainRow(w io.Writer, d views.Event) {
	what := d.Action + " node " + d.Node
	if verb, site := strings.CutSuffix(d.Action, "-site"); site {
		what = verb + " the site"
	}
	if d.Outcome != "done" {
		what += " (" + d.Outcome + ")"
	}
	cli.Row(w, "", cli.Time(&d.Time), d.By, d.From, what, d.Comment)
}

// summary names the first change, and says how many more there are.
func summary(changes []views.Change) string {
	if len(changes) == 0 {
		return ""
	}
	var b strings.Builder
	views.ChangeLines(&b, changes[:1])
	text := []rune(strings.TrimSpace(b.String()))
	const most = 60
	if len(text) > most {
		text = append(text[:most-1], '…')
	}
	if len(changes) > 1 {
		return fmt.Sprintf("%s, and %d more", string(text), len(changes)-1)
	}
	return string(text)
}

func newHistoryShowCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show VERSION",
		Short: "Show what a version changed",
		Long: `Show what a version changed, who made it, and which server states and weights operators set
while it was current. "pharos get --version" has the whole configuration of a version.`,
		Args: cli.Args(1, 1, "a VERSION"),
		RunE: func(cmd *cobra.Command, args []string) error {
			version, err := versionOf(cmd, args[0])
			if err != nil {
				return err
			}
			return cli.Call(o, cmd, (*client.Client).History, &pharosv1.HistoryRequest{Version: &version}, func(answer *pharosv1.HistoryResponse) error {
				if len(answer.GetRecords()) == 0 {
					return fmt.Errorf("the history has no record of version %d: it covers the versions after %d, up to %d", version, answer.GetOldestVersion(), answer.GetVersion())
				}
				view := historyViewOf(answer)
				return o.Show(cmd, view, func(w io.Writer) {
					for _, r := range view.Records {
						cli.Printf(w, "Version %d, %s, by %s", r.Version, cli.Time(&r.Time), r.author())
						if r.From != "" {
							fmt.Fprintf(w, " from %s", r.From)
						}
						if r.Comment != "" {
							cli.Printf(w, ": %s", r.Comment)
						}
						fmt.Fprintln(w)
						views.ChangeLines(w, r.Changes)
					}
				})
			})
		},
	}
}

func versionOf(cmd *cobra.Command, text string) (uint64, error) {
	version, err := strconv.ParseUint(strings.TrimPrefix(text, "v"), 10, 64)
	if err != nil {
		return 0, cli.Usage(cmd, "%q is not a version: it must be a number, as shown by \"pharos history\"", text)
	}
	return version, nil
}

func newRollbackCommand(o *cli.Options) *cobra.Command {
	var flags change.Flags
	cmd := &cobra.Command{
		Use:   "rollback VERSION",
		Short: "Restore an earlier configuration",
		Long: `Apply the configuration that an earlier version had. It becomes a new version, so that no
history is lost, and a rollback can be rolled back. Server states and weights set by operators
do not change. --canary and --confirm try it first, as they do for "pharos apply".

Only the objects without an owner are restored, or with --owner, only those of one owner.`,
		Example: "  pharos rollback 41 --dry-run\n  pharos rollback 41 -m \"errors since today's change\" --wait",
		Args:    cli.Args(1, 1, "a VERSION"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.Check(cmd); err != nil {
				return err
			}
			version, err := versionOf(cmd, args[0])
			if err != nil {
				return err
			}
			return o.Ask(cmd, flags.Allowance(), func(ctx context.Context, client *client.Client) error {
				return flags.Apply(ctx, o, cmd, client, &pharosv1.ApplyRequest{OfVersion: &version})
			})
		},
	}
	flags.AddLong(cmd)
	return cmd
}
