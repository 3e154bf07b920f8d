package markdown

import (
	"strings"
	"unicode/utf8"
)

// glue stands for a space at which a line should not break, so that a command can be copied in one piece.
const glue = "\x00"

func glued(text string) string { return strings.NewReplacer(" ", glue, "\n", glue).Replace(text) }

func plain(text string) string { return strings.ReplaceAll(text, glue, " ") }

// Wrap breaks text into lines of at most width columns, each with its line break. The first line starts with first, and
// the others with rest. A word that is too long stays whole. Unlike the wrapping of libraries, it never breaks at a
// hyphen, which would split flags and header names.
func Wrap(text string, width int, first, rest string) string {
	var lines strings.Builder
	line, empty := first, true
	add := func(word string) {
		if !empty && columns(line)+1+columns(word) > width {
			lines.WriteString(line + "\n")
			line, empty = rest, true
		}
		if !empty {
			line += " "
		}
		line, empty = line+word, false
	}
	for word := range strings.FieldsSeq(text) {
		if max(columns(first), columns(rest))+columns(word) <= width {
			add(plain(word))
			continue
		}
		for part := range strings.FieldsSeq(plain(word)) {
			add(part)
		}
	}
	return lines.String() + strings.TrimRight(line, " ") + "\n"
}

func columns(text string) int { return utf8.RuneCountInString(text) }
