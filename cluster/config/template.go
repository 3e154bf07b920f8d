package config

import (
	"fmt"
	"maps"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/variable"
)

// templateChecker holds the context for checking the texts of one route.
type templateChecker struct {
	*Checker
	groups, hostGroups int // the number of groups in path_regex and host_regex; -1: there is none, or it is invalid
	// implied says that the route has variables although its document does not say so.
	implied bool
}

// noGroups is the number of groups for a text that belongs to no single route.
const noGroups = -2

// templatePlace says where a text stands, and so which variables have a value there.
type templatePlace uint8

const (
	unrouted   templatePlace = iota // no route has been chosen yet
	early                           // no server has been chosen yet
	afterAuth                       // likewise, but the server of auth.forward has answered
	toServer                        // a header field of a request
	fromServer                      // a header field of a server's response
)

// checkTemplates checks all texts of a route that can have variables.
func (r Route) checkTemplates(c *Checker, path string) {
	if !r.Variables && len(r.LogFields)+len(r.FailureHeaders) == 0 {
		return
	}
	t := templateChecker{Checker: c, groups: c.groupsOf(r.PathRegex), hostGroups: c.groupsOf(r.HostRegex)}
	t.fields(path+".log_fields", r.LogFields, fromServer)
	t.fields(path+".failure_headers", r.FailureHeaders, early)
	if !r.Variables {
		return
	}
	t.implied = c.Source != nil && c.Source.Missing(path+".variables")
	if d := r.Redirect; d != nil {
		t.path(path+".redirect.path", d.Path)
		if pieces, _ := variable.Parse(d.Path); d.Prefix && slices.ContainsFunc(pieces, func(path variable.Piece) bool { return strings.Contains(path.Text, "?") }) {
			c.Add(path+".redirect.path", "must not have a ? with prefix: the rest of the path would follow it")
		}
		t.text(path+".redirect.host", d.Host, early, formats.NotHost)
		t.fields(path+".redirect.headers", d.Headers, early)
	}
	if d := r.Respond; d != nil {
		t.fields(path+".respond.headers", d.Headers, early)
		t.text(path+".respond.body", d.Body, early, func(string) string { return "" })
	}
	key, parameters := r.Parameters()
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		t.text(diag.Join(path+"."+key+".parameters", name), parameters[name], early, func(string) string { return "" })
	}
	if w := r.Rewrite; w != nil {
		t.path(path+".rewrite.path", w.Path)
		t.text(path+".rewrite.host", w.Host, early, formats.NotHostField)
		t.fields(path+".rewrite.request_headers.set", w.RequestHeaders.Set, toServer)
		t.fields(path+".rewrite.request_headers.add", w.RequestHeaders.Add, toServer)
		t.fields(path+".rewrite.response_headers.set", w.ResponseHeaders.Set, fromServer)
		t.fields(path+".rewrite.response_headers.add", w.ResponseHeaders.Add, fromServer)
		t.fields(path+".rewrite.success_headers.set", w.SuccessHeaders.Set, fromServer)
		t.fields(path+".rewrite.success_headers.add", w.SuccessHeaders.Add, fromServer)
	}
}

// groupsOf returns how many groups a route's regular expression has, or -1 if there is none or it is invalid.
func (c *Checker) groupsOf(regex string) int {
	if regex == "" {
		return -1
	}
	n, err := c.Regexps.Groups(regex)
	if err != nil {
		return -1
	}
	return n
}

func (t templateChecker) fields(p string, values map[string]string, at templatePlace) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		t.text(diag.Join(p, name), values[name], at, formats.NotHeaderValue)
	}
}

// path checks a text that replaces a path, and with a question mark the query as well.
func (t templateChecker) path(p, s string) {
	pieces, _ := variable.Parse(s) // The check below reports a text that cannot be read.
	for _, piece := range pieces {
		if strings.Contains(piece.Text, "?") {
			break
		}
		if piece.Variable == variable.Target {
			t.Add(p, "has ${target} before the question mark, where it would lose its slashes: write ${path}, which keeps the query")
		}
	}
	t.text(p, s, early, func(sample string) string {
		if strings.HasPrefix(s, "$") {
			sample = "/" + sample
		}
		if reason := formats.NotRequestPath(sample); reason != "" {
			return reason
		}
		path, _, _ := strings.Cut(sample, "?")
		if slices.ContainsFunc(strings.Split(path, "/"), func(s string) bool { return s == "." || s == ".." }) {
			return "must not have . or .. as a segment"
		}
		return formats.NotDecoded(sample)
	})
}

// text checks one text. If its variables are valid, it replaces each of them with a digit, and passes the
// result to the check in the parameter "not".
func (t templateChecker) text(p, s string, at templatePlace, not func(sample string) string) {
	if s == "" {
		return
	}
	pieces, err := variable.Parse(s)
	if err != nil {
		if t.implied {
			err = fmt.Errorf("%w; to send the texts of this route literally, add variables: false", err)
		}
		t.Add(p, "%s", err)
		return
	}
	sample := ""
	for _, piece := range pieces {
		if piece.Variable == "" {
			sample += piece.Text
			continue
		}
		sample += "1"
		t.filters(p, piece)
		switch stage := piece.Variable.Stage(); {
		case at == unrouted && stage == variable.Routed:
			t.Add(p, "has ${route} or a group of a regex, which is known only after the route is chosen: write ${path} or ${host}")
		case (piece.Variable == variable.Group || piece.Variable == variable.HostGroup) && t.groups == noGroups:
			t.Add(p, "has a group of a regex, which auth cannot use: write ${path} or ${host}")
		case piece.Variable == variable.Group && t.groups < int(piece.Name[0]-'0'):
			t.Add(p, "has $%s, but the route has no path_regex with such a group: write $$ for a dollar sign", piece.Name)
		case piece.Variable == variable.HostGroup && t.hostGroups < int(piece.Name[0]-'0'):
			t.Add(p, "has ${host.%s}, but the route has no host_regex with such a group", piece.Name)
		case stage == variable.Authenticated && at != afterAuth:
			t.Add(p, "has ${auth.%s}, which is known in server_headers and sign_in of auth.forward only", piece.Name)
		case stage == variable.PoolChosen && at < toServer:
			t.Add(p, "has ${pool}, which is known in request_headers, response_headers and success_headers only, and only within rewrite")
		case piece.Variable.OfResponse() && at < fromServer:
			t.Add(p, "has ${%s}, which is known in response_headers and success_headers only, and in log_fields", strings.Replace(string(piece.Variable), "NAME", piece.Name, 1))
		}
	}
	if reason := not(sample); reason != "" {
		t.Add(p, "%s", reason)
	}
}

// anchored checks that a regular expression can be matched against a whole text. It is put in parentheses for that,
// which a \Q without its \E would take for text.
func (c *Checker) anchored(path, s string) {
	if !strings.Contains(s, `\Q`) {
		return
	}
	_, alone := syntax.Parse(s, syntax.Perl)
	if _, err := syntax.Parse("(?:"+s+")", syntax.Perl); err != nil && alone == nil {
		c.Add(path, `is %s, whose \Q needs an \E`, diag.Quote(s))
	}
}

// filters checks that the filters of a piece fit its variable, and that their texts are valid.
func (c *Checker) filters(p string, piece variable.Piece) {
	for i, f := range piece.Filters {
		switch {
		case piece.Variable.Stage() >= variable.PoolChosen:
			c.Add(p, "has a filter for a value of the pool, the server or the response: remove it, since filters run when the request arrives")
			return
		case f.Name == variable.FilterItem || f.Name == variable.FilterCount:
			if i > 0 || piece.Variable != variable.Header {
				c.Add(p, "has the filter %s in the wrong place: write it directly after header.NAME", f.Name)
			} else if piece.Name == "host" {
				c.Add(p, "has the filter %s for Host, which is not a list: remove the filter", f.Name)
			}
		case f.Name == variable.FilterField || f.Name == variable.FilterWord:
			if f.Texts[0] == "" || strings.ContainsFunc(f.Texts[0], func(r rune) bool { return r > '~' }) {
				c.Add(p, "has the separators %s for the filter %s: write one or more characters of ASCII", diag.Quote(f.Texts[0]), f.Name)
			}
		case f.Replaces():
			if groups, err := c.Regexps.Groups(f.Texts[0]); err != nil {
				c.Add(p, "has the regex %s, %v", diag.Quote(f.Texts[0]), err)
			} else {
				c.replacement(p, f.Texts[1], groups)
			}
		}
	}
}

// UnfitFilters says why a document cannot have the filters of a piece. It returns "" if it can.
func UnfitFilters(piece variable.Piece) string {
	c := new(Checker)
	if c.filters("", piece); len(c.Errors) > 0 {
		return c.Errors[0].Message
	}
	return ""
}

// ImpliesVariables reports whether a route has variables if its document does not say. Stored routes always say
// so, since without the key their texts are literal.
func (r *Route) ImpliesVariables() bool {
	_, parameters := r.Parameters()
	if opensVariable(parameters) {
		return true
	}
	if d := r.Redirect; d != nil {
		if opensVariable(d.Headers) || strings.Contains(d.Host, "${") || isTemplate(d.Path) || r.PathRegex != "" && groupReference().MatchString(d.Path) {
			return true
		}
	}
	if a := r.Respond; a != nil && (opensVariable(a.Headers) || variable.First(a.Body) != "") { // A body may be a script with ${ of its own.
		return true
	}
	w := r.Rewrite
	return w != nil && (isTemplate(w.Path) || strings.Contains(w.Host, "${") ||
		opensVariable(w.RequestHeaders.Set, w.RequestHeaders.Add, w.ResponseHeaders.Set, w.ResponseHeaders.Add, w.SuccessHeaders.Set, w.SuccessHeaders.Add))
}

var groupReference = formats.LazyRegexp(`\$[1-9]`)

// isTemplate reports whether a new path has a variable or a query, which a literal one cannot have.
func isTemplate(path string) bool { return strings.Contains(path, "${") || strings.Contains(path, "?") }

// opensVariable reports whether a value has ${. The name need not be known, so that a misspelled one is an error.
func opensVariable(mappings ...map[string]string) bool {
	for _, values := range mappings {
		for _, text := range values {
			if strings.Contains(text, "${") {
				return true
			}
		}
	}
	return false
}

// literalHeaders has the headers that cannot have variables, with advice for those who write one.
var literalHeaders = sync.OnceValue(func() *schema.TextFields[Config, string] {
	const (
		ofResponses = "set this header in rewrite.response_headers of the route"
		ofFailures  = "set this header in failure_headers"
		ofChecks    = "write the value itself, since a health check has no client"
	)
	return schema.TextFieldsOf[Config](map[string]string{
		"vips.check.headers": ofChecks, "pools.health_check.headers": ofChecks,
		"listeners.error_pages.headers": ofFailures, "listeners.routes.failure_pages.headers": ofFailures,
		"listeners.routes.error_pages.headers": ofResponses, "listeners.routes.files.headers": ofResponses, "listeners.routes.files.fallback_headers": ofResponses,
		"listeners.routes.rewrite.response_rules.set": ofResponses, "listeners.routes.rewrite.response_rules.add": ofResponses,
		"listeners.routes.needs.respond.headers": "respond in a route of its own, with when: [{pool: NAME, not: true}]",
	})
})

// NewMistakes returns an error for each variable in a header that would be sent literally, and for each
// placeholder in a credential, and those of DamagedPEM.
// It is not a part of Validate, since earlier releases stored such texts: those of the present configuration may stay.
func (c Config) NewMistakes(present Config) (errs diag.FieldErrors) {
	stored := sync.OnceValue(func() map[string]bool {
		all := map[string]bool{}
		literalHeaders().MapTexts(present, func(_ string, at schema.Trail, text string) string {
			if strings.Contains(text, "${") {
				all[at.Named()] = true
			}
			return text
		})
		return all
	})
	literalHeaders().MapTexts(c, func(advice string, at schema.Trail, text string) string {
		if name := variable.First(text); name != "" && !stored()[at.Named()] && len(errs) < diag.MaxErrors {
			errs = append(errs, diag.FieldError{Path: at.Path(), Message: "has ${" + diag.Shorten(name) + "}, but variables do not work here: " + advice})
		}
		return text
	})
	if len(errs) > 0 {
		return errs
	}
	return append(c.unresolvedCredentials(present), c.DamagedPEM(present)...)
}
