package plan

import (
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// The oracle in this file uses nothing of the router. It knows routes as predicates, and servers as ways to read a request.

// term is a condition of a route on one part of a request.
type term struct {
	key   string // as a document has it; empty: there is no condition
	holds func(string) bool
}

// facet is a part of a request, with the conditions that routes may have on it. samples has a value from each region that
// the conditions tell apart, so one condition lies inside another if that is true for the samples.
type facet struct {
	terms   []term
	samples []string
}

func matching(key, regex string) term {
	return term{key, regexp.MustCompile(`^(?s:` + regex + `)$`).MatchString}
}

const (
	hostFacet = iota
	pathFacet
	methodFacet
	queryFacet
	headerFacet
	cookieFacet
	facetCount
)

func valueFacet(key string) facet {
	return facet{
		[]term{matching(key+": [{name: v, value: a}]", "a"), matching(key+": [{name: v, value: b}]", "b"), matching(key+": [{name: v, regex: 'a|b'}]", "a|b")},
		[]string{"", "a", "b", "c"},
	}
}

var facets = [facetCount]facet{
	hostFacet: {
		[]term{matching("host: www.a.com", `www\.a\.com`), matching("host: '*.a.com'", `.+\.a\.com`), matching("hosts: [www.a.com, b.com]", `www\.a\.com|b\.com`)},
		[]string{"www.a.com", "api.a.com", "b.com", "c.com"},
	},
	pathFacet: {
		[]term{
			matching("path: /staff", "/staff(/.*)?"), matching("path: /staff/open", "/staff/open(/.*)?"), matching("path: /shop", "/shop(/.*)?"),
			matching("path_exact: /staff/open", "/staff/open"), matching("path_exact: /a.php", `/a\.php`),
			matching(`path_regex: '.*\.env'`, `.*\.env`), matching("path_regex: '/staff/.*'", "/staff/.*"),
		},
		[]string{"/", "/staff", "/staff/a", "/staff/open", "/staff/open/a", "/staff/.env", "/staff/open/.env", "/shop", "/shop/.env", "/.env", "/a.php"},
	},
	methodFacet: {[]term{matching("methods: [POST]", "POST"), matching("methods: [GET, POST]", "GET|POST")}, []string{"GET", "POST", "PUT"}},
	queryFacet:  valueFacet("query"), headerFacet: valueFacet("headers"), cookieFacet: valueFacet("cookies"),
}

// drawnRoute is a route with its guard: refuse, the user ANN or BOB, or none.
type drawnRoute struct {
	terms [facetCount]term
	guard string
}

func drawGuardedRoute(t *rapid.T) (r drawnRoute) {
	for i, f := range facets {
		r.terms[i] = matching("", ".*")
		if often := map[int]int{hostFacet: 3, pathFacet: 7}[i]; rapid.IntRange(0, 9).Draw(t, "chance") >= 9-often {
			r.terms[i] = f.terms[rapid.IntRange(0, len(f.terms)-1).Draw(t, "term")]
		}
	}
	r.guard = rapid.SampledFrom([]string{"", "refuse", "", "ANN", "", "BOB"}).Draw(t, "guard")
	return r
}

func (r drawnRoute) String() string {
	keys := []string{map[string]string{"": "pool: app", "refuse": "respond: {status: 403}", "ANN": "pool: app, ANN", "BOB": "pool: app, BOB"}[r.guard]}
	for _, t := range r.terms {
		if t.key != "" {
			keys = append(keys, t.key)
		}
	}
	return strings.Join(keys, ", ")
}

func (r drawnRoute) matches(request [facetCount]string) bool {
	for i, t := range r.terms {
		if !t.holds(request[i]) {
			return false
		}
	}
	return true
}

// inside takes a list of hosts for one route for each of them.
func (r drawnRoute) inside(outer drawnRoute, host string) bool {
	for i, f := range facets {
		if strings.HasPrefix(r.terms[i].key, "hosts:") {
			f.samples = []string{host}
		}
		if slices.ContainsFunc(f.samples, func(s string) bool { return r.terms[i].holds(s) && !outer.terms[i].holds(s) }) {
			return false
		}
	}
	return true
}

// pathReadings returns what servers make of a path: raw, decoded, resolved, and the script in it.
func pathReadings(raw string) []string {
	decoded, _ := url.PathUnescape(raw)
	resolved := func(p string) string {
		if clean := path.Clean(p); clean == "/" || !strings.HasSuffix(p, "/") && !strings.HasSuffix(p, "/.") && !strings.HasSuffix(p, "/..") {
			return clean
		}
		return path.Clean(p) + "/"
	}
	servlet := regexp.MustCompile(`;[^/]*`).ReplaceAllString(decoded, "")
	all := []string{raw, decoded, resolved(raw), resolved(decoded), resolved(servlet), resolved(strings.ReplaceAll(decoded, `\`, "/"))}
	if script, _, found := strings.Cut(resolved(decoded), ".php/"); found {
		all = append(all, script+".php")
	}
	return all
}

func drawUnusualPath(t *rapid.T) string {
	if rapid.Bool().Draw(t, "usual") {
		return rapid.SampledFrom(facets[pathFacet].samples).Draw(t, "path")
	}
	segments := []string{"staff", "open", "..", "shop", ".env", "a.php", "%2e%2e", "%73taff", "%6Fpen", "%2Eenv", "..;", "staff;a", ".", ""}
	text := "/" + rapid.SampledFrom(segments).Draw(t, "segment")
	for range rapid.IntRange(0, 3).Draw(t, "segments") {
		text += rapid.SampledFrom([]string{"/", "/", "/", "/", "%2F", "%5C"}).Draw(t, "slash") + rapid.SampledFrom(segments).Draw(t, "segment")
	}
	return text
}

// No server gets a request that a common reading puts behind a guard that it has not passed, unless a route inside the
// guarded one lets it pass. An ordinary request that no guard matches gets to the server.
func TestNoReadingOfARequestIsBehindAGuardThatItDidNotPass(t *testing.T) {
	t.Run("HTTP/1.1", func(t *testing.T) { checkReadings(t, newGuardRig(t)) })
	t.Run("HTTP/3", func(t *testing.T) {
		g := newGuardRig(t)
		g.useHTTP3()
		checkReadings(t, g)
	})
}

func checkReadings(t *testing.T, g *guardRig) {
	var reached, excepted, kept int
	rapid.Check(t, func(t *rapid.T) {
		routes := rapid.SliceOfNDistinct(rapid.Custom(drawGuardedRoute), 2, 6, func(r drawnRoute) string { r.guard = ""; return r.String() }).Draw(t, "routes")
		var texts []string
		for _, r := range routes {
			texts = append(texts, r.String())
		}
		normalization := rapid.SampledFrom([]string{"strict", "strict", "keep_slashes", "decode_slashes"}).Draw(t, "normalization")
		if !g.listen(t, "pool: app, path_normalization: "+normalization+",", texts...) {
			t.Skip("a route can never match")
		}
		for range 40 {
			var sent [facetCount][]string
			for i, f := range facets {
				sent[i] = []string{rapid.SampledFrom(f.samples).Draw(t, "value")}
				if i >= queryFacet && sent[i][0] != "" {
					sent[i] = append(sent[i], rapid.SliceOfN(rapid.SampledFrom(f.samples[1:]), 0, 2).Draw(t, "more values")...)
				}
			}
			sent[pathFacet][0] = drawUnusualPath(t)
			user := rapid.SampledFrom([]string{"Accept: */*", "ANN"}).Draw(t, "user")
			request, fields := sent[methodFacet][0]+" "+sent[hostFacet][0]+sent[pathFacet][0]+"?v="+strings.Join(sent[queryFacet], "&v="), []string{user}
			fields = append(fields, "Cookie: v="+strings.Join(sent[cookieFacet], "; v="), "v: "+strings.Join(sent[headerFacet], "\r\nv: "))
			got, _, arrived := strings.Cut(g.ask(t, request, fields...), "?")
			ordinary := slices.Contains(facets[pathFacet].samples, sent[pathFacet][0])
			if arrived {
				reached++
				sent[pathFacet] = pathReadings(got)
			}
			guarded := false
			for reading := range combinations(sent) {
				passes := func(r drawnRoute) bool { return r.guard == "" || r.guard == user }
				for _, guard := range routes {
					if passes(guard) || !guard.matches(reading) {
						continue
					}
					guarded = true
					if arrived && !slices.ContainsFunc(routes, func(r drawnRoute) bool { return passes(r) && r.matches(reading) && r.inside(guard, reading[hostFacet]) }) {
						t.Fatalf("%s %q arrived as %s, which reads as %q, behind {%s}", request, fields, got, reading, guard)
					}
				}
			}
			switch {
			case arrived && guarded:
				excepted++
			case !arrived && guarded:
				kept++
			case !arrived && ordinary:
				t.Fatalf("%s %q got %s, although no guard matches it", request, fields, got)
			}
		}
	})
	if reached == 0 || excepted == 0 || kept == 0 {
		t.Errorf("%d requests arrived, %d of them by an exception, and %d were kept out: each kind must occur", reached, excepted, kept)
	}
}

// combinations yields each choice of one value for each facet.
func combinations(values [facetCount][]string) func(func([facetCount]string) bool) {
	return func(yield func([facetCount]string) bool) {
		for n := 0; ; n++ {
			var choice [facetCount]string
			rest := n
			for i, all := range values {
				choice[i], rest = all[rest%len(all)], rest/len(all)
			}
			if rest > 0 || !yield(choice) {
				return
			}
		}
	}
}

// Some servers take a backslash for a slash, but keep what follows a semicolon.
func TestABackslashAndASemicolonAreReadIndependently(t *testing.T) {
	g := newGuardRig(t)
	g.listen(t, "pool: app,", "respond: {status: 403}, path_regex: '/staff/.*'")
	if got := g.ask(t, "GET c.com/..%5Cstaff/..;?v="); strings.Contains(got, "staff") {
		t.Errorf("the server got %s", got)
	}
}
