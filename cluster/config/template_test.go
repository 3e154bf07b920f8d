package config_test

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
)

func TestARouteHasVariablesWithoutSayingSo(t *testing.T) {
	for route, want := range map[string]bool{
		`pool: app, rewrite: {request_headers: {set: {X-A: "${client.address}"}}}`:                   true,
		`pool: app, rewrite: {success_headers: {add: {X-A: "${server}"}}}`:                           true,
		`pool: app, rewrite: {host: "${host}"}`:                                                      true,
		`pool: app, rewrite: {path: "/b?c=1"}`:                                                       true,
		`pool: app, fastcgi: {root: /srv, parameters: {CLIENT: "${client.address}"}}`:                true,
		`path_regex: "/a/(.*)", redirect: {path: "/b/$1"}`:                                           true,
		`respond: {status: 200, body: "You are ${client.address | upper}"}`:                          true,
		`respond: {status: 200, body: "alert(${total})"}`:                                            false,
		`pool: app, rewrite: {request_headers: {set: {X-A: "5 $ or $$"}}}`:                           false,
		`pool: app, variables: false, rewrite: {request_headers: {set: {X-A: "${client.address}"}}}`: false,
	} {
		c := parsedRoute(t, route, "")
		if got := c.Listeners[0].Routes[0].Variables; got != want {
			t.Errorf("%s: variables is %v", route, got)
		}
	}
}

func TestAMisspelledVariableIsNotSent(t *testing.T) {
	_, err := config.Parse("f", withRoute(`pool: app, rewrite: {request_headers: {set: {X-A: "${client.adress}"}}}`, ""))
	if err == nil || !strings.Contains(err.Error(), "did you mean ${client.address}") || !strings.Contains(err.Error(), "variables: false") {
		t.Error(err)
	}
}

func TestAStoredRouteWithoutTheKeyStaysLiteral(t *testing.T) {
	literal := parsedRoute(t, `pool: app, variables: false, rewrite: {request_headers: {set: {X-A: "${client.address} ${"}}}`, "")
	data := configtest.Must(literal.MarshalJSON())
	var stored config.Config
	if err := stored.UnmarshalJSON([]byte(strings.Replace(string(data), `"variables":false,`, "", 1))); err != nil {
		t.Fatal(err)
	}
	if stored.Effective().Listeners[0].Routes[0].Variables || len(stored.Validate()) > 0 {
		t.Fatalf("it has variables, or the errors %v", stored.Validate())
	}
	for _, document := range [][]byte{stored.Excerpt(), configtest.Must(stored.MarshalJSON())} {
		if again, err := config.Parse("f", document); err != nil || !diff.Equal(again, literal) {
			t.Errorf("%s: %v", document, err)
		}
	}
}

func TestHeadersWithoutVariablesRefuseNewOnes(t *testing.T) {
	for _, tt := range []struct{ route, check string }{
		{route: `rewrite: {response_rules: [{set: {X-A: "${client.address}"}}]}`},
		{route: `files: {root: /srv, headers: {X-A: "${host}"}}`},
		{route: `failure_pages: [{status: [503], body: later, headers: {X-A: "${request.id}"}}]`},
		{check: `http: /, headers: {X-A: "${node}"}`},
	} {
		c := parsedRoute(t, "pool: app, "+tt.route, tt.check)
		if errs := c.NewMistakes(config.Config{}); len(errs) != 1 || !strings.HasSuffix(errs[0].Path, "X-A") {
			t.Errorf("%s%s: %v", tt.route, tt.check, errs)
		}
		if errs := c.NewMistakes(c); len(errs) > 0 {
			t.Errorf("a stored header is refused: %v", errs)
		}
	}
}
