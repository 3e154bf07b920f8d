package shed

import "time"

// Verdict is the result of asking a pool to admit a request or connection. If
// Refused is true, it is the reason for a refusal, which is logged, counted and
// answered with 503.
type Verdict uint8

// The verdicts.
const (
	Admitted Verdict = iota // has a slot of the pool, which must be released once
	Queued                  // waits, and is woken after its admission
	Canceled                // left the queue before it was admitted or timed out

	PoolFull     // the limit is reached, and the pool has no queue
	QueueFull    // the limit is reached, and the queue is full too
	QueueTimeout // waited for the queue's whole timeout

	// ServersFull means that the request was admitted to the pool, but all
	// servers that may serve it are at their own limits. This package
	// never returns it; callers use it.
	ServersFull
)

// Refused reports whether the request is refused.
func (v Verdict) Refused() bool { return v >= PoolFull }

// String returns the name of the verdict in logs and metrics.
func (v Verdict) String() string {
	switch v {
	case Admitted:
		return "admitted"
	case Queued:
		return "queued"
	case Canceled:
		return "canceled"
	case PoolFull:
		return "pool_full"
	case QueueFull:
		return "queue_full"
	case QueueTimeout:
		return "queue_timeout"
	case ServersFull:
		return "servers_full"
	default:
		return "unknown"
	}
}

// RetryAfter converts d to a value for the Retry-After field (RFC 9110 section
// 10.2.3) in whole seconds. It rounds up, so that clients do not come back too
// early, and returns at least 1, since 0 would make clients retry at once.
func RetryAfter(d time.Duration) int {
	if d <= time.Second {
		return 1
	}
	return int((d-1)/time.Second) + 1
}
