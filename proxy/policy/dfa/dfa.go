// Package dfa says whether a text matches a regular expression, in a time that grows with the length of
// the text alone. Package regexp follows all threads of an expression for each character, which makes the
// rules of a firewall ten times as expensive, and a route with a list of words far more.
//
// A state of the automaton is made when a text first needs it, and is then shared by all goroutines, as RE2
// does (https://swtch.com/~rsc/regexp/regexp3.html).
package dfa

import (
	"regexp/syntax"
	"slices"
	"sort"
	"sync/atomic"
	"unicode"
	"unicode/utf8"
)

// Matcher matches one expression. Several goroutines may use it at the same time.
type Matcher struct {
	prog *syntax.Prog
	// The field start has the first instructions of a match at the beginning of the text. The field
	// again has them for any other position.
	start, again []uint32

	// Characters that all instructions treat alike form a class.
	bounds []rune                // the first character of each class
	ascii  [utf8.RuneSelf]uint16 // the classes of the most common characters

	states atomic.Pointer[states]
	memory *budget // It counts the bytes of the states. It may be nil.
}

// Once a text has needed costly new states, further ones must be rare in proportion to its length.
// Otherwise, making them would take longer than using package regexp.
const costly = 500

// New returns a matcher for an expression in the syntax of package regexp.
func New(expression string) (*Matcher, error) { return newMatcher(expression, nil) }

func newMatcher(expression string, memory *budget) (*Matcher, error) {
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil, err
	}
	prog, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return nil, err
	}
	m := &Matcher{prog: prog, memory: memory}
	m.classify()
	m.start = m.follow(nil, uint32(prog.Start), m.unseen())
	for _, pc := range m.start {
		in := &prog.Inst[pc]
		if in.Op != syntax.InstEmptyWidth || syntax.EmptyOp(in.Arg)&syntax.EmptyBeginText == 0 {
			m.again = append(m.again, pc)
		}
	}
	m.states.Store(m.newStates())
	return m, nil
}

// classify finds the classes.
func (m *Matcher) classify() {
	first := map[rune]bool{0: true}
	span := func(low, high rune) { first[low], first[high+1] = true, true }
	for _, r := range [...][2]rune{{'\n', '\n'}, {'0', '9'}, {'A', 'Z'}, {'_', '_'}, {'a', 'z'}} { // for \b, ^ and $
		span(r[0], r[1])
	}
	for i := range m.prog.Inst {
		in := &m.prog.Inst[i]
		if in.Op != syntax.InstRune && in.Op != syntax.InstRune1 {
			continue
		}
		if len(in.Rune) == 1 {
			r := in.Rune[0]
			span(r, r)
			if syntax.Flags(in.Arg)&syntax.FoldCase != 0 {
				for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
					span(other, other)
				}
			}
			continue
		}
		for j := 0; j+1 < len(in.Rune); j += 2 {
			span(in.Rune[j], in.Rune[j+1])
		}
	}
	for r := range first {
		if r <= unicode.MaxRune {
			m.bounds = append(m.bounds, r)
		}
	}
	slices.Sort(m.bounds)
	for c := range m.ascii {
		m.ascii[c] = m.class(rune(c))
	}
}

func (m *Matcher) class(r rune) uint16 {
	return uint16(sort.Search(len(m.bounds), func(i int) bool { return m.bounds[i] > r }) - 1)
}

// end is the class of the end of the text.
func (m *Matcher) end() int { return len(m.bounds) }

// Match reports whether a part of the text matches. It is not certain if the text needs so many new states
// that package regexp is faster.
func (m *Matcher) Match(text string) (matches, certain bool) { return m.match(text, costly) }

// match gives up if the text needs more new transitions than spare, and more than one for ten bytes.
func (m *Matcher) match(text string, spare int) (matches, certain bool) {
	all := m.states.Load()
	at, made := all.first, 0
	for i := 0; at.verdict == undecided; {
		class := m.end()
		if i < len(text) {
			if c := text[i]; c < utf8.RuneSelf {
				class = int(m.ascii[c])
				i++
			} else {
				r, n := utf8.DecodeRuneInString(text[i:])
				class = int(m.class(r))
				i += n
			}
		}
		next := at.next[class].Load()
		if next == nil {
			if made++; made > spare && made > i/10 || m.memory.spent() {
				return false, false
			}
			next = m.step(all, at, class)
		}
		if at = next; class == m.end() {
			break
		}
	}
	return at.verdict == matched, true
}
