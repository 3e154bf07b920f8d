package change

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

const (
	trialPoll   = time.Second
	trialReport = 10 * time.Second
	// trialLate is how long after its time a trial may end: see fsm.TrialGrace.
	trialLate = 30 * time.Second
)

// trialFlags are the flags that try a configuration first.
type trialFlags struct {
	canary, confirm time.Duration
	node            string
}

func (f *trialFlags) add(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&f.canary, "canary", 0, "try the change on one node for this long, and roll back if that node does worse than the others")
	cmd.Flags().StringVar(&f.node, "canary-node", "", "the node for --canary (default: a node whose VIPs are also served by other nodes)")
	cmd.Flags().DurationVar(&f.confirm, "confirm", 0, "roll back after this time, unless \"pharos confirm\" is run")
}

// asked reports whether the configuration is to be tried, and checks the flags.
func (f *trialFlags) asked(cmd *cobra.Command) (bool, error) {
	canary, confirm := cmd.Flags().Changed("canary"), cmd.Flags().Changed("confirm")
	switch {
	case canary && confirm:
		return false, cli.Usage(cmd, "--canary and --confirm cannot be used together: the cluster keeps or rolls back a canary automatically")
	case f.node != "" && !canary:
		return false, cli.Usage(cmd, "--canary-node needs --canary with a duration")
	case canary && f.canary < time.Second, confirm && f.confirm < time.Second:
		return false, cli.Usage(cmd, "--canary and --confirm need a duration of at least 1s")
	}
	return canary || confirm, nil
}

// try starts a trial. It waits for the end of a canary, unless wait is false.
func (f *trialFlags) try(ctx context.Context, o *cli.Options, cmd *cobra.Command, client *client.Client, apply *pharosv1.ApplyRequest, wait bool, made func(version uint64)) error {
	request := &pharosv1.BeginTrialRequest{
		File: apply.GetFile(), Document: apply.GetDocument(), DryRun: apply.GetDryRun(), WaitTimeout: apply.GetWaitTimeout(), Base: apply.Base, OfVersion: apply.OfVersion,
		AllowEmpty: apply.GetAllowEmpty(), Comment: apply.GetComment(), Force: apply.GetForce(),
		For: durationpb.New(f.canary + f.confirm), Canary: f.canary > 0, Node: f.node,
	}
	answer, err := client.BeginTrial(ctx, request)
	if err != nil {
		return err
	}
	v := ResultOf(&pharosv1.ApplyResponse{Changes: answer.GetChanges(), Nodes: answer.GetNodes(), Warnings: answer.GetWarnings()})
	v.DryRun, v.Trial = request.GetDryRun(), views.TrialOf(answer.GetTrial())
	WarnAbout(cmd, apply, v)
	if !request.GetDryRun() && request.GetCanary() && wait {
		if o.AsTable() {
			cli.Printf(cmd.ErrOrStderr(), "%s.\n", v.Trial.Sentence())
		}
		if v.Trial, err = f.await(ctx, cmd, client, v.Trial, o.AsTable()); err != nil {
			return err
		}
		v.Nodes = nil // the outcome says it
	}
	v.Version = v.Trial.RunningVersion()
	if made != nil && v.Trial.State == view.TrialKept {
		made(v.Version)
	}
	if err := o.Show(cmd, v, func(w io.Writer) { triedTable(w, v) }); err != nil {
		return err
	}
	if v.Trial.Undecided {
		return fmt.Errorf("the canary is undecided, so the change was rolled back, and the nodes run version %d: use a longer --canary, or --confirm", v.Version)
	}
	if v.Trial.State == view.TrialRolledBack {
		return fmt.Errorf("the change was rolled back, and the nodes run version %d", v.Version)
	}
	return v.untried()
}

func triedTable(w io.Writer, view Result) {
	if view.DryRun {
		applyTable(w, view)
		if view.Trial.Canary != "" {
			fmt.Fprintf(w, "%s would be the canary.\n", view.Trial.Canary)
		}
		return
	}
	Removed(w, view.Changes, "Removes")
	views.ChangeLines(w, view.Changes)
	view.Trial.Changes = nil // they are printed already
	view.Trial.Table(w)
}

// await waits until the trial has ended, and reports how it goes. If the command is interrupted, the
// cluster continues without it.
func (f *trialFlags) await(ctx context.Context, cmd *cobra.Command, c *client.Client, begun *views.Trial, report bool) (*views.Trial, error) {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	tick := time.NewTicker(trialPoll)
	defer tick.Stop()
	last := time.Now()
	for {
		v, _, err := views.AskTrial(ctx, c, begun.Owner)
		var unreached *client.Error
		switch {
		case ctx.Err() != nil:
			return nil, fmt.Errorf("%w: the trial continues, and the cluster will keep or roll back the change: %s shows the result", apierr.ErrUncertain, begun.Command("trial"))
		case errors.As(err, &unreached) && unreached.Unreached: // the node may restart
		case err != nil:
			return nil, err
		case c.Stale() != "": // A node that is cut off ends the trial by its own clock, while the others may keep the change.
		case v == nil || v.ID != begun.ID:
			return nil, fmt.Errorf("%w: the trial has ended, and the configuration has changed since: see %s", apierr.ErrUncertain, begun.Command("history"))
		case v.State != view.TrialRunning:
			return v, nil
		case report && time.Since(last) >= trialReport:
			last = time.Now()
			cli.Printf(cmd.ErrOrStderr(), "%s\n", v.Progress())
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}
