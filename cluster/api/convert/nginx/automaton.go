package nginx

import (
	"math/bits"
	"regexp/syntax"
	"slices"
)

// The characters of paths. The last one stands for all beyond ASCII.
const firstChar, lastChar = ' ', 0x80

// charSet has one bit for each character of paths.
type charSet [2]uint64

// charsWhere returns the characters for which a condition holds.
func charsWhere(holds func(rune) bool) (set charSet) {
	for c := rune(firstChar); c <= lastChar; c++ {
		if holds(c) {
			set[(c-firstChar)/64] |= 1 << ((c - firstChar) % 64)
		}
	}
	return set
}

var (
	anyChar   = charsWhere(func(rune) bool { return true })
	wordChars = charsWhere(syntax.IsWordChar)
)

func (s charSet) has(c rune) bool { return s[(c-firstChar)/64]>>((c-firstChar)%64)&1 == 1 }

// first returns the lowest character of a set that is not empty.
func (s charSet) first() rune {
	if s[0] == 0 {
		return firstChar + 64 + rune(bits.TrailingZeros64(s[1]))
	}
	return firstChar + rune(bits.TrailingZeros64(s[0]))
}

// program is a compiled expression.
type program struct {
	*syntax.Prog
	takes []charSet // by instruction
}

// compile returns nil for what is no expression, or a very long one.
func compile(expression string) *program {
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil
	}
	compiled, err := syntax.Compile(tree.Simplify())
	if err != nil || len(compiled.Inst) > 2000 {
		return nil
	}
	p := &program{Prog: compiled, takes: make([]charSet, len(compiled.Inst))}
	for i := range p.Inst {
		switch in := &p.Inst[i]; in.Op {
		case syntax.InstRune, syntax.InstRune1:
			p.takes[i] = charsWhere(in.MatchRune)
		case syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
			p.takes[i] = anyChar
		}
	}
	return p
}

// automaton runs a program. Its states are the numbers of the instructions.
type automaton struct {
	*program
	steps int // taken so far
	// The methods use this memory again.
	seen       []bool
	todo, ends []uint32
}

// start returns the states behind the slash with which each path begins.
func (a *automaton) start() []uint32 {
	return a.step(nil, a.reach(nil, []uint32{uint32(a.Start)}, -1, '/'), '/') // #nosec G115 -- there are few instructions
}

// alphabet returns one character of each kind that the automata tell apart.
func alphabet(a, b *automaton) []rune {
	kinds := []charSet{anyChar}
	for _, by := range slices.Concat([]charSet{wordChars}, a.takes, b.takes) {
		for i, kind := range kinds {
			if within := (charSet{kind[0] & by[0], kind[1] & by[1]}); within != kind && within != (charSet{}) {
				kinds[i] = within
				kinds = append(kinds, charSet{kind[0] &^ by[0], kind[1] &^ by[1]})
			}
		}
	}
	letters := make([]rune, len(kinds))
	for i, kind := range kinds {
		letters[i] = kind.first()
	}
	slices.Sort(letters)
	return letters
}

// reach returns the instructions that states lead to between two characters, of which -1 stands for an end. It
// writes them into the memory of all.
func (a *automaton) reach(all, states []uint32, last, next rune) []uint32 {
	all, a.todo = all[:0], append(a.todo[:0], states...)
	clear(a.seen)
	for i := 0; i < len(a.todo); i++ {
		at := a.todo[i]
		a.steps++
		if a.seen[at] {
			continue
		}
		a.seen[at] = true
		switch in := &a.Inst[at]; in.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			a.todo = append(a.todo, in.Out, in.Arg)
		case syntax.InstCapture, syntax.InstNop:
			a.todo = append(a.todo, in.Out)
		case syntax.InstEmptyWidth:
			if in.MatchEmptyWidth(last, next) {
				a.todo = append(a.todo, in.Out)
			}
		default:
			all = append(all, at)
		}
	}
	return all
}

// step returns the states behind one more character. It writes them into the memory of next.
func (a *automaton) step(next, from []uint32, c rune) []uint32 {
	a.steps += len(from)
	next = next[:0]
	for _, at := range from {
		if a.takes[at].has(c) {
			next = append(next, a.Inst[at].Out)
		}
	}
	slices.Sort(next)
	return slices.Compact(next)
}

// accepts reports whether a path may end in these states.
func (a *automaton) accepts(states []uint32, last rune) bool {
	a.ends = a.reach(a.ends, states, last, -1)
	return slices.ContainsFunc(a.ends, func(at uint32) bool { return a.Inst[at].Op == syntax.InstMatch })
}
