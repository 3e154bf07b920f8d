package history

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	documents "github.com/pharos-lb/pharos/cluster/config/large"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// The test has a part of the versions, and a part of the document with 10,000 servers. It takes the worst case, that
// the size of a version grows with the document. BenchmarkHistory has the whole of both.
func TestAThousandVersionsTakeLessThan200MiB(t *testing.T) {
	const pools, half = 20, 10
	history := newLongHistory(t, documents.Document(pools))
	first, second := history.grow(half), history.grow(half)
	if kept := history.state.Snapshot.Version - history.state.Oldest(); kept < 2*half {
		t.Fatalf("the history goes back %d versions, want %d", kept, 2*half)
	}
	if second > first+first/10 { // numbers get more digits
		t.Fatalf("%d versions take %d bytes, and the next %d take %d: the growth is not linear", half, first, half, second)
	}
	whole := int64(first+second) * (1000 / (2 * half)) * (documents.Pools / pools)
	t.Logf("a version takes %d bytes; 1,000 of the large document take at most %d MiB", (first+second)/(2*half), whole>>20)
	if whole >= 200<<20 {
		t.Errorf("1,000 versions of the large document would take %d MiB, want less than 200", whole>>20)
	}
}

// longHistory is a state in which each version changes the weight of one server.
type longHistory struct {
	tb    testing.TB
	state fsm.State
	fine  bool // The history keeps only the changed children of large objects.
}

func newLongHistory(tb testing.TB, document []byte) *longHistory {
	tb.Helper()
	config, err := config.Parse("large.yaml", document)
	if err != nil {
		tb.Fatal(err)
	}
	h := &longHistory{tb: tb, state: fsm.New()}
	h.apply(config)
	return h
}

func (h *longHistory) apply(config config.Config) {
	h.tb.Helper()
	at := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	var result fsm.Result
	h.state, result = h.state.Apply(fsm.Command{At: at, By: "ann", Note: &fsm.Note{Keep: 1000, Fine: h.fine}, ApplyConfig: &fsm.ApplyConfig{Config: config}})
	if err := result.Err(); err != nil {
		h.tb.Fatal(err)
	}
}

// grow adds versions, and returns how many bytes they add to a snapshot.
func (h *longHistory) grow(versions int) int {
	h.tb.Helper()
	before := h.size()
	for range versions {
		next, i := h.state.Snapshot.Config, int(h.state.Snapshot.Version-1)
		next.Pools = slices.Clone(next.Pools)
		pool := &next.Pools[i*7%len(next.Pools)]
		pool.Servers = slices.Clone(pool.Servers)
		weight := 2 + i%200
		pool.Servers[0].Weight = &weight
		h.apply(next)
	}
	return h.size() - before
}

func (h *longHistory) size() int {
	h.tb.Helper()
	var snapshot bytes.Buffer
	if err := fsm.EncodeSnapshot(&snapshot, h.state); err != nil {
		h.tb.Fatal(err)
	}
	return snapshot.Len()
}

// BenchmarkHistory measures a list of 1,000 versions of a configuration with 10,000 servers, and a rollback to the oldest.
// It reports how many bytes they add to a snapshot.
func BenchmarkHistory(b *testing.B) {
	for name, document := range map[string][]byte{"many pools": documents.Document(documents.Pools), "one pool": documents.Dense(documents.Pools)} {
		history := newLongHistory(b, document)
		history.fine = true
		added := history.grow(1000)
		b.Run(name+"/list", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if answer := Page(history.state, &pharosv1.HistoryRequest{}); len(answer.GetRecords()) != 1000 {
					b.Fatal(len(answer.GetRecords()))
				}
			}
			b.ReportMetric(float64(added)/1e6, "MB/history")
		})
		b.Run(name+"/oldest", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := ConfigOf(Of(history.state, ""), history.state.Oldest()); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
