package resolve

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/vars"
)

// Scope is a block with those around it, from which it inherits.
type Scope struct {
	*directive.Directive
	Up     *Scope
	budget *importer.Budget // It pays for the searches. It is nil in a scope that inherits nothing.
	// A route asks for about a hundred directives, and a file has few of them. These two fields end most searches at once.
	names nameFilter // It has the names in this block, and in those around it.
	// Module is grpc, fastcgi or uwsgi if requests go to servers by that module. Its settings begin with this word in place of proxy.
	Module string

	scripts *scripts             // It is nil if the http or stream block has none.
	script  *directive.Directive // See Script.
}

// nameFilter is a Bloom filter with one hash function.
type nameFilter [4]uint64

func hashOf(name string) uint8 {
	if name == "" {
		return 0
	}
	return uint8(len(name))*37 + name[0]*11 + name[len(name)/2]*5 + name[len(name)-1]
}

func (f *nameFilter) add(name string) { f[hashOf(name)/64] |= 1 << (hashOf(name) % 64) }

func (f *nameFilter) mayHave(name string) bool { return f[hashOf(name)/64]>>(hashOf(name)%64)&1 != 0 }

// Main returns the outermost scope, which has the directives of the main file.
func Main(all []*directive.Directive, budget *importer.Budget) *Scope {
	s := NewScope(&directive.Directive{Block: all}, nil)
	s.budget = budget
	return s
}

// NewScope returns the scope of a block within another one. With a nil up, it inherits nothing.
func NewScope(d *directive.Directive, up *Scope) *Scope {
	s := &Scope{Directive: d, Up: up}
	if passes := d.All("grpc_pass", "fastcgi_pass", "uwsgi_pass"); len(passes) > 0 {
		s.Module = strings.TrimSuffix(passes[0].Name(), "_pass")
	}
	if up != nil {
		if s.names, s.budget = up.names, up.budget; (d.Name() == "if" || d.Name() == "limit_except") && len(d.All(ProxiedContent...)) == 0 {
			s.Module = up.Module
		}
	}
	if up != nil && up.scripts != nil {
		s.scripts, s.script = up.scripts, cmp.Or(up.scripts.in(d), up.script)
	}
	for name := range d.Names() {
		s.names.add(name)
	}
	return s
}

// IsGateway reports whether the servers of a block speak FastCGI or uwsgi.
func (s *Scope) IsGateway() bool { return s.Module == "fastcgi" || s.Module == "uwsgi" }

// List returns directives that can stand several times, such as proxy_set_header. A block that has one of
// them inherits none.
func (s *Scope) List(names ...string) []*directive.Directive {
	found := s.search(names...)
	// The callers read such a list for each route, and some compare its entries with each other. Networks are only copied.
	if n := len(found) - usualList; n > 0 && s.budget != nil {
		cost := n * (4 + n/16)
		if names[0] == "allow" || names[0] == "set_real_ip_from" {
			cost = n / 32
		}
		s.budget.Spend(found[usualList].At, cost)
	}
	return found
}

// usualList is the length up to which a list is included in the cost of its route.
const usualList = 32

// search is like List, but it takes nothing from the budget.
func (s *Scope) search(names ...string) []*directive.Directive {
	if s != nil && s.Module != "" {
		names = slices.Clone(names)
		for i, name := range names {
			if rest, found := strings.CutPrefix(name, "proxy_"); found {
				names[i] = s.Module + "_" + rest
			}
		}
		names = slices.Compact(names)
	}
	for ; s != nil && slices.ContainsFunc(names, s.names.mayHave); s = s.Up {
		if found := s.All(names...); len(found) > 0 {
			return found
		}
	}
	return nil
}

// Get returns a directive that can stand once, or nil.
func (s *Scope) Get(name string) *directive.Directive {
	if found := s.search(name); len(found) > 0 {
		return found[len(found)-1]
	}
	return nil
}

// Own is like Get, without what is inherited.
func (s *Scope) Own(name string) *directive.Directive { return s.Last(name) }

// Value returns the first argument of a directive, or "".
func (s *Scope) Value(name string) string { return s.Get(name).Arg(1) }

// Uses reports whether one of some directives applies in a block, or in a block within it.
func (s *Scope) Uses(names ...string) bool {
	return s.Has(names...) || slices.ContainsFunc(names, func(name string) bool { return s.Get(name) != nil })
}

// Location returns the block itself or, for an if or a limit_except, the block that it is in.
func (s *Scope) Location() *Scope {
	for s.Up != nil && (s.Name() == "if" || s.Name() == "limit_except") {
		s = s.Up
	}
	return s
}

// Steps returns the steps of a block in the order of the file.
func Steps(block *directive.Directive) []*directive.Directive {
	return block.All("set", "if", "rewrite", "return", "break")
}

// These directives make the content of a location.
var (
	ProxiedContent   = []string{"proxy_pass", "grpc_pass", "fastcgi_pass", "uwsgi_pass"}
	ForeignContent   = []string{"scgi_pass", "memcached_pass"}
	StatusContent    = []string{"stub_status", "status", "api", "vhost_traffic_status_display", "check_status"}
	GeneratedContent = []string{"empty_gif", "mp4", "flv", "dav_methods", "perl", "js_content", "content_by_lua_block", "content_by_lua_file", "content_by_lua", "echo"}
	AllContent       = slices.Concat(ProxiedContent, ForeignContent, StatusContent, GeneratedContent)
)

// HasContent reports whether a block answers with something other than files.
func HasContent(at *Scope) bool {
	for (at.Name() == "if" || at.Name() == "limit_except") && len(at.All(AllContent...)) == 0 {
		at = at.Up
	}
	return len(at.All(AllContent...)) > 0
}

// OnlyPass returns the proxy_pass of a location that does nothing else with its requests, or nil.
func OnlyPass(l *Scope) *directive.Directive {
	if len(l.All("if", "rewrite", "return", "deny", "limit_except")) > 0 {
		return nil
	}
	return l.Own("proxy_pass")
}

// UnsetIn returns the name of an unset environment variable in an address, or in a set that the address uses. It returns ""
// if there is none.
func UnsetIn(at *Scope, url string) string {
	texts := []string{url}
	for ; at != nil; at = at.Up {
		for _, d := range at.All("set") {
			if strings.Contains(url, d.Arg(1)) {
				texts = append(texts, d.Arg(2))
			}
		}
	}
	if name := vars.InEnvironment().FindStringSubmatch(strings.Join(texts, " ")); name != nil {
		return name[1]
	}
	return ""
}
