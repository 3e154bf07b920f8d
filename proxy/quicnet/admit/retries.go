package admit

import (
	"time"

	"github.com/quic-go/quic-go/qlog"
	"github.com/quic-go/quic-go/qlogwriter"
)

// retries mirrors quic-go's queue of Retry packets, which holds 8 and drops the rest. A flood comes in longer bursts, and a
// real client whose Retry is dropped waits 200 ms or more. So Initials wait in the queue before it, which holds 1,024.
// A transport's tracer is the only way to learn that a Retry has left.
type retries chan struct{}

func newRetries() retries { return make(retries, 8) }

// await waits until the queue has room for one more. The timeout is for a packet that could not be made.
func (r retries) await() {
	select {
	case r <- struct{}{}:
		return
	default:
	}
	select {
	case r <- struct{}{}:
	case <-time.After(100 * time.Millisecond):
		r.sent()
	}
}

func (r retries) sent() {
	select {
	case <-r:
	default:
	}
}

// RecordEvent implements [qlogwriter.Recorder].
func (r retries) RecordEvent(e qlogwriter.Event) {
	if p, ok := e.(qlog.PacketSent); ok && p.Header.PacketType == qlog.PacketTypeRetry {
		r.sent()
	}
}

// Close implements [qlogwriter.Recorder].
func (retries) Close() error { return nil }
