package dfa

import (
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"
)

func matcher(t rapid.TB, expression string) *Matcher {
	m, err := New(expression)
	if err != nil {
		t.Skip("no expression")
	}
	return m
}

// Package regexp is the judge: a matcher that is certain agrees with it, whatever the texts before were.
func TestTheSameAsPackageRegexp(t *testing.T) {
	pieces := []string{
		"a", "b", "B", "é", "ſ", "K", `\b`, `\B`, "^", "$", `\A`, `\z`, "(?i:ks)", "(?m:^a$)", "(?s:.)", ".", "[^a-c]", `\w+`, `\s*`, "(a|bc)*", "a{2,3}", "(?:)", "|", "x??", `[\x00-\x1f]`, `\d`, "(", ")", "[[:punct:]]",
	}
	texts := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "B", "c", "\n", " ", "é", "É", "ſ", "K", "k", "s", "x", "7", "_", "-", "\xff", "\xe2\x82", "\x00", "日"}), 0, 12)
	rapid.Check(t, func(t *rapid.T) {
		expression := strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 1, 6).Draw(t, "expression"), "")
		if rapid.Bool().Draw(t, "whole") { // Routes use this form.
			expression = `\A(?s:.*` + expression + `)\z`
		}
		want, err := regexp.Compile(expression)
		if err != nil {
			t.Skip("no expression")
		}
		m, growing := matcher(t, expression), MustCompile(expression)
		growing.wait.Store(1)
		for range 8 {
			text := strings.Join(texts.Draw(t, "text"), "")
			if matches, certain := m.Match(text); !certain || matches != want.MatchString(text) {
				t.Fatalf("%q in %q: %v, certain: %v", expression, text, matches, certain)
			}
			for i := range 10 {
				if matches := growing.Match([]byte(text)); matches != want.MatchString(text) {
					t.Fatalf("%q in %q, after %d times: %v", expression, text, i, matches)
				}
			}
		}
	})
}

// Which of the last 12 characters were an a takes 4096 states: more than are worth their while for a short
// text.
func TestManyStates(t *testing.T) {
	m := matcher(t, `a[ab]{12}c`)
	var all sync.WaitGroup
	var uncertain atomic.Int64
	for i := range 4 {
		all.Go(func() {
			seed := uint32(i + 1)
			text := make([]byte, 3000)
			for j := range text {
				seed = seed*1664525 + 1013904223
				text[j] = "ab"[seed>>31]
			}
			switch matches, certain := m.Match(string(text)); {
			case !certain:
				uncertain.Add(1)
			case matches:
				t.Errorf("text %d matches", i)
			}
		})
	}
	all.Wait()
	if uncertain.Load() == 0 {
		t.Error("each text was worth hundreds of states")
	}
	if s := m.states.Load(); s.size > maxSize {
		t.Errorf("%d bytes of states", s.size)
	}
	if matches, certain := m.Match(strings.Repeat("a", 13) + "c"); !matches || !certain {
		t.Error("a simple text is not certain any more")
	}
}

func BenchmarkMatch(b *testing.B) {
	const expression = `(?i)\b(?:union\s+select|select\s+.{1,40}\s+from|insert\s+into)\b`
	text := strings.Repeat("some ordinary text with words, and more of it. ", 20)
	b.Run("dfa", func(b *testing.B) {
		m := matcher(b, expression)
		for b.Loop() {
			m.Match(text)
		}
	})
	b.Run("regexp", func(b *testing.B) {
		re := regexp.MustCompile(expression)
		for b.Loop() {
			re.MatchString(text)
		}
	})
}
