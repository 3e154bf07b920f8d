package dfa

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestTheEndsExcludeNoTextThatMatches(t *testing.T) {
	letters := []string{"a", "A", "k", "\u212a", "s", "ſ", "é", "\n", "@", "`"}
	pieces := append([]string{".*", "(?i)", "(?m)", "(ak)", "a?", "[aA]", "|", "^", "$", `\b`}, letters...)
	text := func(t *rapid.T, from ...string) string {
		return strings.Join(rapid.SliceOfN(rapid.SampledFrom(from), 0, 3).Draw(t, "text"), "")
	}
	rapid.Check(t, func(t *rapid.T) {
		texts := make([]string, 100)
		for i := range texts {
			texts[i] = text(t, append(letters, "\xff")...)
		}
		for range 20 {
			r := MustCompile(text(t, "(?i)", "(?m)", "^") + text(t, pieces...) + text(t, "$"))
			for _, s := range texts {
				if r.ends.exclude([]byte(s)) && r.slow.MatchString(s) {
					t.Fatalf("%q excludes %q", r.slow, s)
				}
			}
		}
	})
}

func TestExcludedTextsMakeNoAutomaton(t *testing.T) {
	for _, expression := range []string{`\A(?s:shop\..+)\z`, `\A(?s:(?i).*\.(org))\z`} {
		r := MustCompile(expression)
		for range mostWait {
			if r.Match([]byte("www.example.com")) || r.fast.Load() != nil {
				t.Fatalf("%s has matched, or has made an automaton", expression)
			}
		}
	}
}
