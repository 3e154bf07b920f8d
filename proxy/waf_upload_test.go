package proxy

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
)

// The files of an upload pass at any length, and a server gets no field that the rules have not cleared.
func TestTheFirewallInspectsFieldsBetweenLargeFiles(t *testing.T) {
	received := make(chan []byte, 2) // A test that fails leaves one.
	config := firewalled(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		received <- body
		_, _ = fmt.Fprintf(w, "%d %x", r.ContentLength, sha256.Sum256(body))
	})
	p := start(t, config)
	file := make([]byte, 3<<20)
	_, _ = rand.Read(file)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		for _, tt := range []struct {
			name         string
			middle, last string
			status       int
		}{
			{"ordinary fields", "summer", "holidays", 200},
			{"an attack at the end", "summer", injected, 403},
			{"an attack between files", injected, "holidays", 403},
			{"a long field at the end", "summer", strings.Repeat("a", 9000), 413},
		} {
			for _, chunked := range []bool{false, true} {
				var body bytes.Buffer
				form := multipart.NewWriter(&body)
				for _, text := range []string{tt.middle, tt.last} {
					to, _ := form.CreateFormFile("photo", "a.png")
					_, _ = to.Write(file)
					_ = form.WriteField("title", text)
				}
				_ = form.Close()
				req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+listening(p)+"/", bytes.NewReader(body.Bytes()))
				if err != nil {
					t.Fatal(err)
				}
				if req.Host = "www.example.com"; chunked {
					req.ContentLength = -1
				}
				req.Header = http.Header{"Content-Type": {form.FormDataContentType()}, "User-Agent": {"Mozilla/5.0"}, "Accept": {"text/html"}}
				want := fmt.Sprintf("%d %x", req.ContentLength, sha256.Sum256(body.Bytes()))
				res, err := c.Do(req)
				if err != nil {
					t.Fatalf("%s, chunked %v: %v", tt.name, chunked, err)
				}
				answer, _ := io.ReadAll(res.Body)
				_ = res.Body.Close()
				if res.StatusCode != tt.status || tt.status == 200 && string(answer) != want {
					t.Fatalf("%s, chunked %v: %d %q, want %d", tt.name, chunked, res.StatusCode, answer, tt.status)
				}
				if bytes.Contains(<-received, []byte(injected)) {
					t.Errorf("%s, chunked %v: the server has got the attack", tt.name, chunked)
				}
			}
		}
	})
}
