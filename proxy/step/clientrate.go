package step

import (
	"cmp"
	"net/http"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// ClientRate is a step that refuses the requests of a client that sends more of them
// than the listener's limit allows.
type ClientRate struct {
	Clients *shed.ClientLimiter
	Refusal int // the status for these requests; 0: 429
}

var clientRate = &Reason{Word: "client-rate", Kind: "http_request_denied"}

// Request implements [Step].
func (c *ClientRate) Request(r Request) Result {
	if ok, wait := c.Clients.Allow(clientKey(c.Clients, r), r.Now()); !ok {
		return overLimit(c.Refusal, clientRate, wait)
	}
	return Result{}
}

// overLimit refuses a request that is beyond a limit. wait is the time until its client is served again; 0: it is not known.
func overLimit(status int, why *Reason, wait time.Duration) Result {
	r := Refusal{Status: cmp.Or(status, http.StatusTooManyRequests), Reason: why}
	if wait > 0 {
		r.RetryAfter = shed.RetryAfter(wait)
	}
	return Result{Refusal: r}
}
