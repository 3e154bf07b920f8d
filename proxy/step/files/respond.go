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
	"sync"

	"github.com/pharos-lb/pharos/proxy/pagecache"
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
	// net/http answers a suffix that selects nothing with an invalid 206 (RFC 9110 section 14.1.2).
	if part, ok := step.ParseRange([]byte(conditions.Get("Range")), f.Size); ok && part.Length == 0 {
		conditions.Set("Range", fmt.Sprintf("bytes=%d-", f.Size))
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

// head returns the status and the fields of the response with a file, and the part of the file that is its body.
func (s *Step) head(q *fileRequest, f *File, name string, coding compress.Coding) (int, []http1.Field, step.Span) {
	all := step.Span{Length: f.Size}
	if f.whole != nil && coding == 0 && s.DefaultType == "" { // All routes of a directory share f.whole.
		if len(q.fields) == 0 {
			return http.StatusOK, f.whole, all
		}
		// Media players ask for many ranges, and net/http takes long for each. It still decides about unusual ones.
		if value := q.fields["Range"]; len(q.fields) == 1 && value != nil && strings.HasPrefix(value[0], "bytes=") {
			if part, _ := step.ParseRange([]byte(value[0]), f.Size); part.Length > 0 {
				return http.StatusPartialContent, slices.Concat(f.whole[:1], []http1.Field{part.ContentRange(f.Size)}, f.whole[1:]), part
			}
		}
	}
	to := headOf(f, typeOf(name, s.DefaultType), coding, q.fields)
	switch to.status {
	case http.StatusOK:
		return to.status, to.fields(), all
	case http.StatusPartialContent:
		var from, last int64
		if _, err := fmt.Sscanf(to.header.Get("Content-Range"), "bytes %d-%d/", &from, &last); err != nil {
			return http.StatusInternalServerError, nil, step.Span{}
		}
		return to.status, to.fields(), step.Span{From: from, Length: last - from + 1}
	}
	return to.status, to.fields(), step.Span{}
}

// respond makes the response of a file.
func (s *Step) respond(q *fileRequest, f *File, name string, coding compress.Coding) step.Result {
	if ranges := q.fields.Get("Range"); q.head || strings.Contains(ranges, ",") || ranges != "" && s.isChanged(name) {
		q.fields.Del("Range") // Range applies only to GET (section 14.2), and a request for several ranges may be ignored
	}
	status, fields, part := s.head(q, f, name, coding)
	if status == http.StatusInternalServerError {
		f.close()
		return step.Result{Refusal: step.Refusal{Status: status, Reason: unreadable}}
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
	if status >= http.StatusBadRequest {
		fields = ofError(fields)
	}
	c, from := &step.Content{Status: status, Fields: fields, Length: part.Length, Close: f.Close}, part.From
	if q.head || c.Length == 0 {
		f.close()
		c.Close = nil
		return step.Result{Content: c}
	}
	if f.Text != nil {
		c.Body = f.Text[from : from+c.Length]
		return step.Result{Content: c}
	}
	if err := s.readStart(c, f, from); err != nil {
		return step.Result{Refusal: refusal(err)}
	}
	return step.Result{Content: c}
}

// ranges has the buffers for short ranges that the loops read.
var ranges = sync.Pool{New: func() any { return new([inMemoryOnLoop]byte) }}

// readStart gives c the start of its body, or all of a short one. The body is at an offset of f, which c takes over.
func (s *Step) readStart(c *step.Content, f *File, at int64) (err error) {
	from, onLoop := s.from.(*cachedStore)
	switch {
	case onLoop && c.Length <= inMemoryOnLoop:
		buffer := ranges.Get().(*[inMemoryOnLoop]byte)
		c.Body, c.Close = buffer[:c.Length], func() { ranges.Put(buffer) }
	case !onLoop && c.Length <= inMemory:
		c.Body, c.Close = make([]byte, c.Length), nil
	default:
		c.Body, c.File = make([]byte, firstPiece), io.NewSectionReader(f.Data, at, c.Length)
	}
	if onLoop {
		from.missed = from.missed || f.Data.(*pagecache.File).ReadCached(c.Body, at) < len(c.Body)
	} else {
		var n int
		if n, err = f.Data.ReadAt(c.Body, at); n < len(c.Body) && errors.Is(err, io.EOF) { // The file has shrunk, so the response breaks off.
			c.Body, c.File, c.Close = c.Body[:n], io.NewSectionReader(f.Data, at, c.Length), f.Close
		}
		if errors.Is(err, io.EOF) {
			err = nil
		}
	}
	if c.File == nil || err != nil {
		f.close()
	}
	return err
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
