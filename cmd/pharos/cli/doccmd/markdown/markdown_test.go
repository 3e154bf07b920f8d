package markdown

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRender(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"headings", "# One\n## Two\n<!-- generated -->\n", "One\n===\n\nTwo\n---\n"},
		{"a paragraph", "A **short** line\nand X-Forwarded-For in the &lt;next&gt;.", "A short line and\nX-Forwarded-For in the <next>.\n"},
		{"a command stays in one line", "To see the state, run `pharos get vips`.", "To see the state, run\n`pharos get vips`.\n"},
		{"unless it is too long", "`pharos drill run node-kill --node n2`", "`pharos drill run node-kill\n--node n2`\n"},
		{"a link", "See [this](a.md#b).", "See this (open a.md#b).\n"},
		{"lists", "3. one two three four five six seven\n   - nested\n4. next", "3. one two three four five six\n   seven\n   - nested\n4. next\n"},
		{
			"code in a list can be copied", "- Run:\n\n  ```sh\n  cat <<END # a comment that is wider than the terminal\n  \ttab\n  END\n  ```\n",
			"- Run:\n\n```sh\ncat <<END # a comment that is wider than the terminal\n\ttab\nEND\n```\n",
		},
		{"a narrow table", "| a | b |\n|---|---|\n| `x \\| y` | 1 |\n| z |\n", "a        b\n-------  -\n`x | y`  1\nz\n"},
		{
			"a wide table", "| key | meaning | default |\n|---|---|---|\n| a | one two three four five six | 5m |\n| b | seven | |\n",
			"a\n    meaning: one two three\n      four five six\n    default: 5m\n\nb\n    meaning: seven\n",
		},
	} {
		got := Render(tt.text, 30, func(to string) string { return "open " + to })
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

func TestSections(t *testing.T) {
	const (
		top   = "# Page\n\nSee [this](a.md).\n\n"
		first = "## The `a.b` key\n\n```sh\n# no heading\n```\n\n"
		inner = "### Notes\n\n| k | v |\n|---|---|\n| `x` | y |\n\n"
		last  = "## Notes\n\n- item\n"
	)
	all := strings.Join([]string{top, first, inner, last}, "")
	want := []Section{
		{1, "Page", "page", all, []Passage{{Text: "See this."}}},
		{2, "The `a.b` key", "the-ab-key", first + inner, []Passage{{Text: "# no heading", Code: true}}},
		{3, "Notes", "notes", inner, []Passage{{Text: "`x` | y", Term: "x"}}},
		{2, "Notes", "notes-1", last, []Passage{{Text: "item"}}},
	}
	if diff := cmp.Diff(want, Sections(all)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
