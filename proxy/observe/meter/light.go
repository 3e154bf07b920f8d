package meter

import (
	"sync/atomic"
	"time"
)

// Light counts less than a Meter does, and takes a fraction of its memory: there can be thousands of servers. The zero
// value is ready, and all methods are safe for concurrent use.
type Light struct{ counts sharded[light] }

type light struct {
	responses [Classes]atomic.Uint64
	in, out   atomic.Uint64
	firstSum  atomic.Int64
	total     timings
	first     Histogram
}

// timings counts durations as Durations has them.
type timings struct {
	sum     atomic.Int64
	buckets [len(Bounds) + 1]atomic.Uint64
}

func (t *timings) add(d time.Duration) {
	if d >= 0 {
		t.sum.Add(int64(d))
		t.buckets[bucketOf(d)].Add(1)
	}
}

func (t *timings) addTo(d *Durations) {
	d.Sum += time.Duration(t.sum.Load())
	for i := range t.buckets {
		d.Buckets[i] += t.buckets[i].Load()
	}
}

// LightCounts is what a Light has counted.
type LightCounts struct {
	In, Out      uint64 // bytes
	First, Total Durations
	Latency      Packed // First, in fine buckets
}

// Request counts a request on a loop. The method is not counted here.
func (l *Light) Request(loop int, r *Request) {
	c := l.counts.of(loop)
	c.responses[ClassOf(r.Status)].Add(1)
	if r.First >= 0 {
		c.firstSum.Add(int64(r.First))
		c.first.Add(r.First)
	}
	c.end(r.Total, r.In, r.Out)
}

// Stream counts a connection or a flow of datagrams that has ended on a loop.
func (l *Light) Stream(loop int, total time.Duration, in, out int64) {
	l.counts.of(loop).end(total, in, out)
}

func (c *light) end(total time.Duration, in, out int64) {
	c.total.add(total)
	if in > 0 {
		c.in.Add(uint64(in))
	}
	if out > 0 {
		c.out.Add(uint64(out))
	}
}

// Responses returns the number of requests by the class of their status; 0: there was no response.
func (l *Light) Responses() (byClass [Classes]uint64) {
	for c := range l.counts.all() {
		for class := range byClass {
			byClass[class] += c.responses[class].Load()
		}
	}
	return byClass
}

// Counts returns what was counted since the start. A nil Light has counted nothing.
func (l *Light) Counts() (sum LightCounts) {
	if l == nil {
		return sum
	}
	var first Latencies
	for c := range l.counts.all() {
		sum.In += c.in.Load()
		sum.Out += c.out.Load()
		sum.First.Sum += time.Duration(c.firstSum.Load())
		c.total.addTo(&sum.Total)
		c.first.AddTo(&first)
	}
	sum.First.Buckets, sum.Latency = first.buckets(), first.Pack()
	return sum
}
