package convert

import (
	"regexp"
	"strings"
	"sync"
)

// patterns has all results of Pattern, so that a test can compile them.
var patterns []func() *regexp.Regexp

// Pattern returns a function that compiles a regex when it is first needed. It is only for variables of packages. The
// importers have more than a hundred of them, and every other command of pharos would compile them in vain.
func Pattern(regex string) func() *regexp.Regexp {
	p := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(regex) })
	patterns = append(patterns, p)
	return p
}

// Escapes reports whether a text ends with a backslash that takes the meaning from what follows.
func Escapes(s string) bool { return (len(s)-len(strings.TrimRight(s, `\`)))%2 == 1 }

// HasAlternatives reports whether a regex has a | that is in no group.
func HasAlternatives(r string) bool {
	depth, class := 0, false
	for i := 0; i < len(r); i++ {
		switch c := r[i]; {
		case c == '\\':
			i++
		case class:
			class = c != ']'
		case c == '[':
			class = true
			if strings.HasPrefix(r[i+1:], "]") || strings.HasPrefix(r[i+1:], "^]") {
				i += strings.IndexByte(r[i:], ']')
			}
		case c == '(':
			depth++
		case c == ')':
			depth--
		case c == '|' && depth == 0:
			return true
		}
	}
	return false
}
