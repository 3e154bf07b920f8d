package haproxy

import (
	"regexp"
	"slices"
	"strings"
)

// This file is about rules that follow one which has replaced the path. They see the new path, and routes the one that the
// client has sent. Where a rule swaps one prefix for another, each can be told from the other.

// swap replaces the beginning of those paths that have it.
type swap struct{ from, to string }

// maxSwaps bounds the rewritings of a route, since each rule can double their number.
const maxSwaps = 32

// swap returns what a rewriting does. ok is false if that is anything else.
func (w *rewriting) swap() (s swap, ok bool) {
	regex, anchored := strings.CutPrefix(w.regex, "^")
	from, rest := literalOf(regex)
	to, keeps := strings.CutSuffix(w.with, `\1`)
	ok = w.part && rest == "" && !keeps || !w.part && keeps && (rest == "(.*)" || rest == "(.*)$")
	return swap{from, to}, ok && anchored && !w.fold && w.query == "" && (from == "" || from[0] == '/') && !strings.ContainsAny(from+to, `\$%?`)
}

// followedBy returns what does the work of some rewritings, of which the first that matches applies, and then that of
// another one. ok is false unless all are swaps.
func followedBy(before []*rewriting, next *rewriting) (all []*rewriting, ok bool) {
	second, ok := next.swap()
	if !ok {
		return nil, false
	}
	both := func(from, to string) *rewriting {
		return &rewriting{line: next.line, regex: "^" + regexp.QuoteMeta(from) + "(.*)", with: to + `\1`}
	}
	for _, w := range before {
		first, ok := w.swap()
		switch {
		case !ok:
			return nil, false
		case strings.HasPrefix(first.to, second.from):
			all = append(all, both(first.from, second.to+first.to[len(second.from):]))
		case strings.HasPrefix(second.from, first.to):
			all = append(all, both(first.from+second.from[len(first.to):], second.to), w)
		default:
			all = append(all, w)
		}
	}
	return append(all, next), true
}

// asSent returns the condition of a rule as one on the path that the client has sent. ok is false if there is none.
func (b *builder) asSent(when *formula) (sent *formula, ok bool) {
	sent = when
	for _, r := range slices.Backward(b.changes) {
		if r.does.replaces == nil || !mentions(sent, path) {
			continue
		}
		s, ok := r.does.replaces.swap()
		if ok {
			sent, ok = s.before(sent)
		}
		if !ok || sent.size() > maxParts {
			return when, false
		}
	}
	return sent, true
}

// before returns the condition that a path meets before the swap, if it meets another one afterwards.
func (s swap) before(f *formula) (*formula, bool) {
	if f.op == is && f.atom.on == path && !f.atom.early {
		return s.beforeTexts(f.atom.texts)
	}
	parts := make([]*formula, len(f.parts))
	for i, p := range f.parts {
		var ok bool
		if parts[i], ok = s.before(p); !ok {
			return nil, false
		}
	}
	switch f.op {
	case not:
		return negate(parts[0]), true
	case and, or:
		return join(f.op, parts...), true
	}
	return f, true
}

func (s swap) beforeTexts(texts []text) (*formula, bool) {
	meets := func(t text) *formula {
		if t.text == "" {
			return &formula{op: map[how]op{begin: always, equal: never}[t.how]}
		}
		return newAtom(atom{on: path, texts: []text{t}})
	}
	swapped := meets(text{how: begin, text: s.from})
	var any []*formula
	for _, t := range texts {
		switch {
		case t.how > begin || t.fold:
			return nil, false
		case t.how == begin && strings.HasPrefix(s.to, t.text):
			any = append(any, swapped)
		case strings.HasPrefix(t.text, s.to):
			any = append(any, meets(text{how: t.how, text: s.from + t.text[len(s.to):]}))
		}
		if isApart(t.how, t.text, begin, s.from) {
			any = append(any, meets(t))
		} else if !strings.HasPrefix(t.text, s.from) {
			any = append(any, join(and, meets(t), negate(swapped)))
		}
	}
	return join(or, any...), true
}
