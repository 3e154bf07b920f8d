package step

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/variable"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// rewriting is a rewrite with variables, of a route whose regexes have one group each.
func rewriting(w config.Rewrite) *Rewrite {
	return NewRewrite(&config.Route{PathRegex: "/u/(.*)", HostRegex: `www\.(.*)`, Variables: true, Rewrite: &w})
}

// setting is a rewrite that sets the field X for the server.
func setting(text string) *Rewrite {
	return rewriting(config.Rewrite{RequestHeaders: config.HeaderEdit{Set: map[string]string{"X": text}}})
}

func redirecting(d config.Redirect) *Redirect {
	return NewRedirect(&config.Route{Variables: true, Redirect: &d})
}

func TestVariables(t *testing.T) {
	shown := &x509.Certificate{Raw: []byte(strings.Repeat("certificate\xfb\xff\xfe", 8)), Subject: pkix.Name{CommonName: "al\r\nice", Organization: []string{"Example"}}}
	name := shown.Subject.ToRDNSequence()
	shown.Subject.FillFromRDNSequence(&name)
	shown.RawSubject, _ = asn1.Marshal(name) // An error shows as an empty subject.
	r := &asked{
		host: "www.example", target: "/u/a%20b?id=4%2B2&q", secure: true,
		headers: map[string]string{"x-user": "bob"}, cookies: map[string]string{"sid": "s1"},
		state: &tls.ConnectionState{Version: tls.VersionTLS13, CipherSuite: tls.TLS_AES_128_GCM_SHA256, PeerCertificates: []*x509.Certificate{shown}},
	}
	for v, want := range map[string]string{
		"client.address": "192.0.2.1", "client.port": "50312", "vip.address": "198.51.100.1", "vip.port": "8443", "method": "GET", "scheme": "https", "host": "www.example", "port": "443",
		"path": "/u/a%20b", "path.decoded": "/u/a b", "query": "id=4%2B2&q", "target": "/u/a%20b?id=4%2B2&q", "request.id": "5f1d", "listener": "https", "route": "shop", "node": "n1",
		"query.id": "4%2B2", "header.X-User": "bob", "cookie.sid": "s1", "1": "a%20b", "host.1": "example", "tls.version": "TLSv1.3", "tls.cipher": "TLS_AES_128_GCM_SHA256",
		"certificate.subject": `CN=al\0D\0Aice,O=Example`, "certificate.subject_slashes": "/O=Example/CN=al  ice", "certificate.common_name": "al  ice",
		"certificate.status": "SUCCESS", "certificate.error": "0", "certificate.used": "1",
		"certificate.fingerprint": "", "certificate.pem": "", // below
	} {
		edits := setting("${" + v + "}").Request(r).RequestEdits
		got := ""
		if len(edits.Set) == 1 {
			got = string(edits.Set[0].Value)
		}
		switch v {
		case "certificate.pem":
			text, err := url.PathUnescape(got)
			if block, _ := pem.Decode([]byte(text)); err != nil || strings.ContainsAny(got, "+/= ") || block == nil || string(block.Bytes) != string(shown.Raw) {
				t.Errorf("the certificate is %q (%v)", got, err)
			}
		case "certificate.fingerprint":
			if len(got) != 64 || strings.Trim(got, "0123456789abcdef") != "" {
				t.Errorf("the fingerprint is %q", got)
			}
		default:
			if got != want {
				t.Errorf("variable %s is %q, want %q", v, got, want)
			}
		}
	}
}

// A row of the table without a reader needs a case in this package.
func TestTheProxyKnowsEachVariable(t *testing.T) {
	r := &traced{asked{host: "www.example", target: "/u/a?a=1"}}
	for _, v := range variable.All() {
		if later := v.Stage >= variable.PoolChosen; later && v.Read != nil || !later && v.ReadLater != nil {
			t.Errorf("%s has a reader for another stage", v.Name)
		}
		if v.Read != nil || v.ReadLater != nil {
			continue
		}
		f := setting("").groups.evaluator(r)
		f.answer = []http1.Field{Field("A", "1")}
		made := f.made([]headerText{{name: "X", value: ParseText("${" + strings.Replace(string(v.Name), "NAME", "a", 1) + "}")}})
		if made.Complete(&Later{Final: true, Fields: []http1.Field{Field("A", "1")}}); len(made.Set) == 0 {
			t.Errorf("%s has no value", v.Name)
		}
	}
}

// traced is a request whose server gets a trace context.
type traced struct{ asked }

func (*traced) Onward() Onward {
	return Onward{Fields: []http1.Field{Field("traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")}}
}

func TestTextsWithVariables(t *testing.T) {
	w := rewriting(config.Rewrite{RequestHeaders: config.HeaderEdit{
		Set: map[string]string{"B": "5 $$", "A": "<${header.X-User}>"}, Add: map[string]string{"C": "${node}"},
	}})
	e := w.Request(&asked{target: "/", headers: map[string]string{"x-user": "bob"}}).RequestEdits
	if !cmp.Equal(e.Set, []http1.Field{Field("A", "<bob>"), Field("B", "5 $")}) || !cmp.Equal(e.Add, []http1.Field{Field("C", "n1")}) {
		t.Errorf("edits: %+v", e)
	}
	if set := w.request.fixed.Set; len(set) != 1 {
		t.Errorf("the fields that are made only once are %q", set)
	}
}

// A field without a value is not sent, nor is the client's own one of that name.
func TestAnEmptyVariableLeavesTheFieldOut(t *testing.T) {
	e := setting("${certificate.subject}").Request(&asked{target: "/"}).RequestEdits
	if len(e.Set) != 0 || !e.Drops([]byte("x")) {
		t.Errorf("edits: %+v", e)
	}
}

func TestNamesThatAreKnownLater(t *testing.T) {
	w := rewriting(config.Rewrite{ResponseHeaders: config.HeaderEdit{Add: map[string]string{"A": "1", "X": "${pool}/${server} ${server.address} ${server.port}"}}})
	r := &asked{target: "/"}
	w.Request(r)
	e := r.edits[0]
	e.Complete(&Later{Pool: "app"})
	e.Complete(&Later{Pool: "app", Server: "app1", Address: netip.MustParseAddrPort("[2001:db8::1]:8080")})
	if len(e.Add) != 2 || string(e.Add[0].Value) != "app/app1 2001:db8::1 8080" || string(e.Add[1].Value) != "1" {
		t.Errorf("edits: %q", e.Add)
	}
	e.Reset()
	if !e.Empty() {
		t.Errorf("after Reset: %+v", e)
	}
}

func TestTargetsWithVariables(t *testing.T) {
	for _, tt := range []struct {
		name    string
		path    string
		prefix  string
		target  string
		rewrite string // the target that the server gets
	}{
		{"a path becomes a query", "/user?id=${1}", "", "/u/42?x=1", "/user?id=42"},
		{"and keeps the query", "/user?id=${1}&${query}", "", "/u/42?x=1&y", "/user?id=42&x=1&y"},
		{"which may be empty", "/user?id=1&${query}", "", "/u", "/user?id=1"},
		{"or end in a question mark", "/user?id=1&${query}", "", "/u?q=why?", "/user?id=1&q=why?"},
		{"the whole target as one parameter", "/login?next=${target}", "", "/a%20b?x=1&y", "/login?next=%2Fa%2520b%3Fx%3D1%26y"},
		{"no query is asked for", "/new?", "", "/u?x=1", "/new"},
		{"it adds no parameter", "/user?id=${1}", "", "/u/4+2&admin=1;a%26b", "/user?id=4%2B2%26admin%3D1%3Ba%26b"},
		{"without a query, the request's stays", "/${host}${path}", "", "/a/../b?x=1", "/www.example/b?x=1"},
		{"in place of a prefix", "/t-${header.x-user}", "/v1", "/v1/a%2Bb?x", "/t-b%20ob/a%2Bb?x"},
		{"a parameter in the path", "/files/${query.f}", "", "/?f=a+b%3F", "/files/a%20b%3F?f=a+b%3F"},
		{"it leads to no other directory", "/files/${query.f}", "", "/?f=..%2F../%5Cetc", "/files/etc?f=..%2F../%5Cetc"},
		{"a parameter in the query", "/?q=${query.f}", "", "/x?f=a+b%26", "/?q=a+b%26"},
		{"a path always begins with a slash", "${query.f}", "", "/x?f=//evil.example", "/evil.example?f=//evil.example"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := &asked{host: "www.example", target: tt.target, headers: map[string]string{"x-user": "b ob"}}
			route := config.Route{Path: tt.prefix, Variables: true}
			if tt.prefix == "" {
				route.PathRegex = "/u/(.*)"
			}
			route.Rewrite, route.Redirect = &config.Rewrite{Path: tt.path}, &config.Redirect{Path: tt.path, Prefix: tt.prefix != ""}
			if got := string(NewRewrite(&route).Request(r).Target); got != tt.rewrite {
				t.Errorf("the server gets %q, want %q", got, tt.rewrite)
			}
			got := NewRedirect(&route).Request(r).Answer.Fields[0].Value
			if want := "http://www.example" + tt.rewrite; string(got) != want {
				t.Errorf("Location is %q, want %q", got, want)
			}
		})
	}
}

func TestHostsWithVariables(t *testing.T) {
	r := &asked{host: "shop.example", port: "8080", target: "/a", headers: map[string]string{"x-to": "evil.example/"}}
	for _, tt := range []struct {
		host, rewrite, locations string
	}{
		{"www.${host}", "www.shop.example", "http://www.shop.example/a"},
		{"${host}:${port}", "shop.example:8080", "http://shop.example:8080/a"},
		{"${header.x-to}", "evil.example%2F", "http://evil.example%2F/a"},
		{"${header.x-none}", "", "http://shop.example:8080/a"},
	} {
		if got := rewriting(config.Rewrite{Host: tt.host}).Request(r).Host; got != tt.rewrite {
			t.Errorf("the server gets the host %q, want %q", got, tt.rewrite)
		}
		if got := redirecting(config.Redirect{Host: tt.host}).Request(r).Answer.Fields[0].Value; string(got) != tt.locations {
			t.Errorf("Location is %q, want %q", got, tt.locations)
		}
	}
}

// Whatever clients send, they can neither end a line nor leave the directory, the parameter or the
// host where their value stands.
func TestClientsCannotBreakOut(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		value := func(label string) string {
			return strings.Join(rapid.SliceOfN(rapid.OneOf(
				rapid.SampledFrom([]string{"..", ".", "/", "\\", "%2f", "%2E", "%", "&", "=", "?", "#", "+", ";", "@", ":", "\r\n", "\x00", "\x01", "\x02", " ", "é", "a"}), rapid.StringN(0, 3, -1),
			), 0, 5).Draw(t, label), "")
		}
		hostile := value("value")
		r := &asked{
			host: "a.example", target: "/u/x?f=" + url.QueryEscape(hostile), headers: map[string]string{"h": hostile}, cookies: map[string]string{"c": hostile},
			state: &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{Subject: pkix.Name{CommonName: hostile}}}},
		}
		text := rapid.SampledFrom([]string{"${query.f}", "${header.h}", "${cookie.c}", "${certificate.subject}"}).Draw(t, "variable")
		edits := setting(text).Request(r).RequestEdits
		r.edits[0].Complete(&Later{Pool: "pool", Server: "server", Final: true})
		for _, f := range edits.Set {
			if i := strings.IndexFunc(string(f.Value), func(c rune) bool { return c < ' ' && c != '\t' || c == 0x7f }); i >= 0 {
				t.Fatalf("the field is %q", f.Value)
			}
		}
		made := func(path string) *url.URL {
			target := string(rewriting(config.Rewrite{Path: path}).Request(r).Target)
			u, err := url.ParseRequestURI(target)
			if err != nil {
				t.Fatalf("the target is %q: %v", target, err)
			}
			return u
		}
		// A value such as ";.." is refused, since some servers read it as a dot segment.
		if inPath := "/files/" + text + "/end"; rewriting(config.Rewrite{Path: inPath}).Request(r).Refusal.Reason != dottedPath {
			if path := made(inPath).Path; strings.Count(path, "/") != 3 || strings.Contains(path, "/../") || strings.ContainsAny(path, "\\\x00") {
				t.Fatalf("the path is %q", path)
			}
		}
		if query := made("/?one=" + text + "&two=2").Query(); len(query) != 2 || query.Get("two") != "2" {
			t.Fatalf("the query is %q", query)
		}
		location := string(redirecting(config.Redirect{Host: text + ".example"}).Request(r).Answer.Fields[0].Value)
		if host, _, _ := strings.Cut(strings.TrimPrefix(location, "http://"), "/u/x"); !strings.HasSuffix(host, ".example") || strings.ContainsAny(host, "/?#@\\: ") {
			t.Fatalf("Location is %q", location)
		}
	})
}

// reused is a request whose memory is used again, as the proxy's is.
type reused struct {
	asked
	scratch [8][512]byte
	lent    int
	edits   EditBuffer
}

func (r *reused) Host() []byte                 { return hostBytes }
func (r *reused) Path() []byte                 { return pathBytes }
func (r *reused) Target() []byte               { return pathBytes }
func (r *reused) Header(string) ([]byte, bool) { return hostBytes, true }
func (r *reused) Edits() *EditBuffer           { r.edits.Reset(); return &r.edits }

func (r *reused) Scratch() []byte {
	r.lent = (r.lent + 1) % len(r.scratch)
	return r.scratch[r.lent][:0]
}

var hostBytes, pathBytes = []byte("www.example"), []byte("/v1/cart/items")

// A rewrite without variables costs what it did before there were any, and one with variables
// allocates nothing.
func BenchmarkRewrite(b *testing.B) {
	fixed := config.HeaderEdit{Set: map[string]string{"X-A": "1"}, Remove: []string{"X-B"}}
	for _, bb := range []struct {
		name    string
		rewrite *Rewrite
	}{
		{"plain", NewRewrite(&config.Route{Rewrite: &config.Rewrite{RequestHeaders: fixed}})},
		{"prefix", NewRewrite(&config.Route{Path: "/v1", Rewrite: &config.Rewrite{RequestHeaders: fixed, Path: "/v2"}})},
		{"variables", rewriting(config.Rewrite{RequestHeaders: config.HeaderEdit{Set: map[string]string{"X-A": "${client.address}:${client.port}", "X-B": "${header.User-Agent}"}}})},
		{"filters", setting("${host | field 1 '.' | upper}")},
		{"regex", setting(`${host | replace '^www\.' ''}`)},
	} {
		b.Run(bb.name, func(b *testing.B) {
			r := &reused{}
			b.ReportAllocs()
			for b.Loop() {
				bb.rewrite.Request(r)
			}
		})
	}
}

//test:allocs
func TestVariablesAllocateNothing(t *testing.T) {
	w := setting("${client.address}:${client.port} ${host} ${server}")
	r := &reused{}
	if n := testing.AllocsPerRun(100, func() { w.Request(r) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// What a client sends can neither add a script to a page nor a field to an object.
func TestABodyWithVariables(t *testing.T) {
	r := &asked{headers: map[string]string{"x": `"</b>&\`}}
	for kind, want := range map[string]string{
		"text/plain":                       `<b>"</b>&\</b>`,
		"text/html; charset=utf-8":         "<b>&#34;&lt;/b&gt;&amp;\\</b>",
		"image/svg+xml":                    "<b>&#34;&lt;/b&gt;&amp;\\</b>",
		"Application/Problem+JSON ; a=\"b": `<b>\"\u003c/b\u003e\u0026\\</b>`,
	} {
		s := NewRespond(&config.Route{Variables: true, Respond: &config.Respond{Status: 200, ContentType: kind, Body: "<b>${header.x}</b>"}})
		if got := s.Request(r).Answer.Body; string(got) != want {
			t.Errorf("%s: %s, want %s", kind, got, want)
		}
	}
}

func TestABodyWithoutVariablesIsMadeOnce(t *testing.T) {
	for _, tt := range []struct {
		body, fixed string
		variables   bool
	}{
		{"5 $$", "5 $", true},
		{"5 $$ ${host}", "5 $$ ${host}", false},
		{"you are ${client.address}", "", true},
	} {
		s := NewRespond(&config.Route{Variables: tt.variables, Respond: &config.Respond{Status: 200, Body: tt.body}})
		if got := string(s.FixedBody()); got != tt.fixed {
			t.Errorf("%s: the fixed body is %q, want %q", tt.body, got, tt.fixed)
		}
	}
}
