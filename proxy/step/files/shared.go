package files

import (
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/pagecache"
)

// maxShared bounds how many large files stay open for later requests.
const maxShared = 64

// checkEvery is how often the loops check the name of a popular file. A check costs a sixth of a small request.
const checkEvery = time.Millisecond

// openFiles keeps large files open for cacheTTL, since opening one safely takes over twenty system calls. Requests still
// check that the name leads to the same unchanged file, so a new or changed file takes effect within checkEvery.
var openFiles = largeFiles{open: map[cacheKey]*sharedFile{}}

type largeFiles struct {
	mu   sync.Mutex
	open map[cacheKey]*sharedFile
}

// sharedFile is an open file that several requests read, each at its own offset.
type sharedFile struct {
	file    *File
	path    string
	version fileVersion
	checked atomic.Pointer[time.Time] // when isCurrent last asked the kernel with success
	users   atomic.Int64              // The requests and the map count. The last one closes the file.
}

// use returns the open file with this name for one request, or nil.
func (l *largeFiles) use(at cacheKey) (*sharedFile, *File) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.open[at]; s != nil {
		return s, s.use()
	}
	return nil, nil
}

// get returns the open file with this name, or nil. It may wait for the disk.
func (l *largeFiles) get(at cacheKey) *File {
	s, f := l.use(at)
	if s == nil {
		return nil
	}
	if info, err := os.Stat(s.path); err != nil || versionOf(info) != s.version {
		f.close()
		l.remove(at, s)
		return nil
	}
	return f
}

// getCached is like get, but returns nil if it would have to wait.
func (l *largeFiles) getCached(at cacheKey, now time.Time) *File {
	s, f := l.use(at)
	if s == nil {
		return nil
	}
	if !f.Data.(*pagecache.File).Local() || !s.isCurrent(now) {
		f.close()
		return nil
	}
	return f
}

// isCurrent reports whether the kernel's cache of names shows that the path leads to the same unchanged file. It
// reports false before Linux 5.12.
func (s *sharedFile) isCurrent(now time.Time) bool {
	if last := s.checked.Load(); last != nil && now.Sub(*last) < checkEvery {
		return true
	}
	const resolveCached = 0x20 // RESOLVE_CACHED of openat2(2), which package unix lacks
	fd, err := unix.Openat2(unix.AT_FDCWD, s.path, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: resolveCached})
	if err != nil {
		return false
	}
	defer func() { _ = unix.Close(fd) }()
	var stat syscall.Stat_t
	if syscall.Fstat(fd, &stat) != nil || versionOfStat(&stat) != s.version {
		return false
	}
	s.checked.Store(new(now))
	return true
}

// share offers a file that was just opened to later requests. The caller uses the result in its place.
func (l *largeFiles) share(at cacheKey, f *File, info fs.FileInfo) *File {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) >= maxShared || l.open[at] != nil {
		return f
	}
	s := &sharedFile{file: f, path: string(at.root) + "/" + at.name, version: versionOf(info)}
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
