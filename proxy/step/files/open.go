package files

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/compress"
)

// This file runs outside the event loops, since disks may take long, unless its store is a cachedStore.

// opening bounds how many requests wait for a disk at a time, since each takes a thread.
var opening = make(chan struct{}, 64)

const (
	// inMemory is the size of the largest file or range that is read whole when it is opened.
	inMemory = 64 << 10
	// inMemoryOnLoop is the same for a range of a file that is open already.
	inMemoryOnLoop = 32 << 10
	// firstPiece is how much is read of a longer one, so that an unreadable file gets an error status. The rest can be sent
	// without a copy.
	firstPiece = 1 << 10
)

// find opens the file, and returns the function that gives the step's result.
func (s *Step) find(ctx context.Context, q *fileRequest) (answer func(step.Request) step.Result) {
	onDisk(ctx, func() {
		found, keep := s.answer(q), func() bool { return true }
		if c := found.ready.Content; c != nil && c.Close != nil {
			keep = context.AfterFunc(ctx, c.Close) // Nobody takes the result if the request has ended meanwhile.
		}
		answer = func(r step.Request) step.Result {
			if !keep() {
				return step.Result{Refusal: refusal(ctx.Err())}
			}
			return found.result(r)
		}
	})
	return answer
}

// onDisk calls work when it may wait for a disk, unless the context ends before that.
func onDisk(ctx context.Context, work func()) {
	select {
	case opening <- struct{}{}:
		defer func() { <-opening }()
		work()
	case <-ctx.Done():
	}
}

// answer returns the answer to a request, with its file.
func (s *Step) answer(q *fileRequest) outcome {
	f, name, err := s.look(q)
	switch {
	case errors.Is(err, errSlash):
		location := "/" + strings.TrimLeft(q.path, "/") + "/" + q.query // two slashes would begin a host's name
		return outcome{later: func(r step.Request) step.Result {
			a := r.Answer(http.StatusMovedPermanently)
			a.Add("Location", location)
			return step.Result{Answer: a}
		}}
	case errors.Is(err, errList) && q.writes:
		return outcome{later: onlyReading}
	case errors.Is(err, errList):
		return always(s.listed(q))
	case err != nil && s.Pass && refusal(err).Status == http.StatusNotFound:
		return always(step.Result{})
	case err != nil && s.NotFound != "" && refusal(err).Status == http.StatusNotFound:
		return always(s.missing(q))
	case err != nil:
		return always(step.Result{Refusal: refusal(err)})
	case s.isScript(name):
		f.close()
		return always(s.reaching(s.run(q, name), q, name))
	case q.writes:
		f.close()
		return outcome{later: onlyReading}
	}
	coding := compress.Coding(0)
	if len(s.precompressed) > 0 {
		f, coding = s.smaller(f, name, q.accept)
	}
	return always(s.reaching(s.respond(q, f, name, coding), q, name))
}

// reaching adds the path of the file that was found to a result, if an index or an ending has led to it.
func (s *Step) reaching(r step.Result, q *fileRequest, name string) step.Result {
	if name != q.name && name != s.Fallback && name != s.First {
		prefix := strings.TrimSuffix(string(route.Read([]byte(s.prefix)).Text), "/")
		r.Reached = &step.Reached{Path: prefix + "/" + strings.ReplaceAll(name, "%", "%25"), By: q.by}
	}
	return r
}

// outcome is the step's result, or a function that makes it on the event loop.
type outcome struct {
	ready step.Result
	later func(step.Request) step.Result
}

func always(r step.Result) outcome { return outcome{ready: r} }

func (o outcome) result(r step.Request) step.Result {
	if o.later != nil {
		return o.later(r)
	}
	return o.ready
}

var errSlash = errors.New("a directory's path ends in a slash")

// errList says that the names in a directory are the answer.
var errList = errors.New("the directory has no index file")

// missing answers a request that matches no file with the page NotFound.
func (s *Step) missing(q *fileRequest) step.Result {
	f, err := s.openFile(s.NotFound)
	if err != nil {
		return step.Result{Refusal: notFound}
	}
	if s.isScript(s.NotFound) {
		f.close()
		return s.run(q, s.NotFound)
	}
	// The conditions are about another file. They stay in q, which is answered again if that file was only not in memory.
	plain := *q
	plain.fields = nil
	result := s.respond(&plain, f, s.NotFound, 0)
	if c := result.Content; c != nil {
		c.Status, c.Fields = http.StatusNotFound, ofError(c.Fields)
	}
	return result
}

// look opens the file for a request, and returns its name.
func (s *Step) look(q *fileRequest) (f *File, name string, err error) {
	if s.First != "" {
		if f, err = s.openFile(s.First); err == nil {
			return f, s.First, nil
		}
	}
	if s.FirstOnly && s.Fallback != "" {
		f, err = s.openFile(s.Fallback)
		return f, s.Fallback, err
	}
	name = q.name
	if name == "" || s.FirstOnly {
		return nil, "", fs.ErrNotExist
	}
	f, err = s.open(name)
	if err != nil && refusal(err).Status == http.StatusNotFound || err == nil && f.Directory {
		for _, ending := range s.Endings {
			if q.directory {
				break
			}
			if other, missing := s.openFile(name + ending); missing == nil {
				if err == nil {
					f.close()
				}
				return other, name + ending, nil
			}
		}
	}
	switch {
	case err != nil:
	case f.Directory:
		f.close()
		if !q.directory && !s.Pass && (len(s.indexes) > 0 || s.List) { // otherwise nothing is behind the slash either
			return nil, "", errSlash // relative links would lead elsewhere
		}
		f, name, err = s.openIndex(name)
		if err == nil && !q.directory {
			f.close()
			return nil, "", errSlash
		}
		if err != nil && s.List && refusal(err).Status == http.StatusNotFound {
			if q.directory {
				return nil, "", errList
			}
			return nil, "", errSlash
		}
	case q.directory:
		f.close()
		err = fs.ErrNotExist
	}
	if err != nil && s.Fallback != "" && refusal(err).Status == http.StatusNotFound {
		name = s.Fallback
		f, err = s.openFile(name)
	}
	return f, name, err
}

// openIndex opens the first index file that a directory has, and returns its name.
func (s *Step) openIndex(directory string) (f *File, name string, err error) {
	err = fs.ErrNotExist
	for _, index := range s.indexes {
		name = path.Join(directory, index)
		if f, err = s.openFile(name); err == nil || refusal(err).Status != http.StatusNotFound {
			break
		}
	}
	return f, name, err
}

// openFile opens a file that is no directory.
func (s *Step) openFile(name string) (*File, error) {
	f, err := s.open(name)
	if err == nil && f.Directory {
		f.close()
		return nil, fs.ErrNotExist
	}
	return f, err
}

// smaller returns the compressed copy of f that the client prefers, or f itself.
func (s *Step) smaller(f *File, name string, accept []byte) (*File, compress.Coding) {
	left := slices.Clone(s.precompressed)
	for {
		coding := compress.Choose(accept, left)
		if coding == 0 {
			return f, 0
		}
		if other, err := s.openFile(name + suffixes[coding]); err == nil {
			f.close()
			return other, coding
		}
		left = slices.DeleteFunc(left, func(c compress.Coding) bool { return c == coding })
	}
}

var suffixes = map[compress.Coding]string{compress.Gzip: ".gz", compress.Brotli: ".br", compress.Zstd: ".zst"}

// refusal returns the refusal for a file that could not be opened.
func refusal(err error) step.Refusal {
	var cause syscall.Errno
	switch {
	case errors.Is(err, fs.ErrPermission):
		return step.Refusal{Status: http.StatusForbidden, Reason: forbidden}
	case errors.Is(err, syscall.EMFILE):
		return step.Refusal{Status: http.StatusServiceUnavailable, Reason: noDescriptors, RetryAfter: 1}
	case errors.Is(err, errRoot), errors.As(err, &cause) && !slices.Contains(absent, cause):
		return step.Refusal{Status: http.StatusInternalServerError, Reason: unreadable}
	}
	return notFound // this includes names that lead out of the root
}

// absent lists the errors that mean that a file does not exist.
var absent = []syscall.Errno{syscall.ENOENT, syscall.ENOTDIR, syscall.ELOOP, syscall.ENAMETOOLONG}

var (
	forbidden     = &step.Reason{Word: "file-forbidden"}
	noDescriptors = &step.Reason{Word: "no-descriptors", Kind: "connection_limit_reached"}
	unreadable    = &step.Reason{Word: "file-unreadable", Kind: "proxy_internal_error"}
)

func (f *File) close() {
	if f.Close != nil {
		f.Close()
	}
}
