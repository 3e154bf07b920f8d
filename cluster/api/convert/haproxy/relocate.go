package haproxy

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// This file is about rules that correct the Location of a server's response, since the server has got another host or
// path than the client has asked for.

const unreversed = "rewrite.reverse corrects Location where the route replaces the host or a prefix of the path"

// relocate reads an http-response replace-header Location.
func (c *converter) relocate(s *section, line *directive.Directive) ([]*rule, error) {
	words := line.Args()
	if i := slices.Index(words, "if"); i >= 0 && c.hasLocation(s, words[i+1:]) {
		words = words[:i] // without a Location, there is nothing to correct
	}
	_, when, err := c.responseCondition(s, line, words)
	return []*rule{{line: line, when: when, does: action{change: func(c *changes) error {
		if c.host == "" && len(c.rewrites) == 0 {
			return unable(unreversed)
		}
		c.reverse = line
		return nil
	}}}}, err
}

// hasLocation reports whether a condition only asks whether the response has a Location.
func (c *converter) hasLocation(s *section, condition []string) bool {
	const found = "res.hdr(location) -m found"
	text := strings.Join(condition, " ")
	if acls := s.acls[text]; len(acls) == 1 && strings.EqualFold(strings.Join(acls[0].Words[2:], " "), found) {
		c.account.Say(acls[0], convert.Converted, "")
		return true
	}
	return strings.EqualFold(text, "{ "+found+" }")
}

// reverses reports whether a route undoes its changes in responses. path is its new path, if it gets one.
func (c *changes) reverses(r *registry.Route, path string) bool {
	if c.reverse == nil || path == "" && c.host == "" {
		return false
	}
	prefix, _, replaced := registry.ReplacedPrefix(r.PathRegex, path)
	if path != "" && !(replaced && strings.Contains(c.reverse.Arg(4), strings.Trim(prefix, "/"))) || strings.Contains(c.host, "$") {
		c.c.account.Say(c.reverse, convert.Lost, unreversed)
		return false
	}
	return true
}
