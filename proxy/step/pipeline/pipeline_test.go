package pipeline

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/replace"
	"github.com/pharos-lb/pharos/proxy/step/trace"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// listenerOf returns the steps of an HTTP listener with these keys.
func listenerOf(t *testing.T, keys string) Listener {
	t.Helper()
	c, err := config.Parse("f", []byte("vips: [{name: web, addresses: [198.51.100.1]}]\npools: [{name: app}, {name: php}]\n"+
		"listeners:\n  - name: a\n    vip: web\n    port: 80\n    protocol: http\n    pool: app\n"+keys))
	if err != nil {
		t.Fatal(err)
	}
	return New(&c.Effective().Listeners[0], Cluster{Tracing: c.Effective().Tracing})
}

func typesOf(steps []step.Step) string {
	var all []string
	for _, s := range steps {
		all = append(all, fmt.Sprintf("%T", s))
	}
	return strings.Join(all, " ")
}

// unexported lets cmp compare what the steps have compiled.
var unexported = cmp.Exporter(func(reflect.Type) bool { return true })

func TestTheOrderOfAllPhases(t *testing.T) {
	l := listenerOf(t, `
    request_id: keep
    compress: {}
    waf: {}
    auth: {forward: {url: "http://10.0.0.5/"}}
    routes:
      - name: all
        pool: php
        log_fields: {a: b}
        bandwidth: {rate: 1000}
        rewrite: {host: inner, reverse: true, response_rules: [{remove: [A]}], response_body: {replace: [{from: a}]}}
        error_pages: [{status: [500]}]
        failure_pages: [{status: [503]}]
        files: {root: /srv}
        fastcgi: {root: /srv, index: index.php}
        cache: {}
      - {name: uncached, path: /a, pool: php, fastcgi: {root: /srv, index: index.php}}
tracing: {otlp: "http://collector"}
`)
	for i, want := range []string{
		"*trace.Step *auth.Forward *step.LogFields *waf.Step *step.Bandwidth *step.Rewrite *step.ResponseRules *step.Reverse *replace.Step " +
			"*step.ServerPages *step.FailurePages *compress.Step *files.Step step.scriptPath *cache.Step *step.Gateway",
		"*trace.Step *auth.Forward *waf.Step *compress.Step *cache.Invalidator step.scriptPath *step.Gateway",
	} {
		if got := typesOf(l.Routes[i]); got != want {
			t.Errorf("route %d has %s, want %s", i, got, want)
		}
	}
	// Steps have caches and connections, so the routes must share those of the listener.
	if !slices.Equal(l.Routes[1][1:5], l.Unrouted[1:]) || l.Routes[0][1] != l.Unrouted[1] {
		t.Errorf("the routes have other steps than %s", typesOf(l.Unrouted))
	}
}

// A page for a server's error takes the place of a body that was changed, and compression comes last.
func TestTextsAreReplacedBeforeTheRest(t *testing.T) {
	l := listenerOf(t, `
    compress: {}
    routes:
      - name: a
        pool: app
        rewrite: {response_body: {replace: [{from: a, to: b}]}}
        error_pages: [{status: [502], content_type: text/html, body: sorry}]
`)
	if got, want := typesOf(l.Routes[0]), "*step.Rewrite *replace.Step *step.ServerPages *compress.Step"; got != want {
		t.Errorf("the steps are %v, want %v", got, want)
	}
	head := &http1.Response{}
	head.Make(200, nil, []http1.Field{step.Field("Content-Type", "text/html")}, 1, false)
	if l.Routes[0][1].(*replace.Step).Response(head).Body == nil {
		t.Error("HTML is not changed, which is the default")
	}
}

// The access log also says who was refused by a limit.
func TestALimitComesAfterTheFieldsOfTheLog(t *testing.T) {
	if at := RefusalIndex([]step.Step{&trace.Step{}, &step.LogFields{}, &step.Respond{}}); at != 2 {
		t.Errorf("a limit has the index %d, want 2", at)
	}
	if at := RefusalIndex([]step.Step{&step.Respond{}}); at != 0 {
		t.Errorf("without such fields, a limit has the index %d, want 0", at)
	}
}

// Otherwise a client could guess passwords without limit on a route that has log_fields.
func TestALimitComesBeforeTheLogin(t *testing.T) {
	l := listenerOf(t, `
    routes:
      - {name: a, pool: app, log_fields: {a: b}, auth: {forward: {url: "http://10.0.0.5/"}}}
`)
	if at := RefusalIndex(l.Routes[0]); at != 0 {
		t.Errorf("among %s, a limit has the index %d, want 0", typesOf(l.Routes[0]), at)
	}
}
