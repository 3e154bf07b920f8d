package l7

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/loop/choice"
	"github.com/pharos-lb/pharos/proxy/pagecache"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/step"
)

// inMemory is a body that may have a copy in a file.
type inMemory struct {
	io.ReaderAt // nil, since no goroutine should be needed
	text        []byte
	copy        *pagecache.File
}

func (m *inMemory) Piece(at int64) []byte { return m.text[at:] }
func (m *inMemory) File() *pagecache.File { return m.copy }

func TestLongContentForAClientThatStalls(t *testing.T) {
	const skipped = 1001
	text := make([]byte, 12<<20+7)
	_, _ = rand.NewChaCha8([32]byte{}).Read(text)
	inTmpfs := func(t *testing.T) *pagecache.File {
		f, err := pagecache.InMemory([][]byte{text})
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	onDisk := func(t *testing.T) *pagecache.File {
		path := filepath.Join(t.TempDir(), "file")
		written := os.WriteFile(path, text, 0o600)
		f, err := os.Open(path)
		if err := errors.Join(written, err); err != nil {
			t.Fatal(err)
		}
		return pagecache.New(f)
	}
	for name, tt := range map[string]struct {
		open      func(*testing.T) *pagecache.File
		cached    bool // The file is only a copy.
		meanwhile func(*pagecache.File) error
		breaks    bool
	}{
		"a file in memory": {open: inTmpfs},
		"a file on a disk": {open: onDisk},
		"a file that is evicted": {open: onDisk, meanwhile: func(f *pagecache.File) error {
			return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
		}},
		"a file that shrinks":   {open: inTmpfs, meanwhile: func(f *pagecache.File) error { return f.Truncate(10 << 20) }, breaks: true},
		"a copy that is closed": {open: inTmpfs, cached: true, meanwhile: (*pagecache.File).Close},
	} {
		t.Run(name, func(t *testing.T) {
			proxytest.EachEngine(t, func(t *testing.T, kind choice.Kind) {
				file := tt.open(t)
				t.Cleanup(func() { _ = file.Close() })
				var body io.ReaderAt = file
				if tt.cached {
					body = &inMemory{text: text, copy: file}
				}
				want := text[skipped:]
				length := int64(len(want))
				served := &fixedContent{Status: 200, Length: length, Body: want[:10], File: io.NewSectionReader(body, skipped, length)}
				r, c := newSocketRig(t, kind, func(*net.TCPConn) {}, func(s *frontend.Frontend) { s.Steps = []step.Step{served} })
				_, _ = io.WriteString(c, get+get)
				proxytest.Eventually(t, "the socket is full, and the proxy holds nothing", func() bool {
					return r.ask(func(x *exchange) bool {
						return x.answer.bytes > 0 && x.answer.pending() == 0 && x.watchdog.unread()
					})
				})
				if tt.meanwhile != nil {
					if err := tt.meanwhile(file); err != nil {
						t.Fatal(err)
					}
				}
				in := bufio.NewReader(c)
				for range 2 {
					res, err := http.ReadResponse(in, nil)
					if err != nil {
						t.Fatal(err)
					}
					got, err := io.ReadAll(res.Body)
					_ = res.Body.Close()
					if !bytes.HasPrefix(want, got) || errors.Is(err, io.ErrUnexpectedEOF) != tt.breaks || !tt.breaks && len(got) != len(want) {
						t.Fatalf("got %d bytes of %d, or wrong ones: %v", len(got), len(want), err)
					}
					if tt.breaks {
						return
					}
				}
			})
		})
	}
}
