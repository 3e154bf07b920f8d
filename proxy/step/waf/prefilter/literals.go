package prefilter

import (
	"cmp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

// clause is a list of folded texts, of which each match of a rule contains at least one.
type clause []string

// maxClauses is how many clauses of a rule are searched for.
const maxClauses = 3

// fold gives ASCII letters in lower case, and one byte for all that are not ASCII.
func fold(c byte) byte {
	if c-'A' < 26 {
		return c + 'a' - 'A'
	}
	return min(c, utf8.RuneSelf)
}

var foldTable = func() (table [256]byte) {
	for c := range table {
		table[c] = fold(byte(c))
	}
	return table
}()

func appendFolded(to []byte, text string) []byte {
	to = append(to, text...)
	added := to[len(to)-len(text):]
	for i, c := range added {
		added[i] = foldTable[c]
	}
	return to
}

// chance estimates how often a folded text begins at some position of an ordinary value. It affects only the speed.
func chance(text string) float64 {
	p := 1.0
	for i := range len(text) {
		switch c := text[i]; {
		case c-'a' < 26, c-'0' < 10, strings.IndexByte(" .-_", c) >= 0:
			p *= 0.06
		case c >= utf8.RuneSelf, strings.IndexByte("/,:@=", c) >= 0:
			p *= 0.01
		default:
			p *= 0.001
		}
	}
	return p
}

func (c clause) chance() (p float64) {
	for _, text := range c {
		p += chance(text)
	}
	return p
}

// needs is what is known about the matches of an expression, as in RE2's prefilter (https://swtch.com/~rsc/regexp/regexp4.html).
type needs struct {
	exact   clause // Each match is one of these. nil: that is not known, and clauses applies.
	clauses []clause
}

// best returns the clauses that the fewest values satisfy.
func (n needs) best() []clause {
	all := n.clauses
	if n.exact != nil {
		all = []clause{n.exact}
	}
	all = slices.DeleteFunc(slices.Clone(all), func(c clause) bool { return c.chance() >= 1 }) // Among them are all with an empty text.
	slices.SortStableFunc(all, func(a, b clause) int { return cmp.Compare(a.chance(), b.chance()) })
	return all[:min(len(all), maxClauses)]
}

// maxProduct limits how many texts come from combining the alternatives of adjacent parts.
const maxProduct = 16

func needsOf(r *syntax.Regexp) needs {
	switch r.Op {
	case syntax.OpEmptyMatch, syntax.OpBeginLine, syntax.OpEndLine, syntax.OpBeginText, syntax.OpEndText, syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		return needs{exact: clause{""}}
	case syntax.OpLiteral:
		return literal(string(r.Rune))
	case syntax.OpCharClass:
		return class(r.Rune)
	case syntax.OpCapture:
		return needsOf(r.Sub[0])
	case syntax.OpPlus, syntax.OpRepeat:
		if r.Op == syntax.OpPlus || r.Min > 0 {
			return needs{clauses: needsOf(r.Sub[0]).best()}
		}
	case syntax.OpConcat:
		return sequence(r.Sub)
	case syntax.OpAlternate:
		return alternatives(r.Sub)
	}
	return needs{}
}

func notASCII(r rune) bool { return r >= utf8.RuneSelf }

func literal(text string) (n needs) {
	if !strings.ContainsFunc(text, notASCII) {
		return needs{exact: clause{strings.ToLower(text)}}
	}
	for part := range strings.FieldsFuncSeq(text, notASCII) {
		n.clauses = append(n.clauses, clause{strings.ToLower(part)})
	}
	return n
}

func class(ranges []rune) needs {
	var c clause
	for i := 0; i < len(ranges); i += 2 {
		for r := min(ranges[i], utf8.RuneSelf); r <= min(ranges[i+1], utf8.RuneSelf); r++ {
			c = append(c, string([]byte{fold(byte(r))}))
		}
	}
	if c = distinct(c); len(c) > 4 || slices.Contains(c, "\x80") { // A character outside ASCII has several bytes.
		return needs{clauses: []clause{c}}
	}
	return needs{exact: c}
}

func distinct(c clause) clause {
	slices.Sort(c)
	return slices.Compact(c)
}

func sequence(parts []*syntax.Regexp) (n needs) {
	run := clause{""} // the matches of the latest parts together
	for _, part := range parts {
		next := needsOf(part)
		switch {
		case next.exact == nil:
			n.clauses, run = append(append(n.clauses, run), next.clauses...), clause{""}
		case len(run) > 1 && len(next.exact) > 1 && len(run)*len(next.exact) > maxProduct:
			n.clauses, run = append(n.clauses, run), next.exact
		default:
			var product clause
			for _, a := range run {
				for _, b := range next.exact {
					product = append(product, a+b)
				}
			}
			run = product
		}
	}
	if n.clauses == nil {
		return needs{exact: run}
	}
	n.clauses = append(n.clauses, run)
	return n
}

func alternatives(parts []*syntax.Regexp) (n needs) {
	all := make([]needs, len(parts))
	for i, part := range parts {
		all[i] = needsOf(part)
	}
	if !slices.ContainsFunc(all, func(n needs) bool { return n.exact == nil }) {
		for _, one := range all {
			n.exact = append(n.exact, one.exact...)
		}
		return needs{exact: distinct(n.exact)}
	}
	n.clauses = make([]clause, maxClauses)
	most := 0
	for _, one := range all {
		best := one.best()
		if len(best) == 0 {
			return needs{}
		}
		most = max(most, len(best))
		for i := range n.clauses {
			n.clauses[i] = append(n.clauses[i], best[i%len(best)]...)
		}
	}
	for i := range n.clauses {
		n.clauses[i] = distinct(n.clauses[i])
	}
	return needs{clauses: n.clauses[:most]}
}
