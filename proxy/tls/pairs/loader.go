package pairs

import (
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/proxy/reload"
)

// Loader has the pairs of one source. It is a [reload.Resource].
type Loader struct {
	reload.State
	source  Source
	copies  *Copies
	changed func() // is called after pairs were replaced, except by the first Make

	recalled bool // The pairs are those of the copy, since the source could not be read yet. Only Make uses this.

	mu       sync.Mutex
	present  []Pair
	warnings []string
}

// New returns a Loader without pairs. Pass it to [reload.Reloader.Load] to read them. changed is called when the
// pairs have changed later.
func New(s Source, copies *Copies, changed func()) *Loader {
	return &Loader{source: s, copies: copies, changed: changed}
}

// Source returns where the pairs are from.
func (p *Loader) Source() Source { return p.source }

// Pairs returns the present pairs, at least one.
func (p *Loader) Pairs() []Pair {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.present
}

// Warnings implements a method of [reload.Resource].
func (p *Loader) Warnings() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.warnings
}

// Files implements a method of [reload.Resource].
func (p *Loader) Files() []string {
	places, _ := p.source.places()
	var all []string
	if p.source.Directory != "" {
		all = append(all, p.source.Directory)
	}
	for _, one := range places {
		all = append(all, one.chain)
		if one.key != one.chain {
			all = append(all, one.key)
		}
	}
	return all
}

// Make implements a method of [reload.Resource]. A pair of a directory that is broken stays as it was. Make does not
// use the read function that it is given, since that function keeps copies in clear text.
func (p *Loader) Make(reload.Read) (entries int, err error) {
	p.mu.Lock()
	before := p.present
	p.mu.Unlock()
	last := before
	if last == nil {
		last = p.copies.recall(p.source)
	}
	next, warnings, err := p.read(last)
	if err != nil {
		if last == nil || before != nil && !p.recalled {
			return 0, err
		}
		next, warnings = last, []string{err.Error() + ": the last good version is used"}
	}
	p.recalled = err != nil
	p.SetIncomplete(len(warnings) > 0)
	differs := !slices.EqualFunc(before, next, Pair.equal)
	if differs && !p.recalled {
		p.copies.keep(p.source, next)
	}
	p.mu.Lock()
	p.present, p.warnings = next, warnings
	p.mu.Unlock()
	if before != nil && differs {
		p.changed()
	}
	return len(next), nil
}

func (p *Loader) read(before []Pair) (next []Pair, warnings []string, err error) {
	places, err := p.source.places()
	if err != nil {
		return nil, nil, err
	}
	byName := make(map[string]Pair, len(before))
	for _, pair := range before {
		byName[pair.Name] = pair
	}
	for _, one := range places {
		old, known := byName[one.name]
		pair, err := one.read()
		// Checking is the costly part, and the files are read again and again while one of them is broken.
		if err == nil && (!known || !pair.equal(old)) {
			err = one.check(pair)
		}
		if err != nil {
			if one.name == "" {
				return nil, nil, err
			}
			if !known {
				warnings = append(warnings, err.Error()+": it is left out")
				continue
			}
			warnings = append(warnings, err.Error()+": the previous version stays in use")
			pair = old
		}
		next = append(next, pair)
	}
	if len(next) == 0 {
		reasons := append([]string{p.source.Directory + " has no certificate with its key"}, warnings...)
		return nil, nil, errors.New(strings.Join(reasons, "; "))
	}
	return next, warnings, nil
}
