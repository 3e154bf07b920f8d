package proxy

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pharos-lb/pharos/proxy/policy"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// Faults returns every reason for which Apply would refuse the configuration on any node.
// It builds the same objects as Apply, except sockets, and discards them. A caller can
// thus validate a configuration before the cluster accepts it, without rules of its own.
func (c Config) Faults() []*policy.Fault { return c.faults(tls.NewStore(nil)) }

// Faults is like Config.Faults, but it does not parse the certificates again that the proxy serves.
func (p *Proxy) Faults(c Config) []*policy.Fault { return c.faults(p.certificates.Clone()) }

func (c Config) faults(held *tls.Store) []*policy.Fault {
	if err := c.Validate(); err != nil {
		return faultsOf("", err)
	}
	if _, err := held.Load(c.Certificates); err != nil {
		return faultsOf("", err) // listeners would only report the same certificates as missing
	}
	p := &Proxy{opts: Options{}.withDefaults(), certificates: held}
	var all []*policy.Fault
	note := func(err error, format string, i int) {
		if err != nil {
			all = append(all, faultsOf(fmt.Sprintf(format, i), err)...)
		}
	}
	for i, l := range c.Listeners {
		_, err := serverTLS(l, held)
		if err == nil && l.TLS != nil {
			err = l.Revoked.Validate(l.TLS.ClientCA)
		}
		note(err, "listeners[%d].tls", i)
		for _, s := range firewalls(&l) {
			if err := s.Terms.Validate(); err != nil {
				all = append(all, faultsOf(fmt.Sprintf("listeners[%d].%s", i, s.Field), err)...)
			}
		}
		if err == nil {
			_, err = newDraft(l, held)
			note(err, "listeners[%d]", i)
		}
	}
	for i, pool := range c.Pools {
		terms, err := p.newTerms(pool)
		note(err, "pools[%d].tls", i)
		if err == nil && pool.Check != nil {
			_, err = newProber(pool, held, terms, "")
			note(err, "pools[%d].check", i)
		}
		for k, own := range pool.ways() {
			if own == nil {
				continue
			}
			if _, err := p.newTerms(pool.with(own)); err != nil {
				all = append(all, faultsOf(fmt.Sprintf("pools[%d].servers[%d].connection.tls", i, k), err)...)
			}
		}
		if pool.Persistence != nil {
			_, err := sticky.New(*pool.Persistence, pool.Name, c.CookieKeys, p.nonces.fill)
			note(err, "pools[%d].persistence", i)
		}
	}
	return all
}

// faultsOf returns the faults that an error contains, with their fields below the path at.
// An error that contains no fault is converted into one.
func faultsOf(at string, err error) (all []*policy.Fault) {
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		switch e := inner.(type) {
		case interface{ Unwrap() []error }:
			for _, one := range e.Unwrap() {
				all = append(all, faultsOf(at, one)...)
			}
			return all
		case *policy.Fault:
			reason := strings.ReplaceAll(e.Reason, "\n", "; ") // newlines separate several errors in one part
			return []*policy.Fault{{Field: strings.TrimPrefix(at+"."+e.Field, "."), Reason: reason}}
		}
	}
	return []*policy.Fault{{Field: at, Reason: err.Error()}}
}
