package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// trialView is a configuration that runs for a limited time, or did.
type trialView struct {
	ID      string        `json:"id,omitempty"`
	State   string        `json:"state,omitempty"` // running, kept or taken_back
	Version uint64        `json:"version"`
	By      string        `json:"by,omitempty"`
	Comment string        `json:"comment,omitempty"`
	Canary  string        `json:"canary,omitempty"` // none: all nodes run it
	Began   *time.Time    `json:"began,omitempty"`
	Ends    *time.Time    `json:"ends,omitempty"`
	EndedBy string        `json:"ended_by,omitempty"`
	Reason  string        `json:"reason,omitempty"`
	Figures []figureView  `json:"figures,omitempty"`
	Unasked []unaskedView `json:"unasked,omitempty"` // The figures lack these nodes.
	Changes []changeView  `json:"changes,omitempty"`
}

type figureView struct {
	Kind   string      `json:"kind"` // listener or pool
	Name   string      `json:"name"`
	Canary measureView `json:"canary"`
	Others measureView `json:"others"`
}

type measureView struct {
	Requests uint64 `json:"requests"`
	Errors   uint64 `json:"errors"`
	Median   string `json:"median,omitempty"`
	P95      string `json:"p95,omitempty"`
	Healthy  int32  `json:"healthy,omitempty"`
	Servers  int32  `json:"servers,omitempty"`
}

func trialViewOf(t *pharosv1.Trial) *trialView {
	if t == nil {
		return nil
	}
	view := &trialView{
		ID: t.GetId(), State: t.GetState(), Version: t.GetVersion(), By: t.GetBy(), Comment: t.GetComment(), Canary: t.GetCanary(),
		Began: stamp(t.GetBegan()), Ends: stamp(t.GetEnds()), EndedBy: t.GetEndedBy(), Reason: t.GetReason(),
	}
	for _, f := range t.GetFigures() {
		view.Figures = append(view.Figures, figureView{Kind: f.GetKind(), Name: f.GetName(), Canary: measureViewOf(f.GetCanary()), Others: measureViewOf(f.GetOthers())})
	}
	return view
}

func measureViewOf(m *pharosv1.TrialMeasure) measureView {
	view := measureView{Requests: m.GetRequests(), Errors: m.GetErrors(), Healthy: m.GetHealthy(), Servers: m.GetServers()}
	if m.GetMedian().AsDuration() > 0 {
		view.Median, view.P95 = short(m.GetMedian().AsDuration()), short(m.GetP95().AsDuration())
	}
	return view
}

// present returns the cluster's own version: that on trial counts only if it is kept.
func (t *trialView) present() uint64 {
	if t.State == api.TrialKept {
		return t.Version
	}
	return t.Version - 1
}

// sentence says in one line what the trial is, or what became of it.
func (t *trialView) sentence() string {
	where := "all nodes"
	if t.Canary != "" {
		where = t.Canary
	}
	switch t.State {
	case api.TrialRunning:
		next := "Then it is kept, unless " + t.Canary + " does worse than the others"
		if t.Canary == "" {
			next = `Then it is rolled back, unless "pharos confirm" keeps it`
		}
		return fmt.Sprintf("Version %d by %s is on trial on %s until %s. %s", t.Version, t.By, where, clock(t.Ends), next)
	case api.TrialKept:
		return fmt.Sprintf("Version %d by %s was kept after its trial on %s: %s", t.Version, t.By, where, t.Reason)
	default:
		return fmt.Sprintf("The change by %s was rolled back after its trial on %s: %s", t.By, where, t.Reason)
	}
}

func (t *trialView) table(w io.Writer) {
	fmt.Fprintln(w, t.sentence()+".")
	changeLines(w, t.Changes)
	if len(t.Figures) > 0 {
		row(w, "TRAFFIC OF", "ON", "REQUESTS", "ERRORS", "MEDIAN", "95 % WITHIN", "SERVERS")
	}
	for _, f := range t.Figures {
		f.Canary.row(w, f.Kind+" "+f.Name, t.Canary)
		f.Others.row(w, f.Kind+" "+f.Name, "the others")
	}
	uncounted(w, t.Unasked)
}

// percent writes a share with two digits, and all of them before the point.
func percent(share float64) string {
	if share >= 0.1 {
		return fmt.Sprintf("%.0f %%", 100*share)
	}
	return fmt.Sprintf("%.2g %%", 100*share)
}

func (m measureView) row(w io.Writer, what, on string) {
	errs, servers := fmt.Sprint(m.Errors), ""
	if m.Errors > 0 && m.Requests > 0 {
		errs += " (" + percent(float64(m.Errors)/float64(m.Requests)) + ")"
	}
	if m.Servers > 0 {
		servers = fmt.Sprintf("%d of %d", m.Healthy, m.Servers)
	}
	row(w, what, on, m.Requests, errs, m.Median, m.P95, servers)
}

func newTrialCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "trial",
		Short: "Show the configuration that is on trial, or the result of the last trial",
		Long: `Show the configuration that "pharos apply --canary" or "--confirm" has put on trial: what
it changes, who started it and when it ends. For a canary, it also compares the traffic on
that node with the other nodes. After the end, it shows the outcome, until the
configuration changes again.`,
		Args: arguments(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.ask(cmd, 0, func(ctx context.Context, client *api.Client) error {
				view, err := askTrial(ctx, client)
				if err != nil {
					return err
				}
				if view == nil {
					return o.show(cmd, struct{}{}, func(w io.Writer) { fmt.Fprintln(w, "No configuration is on trial.") })
				}
				return o.show(cmd, view, view.table)
			})
		},
	}
	cmd.AddCommand(&cobra.Command{
		Use:   "abort",
		Short: "Roll back the configuration that is on trial",
		Args:  arguments(0, 0, ""),
		RunE:  o.endTrial(false),
	})
	return cmd
}

func askTrial(ctx context.Context, client *api.Client) (*trialView, error) {
	answer, err := client.GetTrial(ctx, &pharosv1.GetTrialRequest{})
	view := trialViewOf(answer.GetTrial())
	if view != nil {
		view.Changes, view.Unasked = changeViews(answer.GetChanges()), unaskedOf(answer.GetUnasked())
	}
	return view, err
}

func newConfirmCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use:   "confirm",
		Short: "Keep the configuration that is on trial",
		Long: `Keep the configuration that "pharos apply --confirm" has put on trial. Without this, the
cluster rolls back to the previous version when the trial ends. During a canary trial, this
command ends the evaluation and applies the change to all nodes immediately.`,
		Args: arguments(0, 0, ""),
		RunE: o.endTrial(true),
	}
}

func (o *options) endTrial(keep bool) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		return o.ask(cmd, 0, func(ctx context.Context, client *api.Client) error {
			answer, err := client.EndTrial(ctx, &pharosv1.EndTrialRequest{Keep: keep})
			if err != nil {
				return err
			}
			view := trialViewOf(answer.GetTrial())
			return o.show(cmd, view, view.table)
		})
	}
}
