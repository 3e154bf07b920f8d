// Package cache is the step that stores responses in memory and serves them again, as a shared cache (RFC
// 9111). If the server or the route allows it, the cache serves a stale response while it fetches a new
// one, or in place of an error (RFC 5861).
package cache

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/replace"
)

// Step is the cache of one route.
type Step struct {
	config.Cache
	Owner     string // that of the route
	Partition string // It identifies the route with its present settings. No other route gets its responses.
	// Known says that the proxy knows who the users of the route are. Its responses are then treated as those
	// to requests with Authorization.
	Known bool
	// BySentTarget says that servers also get the target that the client has sent, as with FastCGI. So that is a part of the key.
	BySentTarget bool
	Changed      []string // Another step changes bodies with these media types, so no ranges of them are served.
	Store        *Store   // nil: the shared store of the process

	counts atomic.Pointer[counters] // nil: there was no request yet
}

// New returns the cache of a route of a listener.
func New(l *config.Listener, r *config.Route) *Step {
	auth := cmp.Or(r.Auth, l.Auth)
	if r.Owner != l.Owner && l.Auth != nil && *l.Auth.Enabled { // The route cannot replace it.
		auth = l.Auth
	}
	return &Step{
		Cache: *r.Cache, Owner: r.Owner, Partition: partitionName(l.Name, r),
		Known:        auth != nil && *auth.Enabled || l.TLS != nil && l.TLS.ClientAuth != config.ClientAuthNone,
		BySentTarget: r.FastCGI != nil || r.UWSGI != nil, Changed: replace.ChangedTypes(r),
	}
}

// partitionName returns the name of the partition for the current settings of a route. A changed route may use
// another pool or rewrite requests differently, so it must not use responses cached earlier.
func partitionName(listener string, r *config.Route) string {
	text, err := json.Marshal(r)
	if err != nil {
		panic(fmt.Sprintf("route %s cannot be written as JSON: %v", r.Name, err)) // It was read from a document.
	}
	sum := sha256.Sum256(slices.Concat([]byte(listener), []byte{0}, text))
	return string(sum[:16])
}

// ignores reports whether the cache does not obey a header, against RFC 9111.
func (s *Step) ignores(header config.CacheField) bool { return slices.Contains(s.Ignore, header) }

// patience is how long a request waits for the response to another one, and how old a request may
// be that others wait for. A slow client ends the wait sooner: see heldFor.
const patience = 5 * time.Second

// Describe implements [step.Describer].
func (*Step) Describe() (name, effect string) { return "cache", "" }

// Request implements [step.Step].
func (s *Step) Request(r step.Request) step.Result { return s.request(r, time.Now().Add(patience)) }

// request implements Request, with a deadline for the wait for other requests.
func (s *Step) request(r step.Request, until time.Time) step.Result {
	store := s.Store.orShared()
	if method := string(r.Method()); method != "GET" && method != "HEAD" {
		return store.watchWrite(r, s.Owner, s.Partition)
	}
	q := read(r, s)
	if q.foreign {
		return step.Result{}
	}
	q.onward = r.Onward()
	if q.onward.ConnectionLogin { // Even a public response is not served, since the server must see each leg of the handshake.
		return step.Result{}
	}
	q.personal = q.personal || s.Known || q.onward.OtherLogin
	if s.ignores(config.IgnoreCookie) {
		q.cookies, q.session = false, false
	}
	now := time.Now()
	hit, other, own := store.find(s, r, s.appendKey(r.Scratch(), r, q.onward), &q, now, now.Before(until))
	var detached *step.Result
	if own != nil && own.role == background {
		detached, own = new(own.result()), nil
	}
	switch {
	case hit != nil:
		s.countersOf(store, r).hits.Add(1)
		return step.Result{Content: hit.content(&q, now, ""), Detached: detached, Log: note(r, "hit")}
	case q.onlyIfCached:
		return step.Result{Refusal: notStored}
	case other != nil:
		return step.Result{Wait: func(ctx context.Context) func(step.Request) step.Result {
			timer := time.NewTimer(min(time.Until(until), time.Until(other.sent.Add(patience))))
			defer timer.Stop()
			select {
			case <-other.done:
			case <-other.hold.over:
			case <-timer.C:
			case <-ctx.Done():
			}
			return func(r step.Request) step.Result { return s.request(r, until) }
		}}
	}
	s.countersOf(store, r).misses.Add(1)
	result := step.Result{Detached: detached}
	if own != nil {
		result = own.result()
	}
	result.Log = note(r, "miss")
	return result
}

// countersOf returns the counters of the route.
func (s *Step) countersOf(store *Store, r step.Request) *counters {
	if t := s.counts.Load(); t != nil {
		return t
	}
	t := store.countersOf(routeOf(r.Names()))
	s.counts.Store(t)
	return t
}

// note adds the cache's result to the access log.
func note(r step.Request, what string) *step.EditBuffer {
	log := r.Edits()
	log.Set = append(log.Set, step.Field("cache", what))
	return log
}

// notStored is the refusal for only-if-cached (section 5.2.1.7).
var notStored = step.Refusal{Status: 504, Reason: &step.Reason{Word: "not-cached"}}
