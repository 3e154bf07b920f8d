package nginx

import (
	"net/url"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

const (
	emptyQueryNote = "the question mark is included even if the request has no query"
	parameterNote  = "Pharos decodes the parameter before matching, so %61 matches a and + matches a space; the parameter name is case-sensitive"
)

// ownQuery returns the path of a return, a try_files or a proxy_pass with variables as Pharos has it. These have no
// query but their own.
func ownQuery(path string) string {
	if !strings.Contains(path, "?") {
		return path + "?"
	}
	return path
}

// withQuery returns the text of a rewrite as Pharos has it. A rewrite adds the query that the request has by now,
// unless its text ends in a question mark.
func (s *site) withQuery(p place, d *directive.Directive, path string) string {
	_, query, changed := strings.Cut(p.target, "?")
	if !changed {
		query = "${query}"
	}
	_, own, found := strings.Cut(path, "?")
	switch {
	case !found && !changed:
		return path // the query stays
	case !found:
		return path + "?" + query
	case own == "":
		return path
	case strings.HasSuffix(own, "?"):
		return strings.TrimSuffix(path, "?")
	case query == "":
		return path
	case strings.Contains(own, query) && hasVariables(query, true):
		s.Say(d, convert.Converted, "Pharos includes the query once, while nginx repeats it")
		return path
	}
	return path + "&" + query
}

// byQuery calls each for a place, or for its requests with and without a query if a text has $args after a rewrite has
// added parameters. nginx writes the & behind these only if the client has sent a query.
func byQuery(at *scope, p place, texts []string, each func(place)) {
	added, joined := strings.CutSuffix(p.vars.set["args"], "&${query}")
	hasArgs := func(text string) bool {
		return slices.ContainsFunc(pieces(text), func(p piece) bool { return p.variable == "args" || p.variable == "query_string" })
	}
	sendsArgs := func(d *directive.Directive) bool { return hasArgs(d.Arg(2)) }
	if !joined || p.queryRegex != "" && p.queryRegex != emptyText || !slices.ContainsFunc(texts, hasArgs) && !slices.ContainsFunc(at.list("proxy_set_header"), sendsArgs) {
		each(p)
		return
	}
	if asking := p; p.queryRegex == "" {
		asking.queryRegex = ".+"
		each(asking)
	}
	each(p.with(map[string]string{"args": added, "query_string": added}))
}

// parameterIn returns the value of a parameter in a query that a rewrite has made. sent says that it is the one which the
// client has sent.
func parameterIn(query, name string) (value string, sent, known bool) {
	for part := range strings.SplitSeq(query, "&") {
		key, value, _ := strings.Cut(part, "=")
		switch {
		case part == "${query}":
			return "", true, true
		case strings.Contains(key, "$") || key == unknown:
			return "", false, false
		case strings.EqualFold(key, name):
			return value, false, !strings.Contains(value, "${query}")
		}
	}
	return "", false, true
}

// decodedParameter returns a condition on a parameter as routes have it. nginx compares the raw text, while a route
// compares the decoded value. why describes the resulting difference.
func decodedParameter(c registry.Condition) (decoded registry.Condition, why string) {
	if value, err := url.QueryUnescape(c.Value); err == nil {
		c.Value = value
	}
	var ok bool
	if c.Regex, ok = convert.ForDecoded(c.Regex); !ok || strings.Contains(c.Regex, `\+`) {
		why = "routes match decoded parameters: write the characters without encoding, or use routes.query_regex"
	}
	return c, why
}
