package compress

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"runtime"
	"testing"
)

// The budget trusts these figures. With its default window, an encoder of Brotli took several times as much.
func TestEncodersTakeNoMoreThanIsCounted(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // It empties the pools.
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	random := make([]byte, 48<<10)
	for c := Gzip; c <= longBrotli; c++ {
		before, b := heap(), &body{coding: c}
		if c == longBrotli {
			b.coding = Brotli
		} else {
			b.Next(nil, []byte("short"), false)
		}
		coding := b.coding
		for range 20 {
			_, _ = rand.Read(random)
			b.Next(nil, base64.StdEncoding.AppendEncode(nil, random), false)
		}
		took := heap() - before
		if t.Logf("%s takes %d KiB", coding, took>>10); took > coding.memory() {
			t.Errorf("only %d KiB are counted", coding.memory()>>10)
		}
		runtime.KeepAlive(b)
	}
}

// records returns JSON of a size, with stretches that cannot be compressed and stretches that repeat.
func records(random *mathrand.Rand, size int) (text []byte) {
	for i := 0; len(text) < size; i++ {
		text = fmt.Appendf(text, `{"id":%d,"key":"%x","price":%.2f}`, i, random.Uint64(), random.Float64()*100)
		switch random.IntN(500) {
		case 0:
			text = append(text, make([]byte, random.IntN(5000))...)
		case 1:
			for range random.IntN(5000) {
				text = append(text, byte(random.Uint32()))
			}
		}
	}
	return text[:size]
}

// The bodies are longer than the windows, and all that has arrived can be decoded before the end.
func TestLongBodiesArriveUnchanged(t *testing.T) {
	random := mathrand.New(mathrand.NewPCG(3, 4))
	for coding, decoder := range decoders() {
		for _, size := range []int{short + 1, 64 << 10, 1500 << 10} {
			text, b := records(random, size), &body{coding: coding, left: int64(size)}
			var coded []byte
			for rest := text; len(rest) > 1; {
				n := 1 + random.IntN(min(len(rest)-1, 1<<random.IntN(18)))
				coded, _ = b.Next(coded, rest[:n], false)
				rest = rest[n:]
			}
			decode := func() ([]byte, error) {
				r, err := decoder(bytes.NewReader(coded))
				if err != nil {
					t.Fatal(err)
				}
				return io.ReadAll(r)
			}
			if got, _ := decode(); !bytes.Equal(got, text[:size-1]) {
				t.Errorf("%s: before the end, %d of %d bytes were decoded", coding, len(got), size-1)
			}
			coded, _ = b.Next(coded, text[size-1:], false)
			coded, _ = b.Next(coded, nil, true)
			if got, err := decode(); err != nil || !bytes.Equal(got, text) {
				t.Errorf("%s: %d of %d bytes were decoded: %v", coding, len(got), size, err)
			}
		}
	}
}

func BenchmarkRecords(b *testing.B) {
	for c := Gzip; c < codings; c++ {
		for _, size := range []int{2 << 10, 256 << 10} {
			b.Run(fmt.Sprintf("%s/%d", c, size), func(b *testing.B) {
				text, out := records(mathrand.New(mathrand.NewPCG(1, 2)), size), []byte(nil)
				b.ReportAllocs()
				for b.Loop() {
					out, _ = (&body{coding: c}).Next(out[:0], text, true)
				}
				b.ReportMetric(float64(len(out)), "bytes")
			})
		}
	}
}
