package haproxy

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// searched has the lines of a section together with those of its defaults, and the results of searches in them.
type searched struct {
	directive.Directive
	last map[string]*directive.Directive
	own  directive.Directive
}

func (s *section) searched() *searched {
	if s.all == nil {
		s.all = &searched{last: map[string]*directive.Directive{}}
		if s.defaults != nil {
			s.all.Block = slices.Clip(s.defaults.lines())
		}
		s.all.Block, s.all.own.Block = append(s.all.Block, s.own...), s.own
	}
	return s.all
}

// forgetSearches must follow each pass that changes lines.
func (c *converter) forgetSearches() {
	for _, s := range c.sections {
		s.all = nil
	}
}

// lines returns the directives of a section: first those of its defaults, then its own.
func (s *section) lines() []*directive.Directive { return s.searched().Block }

// named returns those of the lines that have one of these names. The caller must not change the result.
func (s *section) named(names ...string) []*directive.Directive { return s.searched().All(names...) }

// ownNamed is like named, without the lines of the defaults.
func (s *section) ownNamed(names ...string) []*directive.Directive {
	return s.searched().own.All(names...)
}

// last returns the last directive that begins with these words, or nil.
func (s *section) last(words ...string) *directive.Directive {
	search := func() *directive.Directive {
		for _, d := range slices.Backward(s.lines()) {
			if begins(d, words...) {
				return d
			}
			if d.Words[0] == "no" && slices.Equal(d.Args()[:min(len(words), len(d.Args()))], words) {
				return nil
			}
		}
		return nil
	}
	if len(s.lines()) < directive.LongBlock {
		return search()
	}
	return directive.Once(s.all.last, strings.Join(words, "\n"), search)
}

func begins(d *directive.Directive, words ...string) bool {
	return len(d.Words) >= len(words) && slices.Equal(d.Words[:len(words)], words)
}
