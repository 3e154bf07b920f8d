package shed

import (
	"math"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// budgetBuckets is the window of a RetryBudget, in buckets of one second,
// including the present one.
const budgetBuckets = 10

// Beyond exactRequests in a second, a RetryBudget counts only a random sample, so that the loops do not all write one
// word. The standard error over the window is at most 0.6 %.
const (
	exactRequests = 50_000
	sampleOneIn   = 64
)

// RetryBudget limits the retries of a pool, so that they cannot multiply the
// load of servers that fail because of overload. Retries are limited to a share
// of the pool's requests in the last 10 s. In addition, a few retries per second
// are always allowed, so that they also work in a pool with few requests. The
// idea is from Finagle's RetryBudget and from "Handling Overload" in the SRE
// book (chapter 21). A retry is allowed if it is one of the least retries of
// this second, or if
//
//	retries beyond the least, this one included <= share x requests
//
// Both numbers are for the last 10 s.
//
// All methods are safe for concurrent use and take no lock. All times must be
// from the same monotonic clock, and not negative.
type RetryBudget struct {
	share atomic.Uint64 // bits of the float64; negative: no retries
	least atomic.Int64  // retries per second that are always allowed

	requests, free, paid ring
}

// NewRetryBudget returns an empty budget with the settings RetryBudget and
// RetryMin of c.
func NewRetryBudget(c Config) *RetryBudget {
	b := &RetryBudget{}
	b.Retune(c)
	return b
}

// Retune changes the settings and keeps the counts.
func (b *RetryBudget) Retune(c Config) {
	b.share.Store(math.Float64bits(c.RetryBudget))
	b.least.Store(int64(c.RetryMin))
}

// Request counts a request. Call it once for each request, even if the request
// is tried several times.
func (b *RetryBudget) Request(now time.Duration) {
	second := uint32(now / time.Second)
	bucket := &b.requests[second%budgetBuckets]
	if old := bucket.Load(); uint32(old>>32) != second || uint32(old) < exactRequests {
		b.requests.add(now)
	} else if rand.N(sampleOneIn) == 0 {
		bucket.Add(sampleOneIn)
	}
}

// Retry reports whether a request may be retried now, and counts the retry if
// so.
func (b *RetryBudget) Retry(now time.Duration) bool {
	share := math.Float64frombits(b.share.Load())
	if share < 0 {
		return false
	}
	if int64(b.free.add(now)) <= b.least.Load() {
		return true
	}
	// Count the retry first, and revert this if it exceeds the budget. Two
	// concurrent callers may then both be refused the last retry, but they never
	// both get it.
	b.paid.add(now)
	if float64(b.paid.sum(now)) <= share*float64(b.requests.sum(now)) {
		return true
	}
	b.paid.takeBack(now)
	return false
}

// ring counts events by the second. Each bucket is one word: its second in the
// upper half, its count in the lower.
type ring [budgetBuckets]atomic.Uint64

// add counts one event, and returns the number of events in this second.
func (r *ring) add(now time.Duration) uint32 {
	second := uint32(now / time.Second)
	b := &r[second%budgetBuckets]
	for {
		old := b.Load()
		// If the bucket already belongs to a later second, count the event
		// there.
		if behind := int32(second - uint32(old>>32)); behind <= 0 {
			return uint32(b.Add(1))
		}
		if b.CompareAndSwap(old, uint64(second)<<32|1) {
			return 1
		}
	}
}

// takeBack reverts an add that was made just now.
func (r *ring) takeBack(now time.Duration) {
	second := uint32(now / time.Second)
	b := &r[second%budgetBuckets]
	for {
		old := b.Load()
		if int32(second-uint32(old>>32)) > 0 || uint32(old) == 0 || b.CompareAndSwap(old, old-1) {
			return
		}
	}
}

// sum is the number of events in the window that ends with this second.
func (r *ring) sum(now time.Duration) uint64 {
	second := uint32(now / time.Second)
	var n uint64
	for i := range r {
		b := r[i].Load()
		if age := int32(second - uint32(b>>32)); age < budgetBuckets {
			n += uint64(uint32(b))
		}
	}
	return n
}
