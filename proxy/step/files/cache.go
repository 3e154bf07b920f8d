package files

import (
	"errors"
	"io"
	"io/fs"
	"strings"
	"sync"
	"time"
)

const (
	// cacheTTL is how long a small file is served from memory before it is read again. A changed file
	// thus takes effect within this time.
	cacheTTL = time.Second
	// maxCacheSize bounds the memory for such files, in bytes of their contents and names.
	maxCacheSize = 16 << 20
)

// fileCache caches the small files that were requested lately, by directory and name. These need no disk
// access, so the event loop serves them itself.
var fileCache = smallFiles{found: map[cacheKey]cacheEntry{}}

type smallFiles struct {
	mu    sync.Mutex
	found map[cacheKey]cacheEntry
	size  int
}

type cacheKey struct {
	root Directory
	name string
}

type cacheEntry struct {
	file  *File // All requests share it, so nobody may change it. It is nil if there is no such file.
	until time.Time
}

func (s *smallFiles) get(at cacheKey, now time.Time) (cacheEntry, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k, ok := s.found[at]
	return k, ok && now.Before(k.until)
}

func (s *smallFiles) put(at cacheKey, k cacheEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	size := func(k cacheEntry) int {
		n := len(at.name) + 600 // The number stands for the entry and its fields.
		if k.file != nil {
			n += len(k.file.Text)
		}
		return n
	}
	if old, ok := s.found[at]; ok {
		s.size -= size(old)
	}
	if s.size+size(k) > maxCacheSize {
		clear(s.found)
		s.size = 0
	}
	s.found[at] = k
	s.size += size(k)
}

// open opens a file of the step's store. It reads a small file of a directory, and keeps it.
func (s *Step) open(name string) (*File, error) {
	now := time.Now()
	f, err := s.from.Open(name)
	root, isDirectory := s.from.(Directory)
	if isDirectory && errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errRoot) {
		fileCache.put(cacheKey{root, name}, cacheEntry{until: now.Add(cacheTTL)})
	}
	if err != nil || !isDirectory || !f.Directory && f.Size > inMemory {
		return f, err
	}
	own := *f
	own.Data, own.Close = nil, nil
	if !f.Directory {
		own.Text = make([]byte, f.Size)
		if _, err := f.Data.ReadAt(own.Text, 0); err != nil && !errors.Is(err, io.EOF) {
			return f, nil // the caller's own read will report the error
		}
		own.whole = headOf(&own, typeOf(name, ""), 0, nil).fields()
	}
	f.close()
	fileCache.put(cacheKey{root, name}, cacheEntry{file: &own, until: now.Add(cacheTTL)})
	return &own, nil
}

// cachedStore is a Store that has only those files of a directory that need no disk: small ones that are cached, and
// large ones that are open.
type cachedStore struct {
	root   Directory
	now    time.Time
	missed bool // the request needs the disk
}

// Open implements [Store].
func (r *cachedStore) Open(name string) (*File, error) {
	k, ok := fileCache.get(cacheKey{r.root, name}, r.now)
	if ok && k.file != nil {
		return k.file, nil
	}
	if !ok {
		if f := openFiles.getCached(cacheKey{r.root, name}, r.now); f != nil {
			return f, nil
		}
		r.missed = true
	}
	return nil, fs.ErrNotExist
}

// atOnce answers a request from the cached files. It reports false if the disk is needed.
func (s *Step) atOnce(q *fileRequest) (outcome, bool) {
	root, ok := s.from.(Directory)
	if !ok {
		return outcome{}, false
	}
	from := &cachedStore{root: root, now: time.Now()}
	own := *s
	own.from = from
	answer := own.answer(q)
	if c := answer.ready.Content; from.missed && c != nil && c.Close != nil {
		c.Close()
	}
	return answer, !from.missed
}

// Memory is a [Store] of files that are part of the configuration: their texts by their names.
type Memory map[string]string

// Open implements [Store].
func (m Memory) Open(name string) (*File, error) {
	if text, ok := m[name]; ok {
		return &File{Size: int64(len(text)), Tag: contentTag(strings.NewReader(text)), Data: strings.NewReader(text)}, nil
	}
	for other := range m {
		if name == "." || strings.HasPrefix(other, name+"/") {
			return &File{Directory: true}, nil
		}
	}
	return nil, fs.ErrNotExist
}
