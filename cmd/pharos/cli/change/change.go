// Package change makes a change of the configuration for a command: it has the flags --wait, --dry-run,
// --canary and --confirm, sends the request, follows a trial, and prints the result.
package change

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

const (
	// maxWait is the longest time for which a node waits for the others.
	maxWait = 10 * time.Minute
	// leastLongWait is the time that a short --timeout leaves to the nodes in a command that has --wait-timeout.
	leastLongWait = 10 * time.Second
)

// Flags holds the flags of the commands that change the configuration, and makes the change.
type Flags struct {
	trial        trialFlags
	wait, dryRun bool
	Force        bool          // An edit may take the last usable server out of a pool.
	waitTimeout  time.Duration // 0: not given
	bounded      bool          // --timeout is given; set by Check
	comment      string
	tries        bool // the change is tried first; set by check
	// Committed is called with the new version, if a change that is not tried has made one. It may be nil.
	Committed func(version uint64)
	// Reword changes the node's warnings before they are shown. It may be nil.
	Reword func(warnings []string) []string
}

// Add adds the flags to a command.
func (f *Flags) Add(cmd *cobra.Command) {
	f.AddInteractive(cmd)
	f.addDryRun(cmd)
}

// AddLong adds the flags of commands whose change may take long on the nodes.
func (f *Flags) AddLong(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.wait, "wait", false, "return when every live node runs the new version")
	cmd.Flags().DurationVar(&f.waitTimeout, "wait-timeout", 0,
		"how long --wait waits, at most 10m (default: 25s, or longer while neighbors or VIPs are being changed)")
	f.addDryRun(cmd)
	f.addCommon(cmd)
}

// AddInteractive adds the flags that also make sense for a change that somebody makes by hand in an editor.
func (f *Flags) AddInteractive(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.wait, "wait", false, "return when every live node runs the new version, or after --timeout if that is given")
	f.addCommon(cmd)
}

func (f *Flags) addDryRun(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "validate and show the changes only")
}

func (f *Flags) addCommon(cmd *cobra.Command) {
	f.trial.add(cmd)
	cli.AddCommentFlag(cmd, &f.comment)
}

// Check reports flags that cannot be used as they are. It has to be called first.
func (f *Flags) Check(cmd *cobra.Command) (err error) {
	if cmd.Flags().Changed("wait-timeout") && f.waitTimeout <= 0 {
		return cli.Usage(cmd, "--wait-timeout %v: must be more than 0", f.waitTimeout)
	}
	f.bounded = cmd.Flags().Changed("timeout")
	if timeout, _ := cmd.Flags().GetDuration("timeout"); f.bounded && f.waitTimeout == 0 && cmd.Flags().Lookup("wait-timeout") != nil {
		f.waitTimeout = max(waitWithin(timeout), leastLongWait)
	}
	f.tries, err = f.trial.asked(cmd)
	return err
}

// Allowance returns how much longer than other commands this one may take.
func (f *Flags) Allowance() time.Duration {
	wait := f.waitTimeout
	if wait == 0 && !f.bounded && (f.wait || f.tries) {
		wait = maxWait
	}
	if !f.tries {
		return wait
	}
	return wait + f.trial.canary + trialLate
}

// Apply makes the change that a request describes, or tries it, and shows the result.
func (f *Flags) Apply(ctx context.Context, o *cli.Options, cmd *cobra.Command, client *client.Client, request *pharosv1.ApplyRequest) error {
	request.DryRun, request.Wait, request.WaitTimeout, request.Comment = f.dryRun, f.wait, f.waitLimit(o), f.comment
	if f.tries {
		return f.trial.try(ctx, o, cmd, client, request, f.wait || !cmd.Flags().Changed("wait"), f.Committed)
	}
	answer, err := client.Apply(ctx, request)
	if err != nil {
		return err
	}
	view := ResultOf(answer)
	warnCut(cmd, request, view.Changes)
	if f.Committed != nil && !f.dryRun && len(view.Changes) > 0 {
		f.Committed(view.Version)
	}
	return f.show(o, cmd, view)
}

// set has the node make an edit, and shows the result.
func (f *Flags) set(ctx context.Context, o *cli.Options, cmd *cobra.Command, client *client.Client, edit editor.Edit) error {
	request := &pharosv1.SetRequest{
		Path: edit.Path, Remove: edit.Remove, Add: edit.Add, DryRun: f.dryRun, Wait: f.wait, WaitTimeout: f.waitLimit(o), Comment: f.comment, Force: f.Force,
	}
	if !edit.Remove {
		request.Value = &edit.Value
	}
	answer, err := client.Set(ctx, request)
	if err != nil {
		return err
	}
	return f.show(o, cmd, ResultOf(answer))
}

// waitLimit returns nil if no timeout is given, so that the node waits as long as the change makes progress.
func (f *Flags) waitLimit(o *cli.Options) *durationpb.Duration {
	switch {
	case f.waitTimeout > 0:
		return durationpb.New(f.waitTimeout)
	case f.bounded:
		return durationpb.New(waitWithin(o.Timeout))
	}
	return nil
}

func (f *Flags) show(o *cli.Options, cmd *cobra.Command, view Result) error {
	if view.DryRun = f.dryRun; f.Reword != nil {
		view.Warnings = f.Reword(view.Warnings)
	}
	PrintWarnings(cmd, view.Warnings)
	if err := o.Show(cmd, view, func(w io.Writer) { applyTable(w, view) }); err != nil {
		return err
	}
	return view.unapplied()
}

// waitWithin returns how long the nodes may take, so that the answer comes before a timeout.
func waitWithin(timeout time.Duration) time.Duration {
	return min(max(timeout-cli.AnswerMargin, timeout/2), maxWait)
}

// AwaitsConfirm reports whether the change is rolled back unless somebody confirms it.
func (f *Flags) AwaitsConfirm() bool { return f.trial.confirm > 0 }

// maxAttempts is how often a small change is made again because another one came first.
const maxAttempts = 10

// Modify has the node make an edit. A trial needs the whole document instead, so Modify then edits it here. If
// somebody else changes the configuration meanwhile, it starts again, so that both changes hold.
func Modify(o *cli.Options, cmd *cobra.Command, flags Flags, edit editor.Edit) error {
	if err := flags.Check(cmd); err != nil {
		return err
	}
	return o.Ask(cmd, flags.Allowance(), func(ctx context.Context, client *client.Client) error {
		if !flags.tries {
			return flags.set(ctx, o, cmd, client, edit)
		}
		for try := 1; ; try++ {
			before, err := client.Config(ctx)
			if err != nil {
				return err
			}
			document, err := editor.Apply(before.Config.Part(config.Platform), edit) // With --owner, the node has sent only that part.
			if err != nil {
				return err
			}
			err = flags.Apply(ctx, o, cmd, client, &pharosv1.ApplyRequest{Document: document, Base: &before.Version, AllowEmpty: true})
			if err == nil || try == maxAttempts || !overtaken(ctx, client, err, before.Version) {
				return withoutPositions(err)
			}
		}
	})
}

// overtaken reports whether a change was refused because another one came first.
func overtaken(ctx context.Context, c *client.Client, refusal error, version uint64) bool {
	failure := new(client.Error)
	if !errors.As(refusal, &failure) || failure.Code != codes.FailedPrecondition {
		return false
	}
	now, err := c.Config(ctx)
	return err == nil && now.Version != version
}

// withoutPositions takes the lines and columns out of the faults of a document that the user has
// never seen.
func withoutPositions(err error) error {
	if failure := new(client.Error); errors.As(err, &failure) {
		for i := range failure.FieldErrors {
			failure.FieldErrors[i].File, failure.FieldErrors[i].Line = "", 0
		}
	}
	return err
}
