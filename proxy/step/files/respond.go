package files

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/compress"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// recorder records the response head that net/http writes.
type recorder struct {
	header http.Header
	status int
}

func (r *recorder) Header() http.Header         { return r.header }
func (r *recorder) WriteHeader(status int)      { r.status = status }
func (r *recorder) Write(b []byte) (int, error) { return len(b), nil }

// wholeFile stands for the head of a response to an unconditional request, whose fields are known already.
var wholeFile = recorder{status: http.StatusOK}

// headOf returns the head of the response with a file. Package net/http evaluates the request's
// conditions and its range (RFC 9110 sections 13 and 14).
func headOf(f *File, mediaType string, coding compress.Coding, conditions http.Header) *recorder {
	to := &recorder{header: http.Header{"Content-Type": {mediaType}, "Etag": {f.Tag}}}
	if coding != 0 {
		to.header.Set("Content-Encoding", coding.String())
	}
	// A later date may be that of a release that was rolled back. As in nginx, only the file's own date gives 304.
	if since, err := http.ParseTime(conditions.Get("If-Modified-Since")); err == nil && since.Unix() != f.Modified.Unix() {
		conditions.Del("If-Modified-Since")
	}
	// With the method HEAD, net/http writes no body.
	http.ServeContent(to, &http.Request{Method: http.MethodHead, Header: conditions}, "", f.Modified, io.NewSectionReader(nil, 0, f.Size))
	return to
}

// fields returns the fields of the head in the form that steps use.
func (r *recorder) fields() []http1.Field {
	var out []http1.Field
	for _, name := range [...]string{"Content-Type", "Content-Encoding", "Content-Range", "Accept-Ranges", "Etag", "Last-Modified"} {
		if value := r.header.Get(name); value != "" {
			if name == "Etag" {
				name = "ETag"
			}
			out = append(out, step.Field(name, value))
		}
	}
	return out
}

var varies = []http1.Field{step.Field("Vary", "Accept-Encoding")}

// ofFilesOnly lists the headers by which a cache would keep an error as long as a file, or take it for one.
var ofFilesOnly = []string{"cache-control", "cdn-cache-control", "surrogate-control", "expires", "etag", "last-modified", "accept-ranges"}

// ofError returns those headers of a file that also suit an error.
func ofError(fields []http1.Field) []http1.Field {
	return slices.DeleteFunc(slices.Clone(fields), func(f http1.Field) bool {
		return slices.ContainsFunc(ofFilesOnly, func(name string) bool { return http1.EqualFold(f.Name, name) })
	})
}

// isChanged reports whether another step changes the body of a file.
func (s *Step) isChanged(name string) bool {
	kind, _, _ := strings.Cut(strings.ToLower(typeOf(name, s.DefaultType)), ";")
	return slices.ContainsFunc(s.changed, func(pattern string) bool { return step.Like(kind, pattern) })
}

// respond makes the response of a file.
func (s *Step) respond(q *fileRequest, f *File, name string, coding compress.Coding) step.Result {
	if ranges := q.fields.Get("Range"); q.head || strings.Contains(ranges, ",") || ranges != "" && s.isChanged(name) {
		q.fields.Del("Range") // Range applies only to GET (section 14.2), and a request for several ranges may be ignored
	}
	to, fields := &wholeFile, f.whole
	if fields == nil || coding != 0 || len(q.fields) > 0 || s.DefaultType != "" { // All routes of a directory share f.whole.
		to = headOf(f, typeOf(name, s.DefaultType), coding, q.fields)
		fields = to.fields()
	}
	var vary []http1.Field
	if len(s.precompressed) > 0 {
		vary = varies
	}
	headers := s.headers
	if s.fallbackHeaders != nil && name == s.Fallback {
		headers = s.fallbackHeaders
	}
	if len(vary)+len(headers) > 0 {
		fields = slices.Concat(fields, vary, headers)
	}
	c := &step.Content{Status: to.status, Fields: fields, Length: f.Size, Close: f.Close}
	var from, last int64
	switch to.status {
	case http.StatusOK:
	case http.StatusPartialContent:
		if _, err := fmt.Sscanf(to.header.Get("Content-Range"), "bytes %d-%d/", &from, &last); err != nil {
			f.close()
			return step.Result{Refusal: step.Refusal{Status: http.StatusInternalServerError, Reason: unreadable}}
		}
		c.Length = last - from + 1
	case http.StatusNotModified:
		c.Length = 0
	default:
		c.Length, c.Fields = 0, ofError(fields)
	}
	if q.head || c.Length == 0 {
		f.close()
		c.Close = nil
		return step.Result{Content: c}
	}
	if f.Text != nil {
		c.Body = f.Text[from : from+c.Length]
		return step.Result{Content: c}
	}
	c.File = io.NewSectionReader(f.Data, from, c.Length)
	size := c.Length
	if size > inMemory {
		size = firstPiece
	}
	c.Body = make([]byte, size)
	if _, err := c.File.ReadAt(c.Body, 0); err != nil && !errors.Is(err, io.EOF) {
		f.close()
		return step.Result{Refusal: refusal(err)}
	}
	if len(c.Body) == int(c.Length) {
		f.close()
		c.File, c.Close = nil, nil
	}
	return step.Result{Content: c}
}

// types has the media types of the files that are common on web sites. They do not depend on what
// is installed on a node.
var types = map[string]string{
	".html": "text/html; charset=utf-8", ".htm": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8",
	".js": "text/javascript; charset=utf-8", ".mjs": "text/javascript; charset=utf-8", // RFC 9239
	".txt": "text/plain; charset=utf-8", ".md": "text/markdown; charset=utf-8", ".csv": "text/csv; charset=utf-8",
	".json": "application/json", ".map": "application/json", ".webmanifest": "application/manifest+json",
	".xml": "application/xml", ".rss": "application/rss+xml", ".atom": "application/atom+xml", ".xhtml": "application/xhtml+xml",
	".svg": "image/svg+xml", ".png": "image/png", ".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".gif": "image/gif",
	".webp": "image/webp", ".avif": "image/avif", ".ico": "image/vnd.microsoft.icon",
	".woff": "font/woff", ".woff2": "font/woff2", ".ttf": "font/ttf", ".otf": "font/otf",
	".wasm": "application/wasm", ".pdf": "application/pdf", ".zip": "application/zip", ".gz": "application/gzip",
	".mp4": "video/mp4", ".webm": "video/webm", ".mp3": "audio/mpeg", ".ogg": "audio/ogg",
}

// typeOf returns the media type of a file. It never guesses from the content, since browsers would
// then run a script that a user has uploaded as a picture.
func typeOf(name, otherwise string) string {
	ext := strings.ToLower(path.Ext(name))
	if t, ok := types[ext]; ok {
		return t
	}
	return cmp.Or(mime.TypeByExtension(ext), otherwise, "application/octet-stream")
}
