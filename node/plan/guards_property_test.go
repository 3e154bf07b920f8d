package plan

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy"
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
		[]string{"www.a.com", "api.a.com", "b.com", "c.com", "shop.a.com", "blog.a.com"},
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

// drawnRoute is a route with its guards.
type drawnRoute struct {
	terms [facetCount]term
	guard string // refuse, the user ANN or BOB, OPEN, or none
	waf   string // a key of firewalls
	owner string // empty: the platform
}

// firewalls are the WAFs that a route can have. All of them share one rule set, or add none.
var firewalls = map[string]string{"": "", "block": blocking, "adds": "waf: {max_time: 59s}", "off": "waf: {enabled: false}"}

func drawGuardedRoute(t *rapid.T) (r drawnRoute) {
	for i, f := range facets {
		r.terms[i] = matching("", ".*")
		if often := map[int]int{hostFacet: 3, pathFacet: 7}[i]; rapid.IntRange(0, 9).Draw(t, "chance") >= 9-often {
			r.terms[i] = f.terms[rapid.IntRange(0, len(f.terms)-1).Draw(t, "term")]
		}
	}
	r.guard = rapid.SampledFrom([]string{"", "refuse", "", "ANN", "OPEN", "BOB"}).Draw(t, "guard")
	if r.guard != "refuse" {
		r.waf = rapid.SampledFrom([]string{"", "", "block", "adds", "off"}).Draw(t, "waf")
	}
	if rapid.IntRange(0, 3).Draw(t, "owned") == 3 {
		r.owner = rapid.SampledFrom([]string{"shop", "blog"}).Draw(t, "owner")
		r.terms[hostFacet] = matching("host: "+grants[r.owner], regexp.QuoteMeta(grants[r.owner]))
	}
	return r
}

func (r drawnRoute) String() string {
	keys := []string{"pool: of-" + cmp.Or(r.owner, "platform"), r.guard, firewalls[r.waf]}
	if r.guard == "refuse" {
		keys = []string{"respond: {status: 403}"}
	}
	for _, t := range r.terms {
		keys = append(keys, t.key)
	}
	return strings.Join(slices.DeleteFunc(keys, func(key string) bool { return key == "" }), ", ")
}

// grants has the host of each owner. Both are under a wildcard that the platform may use.
var grants = map[string]string{"shop": "shop.a.com", "blog": "blog.a.com"}

// objection is why a guard keeps a request out, with the test for an inner route that lifts it.
type objection struct {
	name  string
	lifts func(inner drawnRoute) bool
}

func (r drawnRoute) objections(user string, attack bool) (all []objection) {
	switch {
	case r.guard == "refuse":
		all = append(all, objection{"refusal", func(inner drawnRoute) bool { return inner.guard != "refuse" }})
	case r.guard != "" && r.guard != "OPEN" && r.guard != user:
		all = append(all, objection{"login", func(inner drawnRoute) bool { return inner.guard == "OPEN" || inner.guard == user }})
	}
	if r.waf == "block" && attack {
		all = append(all, objection{"WAF", func(inner drawnRoute) bool { return inner.waf == "off" }})
	}
	return all
}

// takesAllOfAHost reports whether a route has no condition other than on the host.
func (r drawnRoute) takesAllOfAHost() bool {
	return !slices.ContainsFunc(r.terms[pathFacet:], func(t term) bool { return t.key != "" })
}

// excuses reports whether routes let a reading of a request past a guard, on its way to a server of an owner.
func excuses(routes []drawnRoute, guard drawnRoute, o objection, reading [facetCount]string, owner string) bool {
	some := func(is func(drawnRoute) bool) bool { return slices.ContainsFunc(routes, is) }
	switch {
	case guard.owner == owner:
		return some(func(r drawnRoute) bool {
			return r.owner == owner && o.lifts(r) && r.matches(reading) && r.inside(guard, reading[hostFacet])
		})
	case guard.owner != "":
		return true // The platform's servers get what the owner's routes leave.
	case o.name != "refusal" || !guard.takesAllOfAHost():
		return false
	}
	forAllPaths := func(r drawnRoute) bool { return r.owner == "" && r.guard != "refuse" && r.terms[pathFacet].key == "" }
	forUnknownHosts := guard.terms[hostFacet].key == "" &&
		!some(func(r drawnRoute) bool {
			return forAllPaths(r) && !r.takesAllOfAHost() && r.terms[hostFacet].holds(reading[hostFacet])
		})
	return forUnknownHosts || some(func(r drawnRoute) bool { return forAllPaths(r) && r.matches(reading) })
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
// guarded one lifts that very guard. An ordinary request that no guard matches gets to a server, and to its owner's if that
// has a route for it. An owner's server gets neither the request of another, nor a password of the platform.
func TestNoReadingOfARequestIsBehindAGuardThatItDidNotPass(t *testing.T) {
	t.Run("HTTP/1.1", func(t *testing.T) { checkReadings(t, newGuardRig(t), "") })
	t.Run("HTTP/3", func(t *testing.T) {
		g := newGuardRig(t)
		g.useHTTP3()
		g.sharePort()
		checkReadings(t, g, otherSite)
	})
}

// otherSite is a host that the platform's wildcard matches, but that may belong to another listener on the same port.
const otherSite = "api.a.com"

// sharePort passes the clients that ask for otherSite to another listener.
func (g *guardRig) sharePort() {
	secure := g.adapt
	g.adapt = func(c *proxy.Config) {
		secure(c)
		l := &c.Listeners[0]
		l.Others.ServerNames = []proxy.OtherName{{Names: []string{otherSite}, Listener: "wiki"}}
		c.Listeners = append(c.Listeners,
			proxy.Listener{Name: "wiki", Protocol: proxy.HTTPS, TLS: l.TLS, Addresses: l.Addresses, Pool: "app"})
	}
}

// checkReadings takes the host that belongs to another listener, or "".
func checkReadings(t *testing.T, g *guardRig, foreign string) {
	for _, owner := range []string{"platform", "shop", "blog"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, r.RequestURI+"@"+strings.TrimPrefix(owner, "platform")+"@"+r.Header.Get("Authorization"))
		}))
		t.Cleanup(server.Close)
		g.pools += fmt.Sprintf("  - {name: of-%s, servers: [{name: s, address: %q}]}\n", owner, server.Listener.Addr())
	}
	var reached, excepted, kept, owned int
	rapid.Check(t, func(t *rapid.T) {
		routes := rapid.SliceOfNDistinct(rapid.Custom(drawGuardedRoute), 2, 6, func(r drawnRoute) string {
			r.guard, r.waf = "", ""
			return r.String()
		}).Draw(t, "routes")
		var texts []string
		for _, r := range routes {
			texts = append(texts, r.String())
		}
		texts = append(texts, "host: unused, pool: app, "+blocking) // It keeps the rule set compiled between the runs.
		g.edit = func(c *config.Config) {
			for i, r := range routes {
				c.Listeners[0].Routes[i].Owner = r.owner
			}
		}
		normalization := rapid.SampledFrom([]string{"strict", "strict", "keep_slashes", "decode_slashes"}).Draw(t, "normalization")
		if !g.listen(t, "pool: of-platform, path_normalization: "+normalization+",", texts...) {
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
			attack := rapid.Bool().Draw(t, "attack")
			request, fields := sent[methodFacet][0]+" "+sent[hostFacet][0]+sent[pathFacet][0]+"?v="+strings.Join(sent[queryFacet], "&v="), []string{user}
			fields = append(fields, "Cookie: v="+strings.Join(sent[cookieFacet], "; v="), "v: "+strings.Join(sent[headerFacet], "\r\nv: "))
			if attack {
				request += "&q=attack"
			}
			got, rest, arrived := strings.Cut(g.ask(t, request, fields...), "?")
			if sent[hostFacet][0] == foreign {
				if got != "421" {
					t.Fatalf("%s for another listener got %s", request, got)
				}
				continue
			}
			_, rest, _ = strings.Cut(rest, "@")
			owner, password, _ := strings.Cut(rest, "@")
			if owner != "" {
				owned++
				if grants[owner] != sent[hostFacet][0] {
					t.Fatalf("%s arrived at a server of %s", request, owner)
				}
			}
			ordinary := slices.Contains(facets[pathFacet].samples, sent[pathFacet][0])
			if arrived {
				reached++
				sent[pathFacet] = pathReadings(got)
			}
			guarded, inspected, ownersRequest := false, false, true
			for reading := range combinations(sent) {
				ownersRequest = ownersRequest &&
					slices.ContainsFunc(routes, func(r drawnRoute) bool { return r.owner != "" && r.matches(reading) })
				for _, guard := range routes {
					if !guard.matches(reading) {
						continue
					}
					inspected = inspected || guard.waf == "block" // The Core Rule Set finds more than the attack.
					if owner != "" && guard.owner == "" && guard.guard == user && password != "" {
						t.Fatalf("%s: the server of %s got the password for {%s}", request, owner, guard)
					}
					for _, o := range guard.objections(user, attack) {
						guarded = true
						if arrived && !excuses(routes, guard, o, reading, owner) {
							t.Fatalf("%s %q arrived as %s at %q, which reads as %q, behind the %s of {%s}", request, fields, got, owner,
								reading, o.name, guard)
						}
					}
				}
			}
			if arrived && ownersRequest && owner == "" {
				t.Fatalf("%s %q arrived at a server of the platform", request, fields)
			}
			switch {
			case arrived && guarded:
				excepted++
			case !arrived && guarded:
				kept++
			case !arrived && ordinary && !inspected:
				t.Fatalf("%s %q got %s, although no guard matches it", request, fields, got)
			}
		}
	})
	if reached == 0 || excepted == 0 || kept == 0 || owned == 0 {
		t.Errorf("%d requests arrived, %d of them by an exception and %d at an owner, and %d were kept out: each kind must occur",
			reached, excepted, owned, kept)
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
