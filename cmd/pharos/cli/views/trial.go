package views

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Trial is a configuration that runs for a limited time, or did.
type Trial struct {
	ID      string     `json:"id,omitempty"`
	Owner   string     `json:"owner,omitempty"`
	State   string     `json:"state,omitempty"` // running, kept or taken_back
	Version uint64     `json:"version"`
	By      string     `json:"by,omitempty"`
	Comment string     `json:"comment,omitempty"`
	Canary  string     `json:"canary,omitempty"` // none: all nodes run it
	Began   *time.Time `json:"began,omitempty"`
	Ends    *time.Time `json:"ends,omitempty"`
	EndedBy string     `json:"ended_by,omitempty"`
	Reason  string     `json:"reason,omitempty"`
	// Undecided says that it was rolled back because the canary had too few requests.
	Undecided bool          `json:"undecided,omitempty"`
	Figures   []trialFigure `json:"figures,omitempty"`
	Unasked   []Unasked     `json:"unasked,omitempty"` // The figures lack these nodes.
	Changes   []Change      `json:"changes,omitempty"`
}

type trialFigure struct {
	Kind   string  `json:"kind"` // listener, route, pool, vip or all
	Name   string  `json:"name"`
	Canary measure `json:"canary"`
	Others measure `json:"others"`
}

type measure struct {
	Requests uint64 `json:"requests"`
	Errors   uint64 `json:"errors"`
	Median   string `json:"median,omitempty"`
	P95      string `json:"p95,omitempty"`
	Healthy  int32  `json:"healthy,omitempty"`
	Servers  int32  `json:"servers,omitempty"`
}

// TrialOf converts the API's message. It returns nil for nil.
func TrialOf(t *pharosv1.Trial) *Trial {
	if t == nil {
		return nil
	}
	view := &Trial{
		ID: t.GetId(), Owner: t.GetOwner(), State: t.GetState(), Version: t.GetVersion(), By: t.GetBy(), Comment: t.GetComment(), Canary: t.GetCanary(),
		Began: cli.Timestamp(t.GetBegan()), Ends: cli.Timestamp(t.GetEnds()), EndedBy: t.GetEndedBy(), Reason: t.GetReason(), Undecided: t.GetUndecided(),
	}
	for _, f := range t.GetFigures() {
		view.Figures = append(view.Figures, trialFigure{Kind: f.GetKind(), Name: f.GetName(), Canary: measureOf(f.GetCanary()), Others: measureOf(f.GetOthers())})
	}
	return view
}

// TrialsOf converts the API's messages.
func TrialsOf(all []*pharosv1.Trial) (views []*Trial) {
	for _, t := range all {
		views = append(views, TrialOf(t))
	}
	return views
}

func measureOf(m *pharosv1.TrialMeasure) measure {
	view := measure{Requests: m.GetRequests(), Errors: m.GetErrors(), Healthy: m.GetHealthy(), Servers: m.GetServers()}
	if m.GetMedian().AsDuration() > 0 {
		view.Median, view.P95 = cli.Duration(m.GetMedian().AsDuration()), cli.Duration(m.GetP95().AsDuration())
	}
	return view
}

// RunningVersion returns the cluster's own version: that on trial counts only if it is kept.
func (t *Trial) RunningVersion() uint64 {
	if t.State == view.TrialKept {
		return t.Version
	}
	return t.Version - 1
}

// Command returns a command that concerns this trial, in quotes.
func (t *Trial) Command(name string) string {
	if t.Owner != "" {
		name += " --owner " + t.Owner
	}
	return `"pharos ` + name + `"`
}

// Sentence says in one line what the trial is, or what became of it.
func (t *Trial) Sentence() string {
	where, by, what := cmp.Or(t.Canary, "all nodes"), t.By, fmt.Sprintf("Version %d", t.Version)
	if t.Owner != "" {
		if by += " for owner " + t.Owner; t.State == view.TrialRunning {
			what = "A change" // Other owners may take the next versions.
		}
	}
	switch t.State {
	case view.TrialRunning:
		next := "Then it is kept, unless " + t.Canary + " does worse than the others or gets too few requests"
		if t.Canary == "" {
			next = "Then it is rolled back, unless " + t.Command("confirm") + " keeps it"
		}
		return fmt.Sprintf("%s by %s is on trial on %s until %s. %s", what, by, where, cli.Time(t.Ends), next)
	case view.TrialKept:
		return fmt.Sprintf("%s by %s was kept after its trial on %s: %s", what, by, where, t.Reason)
	default:
		return fmt.Sprintf("The change by %s was rolled back after its trial on %s: %s", by, where, t.Reason)
	}
}

// Table writes the output of "pharos trial".
func (t *Trial) Table(w io.Writer) {
	cli.Printf(w, "%s.\n", t.Sentence())
	ChangeLines(w, t.Changes)
	if len(t.Figures) > 0 {
		cli.Row(w, "TRAFFIC OF", "ON", "REQUESTS", "ERRORS", "MEDIAN", "95 % WITHIN", "SERVERS")
	}
	for _, f := range t.Figures {
		f.Canary.row(w, f.Kind+" "+f.Name, t.Canary)
		f.Others.row(w, f.Kind+" "+f.Name, "the others")
	}
	PrintUnasked(w, t.Unasked)
}

// percent writes a share with two digits, and all of them before the point.
func percent(share float64) string {
	if share >= 0.1 {
		return fmt.Sprintf("%.0f %%", 100*share)
	}
	return fmt.Sprintf("%.2g %%", 100*share)
}

func (m measure) row(w io.Writer, what, on string) {
	errs, servers := fmt.Sprint(m.Errors), ""
	if m.Errors > 0 && m.Requests > 0 {
		errs += " (" + percent(float64(m.Errors)/float64(m.Requests)) + ")"
	}
	if m.Servers > 0 {
		servers = fmt.Sprintf("%d of %d", m.Healthy, m.Servers)
	}
	cli.Row(w, what, on, m.Requests, errs, m.Median, m.P95, servers)
}

// AskTrial returns the running or last trial of an owner with its changes, or nil if there is none. The platform also
// gets the running trials of the owners.
func AskTrial(ctx context.Context, client *client.Client, owner string) (own *Trial, owners []*Trial, err error) {
	answer, err := client.GetTrial(ctx, &pharosv1.GetTrialRequest{Owner: owner})
	view := TrialOf(answer.GetTrial())
	if view != nil {
		view.Changes, view.Unasked = ChangesOf(answer.GetChanges()), UnaskedOf(answer.GetUnasked())
	}
	return view, TrialsOf(answer.GetOwnerTrials()), err
}

// Progress sums up the traffic so far. The kinds of figures count the same requests, so it takes only the first.
func (t *Trial) Progress() string {
	var canary, others measure
	for _, f := range t.Figures {
		if f.Kind == t.Figures[0].Kind {
			canary.Requests, canary.Errors = canary.Requests+f.Canary.Requests, canary.Errors+f.Canary.Errors
			others.Requests, others.Errors = others.Requests+f.Others.Requests, others.Errors+f.Others.Errors
		}
	}
	return fmt.Sprintf("%s: %d requests, %d errors; the others: %d requests, %d errors", t.Canary, canary.Requests, canary.Errors, others.Requests, others.Errors)
}
