package cache

import (
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// completeWrite has a server respond to a write.
func completeWrite(t *testing.T, r step.Result, status int, fields ...http1.Field) {
	t.Helper()
	if r.Responder == nil {
		return
	}
	if edits := r.Responder.Response(&http1.Response{Status: status, Fields: fields}).Edits; edits != nil {
		if got := edits.Amend(slices.Clone(fields)); len(got) != len(fields) {
			t.Errorf("the client gets %d of %d fields", len(got), len(fields))
		}
	}
}

// Section 4.4.
func TestAWriteInvalidatesWhicheverRouteItTakes(t *testing.T) {
	for _, tt := range []struct {
		request     string
		status      int
		name, value string
		gone        bool
	}{
		{"PUT /d/page?q", 204, "", "", true},
		{"M-SEARCH /d/p%61ge?q", 302, "", "", true},
		{"PUT /d/page?q", 403, "", "", false},
		{"PUT /d/page?other", 200, "", "", false},
		{"PROPFIND /d/page?q", 207, "", "", false},
		{"POST /new", 201, "Location", "/d/page?q#top", true},
		{"POST /d/e/new", 200, "Content-Location", "../page?q", true},
		{"POST /d/page", 303, "Location", "?q", true},
		{"POST /new", 303, "Location", "https://A:443/d/page?q", true},
		{"POST /new", 303, "Location", "//b/d/page?q", false},
		{"POST /new", 303, "Location", "http://a:81/d/page?q", false},
		{"POST /new", 303, "Location", "http://[", false},
		{"POST /new", 500, "Location", "/d/page?q", false},
	} {
		for route := range 3 {
			s, other := newStep(), newStep()
			s.Partition, s.KeyHeaders = "reads", []string{"Tenant"}
			other.Partition, other.Store = "writes", s.Store
			by := []step.Step{s, other, &Invalidator{Store: s.Store}}[route]
			read := func(tenant string) step.Result { return s.Request(asks(t, "GET /d/page?q", "Tenant: "+tenant)) }
			respond(t, read("stored"), "200 OK", "Cache-Control: max-age=60")
			before := read("asked before")
			write := by.Request(asks(t, tt.request))
			during := read("asked during")
			completeWrite(t, write, tt.status, step.Field(tt.name, tt.value))
			respond(t, before, "200 OK", "Cache-Control: max-age=60")
			respond(t, during, "200 OK", "Cache-Control: max-age=60")
			for _, tenant := range []string{"stored", "asked before", "asked during"} {
				if gone := read(tenant).Content == nil; gone != tt.gone {
					t.Errorf("%+v by route %d: the response that was %s is gone: %t", tt, route, tenant, gone)
				}
			}
		}
	}
}

// rewritten is a request that a server gets for another target.
type rewritten struct {
	request
	to string
}

func (r rewritten) Onward() step.Onward {
	return step.Onward{Host: r.asked.Host, Target: []byte(r.to), Fields: r.asked.Fields}
}

func TestAWriteInvalidatesARewrittenPage(t *testing.T) {
	for _, tt := range []struct {
		target          string
		sameRoute, gone bool
	}{{"/first", false, true}, {"/second", false, true}, {"/third", true, true}, {"/third", false, false}} {
		s := newStep()
		s.Partition = "reads"
		to := func(line string) step.Request { return rewritten{asks(t, line), "/inner"} }
		respond(t, s.Request(to("GET /first")), "200 OK", "Cache-Control: max-age=60")
		if got := answer(t, s.Request(to("GET /second"))); got != "body" {
			t.Fatalf("the targets do not share their page: %q", got)
		}
		var by step.Step = &Invalidator{Store: s.Store}
		if tt.sameRoute {
			by = s
		}
		completeWrite(t, by.Request(to("PUT "+tt.target)), 200)
		if gone := s.Request(to("GET /first")).Content == nil; gone != tt.gone {
			t.Errorf("%+v: the page is gone: %t", tt, gone)
		}
	}
}

// proxied is a request whose host a trusted proxy has replaced.
type proxied struct{ request }

func (proxied) Origin() step.Origin { return step.Origin{Host: []byte("public"), Reported: true} }

func TestALocationMayHaveTheHostThatATrustedProxyReports(t *testing.T) {
	s := newStep()
	respond(t, s.Request(proxied{asks(t, "GET /page")}), "200 OK", "Cache-Control: max-age=60")
	completeWrite(t, s.Request(proxied{asks(t, "POST /new")}), 303, step.Field("Location", "https://public/page"))
	if got := answer(t, s.Request(proxied{asks(t, "GET /page")})); got != "" {
		t.Errorf("the cache still answers %q", got)
	}
}

func TestAWriteInvalidatesOnlyItsOwnersResponses(t *testing.T) {
	for owner, want := range map[string]bool{"shop": true, "blog": false} {
		s := newStep()
		s.Owner = "shop"
		respond(t, s.Request(asks(t, "GET /page")), "200 OK", "Cache-Control: max-age=60")
		completeWrite(t, (&Invalidator{Owner: owner, Store: s.Store}).Request(asks(t, "PUT /page")), 200)
		if gone := s.Request(asks(t, "GET /page")).Content == nil; gone != want {
			t.Errorf("after a write through a route of %s, the page is gone: %t", owner, gone)
		}
	}
}
