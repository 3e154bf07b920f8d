// Package drillcmd is the family of commands that runs failover drills, schedules them and shows their
// reports.
package drillcmd

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/report"
)

// Commands is the [cli.Family] of this package.
func Commands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{newDrillCommand(o)}
}

// These are the exit codes of drills, apart from wrong usage. 0 means that the run is valid and within all limits.
const (
	exitLimitExceeded = 1
	exitInvalid       = 3 // the run proves nothing, or did not finish
)

func newDrillCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drill",
		Short: "Test failover: inject a fault, and measure what clients lose",
		Long: `Inject a fault into the cluster while sending new connections to its VIP, and
evaluate what the clients and the router observed.

Exit codes: 0 the run is valid and within all limits; 1 a limit was exceeded; 2
wrong usage; 3 the run is invalid or did not finish, and proves nothing.`,
		Args: drillArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newListCommand(o), newDescribeCommand(o), newRunCommand(), newAbortCommand(o), newHistoryCommand(), newShowCommand(), newScheduleCommand(o), newSpreadCommand(),
		newApplyLatencyCommand(), newCampaignCommand(), newARPCampaignCommand(), newProbeCommand(), newAttackCommand(), newHoldCommand(), newRejoinCommand(), newServerCommand(), newStageCommand(o), newCertificateCommand(o))
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usage(err) })
	return cmd
}

// usage gives an error the exit code of wrong usage. Unlike cli.Usage, it does not refer to the help text.
func usage(err error) error { return &cli.ExitError{Code: cli.ExitUsage, Err: err} }

func usagef(format string, args ...any) error { return usage(fmt.Errorf(format, args...)) }

// drillArgs gives errors about a command's arguments the exit code of wrong usage.
func drillArgs(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return usagef("%s: %w", cmd.CommandPath(), err)
		}
		return nil
	}
}

// verdict returns the error that has the exit code for a report. It is nil if the drill
// has passed.
func verdict(document report.Document) error {
	switch {
	case !document.Valid:
		return &cli.ExitError{Code: exitInvalid, Err: errors.New("the run is invalid, so it proves nothing: the report says why")}
	case !document.Passed:
		return &cli.ExitError{Code: exitLimitExceeded, Err: errors.New("a limit was exceeded: the report says which")}
	}
	return nil
}

// runError adds the exit code to the error of a run: 2 if the user can correct the
// cause, and 3 if the run has no result.
func runError(err error) error {
	if errors.Is(err, drill.ErrNoNode) || errors.Is(err, drill.ErrNoFault) || errors.Is(err, drill.ErrNoControl) || errors.Is(err, drill.ErrPrecondition) {
		return usage(err)
	}
	return &cli.ExitError{Code: exitInvalid, Err: err}
}

func warningLogger(w io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// drillView describes a drill in JSON.
type drillView struct {
	Name    string   `json:"name"`
	Aliases []string `json:"aliases,omitempty"`
	Summary string   `json:"summary"`
	Story   string   `json:"story"`
	Segment string   `json:"without_a_router,omitempty"`
}

func drillViewOf(s drill.Scenario) drillView {
	return drillView{s.Name, s.Aliases, s.Summary, s.Story, s.Segment.Story}
}

func newListCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the drills",
		Long:  `List the drills that "pharos drill run" can run. "pharos drill describe NAME" has the details.`,
		Args:  drillArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			views := cli.Map(drill.Scenarios(), drillViewOf)
			return o.Show(cmd, views, func(w io.Writer) {
				cli.Row(w, "DRILL", "WHAT IT DOES")
				for _, v := range views {
					cli.Row(w, strings.Join(append([]string{v.Name}, v.Aliases...), ", "), v.Summary)
				}
			})
		},
	}
}

func newDescribeCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "describe NAME",
		Short: "Describe what a drill breaks, and how it is judged",
		Long:  `Describe what a drill breaks, and how it is judged. Nothing is run.`,
		Args:  drillArgs(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := drill.Find(args[0])
			if err != nil {
				return usage(err)
			}
			text := fmt.Sprintf("%s: %s\n\n%s\n", s.Name, s.Summary, s.Story)
			if s.Segment.Story != "" {
				text += "\nWithout a router: " + s.Segment.Story + "\n"
			}
			return o.Show(cmd, drillViewOf(s), func(w io.Writer) { _, _ = io.WriteString(w, text) })
		},
	}
}
