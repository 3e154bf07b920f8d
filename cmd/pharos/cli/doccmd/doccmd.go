// Package doccmd is the family of commands that describes the program itself: the manual, the man pages
// and the version.
package doccmd

import (
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Commands is the [cli.Family] of this package.
func Commands(o *cli.Options) []*cobra.Command {
	manual := newDocsCommand(o)
	manual.AddCommand(newSchemaCommand())
	return []*cobra.Command{manual, newVersionCommand(o), newManPagesCommand()}
}

// newManPagesCommand creates the command with which the packages get their man pages.
func newManPagesCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "manpages DIR",
		Short:  "Write a man page for each command into a directory",
		Args:   cli.Args(1, 1, "a DIR"),
		Hidden: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			root := cmd.Root()
			root.DisableAutoGenTag = true
			// Their date is the one of SOURCE_DATE_EPOCH, so that a build can be repeated.
			header := &doc.GenManHeader{Section: "1", Source: "Pharos", Manual: "Pharos"}
			if err := doc.GenManTree(root, header, args[0]); err != nil {
				return fmt.Errorf("write the man pages: %w", err)
			}
			return nil
		},
	}
}

func newVersionCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this program",
		Args:  cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			view := struct {
				Version  string `json:"version"`
				Commit   string `json:"commit,omitempty"`
				Go       string `json:"go"`
				Platform string `json:"platform"`
			}{cmd.Root().Version, commit(), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
			return o.Show(cmd, view, func(w io.Writer) {
				details := []string{view.Go, view.Platform}
				if view.Commit != "" {
					details = append(details, fmt.Sprintf("commit %.12s", view.Commit))
				}
				fmt.Fprintf(w, "pharos %s (%s)\n", view.Version, strings.Join(details, ", "))
			})
		},
	}
}

// commit returns the commit that the program was built from, or "" if that was not in a clone. It tells builds of one version apart.
func commit() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	return ""
}
