package cli

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/cmd/pharos/top"
)

// Wide is the heading of a column that only `-o wide` shows.
type Wide string

const wideMark = "\x01"

// String returns the heading with a mark for layOut.
func (w Wide) String() string { return wideMark + string(w) }

// tableWidth is the largest width of a table in the default view: half of a usual screen, or
// all of a small one.
const tableWidth = 100

// layOut aligns the lines that row has written. Each sequence of lines with cells is a table,
// whose first line has the headings. Unless all is set, layOut leaves out the columns whose
// headings are marked, and breaks cells between words if a line would be too long.
func layOut(out io.Writer, text string, all bool) error {
	var aligned strings.Builder
	aligned.Grow(2 * len(text)) // Padding makes the text longer.
	w := tabwriter.NewWriter(&aligned, 0, 8, 2, ' ', 0)
	var table [][]string
	var row []byte
	end := func() {
		if table == nil {
			return
		}
		if !all {
			table = narrow(table)
		}
		for _, cells := range table {
			row = row[:0]
			for i, cell := range cells {
				if i > 0 {
					row = append(row, '\t')
				}
				row = append(row, cell...)
			}
			if bytes.Contains(row, []byte(wideMark)) {
				row = bytes.ReplaceAll(row, []byte(wideMark), nil)
			}
			row = append(row, '\n')
			_, _ = w.Write(row)
		}
		_ = w.Flush() // a strings.Builder takes everything
		table = nil
	}
	// Clients, servers and routers have a say in some texts.
	for line := range strings.Lines(top.Printable(text, "\n\t"+wideMark)) {
		line = strings.TrimSuffix(line, "\n")
		if strings.Contains(line, "\t") {
			table = append(table, strings.Split(line, "\t"))
			continue
		}
		end()
		aligned.WriteString(line)
		aligned.WriteByte('\n')
	}
	end()
	// Empty cells at the end of a line leave blanks there. Remove them.
	whole := bufio.NewWriterSize(out, 64<<10) // there may be 10,000 lines
	for line := range strings.Lines(aligned.String()) {
		_, _ = whole.WriteString(strings.TrimRight(line, " \n")) // Flush has the error
		_ = whole.WriteByte('\n')
	}
	return whole.Flush()
}

// narrow returns a table without the columns for `-o wide`, and breaks its cells so that
// lines fit into tableWidth, if the words are short enough. It reuses the memory of the table.
func narrow(table [][]string) [][]string {
	headings := slices.Clone(table[0])
	for r, cells := range table {
		kept := cells[:0]
		for i, cell := range cells {
			if i >= len(headings) || !strings.HasPrefix(headings[i], wideMark) {
				kept = append(kept, cell)
			}
		}
		table[r] = kept
	}
	widths := fitting(table)
	lines := make([][]string, 0, len(table))
	for _, cells := range table {
		lines = appendBroken(lines, cells, widths)
	}
	return lines
}

// fitting returns the width of each column: that of its longest cell, or less if the table
// would be too wide, but at least that of its longest word.
func fitting(table [][]string) []int {
	var widths, words []int
	for _, cells := range table {
		for i, cell := range cells {
			if i == len(widths) {
				widths, words = append(widths, 0), append(words, 0)
			}
			if len(cell) <= words[i] {
				continue // it cannot be longer than what the column has
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
			for word := range strings.FieldsSeq(cell) {
				words[i] = max(words[i], utf8.RuneCountInString(word))
			}
		}
	}
	total := 2 * (len(widths) - 1)
	for _, n := range widths {
		total += n
	}
	for ; total > tableWidth; total-- {
		widest := -1
		for i := range widths {
			if widths[i] > words[i] && (widest < 0 || widths[i] > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return widths
}

// appendBroken appends the lines of a row to lines. It breaks the cells between words, so that they
// fit into the widths, and changes them in doing so.
func appendBroken(lines [][]string, cells []string, widths []int) [][]string {
	first := len(lines)
	lines = append(lines, cells)
	for i, cell := range cells {
		if utf8.RuneCountInString(cell) <= widths[i] {
			continue
		}
		at := first
		cells[i] = ""
		for word := range strings.FieldsSeq(cell) {
			switch line := lines[at][i]; {
			case line == "":
				lines[at][i] = word
			case utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) <= widths[i]:
				lines[at][i] = line + " " + word
			default:
				if at++; at == len(lines) {
					lines = append(lines, make([]string, len(cells)))
				}
				lines[at][i] = word
			}
		}
	}
	return lines
}
