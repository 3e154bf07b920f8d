package proxy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/policy"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// Validate checks for errors that would make Apply panic or leak a socket. It returns
// all of them together, each as a *policy.FieldError. The limits of single values are defined
// in the schema of the cluster's configuration (cluster/config). Other errors are
// found when the parts are built (see FieldErrors).
func (c Config) Validate() error {
	var f policy.FieldErrors
	pools := make(map[string]bool, len(c.Pools))
	for _, p := range c.Pools {
		pools[p.Name] = true
	}
	bound := make(map[bindKey]string)
	listeners := make(map[string]bool, len(c.Listeners))
	for _, l := range c.Listeners {
		listeners[l.Name] = l.Protocol != UDP
	}
	for i, l := range c.Listeners {
		for _, name := range l.Others.names() {
			if name != "" && !listeners[name] {
				f.Add(fmt.Sprintf("listeners[%d].others", i), "there is no listener %q for connections", name)
			}
		}
		for j, n := range l.Others.ServerNames {
			if !listeners[n.Listener] {
				f.Add(fmt.Sprintf("listeners[%d].others.server_names[%d].listener", i, j), "there is no listener %q for connections", n.Listener)
			}
		}
		for j, n := range l.Others.ALPN {
			if !listeners[n.Listener] {
				f.Add(fmt.Sprintf("listeners[%d].others.alpn[%d].listener", i, j), "there is no listener %q for connections", n.Listener)
			}
		}
		sendsTo := func(pool, field string, at ...any) {
			if !pools[pool] {
				f.Add(fmt.Sprintf("listeners[%d].", i)+fmt.Sprintf(field, at...), "there is no pool %q", pool)
			}
		}
		if l.Pool != "" {
			sendsTo(l.Pool, "pool")
		}
		for j, n := range l.ServerNames {
			sendsTo(n.Pool, "server_names[%d].pool", j)
		}
		for j, r := range l.ConnectionRoutes {
			if !r.Close {
				sendsTo(r.Pool, "connection_routes[%d].pool", j)
			}
			for k, w := range r.When {
				sendsTo(w.Pool, "connection_routes[%d].when[%d].pool", j, k)
			}
		}
		if l.FirstBytes != nil {
			for j, r := range l.FirstBytes.Rules {
				sendsTo(r.Pool, "first_bytes.rules[%d].pool", j)
			}
		}
		for j := range l.Routes {
			r := &l.Routes[j]
			for k, t := range r.Targets {
				sendsTo(t.Pool, "routes[%d].targets[%d].pool", j, k)
			}
			for k, e := range r.ErrorPools {
				sendsTo(e.Pool, "routes[%d].error_pools[%d]", j, k)
			}
			for k, w := range r.Match.When {
				if w.Pool != "" {
					sendsTo(w.Pool, "routes[%d].when[%d].pool", j, k)
				}
			}
			for k, n := range r.Needs {
				sendsTo(n.Pool, "routes[%d].needs[%d].pool", j, k)
				if n.Spare != "" {
					sendsTo(n.Spare, "routes[%d].needs[%d].spare_pool", j, k)
				}
			}
			if r.Mirror != nil {
				sendsTo(r.Mirror.Pool, "routes[%d].mirror.pool", j)
			}
		}
		if len(l.Addresses) == 0 {
			f.Add(fmt.Sprintf("listeners[%d].addresses", i), "is empty: nothing to listen on")
		}
		if l.HTTP3 && l.Protocol != HTTPS {
			f.Add(fmt.Sprintf("listeners[%d].http3", i), "needs the protocol https")
			continue
		}
		for key := range socketsOf(&l) {
			if other, taken := bound[key]; taken {
				f.Add(fmt.Sprintf("listeners[%d].addresses[%d]", i, slices.Index(l.Addresses, key.address)), "%v is used by listener %q already: give one of them another port", key.address, other)
				break // the VIP's other addresses have the same conflict
			}
			bound[key] = l.Name
		}
	}
	return f.Err()
}

// FieldErrors returns every reason for which Apply would refuse the configuration on any node.
// It builds the same objects as Apply, except sockets, and discards them. A caller can
// thus validate a configuration before the cluster accepts it, without rules of its own.
func (c Config) FieldErrors() []*policy.FieldError { return c.fieldErrors(tls.NewStore(nil)) }

// FieldErrors is like Config.FieldErrors, but it does not parse the certificates again that the proxy serves.
func (p *Proxy) FieldErrors(c Config) []*policy.FieldError {
	return c.fieldErrors(p.certificates.store.Clone())
}

func (c Config) fieldErrors(held *tls.Store) []*policy.FieldError {
	if err := c.Validate(); err != nil {
		return fieldErrorsOf("", err)
	}
	if _, err := held.Load(c.Certificates); err != nil {
		return fieldErrorsOf("", err) // listeners would only report the same certificates as missing
	}
	var all []*policy.FieldError
	note := func(err error, format string, i int) {
		if err != nil {
			all = append(all, fieldErrorsOf(fmt.Sprintf(format, i), err)...)
		}
	}
	for i, l := range c.Listeners {
		_, err := serverTLS(l, held)
		if err == nil && l.TLS != nil {
			err = l.Revoked.Validate(l.TLS.ClientCA)
		}
		note(err, "listeners[%d].tls", i)
		for _, s := range firewalls(&l) {
			if err := s.Validate(); err != nil {
				all = append(all, fieldErrorsOf(fmt.Sprintf("listeners[%d].%s", i, s.Field), err)...)
			}
		}
		if err == nil {
			_, err = newDraft(l, held)
			note(err, "listeners[%d]", i)
		}
	}
	for i, pool := range c.Pools {
		pool.Validate(held, c.CookieKeys, func(field string, err error) {
			all = append(all, fieldErrorsOf(fmt.Sprintf("pools[%d].%s", i, field), err)...)
		})
	}
	return all
}

// fieldErrorsOf returns the errors that an error contains, with their fields below the path at.
// An error that contains no error is converted into one.
func fieldErrorsOf(at string, err error) (all []*policy.FieldError) {
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		switch e := inner.(type) {
		case interface{ Unwrap() []error }:
			for _, one := range e.Unwrap() {
				all = append(all, fieldErrorsOf(at, one)...)
			}
			return all
		case *policy.FieldError:
			reason := strings.ReplaceAll(e.Reason, "\n", "; ") // newlines separate several errors in one part
			return []*policy.FieldError{{Field: strings.TrimPrefix(at+"."+e.Field, "."), Reason: reason}}
		}
	}
	return []*policy.FieldError{{Field: at, Reason: err.Error()}}
}
