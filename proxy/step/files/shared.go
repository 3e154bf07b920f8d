package files

import (
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// maxShared bounds how many large files stay open for later requests.
const maxShared = 64

// openFiles keeps large files open for cacheTTL, since opening one safely takes over twenty system calls. Each request still
// checks that the name leads to the same unchanged file, so a new or changed file takes effect at once.
var openFiles = largeFiles{open: map[cacheKey]*sharedFile{}}

type largeFiles struct {
	mu   sync.Mutex
	open map[cacheKey]*sharedFile
}

// sharedFile is an open file that several requests read, each at its own offset.
type sharedFile struct {
	file    *File
	version fileVersion
	users   atomic.Int64 // The requests and the map count. The last one closes the file.
}

// get returns the open file with this name, or nil. It may wait for the disk.
func (l *largeFiles) get(at cacheKey) *File {
	l.mu.Lock()
	s := l.open[at]
	if s == nil {
		l.mu.Unlock()
		return nil
	}
	f := s.use()
	l.mu.Unlock()
	if info, err := os.Stat(string(at.root) + "/" + at.name); err != nil || versionOf(info) != s.version {
		f.close()
		l.remove(at, s)
		return nil
	}
	return f
}

// share offers a file that was just opened to later requests. The caller uses the result in its place.
func (l *largeFiles) share(at cacheKey, f *File, info fs.FileInfo) *File {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) >= maxShared || l.open[at] != nil {
		return f
	}
	s := &sharedFile{file: f, version: versionOf(info)}
	s.users.Store(1)
	l.open[at] = s
	time.AfterFunc(cacheTTL, func() { l.remove(at, s) })
	return s.use()
}

func (l *largeFiles) remove(at cacheKey, s *sharedFile) {
	l.mu.Lock()
	present := l.open[at] == s
	if present {
		delete(l.open, at)
	}
	l.mu.Unlock()
	if present {
		s.release()
	}
}

// use returns the file for one request, which may close it more than once.
func (s *sharedFile) use() *File {
	s.users.Add(1)
	own := *s.file
	var closed atomic.Bool
	own.Close = func() {
		if !closed.Swap(true) {
			s.release()
		}
	}
	return &own
}

func (s *sharedFile) release() {
	if s.users.Add(-1) == 0 {
		s.file.close()
	}
}
