package resolve

import (
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/parse"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

var (
	// decides matches the directives of Lua, njs and Perl whose script can refuse a request or a connection.
	decides = regex.Pattern(`^((access|rewrite|server_rewrite|precontent|content|preread|balancer|ssl_certificate|ssl_client_hello)` +
		`_by_lua(_block|_file)?|js_(access|content|preread|filter)|perl)$`)
	// computes matches those whose script gives a value to the variable in their first argument.
	computes = regex.Pattern(`^(set_by_lua(_block|_file)?|js_set|js_var|perl_set)$`)
	// steers matches the directives by which a variable can keep a request from its servers or files.
	steers       = regex.Pattern(`^(if|rewrite|try_files|root|alias|\w+_pass)$`)
	variableName = regex.Pattern(`\$\{?(\w+)`)
)

// scripts has what scripts decide in one http or stream block.
type scripts struct {
	variables map[string]bool // A script's result reaches these. The names are in lower case, without the $.
	upstreams map[string]bool // A script chooses the servers of these. The names are in lower case.
}

// findScripts returns nil if a block has no script.
func findScripts(block *directive.Directive) *scripts {
	s := &scripts{variables: map[string]bool{}, upstreams: map[string]bool{}}
	var found bool
	var reached []string
	readers := map[string][]string{} // the variables that are made from a variable
	var visit func(block *directive.Directive, into []string)
	visit = func(block *directive.Directive, into []string) {
		for _, d := range block.Block {
			made := into
			switch name := d.Name(); {
			case computes().MatchString(name):
				found, reached = true, append(reached, variablesIn(d.Arg(1))...)
			case decides().MatchString(name):
				found = true
				if block.Name() == "upstream" {
					s.upstreams[strings.ToLower(block.Arg(1))] = true
				}
			case name == "map", name == "geo", name == "split_clients":
				made = variablesIn(d.LastArg())
			case name == "set", strings.HasPrefix(name, "set_"):
				made = variablesIn(d.Arg(1))
			}
			if len(made) > 0 {
				for _, source := range variablesIn(d.Words...) {
					readers[source] = append(readers[source], made[0])
				}
			}
			visit(d, made)
		}
	}
	if visit(block, nil); !found {
		return nil
	}
	for i := 0; i < len(reached); i++ {
		if name := reached[i]; !s.variables[name] {
			s.variables[name] = true
			reached = append(reached, readers[name]...)
		}
	}
	return s
}

func variablesIn(words ...string) (names []string) {
	for _, word := range words {
		for _, m := range variableName().FindAllStringSubmatch(word, -1) {
			names = append(names, strings.ToLower(m[1]))
		}
	}
	return names
}

// in returns the first directive of a block by which a script can refuse requests, or nil. One within an if counts for the
// whole block, since the import may not be able to convert the condition.
func (s *scripts) in(block *directive.Directive) *directive.Directive {
	for _, d := range block.Block {
		if decides().MatchString(d.Name()) || steers().MatchString(d.Name()) && s.reach(d) {
			return d
		}
		if d.Name() == "if" {
			if inner := s.in(d); inner != nil {
				return inner
			}
		}
	}
	return nil
}

// reach reports whether the arguments of a directive depend on a script.
func (s *scripts) reach(d *directive.Directive) bool {
	for _, name := range variablesIn(d.Words...) {
		if s.variables[name] {
			return true
		}
	}
	target, _ := parse.ParseTarget(d.Arg(1)) // A stream has no scheme.
	return strings.HasSuffix(d.Name(), "_pass") && (s.upstreams[strings.ToLower(target.Host)] || s.upstreams[strings.ToLower(d.Arg(1))])
}

// Script returns a directive of this block, or of one around it, by which a script can refuse requests. It returns nil
// if there is none.
func (s *Scope) Script() *directive.Directive {
	if s == nil {
		return nil
	}
	return s.script
}
