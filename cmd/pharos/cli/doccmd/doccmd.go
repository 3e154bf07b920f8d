// Package doccmd is the family of commands that describes the program itself: the manual, the man pages
// and the version.
package doccmd

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/docs"
)

// Commands is the [cli.Family] of this package.
func Commands(o *cli.Options) []*cobra.Command {
	manual := newDocsCommand(o)
	manual.AddCommand(newSchemaCommand())
	return []*cobra.Command{manual, newVersionCommand(o), newManPagesCommand()}
}

// referenceTopic is the page that is next to the source from which it is made, and not with the others.
const referenceTopic = "reference"

// pageView is a page of the manual.
type pageView struct {
	Topic string `json:"topic"`
	Title string `json:"title"`
	Text  string `json:"text,omitempty"` // Markdown
}

func newDocsCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "docs [TOPIC]",
		Short: "Show the manual",
		Long:  "Show a page of the manual as Markdown, or the list of its topics.",
		Example: `  pharos docs
  pharos docs operations`,
		Args:              cli.Args(0, 1, "at most one TOPIC"),
		ValidArgsFunction: cobra.FixedCompletions(topics(), cobra.ShellCompDirectiveNoFileComp),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return o.Show(cmd, contents(), contentsTable)
			}
			page, err := pageOf(args[0])
			if err != nil {
				return err
			}
			if o.AsTable() { // a table would align the tabs in examples
				_, err := io.WriteString(cmd.OutOrStdout(), page.Text)
				return err
			}
			return o.Show(cmd, page, nil)
		},
	}
}

// topics returns the names of the pages, in the order of the alphabet.
func topics() []string {
	files, err := fs.Glob(docs.Pages, "*.md")
	if err != nil {
		panic(err) // the pattern is wrong
	}
	for i, f := range files {
		files[i] = strings.TrimSuffix(f, path.Ext(f))
	}
	files = append(files, referenceTopic)
	slices.Sort(files)
	return files
}

func contents() []pageView {
	var pages []pageView
	for _, topic := range topics() {
		page, err := pageOf(topic)
		if err != nil {
			panic(err) // it is in the list
		}
		page.Text = ""
		pages = append(pages, page)
	}
	return pages
}

func contentsTable(w io.Writer) {
	cli.Row(w, "TOPIC", "ABOUT")
	for _, p := range contents() {
		cli.Row(w, p.Topic, p.Title)
	}
}

// pageOf returns a page. People may type the name of its file as well.
func pageOf(topic string) (pageView, error) {
	name := strings.ToLower(strings.TrimSuffix(path.Base(topic), ".md"))
	// Links name the reference by its file, which differs from the guide's in its case only.
	if name == referenceTopic || path.Base(topic) == "CONFIGURATION.md" {
		return pageView{Topic: referenceTopic, Title: "Every key of the configuration", Text: config.Reference}, nil
	}
	text, err := docs.Pages.ReadFile(name + ".md")
	if err != nil {
		return pageView{}, fmt.Errorf("there is no page %q: the topics are %s", topic, strings.Join(topics(), ", "))
	}
	title, _, _ := strings.Cut(strings.TrimPrefix(string(text), "# "), "\n")
	return pageView{Topic: name, Title: title, Text: string(text)}, nil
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
				Go       string `json:"go"`
				Platform string `json:"platform"`
			}{cmd.Root().Version, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
			return o.Show(cmd, view, func(w io.Writer) {
				fmt.Fprintf(w, "pharos %s (%s, %s)\n", view.Version, view.Go, view.Platform)
			})
		},
	}
}
