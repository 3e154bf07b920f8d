// Package pagecache reads and sends those parts of a file that the kernel has in memory. That needs no disk, so an
// event loop can do it without the help of another thread. It uses raw system calls, so that the runtime does not give the
// loop's P to another thread meanwhile.
package pagecache

import (
	"errors"
	"io"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// File is an open regular file. Any goroutine may use it, also during and after Close. The methods of [os.File] may
// wait for the disk.
type File struct {
	*os.File
	raw     syscall.RawConn
	storage storage
	opened  unix.Stat_t
	tail    [tailSize]byte // the last bytes when it was opened
	recent  atomic.Pointer[span]
}

// tailSize is how many bytes tell a file that was appended to from one that was replaced by longer contents.
const tailSize = 256

// span is a part of a file that was read lately.
type span struct {
	from, to int64
	until    time.Time
}

// recentFor is how long pages are assumed to stay cached after a read. A kernel that evicts them sooner also evicts
// the program's own code.
const recentFor = time.Second

type storage uint8

const (
	other  storage = iota // It may ask a server or a process even for cached pages, as NFS and FUSE do.
	disk                  // a local file system that supports RWF_NOWAIT
	memory                // tmpfs
)

// New wraps an open file. It may wait for the disk.
func New(f *os.File) *File {
	out := &File{File: f}
	out.raw, _ = f.SyscallConn() // It fails only for nil.
	var fs unix.Statfs_t
	out.use(func(fd int) { _, _ = unix.Fstatfs(fd, &fs), unix.Fstat(fd, &out.opened) })
	out.tail = out.readTail()
	switch uint32(fs.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC:
		out.storage = disk
	case unix.TMPFS_MAGIC:
		out.storage = memory
	}
	return out
}

// InMemory returns a file without a name that has the pieces as its contents.
func InMemory(pieces [][]byte) (*File, error) {
	fd, err := unix.MemfdCreate("pharos", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	f := os.NewFile(uintptr(fd), "memory")
	for _, piece := range pieces {
		if _, err := f.Write(piece); err != nil {
			_ = f.Close()
			return nil, err
		}
	}
	return New(f), nil
}

// use calls work with the descriptor, which stays open meanwhile. It does nothing if the file is closed.
func (f *File) use(work func(fd int)) { _ = f.raw.Control(func(fd uintptr) { work(int(fd)) }) }

// ErrRewritten means that a file was truncated or overwritten since it was opened. Further bytes would not belong to the earlier ones.
var ErrRewritten = errors.New("the file was rewritten while it was being sent")

// errChanged means that only [File.Rewritten] can tell whether more may be sent.
var errChanged = errors.New("the file has changed")

// Rewritten reports whether the file was written to since it was opened, other than by appending, as to a log. It may wait for the disk.
func (f *File) Rewritten() (is bool) {
	var changed, grown bool
	f.use(func(fd int) { changed, grown = f.compare(fd) })
	return changed && (!grown || f.readTail() != f.tail)
}

// compare compares the file's present state with that when it was opened.
func (f *File) compare(fd int) (changed, grown bool) {
	var now unix.Stat_t
	if unix.Fstat(fd, &now) != nil {
		return false, false
	}
	return now.Size != f.opened.Size || now.Mtim != f.opened.Mtim, now.Size > f.opened.Size
}

func (f *File) readTail() (tail [tailSize]byte) {
	n := min(tailSize, f.opened.Size)
	_, _ = f.File.ReadAt(tail[:n], f.opened.Size-n) // Reading the body reports the error.
	return tail
}

// ReadAt implements [io.ReaderAt]. It may wait for the disk, and may return ErrRewritten.
func (f *File) ReadAt(b []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(b, at)
	if f.Rewritten() {
		return 0, ErrRewritten
	}
	return n, err
}

// Local reports whether the other methods can succeed on this file system.
func (f *File) Local() bool { return f.storage != other }

// ReadCached reads as much of b as it can without the disk. The result is 0 for any error, at the end of the file, and once
// the file has changed.
func (f *File) ReadCached(b []byte, at int64) (n int) {
	if !f.Local() || len(b) == 0 {
		return 0
	}
	var flags uintptr
	if f.storage == disk {
		flags = unix.RWF_NOWAIT
	}
	f.use(func(fd int) {
		to := unix.Iovec{Base: &b[0]}
		to.SetLen(len(b))
		if m, _, errno := unix.RawSyscall6(unix.SYS_PREADV2, uintptr(fd), uintptr(unsafe.Pointer(&to)), 1, uintptr(at), 0, flags); errno == 0 {
			if changed, _ := f.compare(fd); !changed {
				n = int(m)
			}
		}
	})
	return n
}

// Cached reports whether n bytes at an offset are known to be in memory.
func (f *File) Cached(at, n int64) bool {
	if f.storage != disk {
		return f.storage == memory
	}
	if f.isRecent(at, n) {
		return true
	}
	// Pages count as cached before the disk has filled them. Read-ahead fills them in order, so the last one tells.
	if !f.hasPages(at, n) || f.ReadCached(make([]byte, 1), at+n-1) == 0 {
		return false
	}
	f.WasRead(at, n)
	return true
}

// hasPages asks cachestat(2). Linux has it since 6.5, and newer versions answer only a process that owns the file or may
// write to it. Without an answer, only [File.WasRead] makes a part known as cached.
func (f *File) hasPages(at, n int64) bool {
	var stat unix.Cachestat_t
	f.use(func(fd int) {
		_ = unix.Cachestat(uint(fd), &unix.CachestatRange{Off: uint64(at), Len: uint64(n)}, &stat, 0)
	})
	page := int64(os.Getpagesize())
	return int64(stat.Cache) > (at+n-1)/page-at/page
}

func (f *File) isRecent(at, n int64) bool {
	r := f.recent.Load()
	return r != nil && r.from <= at && at+n <= r.to && time.Now().Before(r.until)
}

// WasRead records that n bytes at an offset have just been read. Only one contiguous part is remembered.
func (f *File) WasRead(at, n int64) {
	now := time.Now()
	next := &span{at, at + n, now.Add(recentFor)}
	if r := f.recent.Load(); r != nil && now.Before(r.until) && r.from <= next.to && next.from <= r.to {
		next = &span{min(r.from, next.from), max(r.to, next.to), r.until}
	}
	f.recent.Store(next)
}

// SendCached sends up to n bytes, which must be [File.Cached], to a non-blocking socket. It returns [io.EOF] if the file
// has no byte at that offset, and [unix.EAGAIN] if the socket is full. It fails once the file has changed.
func (f *File) SendCached(socket int, at, n int64) (sent int, err error) {
	err = os.ErrClosed
	f.use(func(fd int) {
		if changed, _ := f.compare(fd); changed {
			err = errChanged
			return
		}
		m, _, errno := unix.RawSyscall6(unix.SYS_SENDFILE, uintptr(socket), uintptr(fd), uintptr(unsafe.Pointer(&at)), uintptr(n), 0, 0)
		switch {
		case errno != 0:
			err = errno
		case m == 0:
			err = io.EOF
		default:
			sent, err = int(m), nil
		}
	})
	return sent, err
}
