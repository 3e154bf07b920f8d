package nodeaddr

import (
	"cmp"
	"net/netip"
	"net/url"
	"strconv"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/grant"
)

// Part returns the values in an owner's part that the rule refuses.
func (r Rule) Part(owner string, part config.Config) (errs diag.FieldErrors) {
	var w grant.Walker
	refusal := r.values()
	w.Visit = func(k *grant.Key, text string) {
		if err := refusal(owner, k, text); err != nil {
			errs.Add(diag.FieldError{Path: w.Path(), Message: err.Error()})
		}
	}
	for i := range part.Certificates {
		w.Object("certificates", i, &part.Certificates[i])
	}
	for i := range part.Listeners {
		l := &part.Listeners[i]
		w.Object("listeners", i, l)
		for k := range l.Routes {
			w.Object(diag.Element("listeners", i)+".routes", k, &l.Routes[k])
		}
	}
	for i := range part.Pools {
		w.Object("pools", i, &part.Pools[i])
	}
	return errs
}

// Error says that the login or the resolver of an owner is on a node. Unlike a server, neither can be left out.
type Error struct {
	Owner string
	error
}

// Helpers returns an *Error if the rule refuses the address of a login or a resolver of any owner.
func (r Rule) Helpers() (first error) {
	if r.set == nil || len(r.cfg.Owners) == 0 {
		return nil
	}
	refusal := r.values()
	eachHelper(r.cfg, func(owner string, k *grant.Key, text string) {
		if owner == config.Platform || first != nil {
			return
		}
		if err := refusal(owner, k, text); err != nil {
			first = &Error{owner, err}
		}
	})
	return first
}

// eachHelper visits the addresses of all logins and resolvers.
func eachHelper(c config.Config, visit func(owner string, k *grant.Key, text string)) {
	walk := func(owner string, object any) {
		w := grant.Walker{Visit: func(k *grant.Key, text string) { visit(owner, k, text) }}
		w.Object("", 0, object)
	}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if l.Auth != nil {
			walk(l.Owner, l.Auth)
		}
		for k := range l.Routes {
			if route := &l.Routes[k]; route.Auth != nil {
				walk(route.Owner, route.Auth)
			}
		}
	}
	for i := range c.Pools {
		if p := &c.Pools[i]; p.Resolvers != nil {
			walk(p.Owner, p.Resolvers)
		}
	}
}

// values returns a function that applies the rule to the value of a key. An owner may use the platform's own logins and
// resolvers, wherever they are.
func (r Rule) values() func(owner string, k *grant.Key, text string) error {
	platform := sync.OnceValue(func() map[[2]string]bool {
		all := map[[2]string]bool{}
		eachHelper(r.cfg, func(owner string, k *grant.Key, text string) {
			if owner == config.Platform {
				all[[2]string{k.Name, text}] = true
			}
		})
		return all
	})
	return func(owner string, k *grant.Key, text string) error {
		var at netip.AddrPort
		switch k.Rule {
		case grant.Address, grant.Server:
			at = Target(text, 0)
		case grant.Resolver:
			at = Target(text, DNSPort)
		case grant.URL:
			at = urlTarget(text)
		}
		if err := r.Owner(owner, at); err != nil && !platform()[[2]string{k.Name, text}] {
			return err
		}
		return nil
	}
}

// DNSPort is the port of a name server that has none.
const DNSPort = 53

// Target returns the address in a text, with a default port. It is not valid if the text has a host name.
func Target(text string, port uint16) netip.AddrPort {
	if at, err := netip.ParseAddrPort(text); err == nil {
		return at
	}
	a, _ := netip.ParseAddr(text)
	return netip.AddrPortFrom(a, port)
}

func urlTarget(text string) netip.AddrPort {
	u, err := url.Parse(text)
	if err != nil {
		return netip.AddrPort{}
	}
	port, _ := strconv.ParseUint(cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]), 10, 16)
	return Target(u.Hostname(), uint16(port))
}
