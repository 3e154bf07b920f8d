package config

import (
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// Files serves static files for GET and HEAD, from a directory on the nodes, or a few short ones from the document. The
// file name is the part of the path after the route's `path`; with path_exact and path_regex, it is the whole path.
// Symbolic links that lead out of the directory are not followed.
type Files struct {
	// Root is the document root: an absolute path, the same on all nodes. A changed file takes effect within a second. Replace
	// files by renaming: a write in place, other than an append, breaks off the file's downloads. Files are read as the user
	// nobody, and never from the node's data directory. Files that cannot be read get 403. A file dated 2000-01-01 or earlier,
	// as in reproducible builds, has no Last-Modified, and gets an ETag from its contents if it has at most 64 MiB.
	Root    string       `json:"root" max:"4096"`
	Content []InlineFile `json:"content" max:"100"`                         // small files that are written inline in the document, such as robots.txt
	Index   string       `json:"index" default:"index.html" format:"token"` // the index file that is served for a directory; `none` turns this off
	// OtherIndexes are more index files, which are tried in order if a directory lacks `index`.
	OtherIndexes []string `json:"other_indexes" format:"token" max:"8"`
	// Scripts are the extensions of files that the route's pool runs, such as .php. Clients never get these files. If a
	// request resolves to one, also as an index or a fallback, the pool gets the request with that file's path. Other
	// requests reach the pool only if they match no file and `rewrite` has a path for them. The guards of a file's own path
	// also apply if `index` or `endings` lead to it. Without this key, a route with fastcgi responds with 404 for files that
	// end in .php.
	Scripts []string `json:"scripts" format:"token" max:"8"`
	// Fallback is the file that is served for paths that match no file, as single-page applications (SPA) need, like
	// try_files in nginx. Without it, such paths get 404.
	Fallback string `json:"fallback" format:"route_path"`
	// NotFound is the file that is sent with status 404 for paths that match no file. It gets none of the caching headers in
	// `headers`, such as Cache-Control.
	NotFound string `json:"not_found" format:"route_path"`
	// Endings are extensions to try if a path matches no file: with .html, /about serves about.html. They take precedence
	// over a directory of that name.
	Endings []string `json:"endings" format:"token" max:"8"`
	// First is a file that answers all requests as long as it exists, such as a maintenance page.
	First string `json:"first" format:"route_path"`
	// FirstOnly serves no file but `first`. While that file is missing, all paths count as matching no file.
	FirstOnly bool `json:"first_only"`
	// List shows a directory listing (autoindex) for a directory without an index file. Names that start with a dot are
	// omitted, unless they are served.
	List bool `json:"list"`
	// Precompressed lists the compressed variants to look for next to each file, for clients that accept them:
	// page.html.gz for gzip, .br for br and .zst for zstd.
	Precompressed []string `json:"precompressed" words:"zstd br gzip" max:"3"`
	// Hidden also serves names that start with a dot (dotfiles). Without it, .well-known is the only such name that is
	// served (RFC 8615).
	Hidden bool `json:"hidden"`
	// DefaultType is the media type (MIME type) of files that have no extension, or one that is listed neither in Pharos nor
	// in the node's /etc/mime.types. Default: application/octet-stream.
	DefaultType string `json:"default_type" format:"media_type"`
	// Headers are headers to add to responses with a file. For values with variables, or that depend on the media type, use
	// the route's `rewrite`.
	Headers map[string]string `json:"headers" keys:"response_header" format:"header_value" max:"64"`
	// FallbackHeaders replace `headers` in responses with the fallback file, for example to set Cache-Control: no-cache.
	FallbackHeaders map[string]string `json:"fallback_headers" keys:"response_header" format:"header_value" max:"64"`
}

// InlineFile is a file in the document.
type InlineFile struct {
	Path string `json:"path" required:"true" format:"route_path"` // the part of the request's path after the route's path
	Body string `json:"body" max:"65536"`                         // the content of the file
}

// PassesMissingFiles reports whether the route's servers get the requests that match no file.
func (r *Route) PassesMissingFiles() bool {
	if r.Files != nil && len(r.Files.Scripts) > 0 && (r.Rewrite == nil || r.Rewrite.Path == "") {
		return false
	}
	return r.Pool != "" || len(r.Split) > 0
}

// check checks the rules for several fields of files together.
func (f Files) check(c *Checker, path string) {
	if !c.Alone(path, f, "root", "content") {
		c.Add(path, "has no files: give it a root, or content")
	}
	if f.Root != "" && (f.Root[0] != '/' || strings.Contains(f.Root, "\x00")) {
		c.Add(path+".root", "is %s, must be an absolute path such as /srv/www", diag.Quote(f.Root))
	}
	if f.List && f.Root == "" {
		c.Add(path+".list", "needs a root: the files in content are not listed")
	}
	if f.Fallback != "" && f.NotFound != "" {
		c.Add(path+".not_found", "is never sent, since fallback is sent instead: remove one of them")
	}
	if f.Fallback == "" && len(f.FallbackHeaders) > 0 {
		c.Useless(path, f, "fallback only", "fallback_headers")
	}
	if f.Index == "none" {
		c.Useless(path, f, "an index only", "other_indexes")
	}
	if f.FirstOnly {
		c.Useless(path, f, "first_only: false", "endings", "list", "hidden")
		if f.First == "" {
			c.Add(path+".first_only", "needs first: name the file that is served")
		}
	}
	seen := map[string]int{}
	for i, one := range f.Content {
		if first, twice := seen[one.Path]; twice {
			c.Add(diag.Element(path+".content", i)+".path", "%s is already the path of element %d of this list", diag.Quote(one.Path), first+1)
		}
		seen[one.Path] = i
		if strings.HasSuffix(one.Path, "/") {
			c.Add(diag.Element(path+".content", i)+".path", "must be the path of a file, without a slash at its end")
		}
	}
}
