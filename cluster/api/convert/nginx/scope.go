package nginx

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// scope is a block with those around it, from which it inherits.
type scope struct {
	*directive.Directive
	up *scope
}

func newScope(d *directive.Directive, up *scope) *scope { return &scope{Directive: d, up: up} }

// list returns directives that can stand several times, such as proxy_set_header. A block that has one of
// them inherits none.
func (s *scope) list(names ...string) []*directive.Directive {
	if s.speaksGRPC() {
		names = slices.Clone(names)
		for i, name := range names {
			if rest, found := strings.CutPrefix(name, "proxy_"); found {
				names[i] = "grpc_" + rest
			}
		}
		names = slices.Compact(names)
	}
	for ; s != nil; s = s.up {
		if found := s.All(names...); len(found) > 0 {
			return found
		}
	}
	return nil
}

// speaksGRPC reports whether the requests of a location go to servers by grpc_pass, whose settings begin
// with grpc_ in place of proxy_.
func (s *scope) speaksGRPC() bool {
	for ; s != nil; s = s.up {
		if s.Name() != "if" && s.Name() != "limit_except" {
			return len(s.All("grpc_pass")) > 0
		}
	}
	return false
}

// get returns a directive that can stand once, or nil.
func (s *scope) get(name string) *directive.Directive {
	if found := s.list(name); len(found) > 0 {
		return found[len(found)-1]
	}
	return nil
}

// own is like get, without what is inherited.
func (s *scope) own(name string) *directive.Directive {
	if found := s.All(name); len(found) > 0 {
		return found[len(found)-1]
	}
	return nil
}

// value returns the first argument of a directive, or "".
func (s *scope) value(name string) string {
	if d := s.get(name); d != nil {
		return d.Arg(1)
	}
	return ""
}

// option returns the value of a word such as weight=3.
func option(word, name string) (value string, found bool) {
	return strings.CutPrefix(word, name+"=")
}

func beforeColon(s string) string {
	s, _, _ = strings.Cut(s, ":")
	return s
}
