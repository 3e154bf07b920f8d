// Package dashboard has the files of the dashboard, a page for browsers. The page shows and does
// everything through the HTTP API, as any other client. So this package has no data, and knows no
// operator.
package dashboard

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"mime"
	"net/http"
	"path"
	"strings"
	"time"
)

// Path is where the dashboard is.
const Path = "/ui/"

//go:embed index.html *.css *.svg *.js
var files embed.FS

// policy forbids the page everything that it does not need. It runs only scripts that are files of
// this package, and speaks only with the node that it came from. Trusted Types have the browser
// refuse any text that a script would use as HTML.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// Serve answers a request for a file of the dashboard, and says whether there is such a file.
func Serve(w http.ResponseWriter, r *http.Request) bool {
	name, ok := strings.CutPrefix(r.URL.Path, Path)
	if name == "" {
		name = "index.html"
	}
	content, err := files.ReadFile(name)
	if !ok || err != nil {
		return false
	}
	sum := sha256.Sum256(content)
	header := w.Header()
	header.Set("Content-Type", mime.TypeByExtension(path.Ext(name)))
	header.Set("Content-Security-Policy", policy)
	header.Set("Cross-Origin-Opener-Policy", "same-origin")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cache-Control", "no-cache") // the browser asks whether its copy is that of the running release
	header.Set("ETag", `"`+hex.EncodeToString(sum[:8])+`"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	return true
}
