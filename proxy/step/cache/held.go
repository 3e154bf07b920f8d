package cache

import "time"

// heldFor is how long a client may delay a response that others wait for, in total. One of them then fetches it again.
// A shorter time would send more requests to the servers, since most clients are slower than a server.
const heldFor = 500 * time.Millisecond

// hold measures how long a client has delayed a fetch. Goroutines other than the fetch's loop use only the field over.
type hold struct {
	over  chan struct{} // It is closed after heldFor.
	timer *time.Timer   // It is nil while the client keeps up.
	since time.Time
	total time.Duration
}

// Held implements [step.HeldReader].
func (f *fetch) Held(byClient bool) {
	switch h := &f.hold; {
	case byClient && h.timer == nil && !f.over:
		h.since, h.timer = time.Now(), time.AfterFunc(heldFor-h.total, func() { close(h.over) })
	case !byClient && h.timer != nil && h.timer.Stop(): // A timer that has fired stays, so that none follows it.
		h.timer, h.total = nil, h.total+time.Since(h.since)
	}
}

// tooLong reports whether nobody should wait for the fetch any more.
func (h *hold) tooLong() bool {
	select {
	case <-h.over:
		return true
	default:
		return false
	}
}
