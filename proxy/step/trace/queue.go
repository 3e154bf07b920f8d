package trace

import (
	"sync"
)

const (
	// queueLength is how many requests a Queue keeps at most.
	queueLength = 4096
	// Batch is how many requests are taken from a Queue at a time.
	Batch = 256
)

// Queue holds finished requests until the exporter takes them. It never makes a request wait: a request that does
// not fit is dropped and counted.
type Queue struct {
	mu      sync.Mutex
	all     []*Request
	dropped uint64
	full    chan struct{} // has an element when a Batch is there
}

// NewQueue returns an empty Queue.
func NewQueue() *Queue { return &Queue{full: make(chan struct{}, 1)} }

var shared = NewQueue()

// Shared returns the Queue of this process.
func Shared() *Queue { return shared }

// Add adds a request, which must not be changed any more.
func (q *Queue) Add(r *Request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.all) == queueLength {
		q.dropped += uint64(r.Spans())
		return
	}
	if q.all = append(q.all, r); len(q.all)%Batch == 0 {
		select {
		case q.full <- struct{}{}:
		default:
		}
	}
}

// Take removes and returns the oldest requests, at most a Batch.
func (q *Queue) Take() []*Request {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := min(len(q.all), Batch)
	taken := make([]*Request, n)
	copy(taken, q.all)
	rest := copy(q.all, q.all[n:])
	clear(q.all[rest:])
	q.all = q.all[:rest]
	return taken
}

// Full returns a channel that receives a value when a whole Batch is ready.
func (q *Queue) Full() <-chan struct{} { return q.full }

// Dropped returns how many spans found no place, since start.
func (q *Queue) Dropped() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.dropped
}

// Spans returns how many spans describe the request.
func (r *Request) Spans() int { return 1 + len(r.Waits) + len(r.Tries) }
