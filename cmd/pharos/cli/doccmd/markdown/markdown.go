// Package markdown splits Markdown into sections, and lays it out as plain text for a terminal.
package markdown

import (
	"bytes"
	"strconv"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	tables "github.com/yuin/goldmark/v2/extension/ast"
	"github.com/yuin/goldmark/v2/parser"
)

// Section is a heading with what follows it.
type Section struct {
	Level  int
	Title  string
	Anchor string // as GitHub makes it, so that the anchors of links work
	Text   string // the Markdown, with the heading and all subsections
	// Passages has the plain text of each paragraph, table row and line of code, without those of subsections.
	Passages []Passage
}

// Passage is a piece of a section that can be quoted alone.
type Passage struct {
	Text string
	Term string // the first cell of a table row, which is what the row defines
	Code bool
}

func parse(source []byte) ast.Node {
	return parser.New(parser.WithExtensions(extension.NewTableParser())).Parse(source)
}

// Sections returns the sections of a page in their order. Text before the first heading belongs to none.
func Sections(text string) []Section {
	r := reader{source: []byte(text)}
	var sections []Section
	var starts []int
	used := map[string]int{}
	for node := range parse(r.source).Children() {
		heading, ok := node.(*ast.Heading)
		if !ok {
			if last := len(sections) - 1; last >= 0 {
				sections[last].Passages = r.appendPassages(sections[last].Passages, node)
			}
			continue
		}
		title := plain(r.inline(heading))
		anchor := anchorOf(title)
		if used[anchor]++; used[anchor] > 1 {
			anchor += "-" + strconv.Itoa(used[anchor]-1)
		}
		sections = append(sections, Section{Level: heading.Level, Title: title, Anchor: anchor})
		starts = append(starts, bytes.LastIndexByte(r.source[:heading.Pos()], '\n')+1)
	}
	for i := range sections {
		end := len(text)
		for j := i + 1; j < len(sections); j++ {
			if sections[j].Level <= sections[i].Level {
				end = starts[j]
				break
			}
		}
		sections[i].Text = text[starts[i]:end]
	}
	return sections
}

func anchorOf(title string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, title)
}

// reader gets the text out of the nodes of one source.
type reader struct {
	source []byte
	// link returns what to print after the text of a link. It may be nil.
	link func(destination string) string
}

func (r reader) appendPassages(passages []Passage, node ast.Node) []Passage {
	switch node := node.(type) {
	case *ast.Paragraph:
		return append(passages, Passage{Text: plain(r.inline(node))})
	case *ast.CodeBlock:
		for line := range strings.Lines(node.Value.Str(r.source)) {
			passages = append(passages, Passage{Text: strings.TrimSpace(line), Code: true})
		}
	case *tables.TableHeader: // It says nothing alone.
	case *tables.TableRow:
		cells := r.cells(node)
		row := Passage{Term: strings.Trim(plain(cells[0]), "`"), Text: plain(cells[0])}
		for _, cell := range cells[1:] {
			if cell != "" {
				row.Text += " | " + plain(cell)
			}
		}
		return append(passages, row)
	default:
		for child := range node.Children() {
			passages = r.appendPassages(passages, child)
		}
	}
	return passages
}

func (r reader) cells(row ast.Node) []string {
	var cells []string
	for cell := range row.Children() {
		cells = append(cells, r.inline(cell))
	}
	return cells
}

// inline returns the text of a node's children as one line. Code and the targets of links are glued together.
func (r reader) inline(parent ast.Node) string {
	var text strings.Builder
	for node := range parent.Children() {
		switch node := node.(type) {
		case *ast.Text:
			text.WriteString(node.Value.Value(r.source))
			if node.SoftLineBreak() || node.HardLineBreak() {
				text.WriteByte(' ')
			}
		case *ast.CodeSpan:
			text.WriteString("`" + glued(node.Value.Value(r.source)) + "`")
		case *ast.AutoLink:
			text.WriteString(node.Label.Value(r.source))
		case *ast.RawHTML: // a placeholder, such as <name>, unless it is a comment
			if html := node.Value.Value(r.source); !strings.HasPrefix(html, "<!--") {
				text.WriteString(html)
			}
		case *ast.Image:
			text.WriteString("[image: " + r.inline(node) + "]")
		case *ast.Link:
			text.WriteString(r.inline(node))
			if r.link != nil {
				text.WriteString(" (" + glued(r.link(node.Destination.Value(r.source))) + ")")
			}
		default:
			text.WriteString(r.inline(node))
		}
	}
	return text.String()
}
