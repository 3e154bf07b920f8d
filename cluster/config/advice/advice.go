// Package advice finds what is valid in a configuration, but probably a mistake.
package advice

import (
	"fmt"
	"iter"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// For lists what is valid in a configuration, but probably a mistake.
func For(c config.Config) []string { return ForChange(config.Config{}, c, nil) }

// ForChange is like For, in a cluster that has the configuration present and these members.
func ForChange(present, c config.Config, members []string) []string {
	all := unannounced(present, c, members)
	all = append(all, ineffectiveZones(c, members)...)
	var strangers []string
	for _, n := range c.Nodes {
		if len(members) > 0 && !slices.Contains(members, n.Name) {
			strangers = append(strangers, n.Name)
		}
	}
	if len(strangers) > 0 {
		all = append(all, fmt.Sprintf("the settings for %s have no effect, because the members of the cluster are %s: correct the names in nodes, or join those nodes", some(strangers), some(members)))
	}
	all = append(all, unnamedSessions(c)...)
	for path := range PlainKeys(c) {
		all = append(all, path+" "+plainKeysProblem)
	}
	for _, e := range c.DamagedPEM(config.Config{}) { // It is a stored text, since a new one is refused.
		all = append(all, e.Path+" "+e.Message)
	}
	for i := range c.Pools {
		p := &c.Pools[i]
		if h := p.HealthCheck; p.Balance == config.BalanceActivePassive && h != nil && h.Postgres != nil && h.Postgres.Role == "" && h.Postgres.Password == "" {
			all = append(all, fmt.Sprintf("pool %s can fail over to a standby if PostgreSQL asks its check for a password: set role and password in health_check.postgres", p.Name))
		}
	}
	var users map[string][]*servedHosts
	for _, cert := range c.Certificates {
		if cert.ACME == nil {
			continue
		}
		if users == nil {
			users = hostsByCertificate(c)
		}
		if len(users[cert.Name]) == 0 {
			all = append(all, fmt.Sprintf("no listener has certificate %s: add it to tls.certificates of one", cert.Name))
			continue
		}
		for _, domain := range cert.ACME.Domains {
			if !slices.ContainsFunc(users[cert.Name], func(s *servedHosts) bool { return s.has(domain) }) {
				all = append(all, fmt.Sprintf("certificate %s is for %s, but no listener that uses it serves that host: add a route, or remove the domain", cert.Name, domain))
			}
		}
	}
	return all
}

// servedHosts has the hosts for which a listener may take requests.
type servedHosts struct {
	all   bool
	names map[string]bool // Some may be wildcards.
}

// hostsByCertificate returns the hosts of each listener that uses a certificate.
func hostsByCertificate(c config.Config) map[string][]*servedHosts {
	users := map[string][]*servedHosts{}
	for _, l := range c.Listeners {
		if l.TLS == nil {
			continue
		}
		s := &servedHosts{all: l.Pool != "", names: map[string]bool{}}
		for i := range l.Routes {
			r := &l.Routes[i]
			s.all = s.all || len(r.Hosts) == 0 || r.HostRegex != ""
			for _, host := range r.Hosts {
				s.names[host] = true
			}
		}
		for _, name := range l.TLS.Certificates {
			users[name] = append(users[name], s)
		}
	}
	return users
}

// has reports whether the listener may take requests for a domain, which may be a wildcard.
func (s *servedHosts) has(domain string) bool {
	if s.all || s.names[domain] {
		return true
	}
	for i := range len(domain) {
		if domain[i] == '.' && s.names["*"+domain[i:]] {
			return true
		}
	}
	if suffix, wild := strings.CutPrefix(domain, "*"); wild {
		for name := range s.names {
			if strings.HasSuffix(name, suffix) {
				return true
			}
		}
	}
	return false
}

// Whoever can answer in place of an issuer can make tokens for any user, so keys by plain HTTP need allow_http. Earlier
// releases did not ask for it, and their nodes cannot read it. So this is no rule of a valid configuration, but one
// for changes: it spares the addresses that a cluster has already.

// PlainKeys yields the path and the value of each address of token keys that needs allow_http and lacks it.
func PlainKeys(c config.Config) iter.Seq2[string, string] {
	return func(yield func(path, address string) bool) {
		for i := range c.Listeners {
			l := &c.Listeners[i]
			if hasPlainKeys(l.Auth) && !yield(fmt.Sprintf("listeners[%d].auth.jwt.keys", i), l.Auth.JWT.Keys) {
				return
			}
			for k := range l.Routes {
				if a := l.Routes[k].Auth; hasPlainKeys(a) && !yield(fmt.Sprintf("listeners[%d].routes[%d].auth.jwt.keys", i, k), a.JWT.Keys) {
					return
				}
			}
		}
	}
}

// PlainKeyErrors refuses the addresses of PlainKeys, except those for which stored returns true.
func PlainKeyErrors(c config.Config, stored func(address string) bool) (errs diag.FieldErrors) {
	for path, address := range PlainKeys(c) {
		if len(errs) < diag.MaxErrors && !stored(address) {
			errs = append(errs, diag.FieldError{Path: path, Message: plainKeysProblem})
		}
	}
	return errs
}

const plainKeysProblem = "is plain HTTP, so anybody on the path to the issuer could forge tokens: use https://, or set allow_http: true if you trust that network"

func hasPlainKeys(a *config.Auth) bool {
	if a == nil || a.JWT == nil || a.JWT.Keys == "" || a.JWT.AllowHTTP {
		return false
	}
	u, err := url.Parse(a.JWT.Keys)
	if err != nil || u.Scheme != "http" { // Parse converts the scheme to lower case.
		return false
	}
	host, _ := netip.ParseAddr(u.Hostname())
	return !host.Unmap().IsLoopback() && !strings.EqualFold(u.Hostname(), "localhost")
}
