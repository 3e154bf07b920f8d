// Package budget has one budget for the file descriptors of the process, and one for its memory. The parts of the proxy
// ask before they take either, and package proxy measures both and makes room. The budgets are variables of the
// package, since the kernel's limits belong to the process. Until they are measured, they allow all descriptors and the
// usual shares of memory.
package budget

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop/clock"
)

// Resource is what a budget limits.
type Resource string

// The resources.
const (
	OfDescriptors Resource = "descriptors"
	OfMemory      Resource = "memory"
)

// Reason is one way in which the node degrades because a budget is used up.
type Reason struct {
	Resource Resource
	Word     string // It stays the same in later releases.
	effect   string // It completes a warning.

	count atomic.Uint64
	last  atomic.Int64 // by package clock
}

// The reasons.
var (
	IdleForDescriptors    = &Reason{Resource: OfDescriptors, Word: "idle_closed", effect: "idle connections are closed early"}
	StoppedForDescriptors = &Reason{Resource: OfDescriptors, Word: "accept_paused", effect: "new clients wait"}
	DescriptorRefused     = &Reason{Resource: OfDescriptors, Word: "open_refused", effect: "requests wait or fail"}

	CacheShrunk      = &Reason{Resource: OfMemory, Word: "cache_shrunk", effect: "the cache shrinks"}
	NotCompressed    = &Reason{Resource: OfMemory, Word: "not_compressed", effect: "responses are not compressed"}
	NotMirrored      = &Reason{Resource: OfMemory, Word: "not_mirrored", effect: "requests are not mirrored"}
	WindowKept       = &Reason{Resource: OfMemory, Word: "window_not_grown", effect: "HTTP/2 and HTTP/3 windows do not grow"}
	BodyNotHeld      = &Reason{Resource: OfMemory, Word: "body_not_buffered", effect: "long bodies are not buffered, so a WAF in block mode refuses them"}
	NotInspected     = &Reason{Resource: OfMemory, Word: "not_inspected", effect: "a WAF in detect mode skips bodies or requests"}
	IdleForMemory    = &Reason{Resource: OfMemory, Word: "idle_closed", effect: "idle connections are closed early"}
	StoppedForMemory = &Reason{Resource: OfMemory, Word: "accept_paused", effect: "new clients wait"}
	RequestRefused   = &Reason{Resource: OfMemory, Word: "request_refused", effect: "new requests get 503"}
	ConnectionReset  = &Reason{Resource: OfMemory, Word: "connection_reset", effect: "the connections with the largest buffers are reset"}
)

// Reasons lists all reasons.
func Reasons() []*Reason {
	return []*Reason{
		IdleForDescriptors, StoppedForDescriptors, DescriptorRefused,
		CacheShrunk, NotCompressed, NotMirrored, WindowKept, BodyNotHeld, NotInspected,
		IdleForMemory, StoppedForMemory, RequestRefused, ConnectionReset,
	}
}

// Note counts one event.
func (r *Reason) Note() {
	r.last.Store(int64(clock.Now()))
	r.count.Add(1)
}

// Lasts notes a state that the caller sees again and again. It counts once until there has been a second without it.
func (r *Reason) Lasts() {
	if !r.Within(time.Second) {
		r.count.Add(1)
	}
	r.last.Store(int64(clock.Now()))
}

// Count returns the number of events since the process started.
func (r *Reason) Count() uint64 { return r.count.Load() }

// Within reports whether the last event is more recent than d.
func (r *Reason) Within(d time.Duration) bool {
	return r.count.Load() > 0 && clock.Now()-time.Duration(r.last.Load()) < d
}

// AcceptPaused reports whether a budget has kept new connections waiting within the last d.
func AcceptPaused(d time.Duration) bool {
	return StoppedForDescriptors.Within(d) || StoppedForMemory.Within(d)
}

// shownFor is how long a warning outlasts its last event, so that an operator can see one that comes and goes.
const shownFor = 10 * time.Second

// Warnings returns a text for each budget that degrades the service now.
func Warnings() (all []string) {
	if effects := effectsOf(OfDescriptors); effects != "" {
		plan := Descriptors.Plan()
		all = append(all, fmt.Sprintf(`file descriptors are short, so %s: the limit of %d has room for %d client connections; raise LimitNOFILE, and see "pharos top clients"`,
			effects, plan.Limit, plan.Clients))
	}
	if effects := effectsOf(OfMemory); effects != "" {
		limit := "unknown"
		if n := Memory.Limit(); n > 0 {
			limit = fmt.Sprintf("%d MiB", n>>20)
		}
		all = append(all, fmt.Sprintf(`the memory for clients is short, so %s: the node's limit is %s; provide more memory or more nodes, and see "pharos top clients"`, effects, limit))
	}
	return all
}

func effectsOf(resource Resource) string {
	var all []string
	for _, r := range Reasons() {
		if r.Resource == resource && r.Within(shownFor) {
			all = append(all, fmt.Sprintf("%s (%s)", r.effect, r.Word))
		}
	}
	return strings.Join(all, ", ")
}
