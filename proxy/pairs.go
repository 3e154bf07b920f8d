package proxy

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/tls"
	"github.com/pharos-lb/pharos/proxy/tls/pairs"
)

// readPairs returns the certificates of config, with those that are in files of the node. The caller has the turn.
func (p *Proxy) readPairs(config Config) ([]tls.Certificate, error) {
	if len(config.CertificateFiles) == 0 {
		p.nextPairs = nil
		return config.Certificates, nil
	}
	var used []*pairs.Part
	all := slices.Clone(config.Certificates)
	for i := range all {
		source, from := config.CertificateFiles[all[i].Name]
		if !from {
			continue
		}
		part, err := p.pairsOf(source, used)
		if err != nil {
			return nil, fmt.Errorf("certificate %s: %w", all[i].Name, err)
		}
		if !slices.Contains(used, part) {
			used = append(used, part)
		}
		for j, pair := range part.Pairs() {
			if j == 0 {
				all[i].Chain, all[i].Key = pair.Chain, pair.Key
				continue
			}
			all[i].Others = append(all[i].Others, tls.Certificate{Name: all[i].Name + "/" + pair.Name, Chain: pair.Chain, Key: pair.Key})
		}
	}
	p.nextPairs = used
	return all, nil
}

// pairsOf returns the part that follows a source, and makes one if there is none.
func (p *Proxy) pairsOf(source pairs.Source, used []*pairs.Part) (*pairs.Part, error) {
	for _, part := range slices.Concat(used, p.pairs) {
		if part.Source() == source {
			return part, nil
		}
	}
	part := pairs.New(source, p.opts.Pairs, p.takePairs)
	return part, p.files.Load(part)
}

// pairsPatience bounds the wait of new certificates for a change of the configuration that is under way. That
// change reads them itself.
const pairsPatience = time.Minute

// takePairs has new connections get certificates whose files have changed.
func (p *Proxy) takePairs() {
	ctx, cancel := context.WithTimeout(context.Background(), pairsPatience)
	defer cancel()
	if p.take(ctx) != nil {
		return
	}
	defer func() { <-p.turn }()
	warnings, err := p.loadCertificates(p.state.config)
	if err != nil {
		p.log.Error("new certificates from files cannot be used", "error", err)
		return
	}
	p.mu.Lock()
	p.state.warnings = warnings
	p.mu.Unlock()
	p.changed()
}
