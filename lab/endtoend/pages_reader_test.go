package endtoend

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// manual gives a test the examples of the manual, and knows which ones it has taken.
type manual struct {
	test       string
	all, taken []example
	values     map[string]string // for placeholders, such as TOKEN
}

// openManual reads the manual. The test fails in the end if it has not taken all examples that are its duty.
func openManual(t *testing.T) *manual {
	t.Helper()
	m := &manual{test: t.Name(), all: examplesOfTheManual(t), values: map[string]string{}}
	t.Cleanup(func() {
		partly := strings.Contains(flag.Lookup("test.run").Value.String(), "/")
		if t.Failed() || t.Skipped() || partly {
			return
		}
		for _, e := range m.left() {
			first, _, _ := strings.Cut(e.text, "\n")
			t.Errorf("%s.md:%d: no test runs this example: %s", e.page, e.line, first)
		}
	})
	return m
}

// left returns the examples that the test has still to take.
func (m *manual) left() []example {
	return slices.DeleteFunc(slices.Clone(m.all), func(e example) bool {
		return testOf(e, m.all) != m.test || slices.ContainsFunc(m.taken, func(o example) bool { return o.same(e) })
	})
}

// command returns the command of a page that has these words, or else the only one that begins with them. Its
// placeholders have their values.
func (m *manual) command(t *testing.T, page, words string) string {
	t.Helper()
	fits := func(e example) bool { return e.page == page && e.kind != asDocument && e.text == words }
	if !slices.ContainsFunc(m.all, fits) {
		fits = func(e example) bool {
			return e.page == page && e.kind != asDocument && strings.HasPrefix(e.text, words)
		}
	}
	return m.take(t, fmt.Sprintf("commands in %s.md that begin with %q", page, words), fits)
}

// block returns all commands of the first block of a page that has a command with these words, in their order.
func (m *manual) block(t *testing.T, page, words string) []string {
	t.Helper()
	at := slices.IndexFunc(m.all, func(e example) bool { return e.page == page && e.kind == inBlock && strings.HasPrefix(e.text, words) })
	if at < 0 {
		t.Fatalf("%s.md has no block with %q", page, words)
	}
	var commands []string
	for _, e := range m.all {
		if e.page == page && e.block == m.all[at].block {
			commands = append(commands, m.command(t, page, e.text))
		}
	}
	return commands
}

// document returns the only document of a page that has this text. Its placeholders have their values.
func (m *manual) document(t *testing.T, page, has string) string {
	t.Helper()
	return m.take(t, fmt.Sprintf("documents in %s.md that have %q", page, has), func(e example) bool {
		return e.page == page && e.kind == asDocument && strings.Contains(e.text, has)
	})
}

func (m *manual) take(t *testing.T, what string, fits func(example) bool) string {
	t.Helper()
	var texts []string
	for _, e := range m.all {
		if fits(e) && !slices.Contains(texts, e.text) {
			texts, m.taken = append(texts, e.text), append(m.taken, e)
		}
	}
	if len(texts) != 1 {
		t.Fatalf("there are %d %s, want one: %q", len(texts), what, texts)
	}
	text := texts[0]
	for placeholder, value := range m.values {
		text = regexp.MustCompile(`\b`+regexp.QuoteMeta(placeholder)+`\b`).ReplaceAllLiteralString(text, value)
	}
	return text
}
