// Package tally counts what became of requests during a limited time, to compare two nodes. While
// nobody compares, it costs one look at a pointer per request.
package tally

import (
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/observe/meter"
)

// Tally counts requests or connections while it is on. The zero value is off. All methods are safe for
// concurrent use.
type Tally struct{ counts atomic.Pointer[counts] }

type counts struct {
	requests, errors atomic.Uint64
	latency          meter.Histogram
}

// Begin starts to count from zero, unless the tally is on already.
func (t *Tally) Begin() {
	if !t.On() {
		t.counts.CompareAndSwap(nil, new(counts))
	}
}

// End stops counting.
func (t *Tally) End() { t.counts.Store(nil) }

// On reports whether the tally counts.
func (t *Tally) On() bool { return t.counts.Load() != nil }

// Note counts a request or connection. latency is the time until the answer began; 0: it is not known.
func (t *Tally) Note(failed bool, latency time.Duration) {
	c := t.counts.Load()
	if c == nil {
		return
	}
	c.requests.Add(1)
	if failed {
		c.errors.Add(1)
	}
	if latency > 0 {
		c.latency.Add(latency)
	}
}

// Counts is what a Tally has counted.
type Counts struct {
	Requests, Errors uint64
	Latency          []Bucket // without empty ones, the quickest first
}

// Bucket counts the answers that took more than From and at most To: see [meter.Range].
type Bucket struct {
	From, To time.Duration
	Count    uint64
}

// Counts returns what was counted since Begin.
func (t *Tally) Counts() Counts {
	c := t.counts.Load()
	if c == nil {
		return Counts{}
	}
	out := Counts{Requests: c.requests.Load(), Errors: c.errors.Load()}
	var latency meter.Latencies
	c.latency.AddTo(&latency)
	for i, n := range &latency {
		if n > 0 {
			from, to := meter.Range(i)
			out.Latency = append(out.Latency, Bucket{from, to, n})
		}
	}
	return out
}
