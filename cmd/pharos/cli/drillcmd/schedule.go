package drillcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/drill/schedule"
)

func newScheduleCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "schedule",
		Short: "Run drills each week, and send the results to a webhook",
		Long: `Run chosen drills each week from this machine, which should be on the client side
and not a node. "pharos drill schedule serve" runs the schedule.

A drill starts only if enough nodes are healthy, none is drained, nothing is being
rolled out and no other drill runs. It stops immediately if too many requests are
lost.`,
		Args: drillArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newScheduleAddCommand(o), newScheduleListCommand(o), newScheduleRemoveCommand(o), newScheduleRunCommand(o), newScheduleServeCommand(o))
	return cmd
}

// scheduleBook returns the schedule of this machine.
func scheduleBook(o *cli.Options) *schedule.Book {
	return schedule.Open(filepath.Join(o.Dir, "drills"))
}

// findScheduled returns the place of a drill in the schedule.
func findScheduled(drills []schedule.Drill, name string) (int, error) {
	i := slices.IndexFunc(drills, func(d schedule.Drill) bool { return d.Name == name })
	if i >= 0 {
		return i, nil
	}
	names := cli.Map(drills, func(d schedule.Drill) string { return d.Name })
	return i, usagef("the schedule has no %q: it has %s", name, cmp.Or(strings.Join(names, ", "), "no drill"))
}

// scheduledView is a drill of the schedule. It shows only the host of a webhook, whose URL may have a secret.
type scheduledView struct {
	Name      string           `json:"name"`
	Drill     string           `json:"drill"`
	Weekly    string           `json:"weekly"`
	Zone      string           `json:"zone"`
	Window    string           `json:"window"`
	Next      *time.Time       `json:"next,omitempty"`
	Arguments []string         `json:"arguments"`
	Webhook   string           `json:"webhook_host,omitempty"`
	Untold    string           `json:"webhook_error,omitempty"` // It says why the webhook did not get the last report.
	Last      *schedule.Report `json:"last,omitempty"`
}

func viewScheduled(d schedule.Drill) scheduledView {
	v := scheduledView{Name: d.Name, Drill: d.Drill, Weekly: d.Weekly, Zone: d.Zone, Window: brief(d.Window()), Arguments: d.Arguments, Last: d.Last, Untold: d.Failure()}
	if next, err := d.Next(); err == nil {
		v.Next = &next
	}
	if hook, err := url.Parse(d.Webhook); err == nil {
		v.Webhook = hook.Host
	}
	return v
}

// brief writes a duration without units that are zero: 1h in place of 1h0m0s.
func brief(d time.Duration) string {
	return regexp.MustCompile(`(\D)0[ms]`).ReplaceAllString(strings.TrimSuffix(d.String(), "0s"), "$1")
}

func (v scheduledView) last() (when, outcome string) {
	if v.Last == nil {
		return "", "not run yet"
	}
	outcome = string(v.Last.Outcome)
	if v.Last.Trend != nil && v.Last.Trend.Slower {
		outcome += ", slower than before"
	}
	if v.Untold != "" {
		outcome += ", webhook failed"
	}
	return v.Last.Ended.Format("2006-01-02 15:04 MST"), outcome
}

func newScheduleListCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the scheduled drills and their last results",
		Args:  drillArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			drills, err := scheduleBook(o).Drills()
			if err != nil {
				return err
			}
			view := struct {
				Served bool            `json:"served"` // a process carries the schedule out
				Drills []scheduledView `json:"drills"`
			}{scheduleBook(o).Served(), cli.Map(drills, viewScheduled)}
			return o.Show(cmd, view, func(w io.Writer) {
				if len(drills) == 0 {
					fmt.Fprintln(w, "The schedule has no drills.")
					return
				}
				cli.Row(w, "NAME", "DRILL", "WEEKLY", "NEXT", "LAST", "OUTCOME")
				for _, v := range view.Drills {
					next := "never: see pharos drill schedule serve"
					if v.Next != nil {
						next = v.Next.Format("2006-01-02 15:04 MST")
					}
					when, outcome := v.last()
					cli.Row(w, v.Name, v.Drill, v.Weekly+" "+v.Zone, next, when, outcome)
				}
				for _, v := range view.Drills {
					if v.Last != nil && v.Last.Outcome != schedule.Passed {
						fmt.Fprintf(w, "\n%s: %s\n", v.Name, v.Last.Reason)
					}
					if v.Last != nil && v.Last.Warning != "" {
						fmt.Fprintf(w, "\n%s: %s\n", v.Name, v.Last.Warning)
					}
				}
				if !view.Served {
					fmt.Fprint(w, "\n"+nobodyServes+"\n")
				}
			})
		},
	}
}

const nobodyServes = `No process runs the schedule: run "pharos drill schedule serve" on this machine, as a service ("pharos docs drills" has a systemd unit).`

func newScheduleRemoveCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a drill from the schedule",
		Args:  drillArgs(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := scheduleBook(o).Change(func(drills []schedule.Drill) ([]schedule.Drill, error) {
				i, err := findScheduled(drills, args[0])
				if err != nil {
					return nil, err
				}
				return slices.Delete(drills, i, i+1), nil
			})
			if err != nil {
				return err
			}
			return o.Show(cmd, map[string]string{"removed": args[0]}, func(w io.Writer) {
				fmt.Fprintf(w, "%s is no longer in the schedule. The reports of its runs stay in \"pharos drill history\".\n", args[0])
			})
		},
	}
}

// scheduledError returns the error that has the exit code for the outcome of a drill. It has no text, since the
// report says everything.
func scheduledError(r schedule.Report) error {
	code := exitInvalid
	switch r.Outcome {
	case schedule.Passed:
		return nil
	case schedule.Failed:
		code = exitLimitExceeded
	case schedule.Skipped:
		code = cli.ExitUsage
	}
	return &cli.ExitError{Code: code, Err: errors.New("")}
}
