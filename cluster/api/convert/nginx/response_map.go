package nginx

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/allowed"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// This file turns maps on a field of the server's response into response rules, such as a map of media types for expires.

var responseField = convert.Pattern(`^\$(?:sent_http_(content_type)|upstream_http_(\w+))$`)

// findResponseMaps notes such maps, unless their variable is used as something else than a whole value of expires or add_header.
func (c *converter) findResponseMaps(block *directive.Directive) {
	c.ofResponses = map[string]string{}
	for variable, m := range c.maps {
		if found := responseField().FindStringSubmatch(m.Arg(1)); found != nil && m.Name() == "map" && strings.HasPrefix(variable, "$") {
			c.ofResponses[variable] = headerName(cmp.Or(found[1], found[2]))
		}
	}
	var look func(*directive.Directive)
	look = func(d *directive.Directive) {
		for i, word := range d.Words {
			whole := i == 2 && (d.Name() == "add_header" || d.Name() == "map") || i == 1 && d.Name() == "expires"
			for _, one := range pieces(word) {
				if !whole || word != "$"+one.variable {
					delete(c.ofResponses, "$"+one.variable)
				}
			}
		}
		for _, within := range d.Block {
			if len(c.ofResponses) > 0 {
				look(within)
			}
		}
	}
	look(block)
}

// responseMaps returns the rules for the maps that a block uses, and a place in which their variables are empty, so that
// nothing else converts them.
func (s *site) responseMaps(at *scope, p place) (place, []registry.ResponseRule) {
	if len(s.ofResponses) == 0 {
		return p, nil
	}
	var all []registry.ResponseRule
	empty, added := map[string]string{}, at.list("add_header")
	for _, d := range slices.Concat(at.list("expires"), added) {
		name, variable := d.Arg(1), d.Arg(2)
		if d.Name() == "expires" {
			name, variable = "Cache-Control", d.Arg(1)
		}
		source, m := s.ofResponses[variable], s.maps[variable]
		if source == "" {
			continue
		}
		s.draft.Spend(d.At, len(added)+costOfMatching*len(m.Block))
		rules, ok := rulesOfMap(m, d, source, name)
		// A rule sees and replaces what earlier ones have added, while a map reads only the server's field.
		interferes := strings.EqualFold(name, source) && len(rules) > 1 || slices.ContainsFunc(added, func(other *directive.Directive) bool {
			return other != d && listsName([]string{name, source}, other.Arg(1))
		})
		empty[variable[1:]] = ""
		if !ok || interferes || len(all)+len(rules) > allowed.ResponseRules*3/4 { // Other directives need rules too.
			s.Say(d, convert.Lost, "this map on the response is not converted: write its entries as rewrite.response_rules")
			continue
		}
		all = append(all, rules...)
		for _, part := range append([]*directive.Directive{d, m}, m.Block...) {
			s.Say(part, convert.Converted, "")
		}
		if d.Name() == "expires" {
			s.Say(d, convert.Converted, expiresNote)
		}
	}
	return p.with(empty), all
}

// byMapForOwnResponses is like byMap. A map on the response gets its value for the responses that nginx makes itself, if that
// is known. These have no field of a server, and in a location that only proxies, they are error pages and redirects in HTML.
func (s *site) byMapForOwnResponses(at *scope, p place, name string, each func(place)) {
	m := s.maps["$"+name]
	source, value, known := strings.TrimPrefix(m.Arg(1), "$"), "", s.ofResponses["$"+name] != ""
	if source == "sent_http_content_type" {
		value, known = "text/html", known && at.own("proxy_pass") != nil && len(at.All("try_files", "return")) == 0 && p.fileTest == nil
	}
	if !known {
		s.byMap(p, m, name, each)
		return
	}
	s.Say(m, convert.Converted, "each value of the map gets its own response rule")
	s.byMap(p.with(map[string]string{source: value}), m, name, func(p place) { each(p.with(map[string]string{source: unknown})) })
}

// rulesOfMap returns a rule for each value that a map on the field source gives to the field name of a directive.
func rulesOfMap(m, d *directive.Directive, source, name string) (rules []registry.ResponseRule, ok bool) {
	ok = isField(source, "")
	add := func(value string, headers, unless []registry.Condition) {
		rule := registry.ResponseRule{Status: statusesFor(d), Headers: slices.Clone(headers), Unless: slices.Clone(unless)}
		to, valid := &rule.Add, !strings.Contains(value, "$")
		if d.Name() == "expires" {
			to = &rule.Set
			value, valid = cacheControlOf(value)
		}
		if ok = ok && valid && isField(name, value); value != "" {
			set(to, name, value)
			rules, ok = append(rules, rule), ok && len(unless) <= allowed.Conditions
		}
	}
	filled := []registry.Condition{{Name: source, Regex: ".+"}}
	var earlier, forDefault []registry.Condition
	otherwise := ""
	for _, entry := range inOrderOfEntries(m) {
		switch operator, text := comparison(m, entry); {
		case !ok || entry.Name() == "hostnames" || len(earlier) > allowed.Conditions:
			return nil, false
		case entry.Name() == "volatile" || entry.Name() == "include":
		case entry.Name() == "default":
			otherwise = entry.Arg(1)
		case operator == "=" && text == "":
			add(entry.Arg(1), nil, filled)
			forDefault = filled
		default:
			if operator == "=" {
				operator, text = "~*", "^"+regexp.QuoteMeta(text)+"$"
			}
			e, err := newExpression(text, operator == "~*")
			if err != nil || len(e.whole) > registry.MaxPattern || e.re().MatchString("") { // nginx tries no regex on an empty text.
				return nil, false
			}
			matches := registry.Condition{Name: source, Regex: e.whole}
			add(entry.Arg(1), []registry.Condition{matches}, earlier)
			earlier = append(earlier, matches)
		}
	}
	add(otherwise, forDefault, earlier)
	return rules, ok
}
