package convert

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestASieveSkipsExactlyTheRulesThatCannotApply(t *testing.T) {
	keys := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "d", "e"}), 1, 3)
	rapid.Check(t, func(t *rapid.T) {
		rules := rapid.SliceOf(rapid.OneOf(keys, keys, rapid.Just([]string(nil)))).Draw(t, "rules")
		sieve, read := Sieve[[]string]{KeysOf: func(rule []string) []string { return rule }}, 0
		for range 10 {
			tail, have := rules[rapid.IntRange(0, len(rules)).Draw(t, "from"):], keys.Draw(t, "have")
			want := slices.IndexFunc(tail, func(rule []string) bool {
				return rule == nil || slices.ContainsFunc(rule, func(key string) bool { return slices.Contains(have, key) })
			})
			if want < 0 {
				want = len(tail)
			}
			got, more := sieve.Skip(tail, have)
			if read += more; got != want || read > 3*len(rules) {
				t.Fatalf("it skips %d rules of %q, want %d, and has read %d in all", got, tail, want, read)
			}
		}
	})
}

func TestAPrefixAndATextShareAKeyIfTheyCanMatch(t *testing.T) {
	texts := rapid.StringMatching(`[aAb/]{0,4}`)
	rapid.Check(t, func(t *rapid.T) {
		prefix, text := texts.Draw(t, "prefix"), texts.Draw(t, "text")
		n := min(len(prefix), len(text))
		shared := slices.ContainsFunc(KeysOfPrefix(prefix), func(key string) bool { return slices.Contains(KeysOfText(text), key) })
		if want := strings.EqualFold(prefix[:n], text[:n]); shared != want {
			t.Errorf("they share a key: %v, want %v", shared, want)
		}
	})
}
