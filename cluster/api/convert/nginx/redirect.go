package nginx

import (
	"reflect"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// same is $request_uri: the path and the query as they came.
const same = "${path}?${query}"

// redirect makes the route of a return or a rewrite that leads to another address.
func (s *site) redirect(at *scope, p place, d *directive.Directive, status int, target string, rewritten bool) {
	text, ok := p.vars.text(target)
	if !ok {
		s.Say(d, convert.Lost, text+" has no counterpart in a redirect; until then, these requests get 404")
		s.answer(at, p, 404)
		return
	}
	to := &registry.Redirect{Status: status}
	rest := text
	for _, scheme := range []string{"https", "http"} {
		after, found := strings.CutPrefix(text, scheme+"://")
		if !found {
			continue
		}
		end := len(after)
		for _, mark := range append([]string{"/", "?", "${path}"}, p.region.pathGroups()...) {
			if i := strings.Index(after, mark); i >= 0 {
				end = min(end, i)
			}
		}
		if end == 0 {
			s.Say(d, convert.Converted, "for other hosts, it leads nowhere: they get 404")
			s.answer(at, p, 404)
			return
		}
		to.Scheme, rest = scheme, after[end:]
		s.redirectHost(to, after[:end], d)
		if rest == "" {
			rest = "/"
		}
	}
	switch {
	case rest == same || rest == "/"+same || rewritten && (rest == "${path}" || rest == "/${path}"):
	default:
		if !strings.HasPrefix(rest, "/") && !strings.HasPrefix(rest, "$") {
			rest = "/" + rest
		}
		to.Path = withQuery(rest, rewritten)
	}
	if to.Scheme == "" && to.Path == "" {
		s.Say(d, convert.Lost, "it leads to where it came from")
		s.answer(at, p, 404)
		return
	}
	r := p.route()
	r.Redirect = to
	s.responseHeaders(at, p, status, func(name, value string) {
		if !strings.EqualFold(name, "Location") && !strings.EqualFold(name, "Content-Type") {
			set(&to.Headers, name, value)
		}
	})
	s.add(p, r)
}

// withQuery returns the path of a redirect or a rewrite as Pharos has it. A rewrite adds the query of the
// request unless its text ends in a question mark, and a return has none but its own.
func withQuery(path string, rewritten bool) string {
	begin, end, found := strings.Cut(path, "?")
	switch {
	case rewritten && !found:
		return path // the query stays
	case rewritten && strings.HasSuffix(end, "?"):
		return strings.TrimSuffix(path, "?")
	case rewritten && end != "" && !strings.Contains(end, "${query}"):
		return path + "&${query}"
	case !found:
		return begin + "?"
	}
	return path
}

// redirectHost sets the host of a redirect, unless it is the request's.
func (s *site) redirectHost(to *registry.Redirect, host string, d *directive.Directive) {
	name, port, hasPort := strings.Cut(host, ":")
	if i := strings.LastIndex(host, "}:"); i >= 0 {
		name, port, hasPort = host[:i+1], host[i+2:], true
	} else if strings.HasPrefix(host, "${") {
		name, port, hasPort = host, "", false
	}
	// A redirect without a host, and with the scheme of the request, keeps the port of the request.
	keepsPort := s.port != 80 && s.port != 443 && s.secure == (to.Scheme == "https")
	if name != "${host}" || keepsPort && !hasPort {
		to.Host = name
		if !hasVariables(name, true) {
			if to.Host = registryHost(strings.ToLower(name)); to.Host == "" {
				s.Say(d, convert.Lost, name+" is no host")
			}
		}
	}
	if n, err := number(port, 1, 65535); hasPort && err == nil {
		to.Port = uint16(n)
	}
	if to.Port == 443 && to.Scheme == "https" || to.Port == 80 && to.Scheme == "http" {
		to.Port = 0
	}
}

const hstsField = "Strict-Transport-Security"

// sharedHSTS moves the field by which browsers are told to use https to the listener, if all its routes send
// the same.
func (s *site) sharedHSTS() {
	var values []string
	var places []map[string]string
	for _, r := range s.listener.Routes {
		var fields map[string]string
		switch {
		case r.Rewrite != nil:
			fields = r.Rewrite.ResponseHeaders.Add
		case r.Respond != nil:
			fields = r.Respond.Headers
		case r.Files != nil:
			fields = r.Files.Headers
		case r.Redirect != nil:
			fields = r.Redirect.Headers
		}
		value, found := fields[hstsField]
		if !found {
			return
		}
		values, places = append(values, value), append(places, fields)
	}
	var hsts *registry.HSTS
	for _, value := range values {
		one := parseHSTS(value)
		if one == nil || hsts != nil && !reflect.DeepEqual(one, hsts) {
			return
		}
		hsts = one
	}
	if hsts == nil || !s.secure {
		return
	}
	s.listener.HSTS = hsts
	for _, fields := range places {
		delete(fields, hstsField)
	}
	for i := range s.listener.Routes {
		tidy(&s.listener.Routes[i])
	}
}

// parseHSTS reads the value of Strict-Transport-Security (RFC 6797 6.1), or returns nil.
func parseHSTS(value string) *registry.HSTS {
	h := &registry.HSTS{}
	for part := range strings.SplitSeq(value, ";") {
		name, seconds, _ := strings.Cut(strings.TrimSpace(part), "=")
		switch strings.ToLower(name) {
		case "max-age":
			n, err := number(strings.Trim(seconds, `"`), 0, 87600*3600)
			if err != nil {
				return nil
			}
			t := time.Duration(n) * time.Second
			h.MaxAge = &t
		case "includesubdomains":
			h.IncludeSubdomains = true
		case "preload":
			h.Preload = true
		case "":
		default:
			return nil
		}
	}
	if h.MaxAge == nil || h.Preload && (!h.IncludeSubdomains || *h.MaxAge < 8760*time.Hour) {
		return nil
	}
	return h
}

// tidy takes out of a route what says nothing.
func tidy(r *registry.Route) {
	if w := r.Rewrite; w != nil {
		for _, fields := range []*map[string]string{&w.RequestHeaders.Set, &w.RequestHeaders.Add, &w.ResponseHeaders.Set, &w.ResponseHeaders.Add, &w.SuccessHeaders.Set, &w.SuccessHeaders.Add} {
			if len(*fields) == 0 {
				*fields = nil
			}
		}
		if reflect.ValueOf(*w).IsZero() {
			r.Rewrite = nil
		}
	}
	if r.Redirect != nil && len(r.Redirect.Headers) == 0 {
		r.Redirect.Headers = nil
	}
	if r.Respond != nil && len(r.Respond.Headers) == 0 {
		r.Respond.Headers = nil
	}
	if r.Files != nil && len(r.Files.Headers) == 0 {
		r.Files.Headers = nil
	}
	if r.Rewrite == nil && r.Respond == nil && r.Redirect == nil {
		r.Variables = false
	}
}
