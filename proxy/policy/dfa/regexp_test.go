package dfa

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

const browser = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/141.0.0.0 Safari/537.36"

func randomText(random *rand.Rand, letters string, n int) []byte {
	text := make([]byte, n)
	for i := range text {
		text[i] = letters[random.IntN(len(letters))]
	}
	return text
}

// robots returns an expression that finds one of 100 names, in the form of a route's condition.
func robots() string {
	random, names := rand.New(rand.NewPCG(1, 1)), []string{"sqlmap"}
	for range 99 {
		names = append(names, string(randomText(random, "abcdefghijklmnopqrstuvwxyz", 8)))
	}
	return `\A(?s:(?i).*(` + strings.Join(names, "|") + `).*)\z`
}

// unshared returns a Regexp that no earlier test has used.
func unshared(t *testing.T, expression string) *Regexp {
	t.Helper()
	r, err := newRegexp(expression)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestAnAutomatonGrowsInSmallSteps(t *testing.T) {
	r, before := unshared(t, robots()), 0
	for i := range mostWait + len(browser) {
		r.Match([]byte(browser))
		m := r.fast.Load()
		if m == nil {
			continue
		}
		now := len(m.states.Load().all)
		if i+1 < leastWait || now-before > len(browser)/10 {
			t.Fatalf("text %d has made %d states", i, now-before)
		}
		before = now
	}
	r.slow.Store(nil) // From now on, the automaton must decide alone.
	if r.Match([]byte(browser)) || r.slow.Load() != nil {
		t.Error("a browser matches, or package regexp was asked")
	}
}

// Each of these expressions has thousands of states, and random texts would need all of them.
func TestExpressionsShareTheirMemory(t *testing.T) {
	memory := &budget{most: 100_000}
	var all []*Regexp
	for i := range 5 {
		r := unshared(t, fmt.Sprintf(`a[ab]{%d}$`, 12+i))
		r.memory = memory
		all = append(all, r)
	}
	var group sync.WaitGroup
	for seed := range uint64(2) {
		group.Go(func() {
			random := rand.New(rand.NewPCG(seed, 1))
			for range 500 {
				text := randomText(random, "ab", 20)
				for i, r := range all {
					if got := r.Match(text); got != (text[len(text)-13-i] == 'a') {
						t.Errorf("%v in %s: %v", r, text, got)
					}
				}
			}
		})
	}
	group.Wait()
	if used := memory.used.Load(); used < memory.most || used > memory.most*11/10 {
		t.Errorf("the states take %d bytes, want about %d", used, memory.most)
	}
	clear(all)
	for end := time.Now().Add(time.Minute); memory.used.Load() != 0; runtime.GC() {
		if time.Now().After(end) {
			t.Fatalf("%d bytes are still counted after the expressions have gone", memory.used.Load())
		}
	}
}

func BenchmarkRegexp(b *testing.B) {
	random := rand.New(rand.NewPCG(1, 1))
	always := func(text string) func() []byte { b := []byte(text); return func() []byte { return b } }
	for _, c := range []struct {
		name, expression string
		text             func() []byte
	}{
		{"path", `\A(?s:/users/[0-9]+/avatar\.(png|jpg))\z`, always("/users/4711/avatar.png")},
		{"ending", `\A(?s:(?i).*\.(css|js|png|jpe?g|gif|svg|woff2?))\z`, always("/shop/articles/4711/reviews/newest")},
		{"robots", robots(), always(browser)},
		{"ever new states", `\A(?s:.*a[ab]{20})\z`, func() []byte { return randomText(random, "ab", 100) }},
	} {
		for _, r := range []interface{ Match([]byte) bool }{MustCompile(c.expression), regexp.MustCompile(c.expression)} {
			b.Run(fmt.Sprintf("%s/%T", c.name, r), func(b *testing.B) {
				for b.Loop() {
					r.Match(c.text())
				}
			})
		}
	}
}
