package doccmd

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/doccmd/manual"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/doccmd/markdown"
)

// docsCommand has the flags of "pharos docs".
type docsCommand struct {
	*cli.Options
	key, search bool
}

func newDocsCommand(o *cli.Options) *cobra.Command {
	d := &docsCommand{Options: o}
	cmd := &cobra.Command{
		Use:   "docs [PAGE[#SECTION] | KEY | WORD...]",
		Short: "Read or search the manual, or look up a configuration key",
		Long: `Without an argument, list the pages of the manual. Otherwise show the first of
these that the arguments name:
  a page, or one section of it
  a key of the configuration or the node file, with its default and an example
  the sections that contain all words, the best first

On a terminal, the text is wrapped and shown in $PAGER, or in less. Set PAGER to
an empty string for no pager. In a pipe, a page is printed as Markdown.
The exit code is 1 if nothing is found. "pharos docs schema" prints a JSON Schema.`,
		Example: `  pharos docs install
  pharos docs reasons#vips
  pharos docs slow_start
  pharos docs pools.health_check.interval
  pharos docs real client ip`,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: completeTopics,
		RunE:              d.run,
	}
	cmd.Flags().BoolVar(&d.key, "key", false, "show the key, even if a page has the same name")
	cmd.Flags().BoolVar(&d.search, "search", false, "search, even if a page or a key has this name")
	return cmd
}

func (d *docsCommand) run(cmd *cobra.Command, args []string) error {
	s, query := screenOf(cmd), strings.Join(strings.Fields(strings.Join(args, " ")), " ")
	switch {
	case d.key && d.search:
		return cli.Usage(cmd, "give either --key or --search")
	case query == "" && (d.key || d.search):
		return cli.Usage(cmd, "--key and --search need a word to look for")
	case query == "":
		pages := manual.Contents()
		return d.print(s, pages, contentsText(pages, s.width))
	}
	topic, anchor, _ := strings.Cut(query, "#")
	if page, ok := manual.Open(strings.ReplaceAll(topic, " ", "-")); ok && !d.key && !d.search {
		return d.showPage(s, page, anchor)
	}
	found := answer{Query: query, Keys: []manual.Key{}, Results: []manual.Result{}}
	keys, index := manual.NewKeys(), manual.NewIndex()
	if !d.search {
		found.Keys = append(found.Keys, keys.Find(strings.ReplaceAll(query, " ", "_"))...)
	}
	if !d.key {
		found.Results = append(found.Results, index.Search(query)...)
	}
	if len(found.Keys) == 0 && len(found.Results) == 0 {
		return d.notFound(query, keys, index)
	}
	text, err := found.text(s.width, d.Output == cli.FormatWide)
	if err != nil {
		return err
	}
	return d.print(s, found, text)
}

func (d *docsCommand) showPage(s screen, page manual.Page, anchor string) (err error) {
	if anchor != "" {
		if page, err = page.Part(anchor); err != nil {
			return err
		}
	}
	note := ""
	if anchor == "" && d.AsTable() && len(manual.NewKeys().Find(page.Topic)) > 0 {
		note = fmt.Sprintf("%q is also a configuration key: pharos docs --key %[1]s\n", page.Topic)
	}
	if !s.terminal {
		fmt.Fprint(s.cmd.ErrOrStderr(), note)
		return d.print(s, page, page.Text)
	}
	if note != "" {
		note = markdown.Wrap(note, s.width, "", "") + "\n"
	}
	return d.print(s, page, note+markdown.Render(page.Text, s.width, page.Link))
}

// print shows text to people, or the view in the format that -o asks for.
func (d *docsCommand) print(s screen, view any, text string) error {
	if d.AsTable() { // Show would align the tabs in examples.
		return s.show(text)
	}
	return d.Show(s.cmd, view, nil)
}

func (d *docsCommand) notFound(query string, keys *manual.Keys, index *manual.Index) error {
	var topics []string
	for _, page := range manual.Contents() {
		topics = append(topics, page.Topic)
	}
	problem := "there is no configuration key"
	guesses := []string{keys.Suggest(query)}
	if !d.key {
		problem = "the manual has no page, key or text that matches"
		topic, _, _ := strings.Cut(query, "#")
		guesses = slices.Concat([]string{diag.Nearest(topic, topics)}, guesses)
		if slices.Max(guesses) == "" {
			guesses = index.Suggest(query)
		}
	}
	var commands []string
	for _, guess := range slices.Compact(guesses) {
		if guess != "" && guess != query {
			commands = append(commands, strconv.Quote(manual.Command(guess, "")))
		}
	}
	advice := `"pharos docs" lists the pages, and "pharos docs reference" has every key.`
	if len(commands) > 0 {
		advice = "Try " + diag.AnyOf(commands) + ".\n" + advice
	}
	return fmt.Errorf("%s %s\n%s", problem, diag.Quote(query), advice)
}

// completeTopics completes the name of a page, and after "#" its sections.
func completeTopics(_ *cobra.Command, args []string, typed string) (words []string, _ cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	if topic, _, ok := strings.Cut(typed, "#"); ok {
		page, _ := manual.Open(topic)
		for _, section := range markdown.Sections(page.Text) {
			words = append(words, topic+"#"+section.Anchor)
		}
		return words, cobra.ShellCompDirectiveNoFileComp
	}
	for _, page := range manual.Contents() {
		words = append(words, page.Topic)
	}
	return words, cobra.ShellCompDirectiveNoFileComp
}
