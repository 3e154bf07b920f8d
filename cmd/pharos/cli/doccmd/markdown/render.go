package markdown

import (
	"slices"
	"strconv"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	tables "github.com/yuin/goldmark/v2/extension/ast"
)

// Render lays out Markdown for a terminal of width columns. link returns what to print for the destination of a link.
// The result has no escape sequences, so it suits every pager. Code blocks are neither wrapped nor indented, so that
// they can be copied.
func Render(text string, width int, link func(destination string) string) string {
	r := renderer{reader{source: []byte(text), link: link}, width}
	return r.blocks(parse(r.source), "", "", "\n")
}

type renderer struct {
	reader
	width int
}

// blocks renders the children of a node, with a gap between them. The first line starts with first, the others with rest.
func (r renderer) blocks(parent ast.Node, first, rest, gap string) string {
	var blocks []string
	for node := range parent.Children() {
		if block := r.block(node, first, rest); block != "" {
			blocks, first = append(blocks, block), rest
		}
	}
	return strings.Join(blocks, gap)
}

func (r renderer) block(node ast.Node, first, rest string) string {
	switch node := node.(type) {
	case *ast.Heading:
		title := Wrap(r.inline(node), r.width, "", "")
		rule := []string{"=", "-", "."}[min(node.Level, 3)-1]
		return title + strings.Repeat(rule, min(columns(title)-1, r.width)) + "\n"
	case *ast.Paragraph:
		return Wrap(r.inline(node), r.width, first, rest)
	case *ast.CodeBlock:
		return "```" + node.Info.Value(r.source) + "\n" + node.Value.Str(r.source) + "```\n"
	case *ast.Blockquote:
		return r.blocks(node, first+"> ", rest+"> ", "\n")
	case *ast.List:
		return r.list(node, rest)
	case *tables.Table:
		return r.table(node, rest)
	}
	return "" // HTML comments, rules and the definitions of links
}

func (r renderer) list(list *ast.List, indent string) string {
	gap := "\n"
	if list.IsTight {
		gap = ""
	}
	var items []string
	for item := range list.Children() {
		marker := "- "
		if list.IsOrdered() {
			marker = strconv.Itoa(list.Start+len(items)) + ". "
		}
		items = append(items, r.blocks(item, indent+marker, indent+strings.Repeat(" ", len(marker)), gap))
	}
	return strings.Join(items, gap)
}

// table renders a table in columns if it fits. Otherwise each row becomes a record, since narrow columns of prose are hard to read.
func (r renderer) table(table *tables.Table, indent string) string {
	rows := [][]string{r.cells(table.FirstChild())}
	if body := table.FirstChild().NextSibling(); body != nil {
		for row := range body.Children() {
			rows = append(rows, r.cells(row))
		}
	}
	widths := make([]int, len(rows[0]))
	total := len(indent) + 2*(len(widths)-1)
	for i := range widths {
		for _, row := range rows {
			widths[i] = max(widths[i], columns(row[i]))
		}
		total += widths[i]
	}
	if total > r.width {
		return r.records(rows[0], rows[1:], indent)
	}
	var rules []string
	for _, width := range widths {
		rules = append(rules, strings.Repeat("-", width))
	}
	var text strings.Builder
	for _, row := range slices.Insert(rows, 1, rules) {
		line := indent
		for i, cell := range row {
			line += plain(cell) + strings.Repeat(" ", widths[i]-columns(cell)+2)
		}
		text.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return text.String()
}

func (r renderer) records(header []string, rows [][]string, indent string) string {
	var records []string
	for _, row := range rows {
		record := Wrap(row[0], r.width, indent, indent)
		for i, cell := range row[1:] {
			if cell == "" {
				continue
			}
			if label := header[i+1]; label != "" {
				cell = label + ": " + cell
			}
			record += Wrap(cell, r.width, indent+"    ", indent+"      ")
		}
		records = append(records, record)
	}
	return strings.Join(records, "\n")
}
