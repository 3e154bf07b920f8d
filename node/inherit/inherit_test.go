package inherit

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

const login = `auth: {forward: {url: "http://192.0.2.1/"}}`

// parse returns a configuration with one listener. Its routes are named r0, r1 and so on.
func parse(t testing.TB, keys string, routes ...string) config.Config {
	t.Helper()
	var text strings.Builder
	text.WriteString("vips: [{name: web, addresses: [198.51.100.1], mode: bgp}]\npools: [{name: app, servers: [{name: a, address: '192.0.2.1:80'}]}]\n")
	text.WriteString("listeners:\n  - {name: web, vip: web, port: 80, protocol: http, " + keys + " routes: [\n")
	for i, r := range routes {
		if !strings.Contains(r, "respond") && !strings.Contains(r, "redirect") {
			r += ", pool: app"
		}
		fmt.Fprintf(&text, "      {name: r%d, %s},\n", i, r)
	}
	c, err := config.Parse("test.yaml", []byte(text.String()+"    ]}\n"))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestTheMigrationWritesExceptionsOut(t *testing.T) {
	const outer = "path: /staff, " + login + ", limits: [{rate: 1}], waf: {mode: block}, max_body: 10"
	const open = "auth: {enabled: false}, limits: [], waf: {enabled: false}, max_body: 0"
	const other = `auth: {forward: {url: "http://192.0.2.2/"}}`
	for _, tt := range []struct{ keys, stored, want string }{
		{"", "path: /staff/help", "path: /staff/help, " + open},
		{"", "path: /STAFF/help, auth: {enabled: false}", "path: /STAFF/help, " + open},
		{"", "path_regex: '/staff/[0-9]+'", "path_regex: '/staff/[0-9]+', " + open},
		{"route_order: listed,", "path: /staff, methods: [GET]", "path: /staff, methods: [GET], " + open},
		{
			"", "path: /staff/a, respond: {status: 200}",
			"path: /staff/a, respond: {status: 200}, auth: {enabled: false}, limits: [], max_body: 0",
		},
		{other + ", limits: {body: 99},", "path: /staff/a", "path: /staff/a, " + other +
			", limits: [], waf: {enabled: false}, max_body: 99"},
		{"waf: {},", "path: /staff/a", "path: /staff/a, auth: {enabled: false}, limits: [], waf: {mode: detect}, max_body: 0"},
		{"", "path: /staff/a, max_body: 99", ""},
		{"", "path: /staff/a, limits: [{rate: 5}]", ""},
		{"", "path: /staff/a, waf: {paranoia: 2}", ""},
		{"", "path: /staff/a, redirect: {path: /}", ""},
		{"", "path: /staffing", ""},
		{"", "host: www", ""},
	} {
		stored := parse(t, tt.keys, tt.stored, outer)
		before, got := stored.Clone(), Migrated(stored)
		switch {
		case !reflect.DeepEqual(stored, before):
			t.Errorf("%s: the stored configuration has changed", tt.stored)
		case tt.want == "" && !got.Is(stored), tt.want != "" && !reflect.DeepEqual(got, parse(t, tt.keys, tt.want, outer)):
			t.Errorf("%s became\n%s", tt.stored, got.Excerpt())
		case !Migrated(got).Is(got):
			t.Errorf("%s changes again", tt.stored)
		}
		if form, ok := Unmigrated(got, stored); !ok || !reflect.DeepEqual(form, stored) {
			t.Errorf("%s is not stored as it was (%t):\n%s", tt.stored, ok, form.Excerpt())
		}
	}
}

func TestOnlyWhatThePreviousReleaseRunsAlikeHasAnUnmigratedForm(t *testing.T) {
	const outer = "path: /staff, " + login + ", limits: [{rate: 1}], waf: {responses: true}"
	for inner, want := range map[string]bool{
		"path: /staff/a":                                                            false,
		"path: /staff/a, limits: []":                                                false,
		"path: /staff/a, waf: {responses: false}":                                   false,
		"path: /staff/a, waf: {applications: []}":                                   true,
		"path: /a, limits: [], waf: {exclude: []}":                                  true,
		"path: /a, waf: {responses: false}":                                         true,
		"path: /staff/a, max_body: 1":                                               true,
		"path: /staff/a, auth: {enabled: false}, limits: [], waf: {enabled: false}": true,
	} {
		form, ok := Unmigrated(parse(t, "", inner, outer), config.Config{})
		if ok != want || ok && hasBlanks(&form.Listeners[0].Routes[0]) {
			t.Errorf("%s: %t\n%s", inner, ok, form.Excerpt())
		}
	}
}

func TestAnIsolatedRouteInheritsNothing(t *testing.T) {
	c := Isolated(parse(t, "waf: {mode: block, applications: [wordpress]},",
		"path: /a/b, limits: [{requests: 5}], waf: {paranoia: 2}", "path: /a, "+login+", limits: [{rate: 1}]"))
	if errs, inherited := c.Validate(), List(c); len(errs) > 0 || len(inherited) > 0 {
		t.Errorf("errors %v, inherited %v", errs, inherited)
	}
	if w := Of(&c.Listeners[0])[0].WAF; w.Mode != config.WAFDetect || len(w.Applications) > 0 {
		t.Errorf("the WAF is %+v", w)
	}
}

func TestTheListNamesBothKinds(t *testing.T) {
	got := List(parse(t, "waf: {mode: block},", "path: /a, "+login+", limits: [{rate: 1}]", "path: /a/plain",
		"path: /a/adds, limits: [{rate: 5}]",
		"path: /a/open, auth: {enabled: false}, limits: []", "path: /a/open/b", "path: /b, waf: {paranoia: 2}",
		"path: /a/plain/b, limits: [{rate: 5}]"))
	want := []Inherited{
		{"web", "r1", "r0", []string{"auth", "limits"}, true},
		{"web", "r2", "r0", []string{"auth"}, false},
		{"web", "r5", "", []string{"waf"}, false},
		{"web", "r6", "r0", []string{"auth"}, true},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestInheritedExclusionsNameNoRuleThatIsGone(t *testing.T) {
	c := parse(t, "waf: {rules: a, exclude: [{rules: [1, 942100]}, {rule: 2}]},", "waf: {rules: b}")
	if got := Of(&c.Listeners[0])[0].WAF.Exclude; len(got) != 1 || !reflect.DeepEqual(got[0].Rules, []string{"942100"}) {
		t.Errorf("got %v", got)
	}
}

func TestAGuardThatCanNeverApplyIsAGap(t *testing.T) {
	const listed, refuse = "route_order: listed,", "respond: {status: 403}"
	for _, tt := range []struct {
		keys, first, guard string
		hidden             bool
	}{
		{listed, "path: /a", "path: /a/b, " + login, true},
		{listed, "path: /", "path_regex: '/.*\\.env', " + refuse, true},
		{listed, "path_regex: '/a.*'", "path_exact: /ab, limits: [{rate: 1}]", true},
		{listed, "host: '*.example'", "hosts: [a.example, other], waf: {}", true},
		{listed, "sources: [10.0.0.0/8]", "sources: [10.1.0.0/16], " + refuse, true},
		{listed, "path: /a, methods: [GET, POST]", "path: /a, methods: [POST], max_body: 1", true},
		{listed, "path: /a, methods: [GET]", "path: /a/b, " + login, false},
		{listed, "path: /a", "path: /A/b, " + login, false},
		{listed, "path: /a, respond: {status: 503}", "path: /a/b, " + login, false},
		{listed, "path: /a, " + login, "path: /a/b, " + login, false},
		{"", "path: /a", "path_regex: '/a(/.*)?', " + refuse, true},
		{"", "path_regex: '/a(/.*)?'", "path: /a, " + refuse, false},
		{"", "path: /a", "path_regex: '/a/b.*', " + refuse, false},
		{"", "path: /a", "path_regex: '/a(/.*)?', " + login, false},
	} {
		gaps := Gaps(parse(t, tt.keys, tt.first, tt.guard))
		if (len(gaps) > 0) != tt.hidden || tt.hidden &&
			(gaps[0].Path != "listeners[0].routes[1]" || !strings.Contains(gaps[0].Message, `"r0"`)) {
			t.Errorf("%s {%s} {%s}: %v", tt.keys, tt.first, tt.guard, gaps)
		}
	}
}

func TestARouteThatOnlyAddsAGuardOpensNoClosedArea(t *testing.T) {
	for inner, opens := range map[string]bool{
		"path: /staff/a, max_body: 10MB":                        true,
		"path: /staff, methods: [POST], limits: [{rate: 1}]":    true,
		"path: /staff/a, waf: {}":                               true,
		"path: /staff/a, max_body: 10MB, sources: [10.0.0.0/8]": false,
		"path: /staff/a, " + login:                              false,
		"path: /staff/a":                                        false,
		"path: /staff/help/a, max_body: 10MB":                   false,
		"path: /other, max_body: 10MB":                          false,
	} {
		c := parse(t, "", "path: /staff, sources: [10.0.0.0/8]", "path: /staff, respond: {status: 403}", "path: /staff/help", inner)
		if gaps := Gaps(c); (len(gaps) > 0) != opens || opens && gaps[0].Path != "listeners[0].routes[3]" || len(Gaps(Isolated(c))) > 0 {
			t.Errorf("%s: %v", inner, gaps)
		}
	}
}

func TestAServerDoesNotLoseItsPoolsTLSSilently(t *testing.T) {
	for _, tt := range []struct {
		own  config.Connection
		lost bool
	}{
		{config.Connection{HTTP2: true}, true},
		{config.Connection{TLS: &config.PoolTLS{ServerName: "a"}}, true},
		{config.Connection{}, false},
		{config.Connection{TLS: &config.PoolTLS{ServerName: "a", CA: "other"}}, false},
	} {
		c := config.Config{Pools: []config.Pool{{TLS: &config.PoolTLS{CA: "own"}, Servers: []config.Server{{Connection: &tt.own}, {}}}}}
		imported := Isolated(c)
		if gaps := Gaps(c); (len(gaps) > 0) != tt.lost || len(Gaps(imported)) > 0 {
			t.Errorf("%+v: %v", tt.own, gaps)
		}
		for i, s := range imported.Pools[0].Servers {
			if !reflect.DeepEqual(imported.Pools[0].ConnectionTo(s), c.Pools[0].ConnectionTo(c.Pools[0].Servers[i])) {
				t.Errorf("%+v: server %d is imported with another connection", tt.own, i)
			}
		}
	}
}

func BenchmarkMigrated(b *testing.B) {
	for name, route := range map[string]string{"prefixes": "path: /a%d", "regexes": "path_regex: '/a%d/.*'", "hosts": "host: a%d.example"} {
		for _, n := range []int{100, 1000} {
			routes := []string{login}
			for i := range n {
				routes = append(routes, fmt.Sprintf(route, i)+[]string{"", ", max_body: 1"}[i%2])
			}
			c := parse(b, "", routes...)
			b.Run(fmt.Sprint(name, "/", n), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					Migrated(c)
				}
			})
		}
	}
}
