package prefilter

import (
	"math"
	"strings"
)

// index finds the rules whose clauses a value satisfies, in one pass over the value.
type index struct {
	free  [maxClauses]set      // the rules that have no clause at this position
	bytes [129][maxClauses]set // the clauses that one folded byte satisfies
	// Each longer text is listed under the hash of one gram: up to four adjacent bytes of it.
	used    [1 << hashBits / 64]uint64 // the hashes that have a text; it fits into the CPU's fastest cache
	buckets [1 << bucketBits]int32     // the first entry for the upper bits of a hash; 0: none
	entries []entry
}

const hashBits, bucketBits = 17, 15

type entry struct {
	text   string
	gram   uint32
	next   int32  // in the same bucket
	end    uint16 // where in text the gram ends
	rule   uint8
	clause uint8
}

func hash(gram uint32) uint32 { return gram * 0x9e3779b1 >> (32 - hashBits) }

func newIndex(rules [][]clause) *index {
	x := &index{entries: make([]entry, 1)}
	load := map[uint32]int{}
	for rule, clauses := range rules {
		for i := len(clauses); i < maxClauses; i++ {
			x.free[i].add(rule)
		}
		for i, c := range clauses {
			for _, text := range c {
				if len(text) == 1 {
					x.bytes[text[0]][i].add(rule)
					continue
				}
				text = text[:min(len(text), math.MaxUint16)]
				gram, end := rarestGram(text, load)
				load[gram]++
				h := hash(gram)
				first := &x.buckets[h>>(hashBits-bucketBits)]
				x.entries = append(x.entries, entry{text, gram, *first, uint16(end), uint8(rule), uint8(i)})
				*first = int32(len(x.entries) - 1)
				x.used[h/64] |= 1 << (h % 64)
			}
		}
	}
	return x
}

// rarestGram chooses the gram under which a text causes the fewest comparisons. load counts the texts of each gram.
func rarestGram(text string, load map[uint32]int) (gram uint32, end int) {
	width, least := min(len(text), 4), math.Inf(1)
	var g uint32
	for i := 1; i <= len(text); i++ {
		if g = g<<8 | uint32(text[i-1]); i < width {
			continue
		}
		if cost := float64(load[g]+1) * chance(text[i-width:i]); cost < least {
			gram, end, least = g, i, cost
		}
	}
	return gram, end
}

func (x *index) has(gram uint32) bool {
	h := hash(gram)
	return x.used[h/64]&(1<<(h%64)) != 0
}

// compare adds to found the clauses of some rules that have a text with a gram which ends at a position of folded.
func (x *index) compare(gram uint32, folded []byte, end int, rules *set, found *[maxClauses]set) {
	for at := x.buckets[hash(gram)>>(hashBits-bucketBits)]; at != 0; at = x.entries[at].next {
		e := &x.entries[at]
		if e.gram != gram || !rules.has(int(e.rule)) {
			continue
		}
		from := end - int(e.end)
		if to := from + len(e.text); from >= 0 && to <= len(folded) && string(folded[from:to]) == e.text {
			found[e.clause].add(int(e.rule))
		}
	}
}

// search returns those of some rules that a value may match. folded is the value after [fold].
func (x *index) search(value string, folded []byte, rules *set) set {
	found := x.free
	var seen [len(x.bytes)]bool
	var gram uint32
	for i, c := range folded {
		if !seen[c] {
			seen[c] = true
			for j := range found {
				found[j].include(&x.bytes[c][j])
			}
		}
		gram = gram<<8 | uint32(c)
		if x.has(gram) {
			x.compare(gram, folded, i+1, rules, &found)
		}
		if three := gram & 0xffffff; x.has(three) {
			x.compare(three, folded, i+1, rules, &found)
		}
		if two := gram & 0xffff; x.has(two) {
			x.compare(two, folded, i+1, rules, &found)
		}
	}
	if seen[0x80] && (strings.Contains(value, "\u212a") || strings.Contains(value, "\u017f")) {
		return *rules // Expressions that ignore case take these for k and s.
	}
	left := *rules
	for i := range found {
		left = left.and(&found[i])
	}
	return left
}
