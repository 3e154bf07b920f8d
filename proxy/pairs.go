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
	known, used := make(map[pairs.Source]*pairs.Part, len(p.pairs)), make(map[*pairs.Part]bool, len(p.pairs))
	for _, part := range p.pairs {
		known[part.Source()] = part
	}
	var next []*pairs.Part
	all := slices.Clone(config.Certificates)
	for i := range all {
		source, from := config.CertificateFiles[all[i].Name]
		if !from {
			continue
		}
		part := known[source]
		if part == nil {
			part = pairs.New(source, p.opts.Pairs, p.takePairs)
			if err := p.files.Load(part); err != nil {
				return nil, fmt.Errorf("certificate %s: %w", all[i].Name, err)
			}
			known[source] = part
		}
		if !used[part] {
			used[part], next = true, append(next, part)
		}
		for j, pair := range part.Pairs() {
			if j == 0 {
				all[i].Chain, all[i].Key = pair.Chain, pair.Key
				continue
			}
			all[i].Others = append(all[i].Others, tls.Certificate{Name: all[i].Name + "/" + pair.Name, Chain: pair.Chain, Key: pair.Key})
		}
	}
	p.nextPairs = next
	return all, nil
}

// pairsPatience limits how long new certificates wait for a running change of the configuration. That change
// reads the files itself.
const pairsPatience = time.Minute

// takePairs makes new connections use the certificates whose files have changed.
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
