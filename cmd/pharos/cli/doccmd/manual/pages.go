// Package manual finds things in the manual: pages, their sections, configuration keys, and the results of a search.
// It does its work when it is asked, so that other commands start no slower.
package manual

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/doccmd/markdown"
	"github.com/pharos-lb/pharos/cmd/pharos/docs"
)

// The reference is next to the source from which it is generated, and not with the other pages.
const (
	referenceTopic = "reference"
	referenceFile  = "cluster/config/CONFIGURATION.md"
	pagesDir       = "cmd/pharos/docs"
)

// Page is a page of the manual, or one section of it.
type Page struct {
	Topic   string `json:"topic"`
	Section string `json:"section,omitempty"` // the anchor
	Title   string `json:"title"`
	Group   string `json:"group,omitempty"` // only in the contents
	Text    string `json:"text,omitempty"`  // Markdown
}

// groups returns the parts of the contents, with their topics in reading order.
func groups() []struct{ title, topics string } {
	return []struct{ title, topics string }{
		{"Getting started", "install concepts labs configuration git owners recipes"},
		{"Traffic", "http http3 tcp-udp pools access certificates waf forwarding kubernetes postgresql"},
		{"Network", "routers sites arp"},
		{"Operation", "operations sizing monitoring logs dashboard upgrade upgrade-notes security drills campaign"},
		{"Migration", "migration migration-import migration-haproxy migration-nginx migration-keepalived"},
		{"Reference", "reference node-file metrics reasons api compatibility"},
		{"Development", "architecture contributing"},
	}
}

// formerTopics maps the names that pages had in earlier releases to the current ones.
func formerTopics() map[string]string {
	return map[string]string{"moving": "migration", "observing": "monitoring", "promises": "compatibility"}
}

// Contents returns all pages in reading order, without their text.
func Contents() []Page {
	files, err := fs.Glob(docs.Pages, "*.md")
	if err != nil {
		panic(err) // the pattern is wrong
	}
	var pages []Page
	add := func(topic, group string) {
		page, ok := Open(topic)
		if ok && !slices.ContainsFunc(pages, func(p Page) bool { return p.Topic == page.Topic }) {
			pages = append(pages, Page{Topic: page.Topic, Title: page.Title, Group: group})
		}
	}
	for _, group := range groups() {
		for topic := range strings.FieldsSeq(group.topics) {
			add(topic, group.title)
		}
	}
	for _, file := range files {
		add(file, "Other")
	}
	return pages
}

// Open returns the page of a topic. People may type the name of its file as well.
func Open(topic string) (Page, bool) {
	file := topic
	if strings.HasSuffix(topic, ".md") {
		file = path.Base(topic)
	}
	name := strings.ToLower(strings.TrimSuffix(file, ".md"))
	name = cmp.Or(formerTopics()[name], name)
	// Links name the reference by its file, which differs from the guide's in its case only.
	if name == referenceTopic || file == path.Base(referenceFile) {
		return Page{Topic: referenceTopic, Title: "Every key of the configuration", Text: config.Reference}, true
	}
	text, err := docs.Pages.ReadFile(name + ".md")
	if err != nil {
		return Page{}, false
	}
	title, _, _ := strings.Cut(strings.TrimPrefix(string(text), "# "), "\n")
	return Page{Topic: name, Title: title, Text: string(text)}, true
}

// Part returns the section of a page that has this anchor or title.
func (p Page) Part(anchor string) (Page, error) {
	var anchors []string
	for _, s := range markdown.Sections(p.Text) {
		if strings.EqualFold(s.Anchor, anchor) || strings.EqualFold(s.Title, anchor) {
			return Page{Topic: p.Topic, Section: s.Anchor, Title: s.Title, Text: s.Text}, nil
		}
		anchors = append(anchors, s.Anchor)
	}
	if near := diag.Nearest(anchor, anchors); near != "" {
		return Page{}, fmt.Errorf("the page %q has no section %q: did you mean %q?", p.Topic, anchor, Command(p.Topic, near))
	}
	return Page{}, fmt.Errorf("the page %q has no section %q: its sections are %s", p.Topic, anchor, strings.Join(anchors, ", "))
}

// Command returns the command that opens a page, or its section if anchor is not empty.
func Command(topic, anchor string) string {
	return strings.TrimSuffix("pharos docs "+topic+"#"+anchor, "#")
}

// Link returns what a reader in a terminal can do with the destination of a link on this page: a command, a URL or
// the path of a file in the source.
func (p Page) Link(destination string) string {
	if strings.Contains(destination, ":") {
		return destination
	}
	file, anchor, _ := strings.Cut(destination, "#")
	if file == "" {
		return Command(p.Topic, anchor)
	}
	dir := pagesDir
	if p.Topic == referenceTopic {
		dir = path.Dir(referenceFile)
	}
	file = path.Join(dir, file)
	if target, ok := Open(file); ok && (file == referenceFile || path.Dir(file) == pagesDir) {
		return Command(target.Topic, anchor)
	}
	return "in the source: " + file
}
