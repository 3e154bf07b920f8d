package incremental

import (
	"sync"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Parser reads one version of a document after the other. It returns the same as ParseWith. But it decodes and checks
// only the objects that have changed since the last valid document. If there are many, or if the settings have changed,
// it still skips the slow checks of the others: the cryptography of certificates, and the refusals.
// The zero Parser is ready for use, by any number of goroutines.
type Parser struct {
	mu      sync.Mutex
	state   config.Config // See Share.
	last    *valid        // that of the last valid document
	outline outline       // that document's, with the objects in the same order as last has them
	aliased bool          // That document had aliases, so it may be many times shorter than what Marshal writes.
}

// Parse does the same as ParseWith. The Config shares its unchanged objects with the last one.
// The refusals may get only a part of the configuration: see revision.affected.
func (p *Parser) Parse(open credential.Opener, file string, doc []byte, refusals ...config.Refusals) (config.Config, error) {
	p.mu.Lock()
	last, state, was := p.last, p.state, p.outline
	p.mu.Unlock()
	d := config.ReadDocument(file, doc)
	is := outlineOf(d.Root)
	var next valid
	ok := false
	if last != nil && d.Root.Kind == yamldoc.Mapping {
		if r := (rereading{revision: revision{config: last.config}, root: d.Root, was: was, is: is}); r.decode() {
			r.config = r.config.Sharing(last.config).Sharing(state)
			next, ok = r.check(*last, open, refusals)
		}
	}
	if !ok {
		var err error
		if next, err = checkWhole(d, last, state, open, refusals); err != nil {
			return config.Config{}, err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last, p.outline, p.aliased = &next, is, d.Root.Aliased
	return next.config, nil
}

// checkWhole decodes and checks all of a document, so that its errors have the right paths. last may be nil.
func checkWhole(d *config.Document, last *valid, state config.Config, open credential.Opener, refusals []config.Refusals) (valid, error) {
	var before config.Config
	if last != nil {
		before = last.config
	}
	d.Decode()
	d.Config = d.Config.Sharing(before).Sharing(state)
	c := config.NewChecker(d.Config, open)
	c.Trust(before.Certificates)
	if err := d.Check(c); err != nil {
		return valid{}, err
	}
	// If the changed objects are refused, the whole configuration gives the right paths.
	if r, few := revise(before, d.Config); last == nil || !few || r.isRefused(before, open, refusals) {
		if err := d.Ask(open, refusals); err != nil {
			return valid{}, err
		}
	}
	return valid{d.Config, c.Regexps.States}, nil
}

// Share makes the Parser use the objects of c in place of its own equal ones. A follower reads its state from
// the log, so it would otherwise have everything twice, and a diff would have to compare every field.
func (p *Parser) Share(c config.Config) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state = c; p.last != nil {
		p.last = &valid{p.last.config.Sharing(c), p.last.states}
	}
}
