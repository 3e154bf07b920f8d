package shed

import (
	"sync"
	"time"
)

// AcceptConfig limits how fast a node begins to serve new connections, of all clients together.
type AcceptConfig struct {
	Zone    string        // Listeners with the same zone share one limit. It may be empty.
	Rate    float64       // This many connections are served each second. It is above 0.
	Burst   int           // This many connections are served at once after a quiet time.
	Timeout time.Duration // A connection that would wait longer is refused.
}

// maxDelayed limits how many connections wait for one rate, since each of them holds a descriptor.
const maxDelayed = 10000

// AcceptRate is a token bucket that lends tokens: a connection takes its token at once, and waits until the bucket has
// earned it. So connections are served in the order of their arrival, and the event loops need no common queue.
// It is safe for concurrent use.
type AcceptRate struct {
	mu     sync.Mutex
	config AcceptConfig
	tokens float64 // Below 0, it tells how many connections wait.
	at     time.Duration
}

// NewAcceptRate returns a full bucket.
func NewAcceptRate(c AcceptConfig) *AcceptRate {
	return &AcceptRate{config: c, tokens: float64(c.Burst)}
}

// Config returns the present settings.
func (a *AcceptRate) Config() AcceptConfig {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.config
}

// Retune changes the settings. The connections that wait keep their times.
func (a *AcceptRate) Retune(c AcceptConfig, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refill(now)
	if a.tokens < 0 && c.Rate < a.config.Rate {
		a.tokens *= c.Rate / a.config.Rate // Otherwise the lower rate would refuse clients long after the last wait.
	}
	a.config = c
}

func (a *AcceptRate) refill(now time.Duration) {
	now = max(now, a.at) // Each loop passes the time at which its own round began.
	a.tokens = min(a.tokens+(now-a.at).Seconds()*a.config.Rate, float64(a.config.Burst))
	a.at = now
}

func (a *AcceptRate) reserve(now time.Duration) (wait time.Duration, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refill(now)
	lacking := max(1-a.tokens, 0)
	wait = time.Duration(lacking / a.config.Rate * float64(time.Second))
	if wait > a.config.Timeout || lacking > maxDelayed {
		return 0, false
	}
	a.tokens--
	return wait, true
}

// AcceptRates are the rates that each connection of a listener must pass, in order.
type AcceptRates []*AcceptRate

// Reserve takes a token of each rate from the index next on, until a rate delays or refuses the connection. After a
// delay, call it again with the same variable. So a connection that waits for one rate takes nothing from later ones.
func (all AcceptRates) Reserve(next *uint8, now time.Duration) (wait time.Duration, ok bool) {
	for _, a := range all[*next:] {
		*next++
		if wait, ok = a.reserve(now); !ok || wait > 0 {
			return wait, ok
		}
	}
	return 0, true
}
