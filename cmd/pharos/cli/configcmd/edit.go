package configcmd

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/printable"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/change"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

func newEditCommand(o *cli.Options) *cobra.Command {
	var flags change.Flags
	cmd := &cobra.Command{
		Use:   "edit",
		Short: "Change the configuration in an editor",
		Long: `Open the configuration in the editor that VISUAL or EDITOR names, and apply it after it was
saved. If it has errors, or if the configuration has changed in the meantime, the command
reports this and offers to reopen the editor. If your edits are not applied, or still
need "pharos confirm", they are kept in a file, and its path is printed.

--wait, --canary and --confirm work as they do for "pharos apply".`,
		Example: "  EDITOR=nano pharos edit -m \"add a server\"",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.Check(cmd); err != nil {
				return err
			}
			var before []byte
			var seen seenVersion
			if err := o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) (err error) {
				if _, err := seen.advance(ctx, client); err != nil {
					return err
				}
				before, err = client.Document(ctx)
				return err
			}); err != nil {
				return err
			}
			name, err := writeDraft(before)
			if err != nil {
				return err
			}
			return edit(o, cmd, name, before, &seen, flags)
		},
	}
	flags.AddInteractive(cmd)
	return cmd
}

// writeDraft writes the document to a file that only this user can read: it has sealed keys.
func writeDraft(document []byte) (name string, err error) {
	f, err := os.CreateTemp("", "pharos-edit-*.yaml")
	if err != nil {
		return "", err
	}
	_, err = f.Write(document)
	return f.Name(), errors.Join(err, f.Close())
}

// seenVersion is the newest configuration that the user has been told of.
type seenVersion struct {
	number uint64
	config config.Config
	// overtaken says that the user's text was made from an earlier version.
	overtaken bool
}

// advance fetches the present configuration, and returns the version that was seen before.
func (v *seenVersion) advance(ctx context.Context, client *client.Client) (seenVersion, error) {
	was := *v
	now, err := client.Config(ctx)
	if err == nil {
		v.number, v.config = now.Version, now.Config.Part(config.Platform) // With --owner, the node has sent only that part.
	}
	return was, err
}

// check returns an error that lists the changes since the last call. The cluster refuses to undo them too, but not if
// the user has deleted the first line.
func (v *seenVersion) check(ctx context.Context, client *client.Client) error {
	was, err := v.advance(ctx, client)
	if err != nil || v.number == was.number {
		return err
	}
	var changes strings.Builder
	if views.ChangeLines(&changes, views.ChangesOf(view.Changes(was.config, v.config))); changes.Len() == 0 {
		return nil
	}
	v.overtaken = true
	return fmt.Errorf("your text would undo what has changed from version %d to %d:\n%smake these changes in your text, too", was.number, v.number, &changes)
}

// edit lets the user change a file until it is applied, is as it was, or is given up.
func edit(o *cli.Options, cmd *cobra.Command, name string, before []byte, seen *seenVersion, flags change.Flags) error {
	committed := false
	flags.Committed = func(uint64) { committed = true }
	answers := bufio.NewReader(cmd.InOrStdin())
	for {
		if err := runEditor(cmd, name); err != nil {
			return fmt.Errorf("%w; your text is in %s", err, name)
		}
		after, err := boundedfile.ReadFile(name, yamldoc.MaxDocument)
		if err != nil {
			return err
		}
		if bytes.Equal(after, before) {
			fmt.Fprintln(cmd.OutOrStdout(), "Nothing was changed.")
			return os.Remove(name)
		}
		err = o.Ask(cmd, flags.Allowance(), func(ctx context.Context, client *client.Client) error {
			if err := seen.check(ctx, client); err != nil {
				return err
			}
			return flags.Apply(ctx, o, cmd, client, &pharosv1.ApplyRequest{File: name, Document: after})
		})
		if err == nil && flags.AwaitsConfirm() { // A trial that is rolled back leaves no version in the history.
			fmt.Fprintf(cmd.ErrOrStderr(), "If the change is rolled back, your text is still in %s.\n", name)
			return nil
		}
		if err == nil || committed { // --wait may fail for a version that the cluster has stored.
			return cmp.Or(err, os.Remove(name))
		}
		if errors.Is(err, apierr.ErrUncertain) {
			return fmt.Errorf("%w; your text is in %s", err, name)
		}
		cli.PrintError(cmd, err)
		fmt.Fprint(cmd.ErrOrStderr(), "Edit the text again? [Y/n] ")
		answer, readErr := answers.ReadString('\n')
		if answer = strings.ToLower(strings.TrimSpace(answer)); readErr != nil && answer == "" || strings.HasPrefix(answer, "n") {
			if seen.overtaken {
				return fmt.Errorf("your text was not applied, and is in %s: run \"pharos edit\" again, and take your changes from that file", name)
			}
			return fmt.Errorf("your text was not applied, and is in %s: correct it, and run \"pharos apply -f %s\"", name, name)
		}
	}
}

// runEditor runs the user's editor, which may have arguments, such as "code --wait".
func runEditor(cmd *cobra.Command, name string) error {
	editor := cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR"), "vi")
	run := exec.CommandContext(cmd.Context(), "/bin/sh", "-c", editor+` "$1"`, "sh", name)
	run.Stdout, run.Stderr = printable.Raw(cmd.OutOrStdout()), printable.Raw(cmd.ErrOrStderr())
	if terminal, ok := cmd.InOrStdin().(*os.File); ok { // anything else would be read to its end
		run.Stdin = terminal
	}
	if err := run.Run(); err != nil {
		return fmt.Errorf("the editor %q failed: %w: set EDITOR to the one that you want", editor, err)
	}
	return nil
}
