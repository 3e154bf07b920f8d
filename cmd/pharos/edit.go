package main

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

	"github.com/pharos-lb/pharos/cluster/api"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func newEditCommand(o *options) *cobra.Command {
	var flags changing
	cmd := &cobra.Command{
		Use:   "edit",
		Short: "Change the configuration in an editor",
		Long: `Open the configuration in the editor that VISUAL or EDITOR names, and apply it after it was
saved. If it has errors, or if someone else has changed the same objects in the meantime,
the command reports this and offers to reopen the editor. If your edits are not applied,
they are kept in a file, and its path is printed.

--canary and --confirm try the change first, as they do for "pharos apply".`,
		Example: "  EDITOR=nano pharos edit -m \"add a server\"",
		Args:    arguments(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(cmd); err != nil {
				return err
			}
			var before []byte
			if err := o.ask(cmd, 0, func(ctx context.Context, client *api.Client) (err error) {
				before, err = client.Document(ctx)
				return err
			}); err != nil {
				return err
			}
			name, err := writeDraft(before)
			if err != nil {
				return err
			}
			return o.edit(cmd, name, before, flags)
		},
	}
	flags.addTrial(cmd)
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

// edit lets the user change a file until it is applied, is as it was, or is given up.
func (o *options) edit(cmd *cobra.Command, name string, before []byte, flags changing) error {
	answers := bufio.NewReader(cmd.InOrStdin())
	for {
		if err := runEditor(cmd, name); err != nil {
			return fmt.Errorf("%w; your text is in %s", err, name)
		}
		after, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if bytes.Equal(after, before) {
			fmt.Fprintln(cmd.OutOrStdout(), "Nothing was changed.")
			return os.Remove(name)
		}
		err = o.ask(cmd, flags.allowance(), func(ctx context.Context, client *api.Client) error {
			return flags.make(ctx, o, cmd, client, &pharosv1.ApplyRequest{File: name, Document: after})
		})
		if err == nil {
			return os.Remove(name)
		}
		if errors.Is(err, api.ErrUncertain) {
			return fmt.Errorf("%w; your text is in %s", err, name)
		}
		tell(cmd.ErrOrStderr(), err)
		fmt.Fprint(cmd.ErrOrStderr(), "Edit the text again? [Y/n] ")
		answer, readErr := answers.ReadString('\n')
		if answer = strings.ToLower(strings.TrimSpace(answer)); readErr != nil && answer == "" || strings.HasPrefix(answer, "n") {
			return fmt.Errorf("your text was not applied, and is in %s: correct it, and run \"pharos apply -f %s\"", name, name)
		}
	}
}

// runEditor runs the user's editor, which may have arguments, such as "code --wait".
func runEditor(cmd *cobra.Command, name string) error {
	editor := cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR"), "vi")
	run := exec.CommandContext(cmd.Context(), "/bin/sh", "-c", editor+` "$1"`, "sh", name)
	run.Stdout, run.Stderr = cmd.OutOrStdout(), cmd.ErrOrStderr()
	if terminal, ok := cmd.InOrStdin().(*os.File); ok { // anything else would be read to its end
		run.Stdin = terminal
	}
	if err := run.Run(); err != nil {
		return fmt.Errorf("the editor %q failed: %w: set EDITOR to the one that you want", editor, err)
	}
	return nil
}
