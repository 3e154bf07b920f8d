// Package prefilter finds the rules that cannot match a request, so that coraza can skip them.
//
// Coraza takes one rule at a time, and collects, transforms and tests all values for it. The filter takes one value at
// a time: it transforms the value only where that can change it, searches it once for the literals that the rules
// require, and runs only the operators that remain. It decides nothing else. A rule that may match any value runs in
// coraza as it would without the filter, with its exclusions, chain and actions.
package prefilter

import (
	"regexp/syntax"
	"slices"
	"strings"
	"sync"

	"github.com/corazawaf/coraza/v3/collection"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types"
	"github.com/corazawaf/coraza/v3/types/variables"
)

// Rule describes a rule, or the first link of a chain.
type Rule struct {
	ID              int
	Level           int // the lowest paranoia level at which it runs
	Variables       []Variable
	Transformations []string
	MultiMatch      bool

	// A transformed value can match only if it passes each of the following that is set.
	Expression string   // It has the literals that this regex requires.
	Phrases    []string // It has one of these, in any case of ASCII letters. None may be empty.
	MayMatch   func(value string) bool
}

// Variable is a part of the request. It must not change between [Filter.Idle] and the rule.
type Variable struct {
	Collection variables.RuleVariable
	Key        string // in lower case; empty: the whole collection
}

// source is a variable and the rules that look at it.
type source struct {
	Variable
	rules set
}

// Filter examines requests for a list of rules. Several goroutines may use it at the same time.
type Filter struct {
	rules    []Rule
	sources  []source
	index    *index
	untested set // the rules without MayMatch
	*transformer
	passes sync.Pool
}

// New returns the filter for some rules.
func New(rules []Rule) (*Filter, error) {
	f := &Filter{rules: slices.Clone(rules[:min(len(rules), maxRules)])}
	var pipelines []pipeline
	clauses := make([][]clause, len(f.rules))
	for i := range f.rules {
		r := &f.rules[i]
		for _, v := range r.Variables {
			at := slices.IndexFunc(f.sources, func(s source) bool { return s.Variable == v })
			if at < 0 {
				at, f.sources = len(f.sources), append(f.sources, source{Variable: v})
			}
			f.sources[at].rules.add(i)
		}
		if len(r.Transformations) > 0 {
			p := newPipeline(r.Transformations, r.MultiMatch)
			at := slices.IndexFunc(pipelines, func(o pipeline) bool { return o.actions == p.actions })
			if at < 0 {
				at, pipelines = len(pipelines), append(pipelines, p)
			}
			pipelines[at].rules.add(i)
		}
		var err error
		if clauses[i], err = r.clauses(); err != nil {
			return nil, err
		}
		if r.MayMatch == nil {
			f.untested.add(i)
		}
		r.Phrases = nil // The index has them now.
	}
	f.index = newIndex(clauses)
	f.passes.New = func() any {
		return &pass{Filter: f, input: make([][]string, len(pipelines)), owners: make([][]int, len(pipelines))}
	}
	var err error
	f.transformer, err = newTransformer(pipelines)
	return f, err
}

func (r *Rule) clauses() ([]clause, error) {
	if r.Phrases != nil {
		c := make(clause, len(r.Phrases))
		for i, phrase := range r.Phrases {
			c[i] = string(appendFolded(nil, phrase))
		}
		return []clause{c}, nil
	}
	tree, err := syntax.Parse(r.Expression, syntax.Perl)
	if err != nil {
		return nil, err
	}
	return needsOf(tree).best(), nil
}

// Idle reports the rules up to a paranoia level that match no value of a request. It calls late before it examines
// a value of n bytes, and reports nothing once that has returned true.
func (f *Filter) Idle(tx plugintypes.TransactionState, level int, late func(n int) bool, report func(id int)) {
	p := f.passes.Get().(*pass)
	p.late = late
	for i := range f.rules {
		if f.rules[i].Level <= level {
			p.idle.add(i)
		}
	}
	for i := range f.sources {
		p.collect(tx, &f.sources[i])
	}
	if !p.idle.empty() {
		f.run(p.input, p.transformed)
	}
	for i := range p.values {
		p.examine(p.values[i].text, &p.values[i].rules)
	}
	for i := range p.idle.all() {
		report(f.rules[i].ID)
	}
	p.reset()
	f.passes.Put(p)
}

// pass is the state of a filter for one request.
type pass struct {
	*Filter
	late   func(n int) bool
	idle   set // the rules that have matched nothing so far
	values []value
	input  [][]string // for each pipeline, the values that it may change
	owners [][]int    // their positions in values
	// The next result of the pipeline current is for its input at the position next.
	current, next int
	folded        []byte
}

// value is a value of the request.
type value struct {
	text   string
	source *source
	rules  set // those that see it unchanged
}

// reset drops the references to the request.
func (p *pass) reset() {
	clear(p.values)
	for i := range p.input {
		clear(p.input[i])
		p.input[i], p.owners[i] = p.input[i][:0], p.owners[i][:0]
	}
	p.late, p.idle, p.values, p.current, p.next = nil, set{}, p.values[:0], 0, 0
}

func (s *source) find(tx plugintypes.TransactionState) []types.MatchData {
	all := tx.Collection(s.Collection)
	if s.Key == "" {
		return all.FindAll()
	}
	return all.(collection.Keyed).FindString(s.Key)
}

// collect notes the values of a source, and gives each to the pipelines that may change it.
func (p *pass) collect(tx plugintypes.TransactionState, s *source) {
	rules := s.rules.and(&p.idle)
	if rules.empty() {
		return
	}
	found := s.find(tx)
	if len(found) == 0 {
		return
	}
	var room [64]int
	used := room[:0]
	for i := range p.pipelines {
		if common := p.pipelines[i].rules.and(&rules); !common.empty() {
			used = append(used, i)
		}
	}
	for i, one := range found {
		// Rules also see the lines of a repeated header joined, in a collection that coraza does not export.
		if s.Collection == variables.RequestHeaders && i > 0 && strings.EqualFold(one.Key(), found[i-1].Key()) {
			p.idle.exclude(&s.rules)
			return
		}
		v := value{one.Value(), s, rules}
		bytes := bytesOf(v.text)
		bytes[2] |= anyValue
		for _, j := range used {
			if line := &p.pipelines[j]; line.triggers.meets(&bytes) {
				p.input[j], p.owners[j] = append(p.input[j], v.text), append(p.owners[j], len(p.values))
				if !line.multiMatch {
					v.rules.exclude(&line.rules)
				}
			}
		}
		p.values = append(p.values, v)
	}
}

// transformed is the [receiver] of a pass.
func (p *pass) transformed(pipeline int, text string) bool {
	if pipeline != p.current {
		p.current, p.next = pipeline, 0
	}
	line, owners := &p.pipelines[pipeline], p.owners[pipeline]
	switch {
	case p.late(len(text)):
		p.idle = set{}
	case !line.multiMatch:
		v := &p.values[owners[p.next]]
		p.next++
		if rules := line.rules.and(&v.source.rules); text == v.text {
			v.rules.include(&rules)
		} else {
			p.examine(text, &rules)
		}
	default:
		// Each input comes first, and then any number of results. A result may equal the next input, so its source is not certain.
		rules := line.rules
		if p.next < len(owners) && text == p.values[owners[p.next]].text {
			rules.exclude(&p.values[owners[p.next]].rules) // These examine it later.
			p.next++
		}
		p.examine(text, &rules)
	}
	return !p.idle.empty()
}

// examine takes those of some rules out of idle that may match a text.
func (p *pass) examine(text string, rules *set) {
	open := rules.and(&p.idle)
	if open.empty() {
		return
	}
	if p.late(len(text)) {
		p.idle = set{}
		return
	}
	if untested := open.and(&p.untested); open.count() > few || !untested.empty() {
		p.folded = appendFolded(p.folded[:0], text)
		open = p.index.search(text, p.folded, &open)
	}
	for i := range open.all() {
		if len(text) > long && p.late(len(text)) {
			p.idle = set{}
			return
		}
		if test := p.rules[i].MayMatch; test == nil || test(text) {
			p.idle.remove(i)
		}
	}
}

// long is the length from which each operator counts as work of its own.
const long = 256

// few is how many operators together take no longer than a search in the index.
const few = 3
