package cache

import (
	"bytes"
	"net/http"
	"time"

	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// role says for whom a fetch gets its response.
type role uint8

const (
	foreground role = iota // for a client
	partial                // for a client that asks for a range, so that no other request waits for it
	background             // only for the store
)

// fetch is a request that goes to a server, and whose response may be stored. Others can wait
// for it.
type fetch struct {
	step    *Step
	store   *Store
	page    *page
	role    role
	variant string        // see [appendVariant], behind the request's class
	done    chan struct{} // is closed at its end
	sent    time.Time
	hold    hold

	query  query         // the request
	fields []http1.Field // A server gets these header fields of the request.

	old   *entry // The server may revalidate this stored response. It is nil if there is none.
	spare *entry // This stored response may be served in place of an error. It is nil if there is none.
	stale *entry // Clients get this response during a background fetch. It is nil if there is none.

	entry *entry // This is the response that is being read. It is nil while none is.
	over  bool   // the store has been told that the fetch has ended
	// failed is true if the server has failed. A later successful response then comes from an error pool.
	failed bool

	// The store's lock guards the following fields.
	void     bool     // the resource has changed meanwhile, or was purged
	purged   []string // tags that were purged meanwhile
	reserved int64    // memory for the body
}

// keep copies all fields of the request, since only the response's Vary will say which ones matter.
func (f *fetch) keep(fields []http1.Field) {
	f.fields = make([]http1.Field, 0, len(fields))
	for i := range fields {
		if f.role != background || !unranged.Drops(fields[i].Name) {
			f.fields = append(f.fields, http1.Field{Name: bytes.Clone(fields[i].Name), Value: bytes.Clone(fields[i].Value)})
		}
	}
}

// result has the proxy perform the fetch.
func (f *fetch) result() step.Result {
	return step.Result{RequestEdits: f.conditions(), Responder: f, Substitute: f, Ender: f}
}

// conditions replaces the client's conditional fields with those for the stored response, if there
// is one (section 4.3.1). Otherwise, the server could answer 304 for a response that the cache
// lacks.
func (f *fetch) conditions() *step.Edits {
	e, edits := f.old, whole
	if f.role == background {
		edits = unranged
	}
	switch {
	case e == nil:
		return edits
	case len(e.tag) > 0:
		return &step.Edits{Remove: edits.Remove, Set: []http1.Field{{Name: []byte("If-None-Match"), Value: e.tag}}}
	}
	return &step.Edits{Remove: edits.Remove, Set: []http1.Field{step.Field("If-Modified-Since", e.modified.UTC().Format(http.TimeFormat))}}
}

// whole removes the client's conditional fields.
var whole = &step.Edits{Remove: []string{"If-None-Match", "If-Modified-Since"}}

// unranged also removes the client's range.
var unranged = &step.Edits{Remove: append([]string{"Range", "If-Range"}, whole.Remove...)}

// Instead implements [step.Substitute].
func (f *fetch) Instead(head *http1.Response) *step.Content {
	now := time.Now()
	if head == nil || fails(head.Status) { // RFC 5861 section 4
		if spare := f.spared(); spare != nil {
			f.refuse(http.StatusBadGateway)
			return spare.content(&f.query, now, "fwd=stale")
		}
		f.failed = true
		return nil
	}
	if head.Status != http.StatusNotModified || f.old == nil {
		return nil
	}
	renewed := f.old.renewed(head) // section 4.3.3
	e := f.step.judge(renewed, &f.query, f.sent, now)
	if e == nil { // the response is valid for this client, but may no longer be shared
		f.store.invalidate(f.page)
		f.refuse(head.Status)
		e = &entry{status: f.old.status, body: f.old.body, born: now, indivisible: f.old.indivisible}
		e.keep(renewed.Fields, now)
	} else {
		e.variant, e.body = string(appendVariant(nil, e.names, f.fields)), f.old.body
		e.size += e.body.memory()
		f.end(e)
	}
	if f.role == background {
		return &step.Content{Status: http.StatusNotModified}
	}
	c := e.content(&f.query, now, confirmed)
	for _, field := range head.Fields {
		if field.Kind == http1.SetCookie { // No entry has a cookie, but this client must get its own.
			c.Fields = append(c.Fields, http1.Field{Name: bytes.Clone(field.Name), Value: bytes.Clone(field.Value), Kind: field.Kind})
		}
	}
	return c
}

const confirmed = "fwd=stale; fwd-status=304"

// fails reports whether a status is an error by RFC 5861 section 4.
func fails(status int) bool {
	return status == 500 || status == 502 || status == 503 || status == 504
}

// Response implements [step.Responder].
func (f *fetch) Response(head *http1.Response) step.Response {
	if f.over {
		return step.Response{} // this response came from the store
	}
	out := step.Response{Edits: missed}
	if f.role == background {
		out.Body = f
	}
	now := time.Now()
	switch {
	case f.failed && !fails(head.Status): // an error pool's response must not be served after the server has recovered
		f.refuse(http.StatusBadGateway)
	case f.failed && f.stale != nil: // Even an error that may be stored must not displace the response that clients still get.
		f.refuse(head.Status)
	case f.role == partial && head.Status != http.StatusOK: // It may depend on the range.
		f.end(f.judgeRange(*head, now))
	default:
		e := f.step.judge(head, &f.query, f.sent, now)
		if e == nil || head.Body == http1.Length && head.ContentLength > f.step.MaxObject {
			f.refuse(head.Status)
			break
		}
		e.variant = string(appendVariant(nil, e.names, f.fields))
		f.entry, out.Reader = e, f
	}
	return out
}

// judgeRange returns an entry that has the next request for a range fetch the whole body, or nil if that could not be stored.
// Ranges themselves are not stored.
func (f *fetch) judgeRange(head http1.Response, now time.Time) *entry {
	length, known := completeLength(head.Fields)
	if head.Status != http.StatusPartialContent || !known || length > f.step.MaxObject {
		return nil
	}
	if head.Status = http.StatusOK; f.step.judge(&head, &f.query, f.sent, now) == nil {
		return nil
	}
	return &entry{refused: true, fits: true, class: f.variant[0], born: now, lifetime: refusedFor, place: place{size: overhead}}
}

// Next implements [step.Body] for a background fetch. It ends a response that is not stored, which may be endless.
func (f *fetch) Next(dst, _ []byte, last bool) ([]byte, *step.Refusal) {
	if f.over && !last {
		return nil, &notStored
	}
	return dst, nil
}

// missed says that the response came from a server (RFC 9211 section 2.2).
var missed = &step.Edits{Add: []http1.Field{step.Field("Cache-Status", "pharos; fwd=miss")}}

// Read implements [step.Reader].
func (f *fetch) Read(piece []byte, last bool) {
	e := f.entry
	if e == nil {
		return
	}
	if e.body.length+int64(len(piece)) > f.step.MaxObject {
		f.refuse(e.status)
		return
	}
	if more := e.body.needs(len(piece)) - f.reserved; more > 0 {
		if !f.store.reserve(more) {
			f.end(nil)
			return
		}
		f.reserved += more
	}
	e.body.write(piece)
	if last {
		if e.body.length > chunk {
			e.body.hot = &hotCopy{store: f.store}
		}
		e.size += e.body.memory()
		f.end(e)
	}
}

// refuse records that the response cannot be stored, because it is private or too long.
func (f *fetch) refuse(status int) {
	e := &entry{refused: true, class: f.variant[0], born: time.Now(), lifetime: refusedFor, place: place{size: overhead}}
	if status >= 500 {
		e.lifetime, e.failed = failedFor, true
	}
	f.end(e)
}

func (f *fetch) end(e *entry) {
	if !f.over {
		f.over, f.entry = true, nil
		f.Held(false)
		f.store.finish(f, e)
	}
}

// End implements [step.Ender]. A response that broke off is not stored.
func (f *fetch) End(o step.Outcome) {
	if !f.over && f.entry == nil && o.Status >= 500 { // the proxy generated the error, since it could reach no server
		f.refuse(o.Status)
		return
	}
	f.end(nil)
}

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
