package directive

import (
	"regexp"
	"strings"
	"sync"
)

// placeholder matches the marks that template engines and tutorials leave for a value: {{ name }} and {% for %} of
// Jinja, <%= name %> of ERB, %{ for } of Terraform, $(name), <name>, __NAME__ and %NAME%. It does not match a named
// group of a regex, or an HTML tag that touches its text.
var placeholder = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:^|[ :/=])(\{\{.*?\}\}|\{%.*?%\}|<%.*?%>|%\{ .*?\}|\$\(\w+\)|<[A-Za-z0-9][\w .-]*>|__[A-Z_]+__|%[A-Z_]{3,}%)(?:$|[ :/;])`)
})

// withPlaceholder names the likely cause if a directive is lost because its file is a template.
func withPlaceholder(d *Directive, note string) string {
	found := placeholder().FindStringSubmatch(strings.Join(d.Words, " "))
	if found == nil {
		return note
	}
	return found[1] + " looks like a placeholder: fill in the template, and import the result (" + note + ")"
}
