package compress

import (
	"io"
	"sync"
	"sync/atomic"

	"github.com/andybalholm/brotli"
	"github.com/andybalholm/brotli/matchfinder"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/pharos-lb/pharos/proxy/step"
)

// Coding is a content coding (RFC 9110 section 8.4.1).
type Coding uint8

// The codings. 0 is none.
const (
	Gzip   Coding = 1 + iota
	Brotli        // RFC 7932
	Zstd          // RFC 8878
	codings
)

// String returns the name that IANA has registered.
func (c Coding) String() string { return [codings]string{"identity", "gzip", "br", "zstd"}[c] }

// Parse returns the codings with these validated names.
func Parse(names []string) (all []Coding) {
	for _, name := range names {
		for c := Gzip; c < codings; c++ {
			if c.String() == name {
				all = append(all, c)
			}
		}
	}
	return all
}

// encoder is the interface that the compression libraries have in common.
type encoder interface {
	io.WriteCloser
	Flush() error
	Reset(io.Writer)
}

// memory returns the bytes that an encoder takes in a long response.
func (c Coding) memory() int64 {
	return [codings]int64{Gzip: 1024 << 10, Brotli: 3328 << 10, Zstd: 2 << 20}[c]
}

// encoders has the encoders of the process. Its field open counts the memory of the responses that have one, or may take one.
var encoders struct {
	open atomic.Int64
	idle [longBrotli + 1]sync.Pool
}

// longBrotli stands for a second encoder of Brotli. It has no dictionary, which matters only in short bodies. For others, it
// takes a third of the time, and its output is at most 5 % larger.
const longBrotli = codings

// short is the size of the largest short body. gzip and zstd compress it in about 0.1 ms.
const short = 32 << 10

// newEncoder makes an encoder.
func newEncoder(c Coding) encoder {
	switch c {
	case Brotli:
		// The window is that of nginx, 512 KiB. With the default, a long response would take 8 MiB more.
		return brotli.NewWriterOptions(nil, brotli.WriterOptions{Quality: 5, LGWin: 19})
	case longBrotli:
		return &matchfinder.Writer{MatchFinder: &matchfinder.ZM{MaxDistance: 256 << 10}, Encoder: &brotli.Encoder{}, BlockSize: 64 << 10}
	case Zstd:
		// The encoder starts no goroutines. The window keeps the memory small, here and at the client
		// (RFC 9659 allows 8 MiB).
		e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true), zstd.WithWindowSize(128<<10))
		if err != nil {
			panic(err) // an option is wrong
		}
		return e
	}
	// nginx has the same level by default. Level 6 would double the work, to save a tenth of the output.
	e, err := gzip.NewWriterLevel(nil, gzip.BestSpeed)
	if err != nil {
		panic(err) // the level is wrong
	}
	return e
}

// body compresses the body of one response: a [step.Body].
type body struct {
	coding  Coding
	encoder encoder // nil: nothing has come yet
	out     sink
	left    int64 // The server has announced this many more bytes. It is negative if the length is unknown.
}

// sink collects the output of an encoder.
type sink []byte

func (s *sink) Write(b []byte) (int, error) {
	*s = append(*s, b...)
	return len(b), nil
}

// Next implements [step.Body]. It flushes each piece at once, so that events and slow pages reach
// the client when the server sends them.
func (b *body) Next(dst, piece []byte, last bool) ([]byte, *step.Refusal) {
	if b.encoder == nil && b.coding == Brotli && max(b.left, int64(len(piece))) > short {
		b.coding = longBrotli
	}
	b.left -= int64(len(piece))
	idle := &encoders.idle[b.coding]
	b.out = dst
	if b.encoder == nil {
		var ok bool
		if b.encoder, ok = idle.Get().(encoder); !ok {
			b.encoder = newEncoder(b.coding)
		}
		b.encoder.Reset(&b.out)
	}
	_, err := b.encoder.Write(piece)
	switch {
	case err != nil:
	case last:
		if err = b.encoder.Close(); err == nil {
			b.encoder.Reset(nil)
			idle.Put(b.encoder)
			b.encoder = nil
		}
	case b.left != 0: // Otherwise the end follows at once, and a flush would only add bytes.
		err = b.encoder.Flush()
	}
	if err != nil { // the sink never fails, so this is a bug of the library
		return dst, &step.Refusal{Status: 500, Reason: failed}
	}
	dst, b.out = b.out, nil
	return dst, nil
}

var failed = &step.Reason{Word: "compression-failed", Kind: "proxy_internal_error"}
