package main

import (
	"bytes"
	_ "embed" // for the page's own text
	"fmt"
	"go/ast"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/variable"
)

// frame is the configuration's page. Its words in braces stand for the generated parts.
//
//go:embed frame.md.tmpl
var frame string

// page returns the reference in Markdown.
func (m model) page() ([]byte, error) {
	var keys bytes.Buffer
	for _, record := range m.order {
		if err := m.section(&keys, record); err != nil {
			return nil, err
		}
	}
	if m.pkg == "nodefile" {
		return []byte(nodeFile + `
Pharos rejects unknown keys and keys that have no effect in their context. Write durations like 300ms, 5s or 12h. An empty
default means that the feature or requirement is off. This page is generated from the source by ` + "`make generate`.\n" + keys.String()), nil
	}
	var variables, filters strings.Builder
	for _, v := range variable.All() {
		fmt.Fprintf(&variables, "- `%s`: %s\n", v.Name, marked(v.Description))
	}
	for _, f := range variable.Filters() {
		fmt.Fprintf(&filters, "- `%s`: %s\n", f.Name, f.Description)
	}
	return []byte(strings.NewReplacer("{{contents}}\n", m.contents(), "\n{{keys}}\n", keys.String(),
		"{{variables}}\n", variables.String(), "{{filters}}\n", filters.String()).Replace(frame)), nil
}

// contents has a line for each top-level key, with links to the sections below it.
func (m model) contents() string {
	var lines []string
	depth := 0 // of the section that starts the last line
	for _, record := range m.order {
		path, link := m.paths[record], anchor(m.heading(record))
		switch {
		case len(path) <= 1 || m.heading(record) == "listeners.routes": // Routes have as many sections as listeners.
			lines, depth = append(lines, fmt.Sprintf("- **[%s](#%s)**", m.heading(record), link)), len(path)
		case len(path) == depth+1:
			lines[len(lines)-1] += fmt.Sprintf(", [%s](#%s)", path[depth], link)
		}
	}
	return strings.Join(lines, "\n") + "\n"
}

// anchor is the link to a heading.
func anchor(heading string) string {
	return strings.ToLower(strings.NewReplacer(".", "", " ", "-").Replace(heading))
}

func (m model) section(out *bytes.Buffer, record string) error {
	fmt.Fprintf(out, "\n## %s\n", m.heading(record))
	if len(m.paths[record]) > 0 { // otherwise, the introduction has this text
		fmt.Fprintf(out, "\n%s\n", about(m.records[record]))
	}
	texts, err := m.examples(record)
	if err != nil {
		return err
	}
	for _, text := range texts {
		fmt.Fprintf(out, "\n```yaml\n%s```\n", text)
	}
	if len(m.fields(record)) == 0 {
		out.WriteString("\nIt has no keys.\n")
		return nil
	}
	out.WriteString("\n| key | meaning | value | default |\n|---|---|---|---|\n")
	var explained bytes.Buffer
	for _, f := range m.fields(record) {
		name := "`" + tagOf(f).Get("json") + "`"
		if inner := m.recordIn(f.Type); inner != "" {
			name = fmt.Sprintf("[%s.](#%s)", tagOf(f).Get("json"), anchor(m.heading(inner)))
		}
		k := m.describe(f)
		fmt.Fprintf(out, "| %s | %s | %s | %s |\n", name, cell(k.meaning), cell(k.values), cell(k.absent))
		m.explain(&explained, name, f)
	}
	out.Write(explained.Bytes())
	return nil
}

// explain lists the words of a field, if their comments say what they mean.
func (m model) explain(out *bytes.Buffer, name string, f *ast.Field) {
	all := m.wordsOf(f.Type)
	if !slices.ContainsFunc(all, func(w word) bool { return w.meaning != "" }) {
		return
	}
	fmt.Fprintf(out, "\nValues of %s:\n\n", name)
	for _, w := range all {
		fmt.Fprintln(out, strings.TrimSuffix("- `"+w.text+"`: "+w.meaning, ": "))
	}
}

func cell(s string) string { return strings.ReplaceAll(s, "|", `\|`) }
