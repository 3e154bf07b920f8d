package step

import (
	"slices"
	"sync"

	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// RouteLimit is a step that refuses the requests of a client that sends more of them to a route
// than the route's limit allows, or has more of them in flight.
type RouteLimit struct {
	Clients  *shed.ClientLimiter
	Rate     bool  // there is a limit on the rate
	InFlight bool  // there is a limit on the requests in flight
	Statuses []int // the rate counts only requests that end with one of these; empty: all
	Refusal  int   // the status for requests beyond the limit; 0: 429
}

var (
	routeRate     = &Reason{Word: "route-rate", Kind: "http_request_denied"}
	routeRequests = &Reason{Word: "route-requests", Kind: "http_request_denied"}
)

// Request implements [Step].
func (l *RouteLimit) Request(r Request) Result {
	key, byStatus := routeKey(l.Clients, r), len(l.Statuses) > 0
	if l.Rate {
		allow := (*shed.ClientLimiter).Allow
		if byStatus {
			allow = (*shed.ClientLimiter).Peek
		}
		if ok, wait := allow(l.Clients, key, r.Now()); !ok {
			return overLimit(l.Refusal, routeRate, wait)
		}
	}
	if !l.InFlight && !byStatus {
		return Result{}
	}
	var slot shed.ClientSlot
	if l.InFlight {
		var ok bool
		if slot, ok = l.Clients.AcquireKey(key); !ok {
			return overLimit(l.Refusal, routeRequests, 0)
		}
	}
	c := counted.Get().(*countedRequest)
	*c = countedRequest{limit: l, key: key, slot: slot}
	return Result{Ender: c}
}

// countedRequest is a request that is in flight.
type countedRequest struct {
	limit *RouteLimit
	key   uint64
	slot  shed.ClientSlot
}

var counted = sync.Pool{New: func() any { return &countedRequest{} }}

// End implements [Ender].
func (c *countedRequest) End(o Outcome) {
	c.limit.Clients.Release(c.slot)
	if slices.Contains(c.limit.Statuses, o.Status) {
		c.limit.Clients.Spend(c.key, o.Now)
	}
	*c = countedRequest{}
	counted.Put(c)
}
