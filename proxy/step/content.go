package step

import (
	"io"

	"github.com/pharos-lb/pharos/proxy/pagecache"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Content is a response that a step makes in the place of a server. Its body may be too long to keep in memory.
type Content struct {
	Status int
	Fields []http1.Field // They lack those that frame the body. The proxy does not change them, so requests may share them.
	Length int64         // the length of the body, also for HEAD
	// Body is the beginning of the body, or all of it. The rest is read from File, at the same offset. That happens on
	// another goroutine, unless File is a section of a [Memory], or of a [pagecache.File] that is cached.
	// Body must not change until the request has ended.
	Body []byte
	File *io.SectionReader // nil: Body is the whole body
	// Close is called once, on any goroutine, when Body and File are not needed any more; nil: nothing
	// has to be closed.
	Close func()
	// Cached says that a server made the response for an earlier request.
	Cached bool
}

// Memory is a body that is in memory and does not change. Its methods do not block.
type Memory interface {
	// Piece returns at least one byte, from an offset within the body.
	Piece(at int64) []byte
	// File returns a file with the same bytes, or nil. It is called once for each response that could be sent from it. The
	// file may be closed at any time.
	File() *pagecache.File
}
