package config

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// Rewrite changes the URL and headers of a request before it goes to a server, and the headers and body of its response.
type Rewrite struct {
	// Path replaces the part of the path that the route matched, for example to strip a prefix. With path_regex, it can use
	// the groups $1 to $9. The query stays, unless the new path has one, as in /user?id=$1: then it replaces the whole path
	// and the query. An empty query, as in /new?, removes it.
	Path string `json:"path" format:"redirect_path"`
	Host string `json:"host" format:"host_field"` // the `Host` header to send to the server; default: the client's
	// Reverse undoes `path` and `host` in responses, like proxy_redirect in nginx: in Location and Content-Location, and in
	// the path and domain of cookies. With path_regex, only a prefix may be replaced, as by `/app/(.*)` and `/$1`. It needs
	// `path` or `host`, unless the listener's path_normalization is not strict. Without them, it shortens a URL with the
	// client's host to a path. A redirect from HTTP to the same path with HTTPS keeps that scheme.
	Reverse bool `json:"reverse"`
	// TitleCase capitalizes header names for servers, as in Content-Type, if the client uses HTTP/2, which has them in lower
	// case. Names from HTTP/1.1 clients always stay unchanged.
	TitleCase       bool       `json:"title_case"`
	RequestHeaders  HeaderEdit `json:"request_headers" role:"template"`  // sets, adds or removes request headers
	ResponseHeaders HeaderEdit `json:"response_headers" role:"template"` // sets, adds or removes response headers, such as those for CORS or security
	// SuccessHeaders is like response_headers, but only for statuses from 200 to 399. Set Cache-Control here, so that
	// browsers do not cache an error for as long.
	SuccessHeaders HeaderEdit `json:"success_headers" role:"template"`
	// ResponseRules change headers depending on the response, one rule after the other. Their `set` and `remove` take
	// precedence over response_headers and success_headers.
	ResponseRules []ResponseRule `json:"response_rules" max:"64"`
	ResponseBody  *BodyEdit      `json:"response_body"` // replaces strings in response bodies, like sub_filter in nginx
}

// ReplacedPrefix reports whether a route's path_regex and its new path do nothing but replace one prefix by
// another, as /app/(.*) and /$1 do. It returns the two prefixes.
func ReplacedPrefix(regex, path string) (from, to string, ok bool) {
	quoted, rest := strings.CutSuffix(strings.TrimPrefix(regex, "(?s)"), "(.*)")
	to, kept := strings.CutSuffix(path, "$1")
	from = strings.ReplaceAll(quoted, `\`, "")
	if !rest || !kept || !strings.HasPrefix(from, "/") || regexp.QuoteMeta(from) != quoted || strings.ContainsAny(to, "$?") {
		return "", "", false
	}
	return from, cmp.Or(to, "/"), true
}

// BodyEdit replaces strings in response bodies, like sub_filter in nginx. Servers are asked not to compress these
// bodies. A body that they compress anyway stays unchanged, and so does a server's partial response (status 206). A
// changed response has no ETag and no Last-Modified.
type BodyEdit struct {
	// Replace lists the replacements. If several match at the same position, the first in the list applies.
	// Inserted text is not searched again.
	Replace []Replacement `json:"replace" required:"true" least:"have at least one text" max:"100"`
	// Types are the media types (MIME types) to change, where `*` is a wildcard. Default: text/html.
	Types []string `json:"types" format:"media_type" max:"100"`
}

// Replacement is a string to find, and the string that replaces it.
type Replacement struct {
	From       string `json:"from" required:"true" max:"1024"` // the string to find
	To         string `json:"to" max:"65536"`                  // the string that replaces it; default: the match is removed
	IgnoreCase bool   `json:"ignore_case"`                     // ignores the case of the letters a to z in `from`
	Once       bool   `json:"once"`                            // only the first match in each response is replaced
}

// ResolveDefaults sets the media types.
func (b *BodyEdit) ResolveDefaults() {
	if len(b.Types) == 0 {
		b.Types = []string{"text/html"}
	}
}

// HeaderEdit changes headers: first `remove`, then `set`, then `add`. `remove` and `set` also apply to the headers that
// the proxy adds, such as X-Forwarded-For.
type HeaderEdit struct {
	Set    map[string]string `json:"set" keys:"header" format:"header_value" max:"64"` // headers to set, replacing any of the same name
	Add    map[string]string `json:"add" keys:"header" format:"header_value" max:"64"` // headers to add, keeping any of the same name
	Remove []string          `json:"remove" format:"header" max:"64"`                  // the names of headers to remove
}

func (w Rewrite) check(c *Checker, path string, r Route, paths PathNormalization) {
	// On other listeners, a route must set a path that replaces itself, since nodes that do not know
	// path_normalization require one.
	reversesAlone := w.Reverse && paths != "" && paths != PathsStrict
	if !reversesAlone && w.Path == "" && w.Host == "" && !w.TitleCase && w.RequestHeaders.isZero() && w.ResponseHeaders.isZero() && w.SuccessHeaders.isZero() && len(w.ResponseRules) == 0 && w.ResponseBody == nil && c.Sure(path) {
		c.Add(path, "rewrites nothing: give it a key such as path, host, request_headers or response_headers, or remove it")
	}
	switch _, _, replaces := ReplacedPrefix(r.PathRegex, w.Path); {
	case !w.Reverse:
	case w.Path == "" && w.Host == "" && !reversesAlone && c.Sure(path):
		c.Add(path+".reverse", "works with path or host only")
	case w.Path != "" && (r.PathExact != "" || r.PathRegex != "" && !replaces):
		c.Add(path+".reverse", "works only where a prefix is replaced: write path for the route, or a path_regex such as /app/(.*) with a new path such as /$1")
	case r.Variables && (strings.Contains(w.Host, "$") || strings.Contains(w.Path, "$") && !replaces):
		c.Add(path+".reverse", "cannot undo a path or host with variables")
	}
	w.RequestHeaders.check(c, path+".request_headers")
	w.ResponseHeaders.check(c, path+".response_headers")
	w.SuccessHeaders.check(c, path+".success_headers")
	for i, rule := range w.ResponseRules {
		rule.check(c, diag.Element(path+".response_rules", i))
	}
	if r.Variables || r.PathRegex == "" || !strings.Contains(w.Path, "$") {
		return
	}
	groups, err := c.Regexps.Groups(r.PathRegex)
	if err != nil {
		return
	}
	for _, after := range strings.Split(w.Path, "$")[1:] {
		if after == "" || after[0] < '1' || after[0] > '9' {
			c.Add(path+".path", "has a $ without a digit: with path_regex write $1 to $9, or %%24 for the character")
		} else if n := int(after[0] - '0'); n > groups {
			c.Add(path+".path", "has $%d, but path_regex has no such group", n)
		}
	}
}

func (e HeaderEdit) isZero() bool { return len(e.Set)+len(e.Add)+len(e.Remove) == 0 }

func (e HeaderEdit) check(c *Checker, path string) {
	used := map[string]string{}
	for i, name := range e.Remove {
		key := strings.ToLower(name)
		if used[key] != "" {
			c.Add(diag.Element(path+".remove", i), "%s is already in the list: names are not case-sensitive", diag.Shorten(name))
		}
		used[key] = "remove"
	}
	for _, name := range slices.Sorted(maps.Keys(e.Set)) {
		if key := strings.ToLower(name); used[key] == "remove" {
			c.Add(diag.Join(path+".set", name), "is in remove as well: set already replaces existing values")
		}
	}
}

// ResponseRule changes the headers of responses that meet its conditions: first `remove`, then `set`, `add` and
// `replace`. Its conditions see the headers as the server sent them, and as earlier rules left them. Its values cannot
// use variables.
type ResponseRule struct {
	Status  []int       `json:"status" statuses:"true"` // the statuses that the rule applies to, such as [200, 500-599]; default: any
	Headers []Condition `json:"headers" max:"16"`       // conditions on response headers, all of which must match; if a header occurs several times, one match is enough
	Unless  []Condition `json:"unless" max:"16"`        // conditions on response headers; the rule is skipped if any of them matches

	Set     map[string]string  `json:"set" keys:"header" format:"header_value" max:"64"` // headers to set, replacing any of the same name
	Add     map[string]string  `json:"add" keys:"header" format:"header_value" max:"64"` // headers to add, keeping any of the same name
	Remove  []string           `json:"remove" format:"header" max:"64"`                  // the names of headers to remove
	Replace []FieldReplacement `json:"replace" max:"16"`                                 // rewrites header values by regular expression
}

// FieldReplacement replaces the value of each header with the given name, if the value matches.
type FieldReplacement struct {
	Field string `json:"field" required:"true" format:"header"`      // the name of the header
	Regex string `json:"regex" required:"true" format:"regexp"`      // must match the whole value
	With  string `json:"with" required:"true" format:"header_value"` // the new value; `$1` to `$9` are the groups of `regex`, and `$$` is a literal `$`
}

func (r ResponseRule) check(c *Checker, path string) {
	checkResponseConditions(c, path+".headers", r.Headers)
	checkResponseConditions(c, path+".unless", r.Unless)
	edit := HeaderEdit{Set: r.Set, Add: r.Add, Remove: r.Remove}
	if edit.isZero() && len(r.Replace) == 0 && c.Sure(path) {
		c.Add(path, "changes nothing: give it set, add, remove or replace")
	}
	edit.check(c, path)
	for i, one := range r.Replace {
		c.anchored(diag.Element(path+".replace", i)+".regex", one.Regex)
		groups, err := c.Regexps.Groups(one.Regex)
		if err != nil || one.Regex == "" {
			continue
		}
		c.replacement(diag.Element(path+".replace", i)+".with", one.With, groups)
	}
}

// replacement checks a text that refers to the groups of a regex.
func (c *Checker) replacement(p, with string, groups int) {
	for _, after := range strings.Split(strings.ReplaceAll(with, "$$", "."), "$")[1:] {
		if after == "" || after[0] < '1' || after[0] > '9' {
			c.Add(p, "has a $ without a digit: write $1 to $9, or $$ for the character")
		} else if n := int(after[0] - '0'); n > groups {
			c.Add(p, "has $%d, but regex has no such group", n)
		}
	}
}

func checkResponseConditions(c *Checker, p string, all []Condition) {
	for i, k := range all {
		at := diag.Element(p, i)
		k.check(c, at)
		c.Useless(at, k, "conditions on requests only", "compare")
		c.anchored(at+".regex", k.Regex)
		if reason := formats.NotToken(k.Name); reason != "" && k.Name != "" {
			c.Add(at+".name", "is %s, %s", diag.Quote(k.Name), reason)
		}
		if k.Value != "" && k.Regex != "" || k.Absent && k.Value+k.Regex != "" {
			c.Add(at, "can have only one of value, regex and absent")
		}
	}
}
