package manual

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/doccmd/markdown"
)

// Result is a section that a search has found.
type Result struct {
	Topic   string `json:"topic"`
	Section string `json:"section,omitempty"` // the anchor; empty for the top of the page
	Title   string `json:"title"`
	Excerpt string `json:"excerpt"`
	Command string `json:"command"` // opens the section
	score   float64
}

// Index is the text of the manual, prepared for searches.
type Index struct{ entries []entry }

type entry struct {
	Result
	passages      []markdown.Passage
	heading, body string // in normal form
}

// NewIndex reads all pages.
func NewIndex() *Index {
	var pages []Page
	for _, p := range Contents() {
		page, _ := Open(p.Topic)
		pages = append(pages, page)
	}
	return indexOf(pages)
}

func indexOf(pages []Page) *Index {
	x := new(Index)
	for _, page := range pages {
		for _, s := range markdown.Sections(page.Text) {
			if s.Title == "Contents" { // It has all the words, and no answers.
				continue
			}
			e := entry{Result: Result{Topic: page.Topic, Title: page.Title}, passages: s.Passages, heading: normal(s.Title)}
			if s.Level > 1 {
				e.Section, e.Title = s.Anchor, page.Title+": "+s.Title
			}
			e.Command = Command(e.Topic, e.Section)
			var body strings.Builder
			for _, p := range s.Passages {
				body.WriteString(normal(p.Text))
			}
			e.body = e.heading + body.String()
			x.entries = append(x.entries, e)
		}
	}
	return x
}

// Search returns the sections that have all words of the query, the best first. If there are none, the words may also
// be the beginnings of longer ones.
func (x *Index) Search(query string) []Result {
	terms := termsOf(query)
	if results := x.rank(terms, query); len(results) > 0 {
		return results
	}
	for _, t := range terms {
		t[0] = strings.TrimSuffix(t[0], " ")
	}
	return x.rank(terms, query)
}

// rank scores by BM25, with bonuses for what marks a section as the answer: the words are in its heading, they stand
// in a row, or a row of its table defines them.
func (x *Index) rank(terms []term, query string) []Result {
	if len(terms) == 0 {
		return nil
	}
	const k1, b, usualLength = 1.2, 0.5, 1200 // the length is in bytes
	rarity := make([]float64, len(terms))
	for i, t := range terms {
		having := 0
		for _, e := range x.entries {
			if t.count(e.body) > 0 {
				having++
			}
		}
		rarity[i] = math.Log(1 + float64(len(x.entries))/float64(max(having, 1)))
	}
	phrase := normal(query)
	var results []Result
	for _, e := range x.entries {
		if slices.ContainsFunc(terms, func(t term) bool { return t.count(e.body) == 0 }) {
			continue
		}
		r := e.Result
		for i, t := range terms {
			n := t.count(e.body)
			r.score += rarity[i] * (n*(k1+1)/(n+k1*(1-b+b*float64(len(e.body))/usualLength)) + 3*min(t.count(e.heading), 1))
		}
		if len(terms) > 1 && strings.Contains(e.body, phrase) {
			r.score *= 1.5
		}
		best, defines := e.bestPassage(terms, query)
		if defines {
			r.score *= 2
		}
		r.score *= weight(e.Topic)
		r.Excerpt = excerpt(best, terms, defines)
		results = append(results, r)
	}
	slices.SortStableFunc(results, func(a, b Result) int { return cmp.Compare(b.score, a.score) })
	return results
}

// weight puts the guides before the pages that mention nearly everything, and before those for developers.
func weight(topic string) float64 {
	switch {
	case topic == "architecture" || topic == "contributing":
		return 0.4
	case topic == referenceTopic || strings.HasPrefix(topic, "migration"):
		return 0.6
	}
	return 1
}

// bestPassage returns the table row that defines the query, or else the passage with most of its terms.
func (e entry) bestPassage(terms []term, query string) (text string, defines bool) {
	most := -1.0
	for _, p := range e.passages {
		if strings.EqualFold(p.Term, query) {
			return p.Text, true
		}
		score, words := 0.0, normal(p.Text)
		for _, t := range terms {
			if !p.Code || t.count(e.heading) == 0 {
				score += min(t.count(words), 1)
			}
		}
		if p.Code { // A line of code says little alone, so it is quoted only if nothing else shows the match.
			score = score/4 - 0.01
		}
		if score > most {
			text, most = p.Text, score
		}
	}
	return text, false
}

// excerpt shortens a passage to the words around the first match. A definition stays whole, since it is the answer.
func excerpt(text string, terms []term, whole bool) string {
	const before, length = 8, 32 // words
	words := strings.Fields(text)
	if whole || len(words) <= length {
		return text
	}
	start := 0
	for i := range words {
		pair := normal(strings.Join(words[i:min(i+2, len(words))], " "))
		if slices.ContainsFunc(terms, func(t term) bool { return t.count(pair) > 0 }) {
			start = max(0, min(i-before, len(words)-length))
			break
		}
	}
	text = strings.Join(words[start:start+length], " ")
	if start > 0 {
		text = "... " + text
	}
	if start+length < len(words) {
		text += " ..."
	}
	return text
}

// Suggest returns queries that have results, for one that has none: a corrected spelling, or its single words.
func (x *Index) Suggest(query string) []string {
	uses := map[string]int{}
	note := func(text string) {
		for _, word := range split(text) {
			uses[word]++
		}
	}
	for _, e := range x.entries {
		note(e.Title)
		for _, p := range e.passages {
			note(p.Text)
		}
	}
	note(strings.Join(slices.Concat(synonyms()...), " "))
	// Of words that are equally near, Nearest takes the first, which is to be the most common.
	known := slices.SortedFunc(maps.Keys(uses), func(a, b string) int { return cmp.Or(uses[b]-uses[a], cmp.Compare(a, b)) })
	corrected := strings.ToLower(query)
	for _, word := range split(query) {
		if near := diag.Nearest(word, known); uses[word] == 0 && near != "" {
			corrected = strings.Replace(corrected, word, near, 1)
		}
	}
	if len(x.Search(corrected)) > 0 {
		return []string{corrected}
	}
	var words []string
	for _, word := range split(query) {
		if len(word) > 3 && uses[word] > 0 && !slices.Contains(words, word) {
			words = append(words, word)
		}
	}
	slices.SortStableFunc(words, func(a, b string) int { return uses[a] - uses[b] })
	return words[:min(len(words), 3)]
}
