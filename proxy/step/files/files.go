// Package files is the step that answers requests with files, from a directory or from memory.
package files

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/compress"
	"github.com/pharos-lb/pharos/proxy/step/replace"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Step answers GET and HEAD with files.
type Step struct {
	config.Files      // In this copy, Fallback, NotFound and First are names of files, and not paths.
	Pass         bool // Requests that match no file go to a server.

	prefix                   string   // the route's path, which the names of files do not have; empty: none
	indexes                  []string // the files for a directory, of which the first that exists is used
	withheld                 string   // Files with this ending get 404, unless Scripts has it.
	precompressed            []compress.Coding
	headers, fallbackHeaders []http1.Field
	// changed has the media types whose bodies another step changes, in which * stands for any text. Such a file is always
	// sent whole, since that step leaves a part as it is.
	changed []string
	from    Store
}

// New returns the step for the files of a route.
func New(r *config.Route) *Step {
	f := *r.Files
	f.Fallback, f.NotFound, f.First = step.FileName(f.Fallback), step.FileName(f.NotFound), step.FileName(f.First)
	s := &Step{
		Files: f, Pass: r.PassesMissingFiles(), prefix: r.Path, precompressed: compress.Parse(f.Precompressed),
		headers: step.SortedFields(f.Headers), fallbackHeaders: step.SortedFields(f.FallbackHeaders),
		changed: replace.ChangedTypes(r), from: Directory(f.Root),
	}
	if r.FastCGI != nil {
		s.withheld = ".php" // A forgotten key must not publish the passwords in a script.
	}
	if f.Index != "none" && f.Index != "" {
		s.indexes = append([]string{f.Index}, f.OtherIndexes...)
	}
	if f.Root == "" {
		texts := Memory{}
		for _, one := range f.Content {
			texts[step.FileName(one.Path)] = one.Body
		}
		s.from = texts
	}
	return s
}

// Store has files by name. Names are relative paths with slashes, without . and .. in them; that
// of the root is a dot. Its methods may block.
type Store interface {
	// Open opens a file. The error is one of package io/fs.
	Open(name string) (*File, error)
}

// File is an open file, or a directory.
type File struct {
	Directory bool
	Size      int64
	Modified  time.Time // zero: unknown
	Tag       string    // the entity tag (RFC 9110 section 8.8.3); empty: none
	Data      io.ReaderAt
	Text      []byte // the whole contents, in place of Data; nil: they are not in memory
	Close     func() // nil: nothing has to be closed

	// whole has the header fields of the response to an unconditional request. It is nil until they are built.
	whole []http1.Field
}

// conditions lists the request fields on which the response depends, with their keys in an [http.Header].
var conditions = [...]struct{ name, key string }{
	{"if-match", "If-Match"},
	{"if-unmodified-since", "If-Unmodified-Since"},
	{"if-none-match", "If-None-Match"},
	{"if-modified-since", "If-Modified-Since"},
	{"if-range", "If-Range"},
	{"range", "Range"},
}

// fileRequest is a request, kept until its file has been opened.
type fileRequest struct {
	by        *Step  // the route's step, of which atOnce makes a copy
	name      string // This is the file's name. It is empty if no file can have the requested name.
	path      string // as the client sent it, or normalised if the listener decodes slashes
	directory bool   // the path ends in a slash
	query     string // the rest of the target, with its question mark
	head      bool
	writes    bool // The method is neither GET nor HEAD, so only a script can answer.
	accept    []byte
	fields    http.Header // the conditions; nil: there are none
}

// Describe implements [step.Describer].
func (*Step) Describe() (name, effect string) { return "files", "" }

// Request implements [step.Step].
func (s *Step) Request(r step.Request) step.Result {
	method := string(r.Method())
	writes := method != http.MethodGet && method != http.MethodHead
	if writes && len(s.Scripts) == 0 {
		if s.Pass {
			return step.Result{}
		}
		return onlyReading(r)
	}
	read := r.Normalization().Read(r.Path())
	name, fine := s.nameOf(string(read.Text))
	if !fine {
		switch {
		case s.Pass:
			return step.Result{}
		case s.NotFound == "":
			return step.Result{Refusal: notFound}
		}
	}
	q := &fileRequest{by: s, name: name, path: string(r.Path()), head: method == http.MethodHead, writes: writes}
	q.query = string(r.Target()[len(q.path):])
	if r.Normalization().DecodesSlashes() {
		q.path = string(read.Sent(0))
	}
	// Routes have seen /a.php/. as /a.php/, so it must not lead to a file that they would refuse.
	q.directory = bytes.HasSuffix(read.Text, []byte("/"))
	if len(s.precompressed) > 0 {
		accept, _ := r.Header("accept-encoding")
		q.accept = bytes.Clone(accept)
	}
	for _, field := range conditions {
		if value, ok := r.Header(field.name); ok {
			if q.fields == nil {
				q.fields = http.Header{}
			}
			q.fields[field.key] = []string{string(value)}
		}
	}
	if answer, known := s.atOnce(q); known {
		return answer.result(r)
	}
	return step.Result{Wait: func(ctx context.Context) func(step.Request) step.Result { return s.find(ctx, q) }}
}

// onlyReading refuses the request's method.
func onlyReading(r step.Request) step.Result {
	a := r.Answer(http.StatusMethodNotAllowed)
	a.Add("Allow", "GET, HEAD") // RFC 9110 section 15.5.6
	return step.Result{Answer: a}
}

var notFound = step.Refusal{Status: http.StatusNotFound, Reason: &step.Reason{Word: "no-file"}}

// nameOf returns the name of the file that the reading of a path stands for. The only escapes in a reading are %2F, which no
// name can contain, and %25.
func (s *Step) nameOf(text string) (name string, fine bool) {
	text, fine = strings.CutPrefix(text, strings.TrimSuffix(string(route.Read([]byte(s.prefix)).Text), "/"))
	if !fine || strings.ContainsAny(text, "\x00\\") || strings.Contains(text, "%2F") {
		return "", false
	}
	name = strings.TrimPrefix(path.Clean("/"+strings.ReplaceAll(text, "%25", "%")), "/")
	if name == "" {
		return ".", true
	}
	for part := range strings.SplitSeq(name, "/") {
		if !s.Hidden && part[0] == '.' && part != ".well-known" { // RFC 8615
			return "", false
		}
	}
	return name, true
}
