package dfa

import (
	"regexp"
	"sync/atomic"
	"unsafe"
)

// Regexp matches as [regexp.Regexp] does, and becomes faster while it is used. It suits event loops, and thousands of
// expressions: each text adds only a few states to the automaton, and package regexp decides where that does not
// suffice. Several goroutines may use it at the same time.
type Regexp struct {
	ends   ends
	slow   *regexp.Regexp
	fast   atomic.Pointer[Matcher]
	wait   atomic.Int64 // The automaton is made after this many further texts.
	memory *budget
}

// shared is the memory for all Regexps of the process.
var shared = budget{most: 32 << 20}

// An expression gets its automaton after leastWait to mostWait texts. So one that is rarely used takes no memory, and
// no single request has to make the automata of a whole configuration.
const leastWait, mostWait = 16, 128

// MustCompile is like [regexp.MustCompile].
func MustCompile(expression string) *Regexp {
	r := &Regexp{ends: endsOf(expression), slow: regexp.MustCompile(expression), memory: &shared}
	var sum int64
	for _, c := range expression {
		sum += int64(c)
	}
	r.wait.Store(leastWait + sum%(mostWait-leastWait))
	return r
}

// Match reports whether a part of the text matches. It allocates only while the automaton grows.
func (r *Regexp) Match(text []byte) bool {
	if r.ends.exclude(text) {
		return false
	}
	if m := r.fast.Load(); m != nil {
		// The matcher does not keep the text, so it needs no copy.
		if matches, certain := m.match(unsafe.String(unsafe.SliceData(text), len(text)), 2); certain {
			return matches
		}
	} else if !r.memory.spent() && r.wait.Add(-1) == 0 {
		m, _ = newMatcher(r.slow.String(), r.memory) // Package regexp has compiled the same expression.
		r.fast.Store(m)
	}
	return r.slow.Match(text)
}
