package health

import "time"

// Config has the settings that decide whether a server gets requests, and how many. All fields must
// be set, except those in which zero turns a feature off.
type Config struct {
	// Fall is the number of consecutive failed checks after which a server is
	// unhealthy, and Rise the number of consecutive successful checks after
	// which it is healthy again. 1 to 100.
	Fall, Rise int
	// Interval is the time from the start of one check to the start of the
	// next.
	Interval time.Duration
	// FastInterval is used instead of Interval after results that contradict
	// the present state, until the state is confirmed or changes.
	FastInterval time.Duration
	// DownInterval is used instead of Interval while a server is unhealthy.
	DownInterval time.Duration
	// Timeout limits the duration of one check.
	Timeout time.Duration

	// MaxFails is the number of failed requests within FailTimeout after which
	// the server gets no requests for FailTimeout. Both work as in nginx. 0:
	// off.
	MaxFails    int
	FailTimeout time.Duration

	// Outlier ejects servers after consecutive failures; nil: off.
	Outlier *Outlier

	// SlowStart is the time in which the weight of a recovered server rises
	// from a tenth to the full value. 0: off.
	SlowStart time.Duration
}

// Outlier has the settings for ejecting servers after consecutive failed
// requests.
type Outlier struct {
	Consecutive5xx    int           // number of answers with status 500 to 599; negative: off
	ConsecutiveErrors int           // number of failed connects, resets and timeouts; negative: off
	BaseEjection      time.Duration // duration of the first ejection; each further one is this much longer
	MaxEjection       time.Duration
	MaxShare          float64 // share of the pool's servers that may be ejected at the same time, 0 to 1
}
