package files

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/compress"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// request has only what the step asks for.
type request struct {
	step.Request
	method, target string
	fields         map[string]string
}

func (r request) Method() []byte { return []byte(r.method) }
func (r request) Target() []byte { return []byte(r.target) }

func (r request) Path() []byte {
	path, _, _ := strings.Cut(r.target, "?")
	return []byte(path)
}

func (r request) Header(lower string) ([]byte, bool) {
	v, ok := r.fields[lower]
	return []byte(v), ok
}

func (request) Normalization() route.Normalization { return route.Strict }

func (request) Answer(status int) *step.Answer {
	a := &step.Answer{}
	a.Reset(status)
	return a
}

// ask returns the response to a request: its status, fields and body, in one line.
func ask(t *testing.T, s *Step, r request) string {
	t.Helper()
	if r.method == "" {
		r.method = http.MethodGet
	}
	result := s.Request(r)
	if result.Wait != nil {
		result = result.Wait(t.Context())(r)
	}
	switch {
	case result.Refusal.Status != 0:
		return fmt.Sprint(result.Refusal.Status, " ", result.Refusal.Reason.Word)
	case result.Answer != nil:
		return fmt.Sprintf("%d %s: %s", result.Answer.Status, result.Answer.Fields[0].Name, result.Answer.Fields[0].Value)
	}
	c := result.Content
	if c == nil {
		return strings.TrimSpace("passes " + string(result.Target))
	}
	var out strings.Builder
	fmt.Fprint(&out, c.Status)
	for _, f := range c.Fields {
		switch string(f.Name) {
		case "Content-Type", "Last-Modified", "Accept-Ranges", "ETag":
		default:
			fmt.Fprintf(&out, " %s: %s,", f.Name, f.Value)
		}
	}
	body := c.Body
	if c.File != nil {
		rest, err := io.ReadAll(io.NewSectionReader(c.File, int64(len(body)), c.Length))
		if err != nil {
			t.Error(err)
		}
		body = append(body, rest...)
	}
	if c.Close != nil {
		c.Close()
	}
	if len(body) > 100 {
		body = fmt.Appendf(nil, "(%d of %d bytes)", len(body), c.Length)
	}
	return strings.TrimSpace(out.String() + " " + string(body))
}

// publicDir returns a temporary directory that the user nobody can enter.
func publicDir(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// site makes a directory with files, and returns it.
func site(t *testing.T, all map[string]string) string {
	t.Helper()
	dir := publicDir(t)
	for name, text := range all {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		old := time.Unix(1700000000, 0)
		if err := os.Chtimes(path, old, old); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestFilesHaveTheirHeaders(t *testing.T) {
	s := &Step{Fallback: "app.html", headers: []http1.Field{step.Field("Cache-Control", "max-age=60")}, from: Memory{"app.html": "app"}}
	if got, want := ask(t, s, request{target: "/any"}), "200 Cache-Control: max-age=60, app"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	s.fallbackHeaders = []http1.Field{step.Field("Cache-Control", "no-cache")}
	for target, want := range map[string]string{"/any": "200 Cache-Control: no-cache, app", "/app.html": "200 Cache-Control: no-cache, app", "/a.js": "200 Cache-Control: max-age=60, js"} {
		s.from = Memory{"app.html": "app", "a.js": "js"}
		if got := ask(t, s, request{target: target}); got != want {
			t.Errorf("%s: %s, want %s", target, got, want)
		}
	}
	s.Fallback = ""
	if got, want := ask(t, s, request{target: "/any"}), "404 no-file"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestRequestsWithoutAFilePass(t *testing.T) {
	dir := site(t, map[string]string{"a.css": "style", "docs/index.html": "docs", "empty/x": ""})
	s := &Step{indexes: []string{"index.html"}, Pass: true, from: Directory(dir)}
	for _, tt := range []struct {
		request
		want string
	}{
		{request{target: "/a.css"}, "200 style"},
		{request{target: "/docs/"}, "200 docs"},
		{request{target: "/docs"}, "301 Location: /docs/"},
		{request{target: "/"}, "passes"},
		{request{target: "/empty"}, "passes"},
		{request{target: "/none?q"}, "passes"},
		{request{target: "/.env"}, "passes"},
		{request{method: "POST", target: "/a.css"}, "passes"},
	} {
		if got := ask(t, s, tt.request); got != tt.want {
			t.Errorf("%s %s: %s, want %s", tt.method, tt.target, got, tt.want)
		}
	}
}

// The numbers are sections of RFC 9110.
func TestFiles(t *testing.T) {
	const since, tag = "Tue, 14 Nov 2023 22:13:20 GMT", `"6553f100-6"`
	outside := site(t, map[string]string{"secret": "secret"})
	dir := site(t, map[string]string{
		"root/index.html": "start!", "root/docs/index.html": "docs", "root/docs/a b.txt": "spaces", "root/empty/x": "", "root/.env": "secret", "root/.well-known/x": "known",
		"root/page.html": "a long page", "root/page.html.gz": "gzipped", "root/page.html.br": "brotli", "root/large.bin": strings.Repeat("0123456789", 20000),
		"secret": "secret",
	})
	for link, to := range map[string]string{"up": "../secret", "out": outside + "/secret", "tree": outside, "fine": "docs"} {
		if err := os.Symlink(to, filepath.Join(dir, "root", link)); err != nil {
			t.Fatal(err)
		}
	}
	if err := syscall.Mkfifo(filepath.Join(dir, "root/pipe"), 0o644); err != nil {
		t.Fatal(err)
	}
	s := &Step{indexes: []string{"index.html"}, from: Directory(dir + "/root"), precompressed: []compress.Coding{compress.Brotli, compress.Gzip}}
	const vary = " Vary: Accept-Encoding, "
	for _, tt := range []struct {
		name string
		request
		want string
	}{
		{"the index", request{target: "/"}, "200" + vary + "start!"},
		{"a percent-encoded name", request{target: "/docs/a%20b.txt?q"}, "200" + vary + "spaces"},
		{"HEAD", request{method: "HEAD", target: "/"}, "200 Vary: Accept-Encoding,"},
		{"another method (15.5.6)", request{method: "POST", target: "/"}, "405 Allow: GET, HEAD"},
		{"no file", request{target: "/none"}, "404 no-file"},
		{"a directory gets its slash", request{target: "/docs?q=1"}, "301 Location: /docs/?q=1"},
		{"and never the name of a host", request{target: "//docs"}, "301 Location: /docs/"},
		{"a directory without an index", request{target: "/empty/"}, "404 no-file"},
		{"a file is no directory", request{target: "/index.html/"}, "404 no-file"},
		{"nor has it files", request{target: "/index.html/x"}, "404 no-file"},
		{"a hidden file", request{target: "/.env"}, "404 no-file"},
		{"a well-known one (RFC 8615)", request{target: "/.well-known/x"}, "200" + vary + "known"},
		{"dots do not lead out", request{target: "/../secret"}, "404 no-file"},
		{"nor encoded ones", request{target: "/docs/%2e%2e/%2e%2e/secret"}, "404 no-file"},
		{"nor encoded slashes", request{target: "/..%2fsecret"}, "404 no-file"},
		{"nor a NUL", request{target: "/index.html%00"}, "404 no-file"},
		{"nor a link upwards", request{target: "/up"}, "404 no-file"},
		{"nor a link elsewhere", request{target: "/out"}, "404 no-file"},
		{"nor a link to a directory", request{target: "/tree/secret"}, "404 no-file"},
		{"a link within is followed", request{target: "/fine/"}, "200" + vary + "docs"},
		{"a named pipe does not block", request{target: "/pipe"}, "404 no-file"},
		{"a long name", request{target: "/" + strings.Repeat("a", 300)}, "404 no-file"},

		{"a range (14.2)", request{target: "/", fields: map[string]string{"range": "bytes=1-2"}}, "206 Content-Range: bytes 1-2/6," + vary + "ta"},
		{"of a long file", request{target: "/large.bin", fields: map[string]string{"range": "bytes=10-150009"}}, "206 Content-Range: bytes 10-150009/200000," + vary + "(150000 of 150000 bytes)"},
		{"the end of one", request{target: "/large.bin", fields: map[string]string{"range": "bytes=-3"}}, "206 Content-Range: bytes 199997-199999/200000," + vary + "789"},
		{"several get all", request{target: "/", fields: map[string]string{"range": "bytes=1-2,4-5"}}, "200" + vary + "start!"},
		{"none for HEAD (14.2)", request{method: "HEAD", target: "/", fields: map[string]string{"range": "bytes=1-2"}}, "200 Vary: Accept-Encoding,"},
		{"beyond the end (15.5.17)", request{target: "/", fields: map[string]string{"range": "bytes=9-"}}, "416 Content-Range: bytes */6," + vary},
		{"an empty suffix (14.1.2)", request{target: "/", fields: map[string]string{"range": "bytes=-0"}}, "416 Content-Range: bytes */6," + vary},
		{"If-Range with the tag (13.1.5)", request{target: "/", fields: map[string]string{"range": "bytes=1-2", "if-range": tag}}, "206 Content-Range: bytes 1-2/6," + vary + "ta"},
		{"and with another", request{target: "/", fields: map[string]string{"range": "bytes=1-2", "if-range": `"x"`}}, "200" + vary + "start!"},
		{"If-None-Match (13.1.2)", request{target: "/", fields: map[string]string{"if-none-match": `"x", W/` + tag}}, "304 Vary: Accept-Encoding,"},
		{"it counts more than a date (13.2.2)", request{target: "/", fields: map[string]string{"if-none-match": `"x"`, "if-modified-since": since}}, "200" + vary + "start!"},
		{"the date of a release that was rolled back", request{target: "/", fields: map[string]string{"if-modified-since": "Fri, 01 Jan 2027 00:00:00 GMT"}}, "200" + vary + "start!"},
		{"If-Modified-Since (13.1.3)", request{target: "/", fields: map[string]string{"if-modified-since": since}}, "304 Vary: Accept-Encoding,"},
		{"If-Match (13.1.1)", request{target: "/", fields: map[string]string{"if-match": `"x"`}}, "412 Vary: Accept-Encoding,"},
		{"If-Unmodified-Since (13.1.4)", request{target: "/", fields: map[string]string{"if-unmodified-since": "Tue, 14 Nov 2023 22:13:19 GMT"}}, "412 Vary: Accept-Encoding,"},

		{"a compressed file", request{target: "/page.html", fields: map[string]string{"accept-encoding": "gzip, br"}}, "200 Content-Encoding: br," + vary + "brotli"},
		{"as the client likes it", request{target: "/page.html", fields: map[string]string{"accept-encoding": "gzip, br;q=0.5"}}, "200 Content-Encoding: gzip," + vary + "gzipped"},
		{"where there is one", request{target: "/", fields: map[string]string{"accept-encoding": "gzip, br"}}, "200" + vary + "start!"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := ask(t, s, tt.request); got != strings.TrimSpace(tt.want) {
				t.Errorf("got  %s\nwant %s", got, tt.want)
			}
		})
	}
}

func TestWhereFilesAreLookedFor(t *testing.T) {
	memory := Memory{"index.html": "app", "a/b.txt": "b"}
	for _, tt := range []struct {
		name   string
		step   Step
		target string
		want   string
	}{
		{"behind the route's path", Step{prefix: "/docs", from: memory}, "/docs/a/b.txt", "200 b"},
		{"which may be written otherwise", Step{prefix: "/do%63s/", from: memory}, "/%64ocs/a/b.txt", "200 b"},
		{"without a slash", Step{prefix: "/docs", indexes: []string{"index.html"}, from: memory}, "/docs", "301 Location: /docs/"},
		{"without an index", Step{from: memory}, "/", "404 no-file"},
		{"the fallback", Step{Fallback: "index.html", from: memory}, "/user/7", "200 app"},
		{"no fallback", Step{Fallback: "none", from: memory}, "/user/7", "404 no-file"},
		{"no root", Step{Fallback: "index.html", from: Directory("/nonexistent")}, "/", "500 file-unreadable"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := ask(t, &tt.step, request{target: tt.target}); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}

func TestOtherNamesForAPath(t *testing.T) {
	dir := site(t, map[string]string{"about.html": "about", "about/team.html": "team", "docs/index.html": "docs", "404.html": "lost", "down/a:b.txt": "1", "down/<i>/x": "", "down/.secret": ""})
	if err := os.Symlink("/etc", filepath.Join(dir, "down/etc")); err != nil {
		t.Fatal(err)
	}
	s := &Step{indexes: []string{"index.html"}, Endings: []string{".htm", ".html"}, NotFound: "404.html", First: "maintenance.html", List: true, from: Directory(dir)}
	for _, tt := range []struct{ name, target, want string }{
		{"an ending before a directory", "/about", "200 about"},
		{"but not with a slash", "/about/index", "404 lost"},
		{"in a directory", "/about/team?q", "200 team"},
		{"a directory", "/docs", "301 Location: /docs/"},
		{"with its index", "/docs/", "200 docs"},
		{"no file", "/none", "404 lost"},
		{"nor a hidden one", "/down/.secret", "404 lost"},
		{"a list gets its slash", "/down", "301 Location: /down/"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := request{target: tt.target}
			if !strings.HasPrefix(tt.want, "200") {
				r.fields = map[string]string{"range": "bytes=9-"} // A range counts only for a file that was found.
			}
			if got := ask(t, s, r); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
	listed := s.Request(request{method: http.MethodGet, target: "/down/?x=<b>"})
	if listed.Wait == nil {
		t.Fatal("a directory is read on an event loop")
	}
	list := string(listed.Wait(t.Context())(request{}).Content.Body)
	for _, want := range []string{"<title>Index of /down/</title>", `href="../"`, `<a href="%3Ci%3E/">&lt;i&gt;/</a>`, `<a href="./a:b.txt">a:b.txt</a></td><td>2023-11-14 22:13</td><td>1</td>`} {
		if !strings.Contains(list, want) {
			t.Errorf("the list has no %s:\n%s", want, list)
		}
	}
	for _, hidden := range []string{"secret", "etc", "<b>"} {
		if strings.Contains(list, hidden) {
			t.Errorf("the list has %s:\n%s", hidden, list)
		}
	}
	if strings.Contains(ask(t, s, request{target: "/"}), "../") {
		t.Error("the list of the root leads out of it")
	}
	if err := os.WriteFile(filepath.Join(dir, "maintenance.html"), []byte("soon"), 0o644); err != nil {
		t.Fatal(err)
	}
	s.First = "./maintenance.html" // the other name is remembered for a second
	for _, target := range []string{"/", "/about", "/none"} {
		if got := ask(t, s, request{target: target}); got != "200 soon" {
			t.Errorf("%s gets %s in times of maintenance", target, got)
		}
	}
}

// A file that is not in memory looks missing at first, and the page for that has no conditions.
func TestConditionsCountWhileThePageForMissingFilesIsInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Step{NotFound: "404.html", from: Directory(site(t, map[string]string{"404.html": "lost", "a": "012345", "b": "012345", "c": "012345"}))}
		for _, tt := range []struct{ target, field, value, want string }{
			{"/none", "range", "bytes=1-2", "404 lost"},
			{"/a", "range", "bytes=1-2", "206 Content-Range: bytes 1-2/6, 12"},
			{"/b", "if-none-match", `W/"6553f100.0-6"`, "304"}, // By the virtual clock, the file is new.
			{"/c", "if-match", `"other"`, "412"},
		} {
			if got := ask(t, s, request{target: tt.target, fields: map[string]string{tt.field: tt.value}}); got != tt.want {
				t.Errorf("%s with %s: got %s, want %s", tt.target, tt.field, got, tt.want)
			}
		}
	})
}

func TestFirstOnlyServesNoFileByItsPath(t *testing.T) {
	dir := site(t, map[string]string{"secret": "secret", "notice": "notice", "404.html": "lost", "other": "other"})
	for want, s := range map[string]*Step{
		"200 notice": {First: "notice"},
		"404 lost":   {First: "missing", NotFound: "404.html"},
		"200 other":  {First: "missing", Fallback: "other"},
	} {
		s.FirstOnly, s.from = true, Directory(dir)
		if got := ask(t, s, request{target: "/secret"}); got != want {
			t.Errorf("%+v answers %s, want %s", s, got, want)
		}
	}
}

func TestEachRouteOfADirectoryHasItsOwnDefaultType(t *testing.T) {
	dir := Directory(site(t, map[string]string{"a": "{}", "a.png": "png"}))
	for _, tt := range []struct{ set, path, want string }{
		{"application/json", "/a", "application/json"},
		{"", "/a", "application/octet-stream"},
		{"text/plain", "/a", "text/plain"},
		{"text/plain", "/a.png", "image/png"},
	} {
		r := request{method: http.MethodGet, target: tt.path}
		result := (&Step{from: dir, DefaultType: tt.set}).Request(r)
		if result.Wait != nil {
			result = result.Wait(t.Context())(r)
		}
		got := ""
		for _, f := range result.Content.Fields {
			if string(f.Name) == "Content-Type" {
				got += string(f.Value)
			}
		}
		if got != tt.want {
			t.Errorf("%+v: the type is %q", tt, got)
		}
	}
}

func TestTags(t *testing.T) {
	dir := site(t, map[string]string{"a": "12"})
	info, err := os.Stat(dir + "/a")
	if err != nil {
		t.Fatal(err)
	}
	got := []string{tagOf(info, info.ModTime().Add(time.Second)), tagOf(info, info.ModTime().Add(time.Hour))}
	if diff := cmp.Diff([]string{`W/"6553f100.0-2"`, `"6553f100-2"`}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	one, _ := Memory{"a": "1"}.Open("a")
	two, _ := Memory{"a": "2"}.Open("a")
	if one.Tag == two.Tag {
		t.Error("two texts have one tag")
	}
}

// Nothing but what is below the root is ever read, whatever a client asks for.
func FuzzNothingLeadsOut(f *testing.F) {
	for _, target := range []string{"/", "/a", "/../secret", "/%2e%2e/secret", "/a/..%2f../secret", "//secret", "/link/secret", "/\\..\\secret"} {
		f.Add(target)
	}
	dir := publicDir(f)
	for name, text := range map[string]string{"root/a": "open", "secret": "secret"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			f.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			f.Fatal(err)
		}
	}
	if err := os.Symlink("..", filepath.Join(dir, "root/link")); err != nil {
		f.Fatal(err)
	}
	s := &Step{from: Directory(dir + "/root"), Hidden: true}
	f.Fuzz(func(t *testing.T, target string) {
		if target == "" || target[0] != '/' {
			return
		}
		r := request{method: http.MethodGet, target: target}
		result := s.Request(r)
		if result.Wait != nil {
			result = result.Wait(t.Context())(r)
		}
		if c := result.Content; c != nil && bytes.Contains(c.Body, []byte("secret")) {
			t.Errorf("%q leads out", target)
		}
	})
}

// A small file is answered from memory for a second, and then looked for again.
func TestAChangedFileCountsSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := site(t, map[string]string{"a.txt": "old", "large.txt": strings.Repeat("x", inMemory+1)})
		s := &Step{from: Directory(dir), Fallback: "a.txt"}
		write := func(name, text string) {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want := func(target, text string, fromMemory bool) {
			t.Helper()
			if got := ask(t, s, request{method: "GET", target: target}); !strings.HasSuffix(got, text) {
				t.Errorf("%s: got %q, want %q", target, got, text)
			}
			if _, got := fileCache.get(cacheKey{s.from.(Directory), strings.TrimPrefix(target, "/")}, time.Now()); got != fromMemory {
				t.Errorf("%s: kept is %v", target, got)
			}
		}
		want("/a.txt", "old", true)
		want("/b.txt", "old", true) // the fallback
		write("a.txt", "new")
		write("b.txt", "another")
		want("/a.txt", "old", true)
		time.Sleep(cacheTTL)
		want("/a.txt", "new", true)
		want("/b.txt", "another", true)
		want("/large.txt", "bytes)", false)
	})
}

// The head of a file in memory is made once, and that of a request with a condition each time.
func TestAConditionThatHoldsChangesNoField(t *testing.T) {
	s := &Step{from: Directory(site(t, map[string]string{"a.css": "a {}"})), precompressed: []compress.Coding{compress.Gzip}}
	fieldsOf := func(conditions map[string]string) []http1.Field {
		r := request{method: http.MethodGet, target: "/a.css", fields: conditions}
		result := s.Request(r)
		if result.Wait != nil {
			result = result.Wait(t.Context())(r)
		}
		return result.Content.Fields
	}
	want := fieldsOf(map[string]string{"if-none-match": `"other"`})
	if diff := cmp.Diff(want, fieldsOf(nil)); diff != "" || len(want) != 5 {
		t.Errorf("with the condition, there are the fields %q; without it (-with +without):\n%s", want, diff)
	}
}

func TestScriptsGoToAServerAndAreNeverSent(t *testing.T) {
	dir := site(t, map[string]string{
		"index.php": "code", "index.html": "page", "a b.php": "code", "UPPER.PHP": "code", "a.css": "style", "about.php": "code", "lost.php": "code",
		"admin/index.php": "code", "docs/index.html": "docs", "empty/readme": "",
	})
	site := Step{indexes: []string{"index.php", "index.html"}, Scripts: []string{".php"}, from: Directory(dir)}
	with := func(change func(*Step)) Step { s := site; change(&s); return s }
	for _, tt := range []struct {
		step                 Step
		method, target, want string
	}{
		{site, "GET", "/?a=1", "passes /index.php?a=1"},
		{site, "POST", "/admin/", "passes /admin/index.php"},
		{site, "GET", "/admin", "301 Location: /admin/"},
		{site, "GET", "/docs/", "200 docs"},
		{site, "DELETE", "/x/../a%20b.php", "passes /a%20b.php"},
		{site, "GET", "/UPPER.PHP", "404 no-file"},
		{site, "GET", "/a.css", "200 style"},
		{site, "POST", "/a.css", "405 Allow: GET, HEAD"},
		{site, "POST", "/missing.php", "404 no-file"},
		{site, "GET", "/index.php/x.php", "404 no-file"},
		{site, "GET", "/index.php/", "404 no-file"},
		{site, "GET", "/index.php/.", "404 no-file"},
		{site, "GET", "/index.php/%2e", "404 no-file"},
		{site, "GET", "/a.css/x/..", "404 no-file"},
		{site, "GET", "/docs/.", "200 docs"},
		{site, "GET", "/empty/", "404 no-file"},
		{with(func(s *Step) { s.List = true }), "DELETE", "/empty/", "405 Allow: GET, HEAD"},
		{with(func(s *Step) { s.Scripts, s.withheld = nil, ".php" }), "GET", "/", "404 no-file"},
		{with(func(s *Step) { s.Scripts, s.withheld, s.Pass = nil, ".php", true }), "GET", "/UPPER.PHP", "404 no-file"},
		{with(func(s *Step) { s.withheld = ".php" }), "GET", "/about.php", "passes /about.php"},
		{with(func(s *Step) { s.indexes = []string{"index.html", "index.php"} }), "GET", "/", "200 page"},
		{with(func(s *Step) { s.Pass = true }), "POST", "/missing", "passes"},
		{with(func(s *Step) { s.prefix = "/blog" }), "GET", "/blog/admin/", "passes /blog/admin/index.php"},
		{with(func(s *Step) { s.Endings = []string{".php"} }), "GET", "/about", "passes /about.php"},
		{with(func(s *Step) { s.Fallback = "index.php" }), "PUT", "/missing?b", "passes /index.php?b"},
		{with(func(s *Step) { s.NotFound = "lost.php" }), "GET", "/missing", "passes /lost.php"},
		{with(func(s *Step) { s.First = "lost.php" }), "GET", "/a.css", "passes /lost.php"},
	} {
		for range 2 { // The second request finds the file in memory.
			if got := ask(t, &tt.step, request{method: tt.method, target: tt.target}); got != tt.want {
				t.Errorf("%s %s: %s, want %s", tt.method, tt.target, got, tt.want)
			}
		}
	}
}

func TestRoutesWithFiles(t *testing.T) {
	s := New(&config.Route{Path: "/docs", Files: &config.Files{
		Root: "/srv/www", Index: "index.html", Fallback: "/app%20one.html", Precompressed: []string{"br"}, Headers: map[string]string{"X-A": "b"},
	}})
	if s.prefix != "/docs" || s.Fallback != "app one.html" || s.from != Directory("/srv/www") || !slices.Equal(s.indexes, []string{"index.html"}) ||
		!slices.Equal(s.precompressed, []compress.Coding{compress.Brotli}) || len(s.headers) != 1 {
		t.Errorf("the step is %+v", s)
	}
	s = New(&config.Route{PathExact: "/robots.txt", Files: &config.Files{Content: []config.InlineFile{{Path: "/robots.txt", Body: "none"}}}})
	if got := ask(t, s, request{target: "/robots.txt"}); got != "200 none" {
		t.Errorf("an inline file is answered with %q", got)
	}
}
