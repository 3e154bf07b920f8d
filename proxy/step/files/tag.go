package files

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"
)

// realDates is the time before which a file's date is a placeholder. Reproducible builds give all files of all releases
// one date: 1970 (Nix, Bazel, Jib), 1980 (ZIP, Buildpacks), 1985 (npm) or 2000-01-01 (rules_pkg).
var realDates = time.Date(2000, time.January, 3, 0, 0, 0, 0, time.UTC)

// validators returns the modification time and the entity tag of a file (RFC 9110 section 8.8). Either is zero if the
// file has none that would change with its contents.
func validators(f *os.File, info fs.FileInfo, now time.Time) (modified time.Time, tag string) {
	switch {
	case info.ModTime().After(realDates):
		return info.ModTime(), tagOf(info, now)
	case info.IsDir() || info.Size() > maxHashed:
		return time.Time{}, ""
	}
	return time.Time{}, hashes.tag(f, info, now)
}

// tagOf makes the entity tag of a file. It uses whole seconds of the modification time, which
// copies preserve, so it is the same on all nodes. A file that has just changed may do so again
// within the same second, so its tag is a weak one (RFC 9110 section 8.8.1), which no later tag matches.
func tagOf(info fs.FileInfo, now time.Time) string {
	if now.Sub(info.ModTime()) < 2*time.Second {
		return fmt.Sprintf(`W/"%x.%x-%x"`, info.ModTime().Unix(), info.ModTime().Nanosecond(), info.Size())
	}
	return fmt.Sprintf(`"%x-%x"`, info.ModTime().Unix(), info.Size())
}

// contentTag makes an entity tag from a file's contents. It is empty if they cannot be read.
func contentTag(contents io.Reader) string {
	h := sha256.New()
	if _, err := io.Copy(h, contents); err != nil {
		return ""
	}
	return fmt.Sprintf(`"%x"`, h.Sum(nil)[:8])
}

const (
	// maxHashed is the size of the largest file that a request waits for to be hashed, which takes 0.1 s or so.
	maxHashed = 64 << 20
	// hashLifetime bounds how long a hash is used, since a new read-only image can repeat all of a fileVersion.
	hashLifetime = time.Minute
	maxHashes    = 4096
)

// hashes caches the content tags of the files that are too large for [fileCache].
var hashes = hashCache{tags: map[fileVersion]string{}}

type hashCache struct {
	mu    sync.Mutex
	tags  map[fileVersion]string
	until time.Time
}

// fileVersion changes when a file is replaced or written to, whatever date it is given.
type fileVersion struct {
	device, inode uint64
	size          int64
	changed       syscall.Timespec
}

func versionOf(info fs.FileInfo) fileVersion { return versionOfStat(info.Sys().(*syscall.Stat_t)) }

func versionOfStat(stat *syscall.Stat_t) fileVersion {
	return fileVersion{stat.Dev, stat.Ino, stat.Size, stat.Ctim}
}

func (c *hashCache) tag(f *os.File, info fs.FileInfo, now time.Time) string {
	contents := io.NewSectionReader(f, 0, info.Size())
	if info.Size() <= inMemory {
		return contentTag(contents)
	}
	version := versionOf(info)
	c.mu.Lock()
	if now.After(c.until) || len(c.tags) >= maxHashes {
		clear(c.tags)
		c.until = now.Add(hashLifetime)
	}
	tag := c.tags[version]
	c.mu.Unlock()
	if tag == "" {
		tag = contentTag(contents)
		c.mu.Lock()
		c.tags[version] = tag
		c.mu.Unlock()
	}
	return tag
}
