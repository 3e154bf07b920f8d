package proxy

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/steptest"
)

// publicDir returns a temporary directory that the user nobody can enter.
func publicDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// filesOf returns a configuration that serves a directory, and each user's own file in it.
func filesOf(t *testing.T, users int) (config Config, contents [][]byte) {
	dir := publicDir(t)
	random := rand.NewChaCha8([32]byte{1})
	for i := range users {
		b := make([]byte, 100+i*i*20000)
		_, _ = random.Read(b)
		contents = append(contents, b)
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), b, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "page.html"), []byte(page("all")), 0o644); err != nil {
		t.Fatal(err)
	}
	config = oneHTTPS(t, named("a"))
	config.Listeners[0].Routes = []Route{{Name: "files", Match: route.Rule{Path: "/f", PathKind: route.Prefix}, Steps: []step.Step{
		steptest.Step("compress: {encodings: [gzip], types: [text/*], min_size: 1}"),
		steptest.Step("path: /f, files: {index: none, root: " + dir + "}"),
	}}}
	return config, contents
}

func TestManyUsersGetTheirOwnFiles(t *testing.T) {
	config, contents := filesOf(t, 12)
	check := func(t *testing.T, c *http.Client, address string) {
		var users sync.WaitGroup
		for i, want := range contents {
			users.Go(func() {
				for range 4 {
					res, err := c.Get(fmt.Sprintf("%s/f/%d", address, i))
					if err != nil {
						t.Error(err)
						return
					}
					b, err := io.ReadAll(res.Body)
					_ = res.Body.Close()
					if err != nil || !bytes.Equal(b, want) || res.ContentLength != int64(len(want)) {
						t.Errorf("file %d has %d bytes of %d, with the hash %x (%v)", i, len(b), len(want), sha256.Sum256(b), err)
					}
				}
			})
		}
		users.Wait()
		res, err := c.Get(address + "/f/page.html")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = res.Body.Close() }()
		if b, err := io.ReadAll(res.Body); err != nil || string(b) != page("all") || !res.Uncompressed {
			t.Errorf("the page has %d bytes (%v), compressed %v", len(b), err, res.Uncompressed)
		}
	}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) { check(t, c, "https://"+listening(p)) })
	clear := config
	clear.Listeners = append([]Listener(nil), config.Listeners...)
	clear.Listeners[0].Protocol, clear.Listeners[0].TLS = HTTP, nil
	plain := start(t, clear)
	t.Run("sent by the system", func(t *testing.T) {
		tr := &http.Transport{}
		defer tr.CloseIdleConnections()
		check(t, &http.Client{Transport: tr, Timeout: patience}, "http://"+listening(plain))
	})
}

func TestAServerGetsWhatNoFileIsFor(t *testing.T) {
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprintf(w, "%s %s %s", r.Method, r.URL, b)
	})
	dir := publicDir(t)
	if err := os.WriteFile(filepath.Join(dir, "a.css"), []byte("style"), 0o644); err != nil {
		t.Fatal(err)
	}
	l := &config.Listeners[0]
	l.Routes = []Route{{Name: "app", Targets: []Target{{Pool: l.Pool, Weight: 1}}, Steps: []step.Step{steptest.Step("pool: app, files: {index: none, root: " + dir + "}")}}}
	l.Pool = ""
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		for path, want := range map[string]string{"/a.css": "style", "/cart?id=4": "GET /cart?id=4 ", "/": "GET / "} {
			if status, body := get(t, c, "https://"+listening(p)+path); status != 200 || body != want {
				t.Errorf("%s: %d %q, want %q", path, status, body, want)
			}
		}
		res, err := c.Post("https://"+listening(p)+"/a.css", "text/plain", strings.NewReader(strings.Repeat("x", 100000)))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = res.Body.Close() }()
		if b, err := io.ReadAll(res.Body); err != nil || len(b) != len("POST /a.css ")+100000 {
			t.Errorf("a POST: %d bytes (%v)", len(b), err)
		}
	})
}

func TestCurlResumesADownload(t *testing.T) {
	config, contents := filesOf(t, 12)
	config.Listeners[0].Protocol, config.Listeners[0].TLS = HTTP, nil
	p := start(t, config)
	want := contents[len(contents)-1]
	for _, version := range []string{"--http1.1", "--http2-prior-knowledge"} {
		path := filepath.Join(t.TempDir(), "got")
		if err := os.WriteFile(path, want[:1000], 0o600); err != nil {
			t.Fatal(err)
		}
		curl(t, version, "-C", "-", "-o", path, fmt.Sprintf("http://%s/f/%d", listening(p), len(contents)-1))
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %d bytes of %d (%v)", version, len(got), len(want), err)
		}
		head := curl(t, version, "-I", fmt.Sprintf("http://%s/f/0", listening(p)))
		if !strings.Contains(strings.ToLower(head), "\r\ncontent-length: 100\r\n") {
			t.Errorf("%s -I: %q", version, head)
		}
	}
}

func TestADownloadNeverMixesTwoVersionsOfAFile(t *testing.T) {
	const size = 48 << 20 // This is more than the sockets hold.
	dir := publicDir(t)
	config := oneHTTPS(t, named("a"))
	config.Listeners[0].Protocol, config.Listeners[0].TLS = HTTP, nil
	config.Listeners[0].Routes = []Route{{Name: "files", Steps: []step.Step{steptest.Step("files: {root: " + dir + "}")}}}
	p, old := start(t, config), bytes.Repeat([]byte("a"), size)
	for name, c := range map[string]struct {
		flag  int
		whole bool
	}{"copied-over": {os.O_TRUNC, false}, "appended-to": {os.O_APPEND, true}} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, old, 0o644); err != nil {
			t.Fatal(err)
		}
		conn := dial(t, listening(p))
		_ = conn.SetDeadline(time.Now().Add(bulkPatience))
		_, _ = io.WriteString(conn, "GET /"+name+" HTTP/1.1\r\nHost: x\r\n\r\n")
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		f, failed := os.OpenFile(path, os.O_WRONLY|c.flag, 0)
		if err != nil || failed != nil {
			t.Fatal(err, failed)
		}
		if _, err := f.Write(bytes.Repeat([]byte("b"), size+1)); err != nil || f.Close() != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(response.Body); (err == nil) != c.whole || c.whole && !bytes.Equal(old, got) {
			t.Errorf("%s: got %d bytes, %d of them new, and %v", name, len(got), bytes.Count(got, []byte("b")), err)
		}
	}
}

// The whole file fits into the proxy's socket, where truncating it turns the queued bytes into zeros.
func TestASlowDownloadOfATruncatedFileBreaksOff(t *testing.T) {
	dir, want := publicDir(t), bytes.Repeat([]byte("a"), 700_000)
	config := oneHTTPS(t, named("a"))
	config.Listeners[0].Protocol, config.Listeners[0].TLS = HTTP, nil
	config.Listeners[0].Routes = []Route{{Name: "files", Steps: []step.Step{steptest.Step("files: {root: " + dir + "}")}}}
	if err := os.WriteFile(dir+"/a", want, 0o644); err != nil {
		t.Fatal(err)
	}
	conn := dial(t, listening(start(t, config)))
	if err := conn.SetReadBuffer(32 << 10); err != nil { // This also keeps the window from growing.
		t.Fatal(err)
	}
	in := bufio.NewReader(conn)
	for _, truncates := range []bool{false, false, true} {
		_, _ = io.WriteString(conn, "GET /a HTTP/1.1\r\nHost: x\r\n\r\n")
		response, err := http.ReadResponse(in, nil)
		if err == nil {
			_, err = io.CopyN(io.Discard, response.Body, 300_000)
		}
		if err == nil && truncates {
			err = os.Truncate(dir+"/a", 1000)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(response.Body); (err != nil) != truncates || err == nil && !bytes.Equal(got, want[300_000:]) {
			t.Errorf("truncated: %v; got %d more bytes, %d of them zeros, and %v", truncates, len(got), bytes.Count(got, []byte{0}), err)
		}
	}
}
