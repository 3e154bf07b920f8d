package importcmd

import (
	"iter"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/importertest"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/verify/compare"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/verify/samples"
	"github.com/pharos-lb/pharos/node/plan"
)

// The examples of the converter for nginx get the same answers from nginx and from the document that
// they become: for each route, and for what is around it.
//
//test:peers
func TestImportedDocumentsDoWhatNginxDoes(t *testing.T) {
	t.Parallel()
	names, err := filepath.Glob("../../importer/nginx/testdata/*.conf")
	if err != nil || len(names) == 0 {
		t.Fatalf("no examples: %v", err)
	}
	for _, name := range names {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".conf"), func(t *testing.T) {
			t.Parallel()
			if s := enterSandbox(t); s != nil {
				besideNginx(t, s, name)
			}
		})
	}
}

// besideNginx runs nginx with a configuration, and compares it with the document.
func besideNginx(t *testing.T, s *sandbox, name string) {
	folder := t.TempDir()
	if err := os.CopyFS(folder, os.DirFS(filepath.Dir(name))); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(folder, filepath.Base(name))
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	here := func(text []byte) string { return strings.ReplaceAll(string(text), "/srv/", folder+"/srv/") } // where the test has files
	text := here(data)
	text = template.ReplaceAllStringFunc(text, func(found string) string {
		value, _ := importertest.System{}.LookupEnv(strings.Trim(found, "${}"))
		return value
	})
	all := text
	if strings.Contains(text, "include sites/") {
		sites, err := filepath.Glob(filepath.Join(folder, "sites/*"))
		if err != nil || len(sites) == 0 {
			t.Fatalf("no sites: %v", err)
		}
		for _, site := range sites {
			data, err := os.ReadFile(site)
			if err != nil {
				t.Fatal(err)
			}
			write(t, site, here(data))
			all += here(data)
		}
	}
	prepare(t, folder, all)
	main := file
	if !strings.Contains(text, "events") { // a file of conf.d
		main = filepath.Join(folder, "main.conf")
		write(t, main, "events {}\nhttp {\ninclude "+file+";\n}\n")
	}
	write(t, file, text)

	draft := &importer.Draft{System: importer.ThisMachine{}}
	if err := nginx.Read(draft, importer.Source{Name: file, Text: []byte(text)}); err != nil {
		t.Fatal(err)
	}
	address := netip.MustParseAddr("192.0.2.1")
	document, err := draft.Document(withFixedAddresses(draft, address))
	if err != nil {
		t.Fatal(err)
	}
	found := configdoc.Check(name, document, false, plan.Refusals)
	if len(found.FieldErrors) > 0 {
		t.Fatal(found.FieldErrors)
	}

	s.Own(address, netip.MustParseAddr("2001:db8::1"))
	s.Serve(all)
	var listening []string
	for _, l := range found.Config.Listeners {
		if l.Protocol != "udp" && l.VIP == found.Config.VIPs[0].Name {
			listening = append(listening, netip.AddrPortFrom(address, l.Port).String())
		}
	}
	s.Nginx(main, listening...)

	places, options := startProxy(t, found.Config)
	options.Tries = 12
	sameServers(t, found.Config, places)
	comparesSent := slices.ContainsFunc(draft.Entries, func(e importer.Entry) bool { return strings.Contains(e.Note, "$request_uri is compared") })
	var asked []compare.Request
	for _, place := range places {
		i := slices.IndexFunc(found.Config.Listeners, func(l config.Listener) bool { return l.Name == place.Name })
		l := found.Config.Listeners[i]
		if l.VIP == found.Config.VIPs[0].Name && l.Protocol.HTTP() {
			endpoint := &compare.Endpoint{Name: l.Name, Old: netip.AddrPortFrom(address, l.Port).String(), New: place.Address.String(), TLS: l.Protocol == "https", ProxyNew: true}
			usual := requestsFor(endpoint, l)
			if comparesSent { // routes cannot tell these spellings apart, as the report says
				usual = slices.DeleteFunc(usual, func(r compare.Request) bool { return strings.HasSuffix(r.Target, "?") })
			} else {
				usual = append(usual, withDoubledSlashes(usual[:min(len(usual), 100)])...)
			}
			asked = append(asked, usual...)
			asked = append(asked, requestsIn(all, endpoint, l.Port)...)
		}
	}
	servers := map[string]string{}
	for _, p := range found.Config.Pools {
		for _, server := range p.Servers {
			servers[string(server.Address)] = p.Name
		}
	}
	count := 0
	err = compare.Run(t.Context(), options, slices.Values(asked), func(o compare.Outcome) {
		count++
		differences := slices.DeleteFunc(o.Differences, func(d compare.Difference) bool { return alike(o, d, servers) })
		if o.Err != nil || len(differences) > 0 {
			t.Errorf("%s, by route %s: %v %v", o.Request, o.Place.Route, differences, o.Err)
		}
	})
	if err != nil || count != len(asked) {
		t.Errorf("%d of %d requests were compared: %v", count, len(asked), err)
	}
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// requestsFor returns requests for a listener. They name the host as browsers do: in lower case, and
// with the port unless it is the usual one. What is beyond ASCII is percent-encoded.
func requestsFor(endpoint *compare.Endpoint, l config.Listener) []compare.Request {
	var all []compare.Request
	seen := map[string]bool{}
	add := func(requests iter.Seq[samples.Request], most int) {
		for r := range requests {
			key := r.Method + r.Host + r.Target + strings.Join(r.Header.Values("User-Agent"), "")
			if r.Host == "" || strings.ToLower(r.Host) != r.Host || strings.Contains(r.Host, ":") || seen[key] && len(r.Header) == 0 {
				continue
			}
			seen[key] = true
			if l.Port != 80 && l.Port != 443 {
				r.Host += ":" + strconv.Itoa(int(l.Port))
			}
			r.Target = beyondASCII.ReplaceAllStringFunc(r.Target, url.PathEscape)
			all = append(all, compare.Request{Endpoint: endpoint, Method: r.Method, Host: r.Host, Target: r.Target, Header: r.Header})
			if most--; most == 0 {
				return
			}
		}
	}
	add(slices.Values(samples.Of(l)), 1000)
	add(samples.Grid(l, samples.Words{}), 200)
	return all
}

var beyondASCII = regexp.MustCompile(`[^\x00-\x7f]`)

// withDoubledSlashes returns the same requests with two slashes for each one in their paths.
func withDoubledSlashes(requests []compare.Request) []compare.Request {
	all := slices.Clone(requests)
	for i, r := range all {
		path, _, _ := strings.Cut(r.Target, "?")
		all[i].Target = strings.ReplaceAll(path, "/", "//") + r.Target[len(path):]
	}
	return all
}

// asking finds comments such as "# Ask 8080: /a POST /b", by which an example names requests of its own.
var asking = regexp.MustCompile(`# Ask (\d+): (.*)`)

// requestsIn returns the requests that an example names for a port. Those that are made from the routes
// do not show that a route is missing.
func requestsIn(text string, endpoint *compare.Endpoint, port uint16) []compare.Request {
	var all []compare.Request
	for _, m := range asking.FindAllStringSubmatch(text, -1) {
		if m[1] != strconv.Itoa(int(port)) {
			continue
		}
		method := http.MethodGet
		for word := range strings.FieldsSeq(m[2]) {
			if !strings.HasPrefix(word, "/") {
				method = word
				continue
			}
			all = append(all, compare.Request{Endpoint: endpoint, Method: method, Host: samples.Stranger + ":" + m[1], Target: word})
		}
	}
	return all
}

// alike reports whether a difference is one that the report of the import speaks of, or that no
// configuration could avoid.
func alike(o compare.Outcome, d compare.Difference, servers map[string]string) bool {
	if refusedScript(o) || d.Fact == compare.FactBody && (strings.Contains(o.Request.Target, "/..") || strings.HasPrefix(o.Request.Target, "//")) { // Pharos resolves the path.
		return true
	}
	switch d.Fact {
	case "Cache-Status": // says what the cache did
		return true
	case "Expires": // is not sent, since Cache-Control counts before it
		return strings.Contains(strings.Join(o.New.Header.Values("Cache-Control"), ","), "max-age=")
	case "Www-Authenticate": // names the character set of the password
		return strings.HasPrefix(d.New, d.Old)
	case compare.FactStatus: // for a directory without an index
		return d.Old == "403" && d.New == "404" && strings.HasSuffix(strings.SplitN(o.Request.Target, "?", 2)[0], "/")
	case "Content-Type": // nginx guesses that of a fixed response by the path
		return o.Place.Pool == ""
	case serverHeader, compare.FactBody:
		// A cache or a hash keeps a request at another server of the same pool.
		old, now := servers[o.Old.Header.Get(serverHeader)], servers[o.New.Header.Get(serverHeader)]
		return old != "" && old == now
	}
	return false
}

// prepare writes the files that a configuration names: certificates, those of nginx's package, and some in
// each directory that is served.
func prepare(t *testing.T, folder, text string) {
	t.Helper()
	if err := os.Chmod(filepath.Dir(folder), 0o755); err != nil { // nginx reads files as nobody
		t.Fatal(err)
	}
	texts := []string{text}
	parts, _ := filepath.Glob(filepath.Join(folder, "parts/*"))
	for _, name := range parts {
		part, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, string(part))
	}
	importertest.Files(t, folder, texts...)
	for _, name := range []string{"mime.types", "fastcgi_params", "scgi_params"} {
		packaged, err := os.ReadFile("/etc/nginx/" + name)
		if err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(folder, name), string(packaged))
	}
	for _, m := range served.FindAllStringSubmatch(text, -1) {
		for _, name := range []string{"index.html", "a.js", "assets/a.css", "missing.html", "100%.txt", ".well-known/acme-challenge/a"} {
			name = filepath.Join(m[1], name)
			if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
				t.Fatal(err)
			}
			write(t, name, "file "+name+"\n")
			// Unlike nginx, Pharos gives a file a provisional tag during its first seconds.
			if err := os.Chtimes(name, time.Time{}, time.Now().Add(-time.Minute)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// template finds what the environment gives to a template, as containers do it before nginx starts.
var template = regexp.MustCompile(`\$\{[A-Z_]+\}`)

var served = regexp.MustCompile(`(?:root|alias)\s+(/\S*/srv/[^;]+);`)
