package nginx

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// reverse converts proxy_redirect. By default, nginx undoes the host and the path in Location where a
// server names itself.
func (s *site) reverse(at *scope, p place, r *registry.Route) {
	w := r.Rewrite
	from, to, replaces := prefixes(p, r)
	possible := w.Host != "" && !strings.Contains(w.Host, "$") && (w.Path == "" || replaces && p.target == "")
	all := at.list("proxy_redirect")
	w.Reverse = possible && len(all) == 0
	for _, d := range all {
		switch {
		case d.Arg(1) == "off":
			s.Say(d, convert.NotNeeded, "Location stays as servers send it")
		case d.Arg(1) == "default":
			w.Reverse = w.Reverse || possible
			s.Say(d, convert.Converted, "")
		case possible && !strings.HasSuffix(d.Arg(1), "://") && !strings.HasSuffix(d.Arg(2), "://$1") && s.leadsHere(d.Arg(2)):
			w.Reverse = true
			s.Say(d, convert.Converted, "")
		case replaces && !strings.Contains(w.Host, "$") && s.ownAddress(d, from, to):
			if w.Path == "" && w.Host == "" { // reverse needs one of them
				if w.Path = from; r.PathRegex != "" {
					r.PathRegex, w.Path = regexp.QuoteMeta(from)+"(.*)", from+"$1"
				}
			}
			w.Reverse = true
			s.Say(d, convert.Converted, "servers get the client's Host; where they name it in Location, a path takes its place, which keeps the client's scheme")
		default:
			s.Say(d, convert.Lost, "servers learn from X-Forwarded-Proto and X-Forwarded-Host what clients ask for; rewrite.reverse undoes a changed path or host")
		}
	}
	s.cookies(at, r, from, to, replaces)
}

// prefixes returns the prefix of a route, and the one that servers get in its place, if nothing else of the
// path is changed.
func prefixes(p place, r *registry.Route) (from, to string, ok bool) {
	path := r.Rewrite.Path
	switch {
	case r.PathExact != "":
		return "", "", false
	case r.PathRegex == "":
		from = cmp.Or(r.Path, "/")
		return from, cmp.Or(path, from), !strings.ContainsAny(path, "$?")
	case path == "":
		return p.region.prefix, p.region.prefix, p.region.prefix != "" && !strings.Contains(p.region.prefix, "$")
	}
	return registry.ReplacedPrefix(r.PathRegex, path)
}

// cookies converts proxy_cookie_path and proxy_cookie_domain where they undo what the route has changed.
func (s *site) cookies(at *scope, r *registry.Route, from, to string, replaces bool) {
	w := r.Rewrite
	for _, d := range at.list("proxy_cookie_path") {
		switch old, now := strings.TrimRight(d.Arg(1), "/"), strings.TrimRight(d.Arg(2), "/"); {
		case d.Arg(1) == "off", d.Arg(1) == d.Arg(2):
			s.Say(d, convert.NotNeeded, "it changes nothing")
		case replaces && w.Path != "" && !strings.Contains(w.Host, "$") && old == strings.TrimRight(to, "/") && now == strings.TrimRight(from, "/"):
			w.Reverse = true
			s.Say(d, convert.Converted, "by rewrite.reverse, which changes Location in the same way")
		default:
			s.Say(d, convert.Lost, notPossible[d.Name()])
		}
	}
	for _, d := range at.list("proxy_cookie_domain") {
		switch {
		case d.Arg(1) == "off":
		case w.Reverse && strings.EqualFold(strings.TrimPrefix(d.Arg(1), "."), beforeColon(w.Host)) && s.isOwnName(d.Arg(2)):
			s.Say(d, convert.Converted, "such cookies have no domain, so they are for the client's host")
		default:
			s.Say(d, convert.Lost, notPossible[d.Name()])
		}
	}
}

// isOwnName reports whether a text is a name by which clients know the server.
func (s *site) isOwnName(name string) bool {
	return slices.Contains([]string{"$host", "$http_host", "$server_name"}, name) || slices.Contains(s.server.names, name)
}

// ownAddress reports whether a proxy_redirect has the address of the server itself replaced by that which the
// client knows: another scheme or host, and no path or that of the route, which has one prefix for another.
func (s *site) ownAddress(d *directive.Directive, asked, given string) bool {
	old, now := d.Arg(1), d.Arg(2)
	if strings.HasPrefix(old, "~") {
		var ok bool
		if old, now, ok = replacedBeginning(old, now); !ok {
			return false
		}
	}
	pathOf := func(url string) (host, path string) {
		_, rest, found := strings.Cut(url, "://")
		if !found {
			return "", strings.Trim(url, "/")
		}
		host, path, _ = strings.Cut(rest, "/")
		return host, strings.Trim(path, "/")
	}
	_, fromPath := pathOf(old)
	host, toPath := pathOf(now)
	if name := beforeColon(host); name != "" && !s.isOwnName(name) {
		return false
	}
	return fromPath == toPath || fromPath == strings.Trim(given, "/") && toPath == strings.Trim(asked, "/")
}

// leadsHere reports whether the replacement of a proxy_redirect is a path, or has a name of this server.
func (s *site) leadsHere(url string) bool {
	_, rest, found := strings.Cut(url, "://")
	host, _, _ := strings.Cut(rest, "/")
	return !found || strings.HasPrefix(host, "$") || s.isOwnName(beforeColon(host))
}

// replacedBeginning returns the two texts of a proxy_redirect whose expression only replaces one beginning by another,
// as ~^http://(.*)$ and https://$1 do.
func replacedBeginning(expression, replacement string) (old, now string, ok bool) {
	text, rest := strings.CutSuffix(strings.TrimSuffix(strings.TrimLeft(expression, "~*"), "$"), "(.*)")
	now, kept := strings.CutSuffix(replacement, "$1")
	texts := textsOf(text)
	if !rest || !kept || len(texts) != 1 || strings.Contains(text, "(") {
		return "", "", false
	}
	old, ok = strings.CutPrefix(texts[0], beginOfText)
	return old, now, ok
}
