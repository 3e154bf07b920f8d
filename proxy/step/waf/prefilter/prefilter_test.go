package prefilter

import (
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func join(r *rand.Rand, most int, from ...string) string {
	var b strings.Builder
	for range r.IntN(most + 1) {
		b.WriteString(from[r.IntN(len(from))])
	}
	return b.String()
}

func randomExpression(r *rand.Rand, depth int) string {
	if depth == 0 {
		return join(r, 4, "a", "ab", "K", "s", "é", "<", `\x00`, "[ab]", "[k-s]", "[^a]", `\s`, `\b`, "^", "$", ".")
	}
	a, b := randomExpression(r, depth-1), randomExpression(r, r.IntN(depth))
	switch r.IntN(4) {
	case 0:
		return "(?:" + a + "|" + b + ")"
	case 1:
		return "(" + a + ")" + []string{"?", "*", "+", "{2}", "{0,2}"}[r.IntN(5)] + b
	case 2:
		return "(?i:" + a + ")" + b
	}
	return a + b
}

func TestTheIndexFindsEachExpressionThatMatches(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	matches, ruledOut := 0, 0
	for range 20 {
		var all set
		var expressions []*regexp.Regexp
		var clauses [][]clause
		for i := range 100 {
			rule := Rule{Expression: randomExpression(r, r.IntN(4))}
			c, err := rule.clauses()
			if err != nil {
				t.Fatal(err)
			}
			expressions, clauses = append(expressions, regexp.MustCompile(rule.Expression)), append(clauses, c)
			all.add(i)
		}
		x := newIndex(clauses)
		for range 300 {
			text := join(r, 8, "a", "ab", "ab", "A", "b", "k", "K", "s", "S", "é", "É", "<", "\x00", " ", "\xff", "\u212a", "\u017f")
			found := x.search(text, appendFolded(nil, text), &all)
			for i, e := range expressions {
				switch match := e.MatchString(text); {
				case match && !found.has(i):
					t.Fatalf("%s matches %q, which lacks one of %q", e, text, clauses[i])
				case match:
					matches++
				case !found.has(i):
					ruledOut++
				}
			}
		}
	}
	if matches < 10000 || ruledOut < 10000 {
		t.Errorf("only %d matches, and %d expressions ruled out", matches, ruledOut)
	}
}

// Another version of coraza may change more values. The filter would then hide them from the rules.
func TestTransformationsChangeOnlyValuesWithTheirTriggers(t *testing.T) {
	pieces := []string{"<!", "->", "--", "/*", "*/", "..", "c:", "u0041", "x41", "amp;", "#65;", "é", "\u00a0", "\u2003", "\uff21", "\xc0\xaf"}
	for c := range 256 {
		pieces = append(pieces, string([]byte{byte(c)}))
	}
	r := rand.New(rand.NewPCG(3, 4))
	for _, name := range slices.Sorted(maps.Keys(triggers)) {
		line := newPipeline([]string{name}, false)
		harmless := slices.DeleteFunc(slices.Clone(pieces), func(p string) bool { return line.triggers.meets(new(bytesOf(p))) })
		var input, got []string
		for _, a := range harmless {
			for _, b := range harmless {
				input = append(input, a+b)
			}
			input = append(input, a, join(r, 12, harmless...), join(r, 12, harmless...))
		}
		tr, err := newTransformer([]pipeline{line})
		if err != nil {
			t.Fatal(err)
		}
		tr.run([][]string{input}, func(_ int, value string) bool {
			got = append(got, value)
			return true
		})
		if len(got) != len(input) {
			t.Fatalf("%s has %d results for %d values", name, len(got), len(input))
		}
		for i := range input {
			if got[i] != input[i] {
				t.Fatalf("%s turns %q into %q", name, input[i], got[i])
			}
		}
	}
}
