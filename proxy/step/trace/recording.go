package trace

import (
	"bytes"
	"encoding/hex"
	"net/netip"
	"strconv"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/policy/tracecontext"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Request is one request that was sampled and has ended. The times are those of package clock.
type Request struct {
	Trace  tracecontext.TraceID
	ID     tracecontext.SpanID
	Parent tracecontext.SpanID // This is the caller's span. It is zero if the trace began here.
	State  string              // tracestate

	Began, Ended time.Duration

	Method, Host, Port, Path, Query string
	Protocol                        string // HTTP/1.1, HTTP/2.0
	Secure                          bool   // the client's URL has the scheme https
	Agent                           string // User-Agent
	Client                          netip.Addr
	ClientPort                      uint16 // 0: not known
	Name                            string // the id of the request; empty: nobody else knows it
	Names                           step.Names
	Route                           string // see Step

	Calls      bool   // it is a call of gRPC
	CallStatus string // grpc-status; empty: there was none

	step.Outcome

	Waits    []Wait
	Tries    []Try // at most maxTries
	Attempts int   // This counts all attempts, including those that Tries has no room for.
}

// Wait is a time that the request spent in the queue of a pool.
type Wait struct {
	ID          tracecontext.SpanID
	Pool        string
	From, Until time.Duration
}

// Try is one attempt at a server. Its span is the parent of the server's spans.
type Try struct {
	ID     tracecontext.SpanID
	Method string
	Target string
	step.Try
}

const (
	// maxTries bounds the attempts of one request that are recorded. It may go through a whole pool of dead servers.
	maxTries = 16
	// maxText limits the recorded length of each text from a client, in bytes.
	maxText = 2048
)

// cut copies a text, and leaves out what is beyond the limit.
func cut(b []byte) string { return string(b[:min(len(b), maxText)]) }

// describe returns the properties of a request that are known when its head has arrived.
func (s *Step) describe(r step.Request) Request {
	agent, _ := r.Header("user-agent")
	o := r.Origin()
	q := Request{
		Began: r.Now(), Method: cut(r.Method()), Host: string(o.Host), Port: string(o.Port), Path: cut(r.Path()), Query: cut(r.Query()),
		Protocol: r.Protocol(), Secure: o.Secure, Agent: cut(agent), Client: r.Client(), ClientPort: r.ClientPort(), Names: r.Names(), Route: s.Route,
	}
	if s.Named {
		q.Name = string(r.ID())
	}
	return q
}

// recording is a request that has not ended yet.
type recording struct {
	Request
	next tracecontext.SpanID // This is the span of the current attempt. The server sees it as its parent.
	into *Queue
}

// Queued implements [step.Witness].
func (q *recording) Queued(pool string, from, until time.Duration) {
	q.Waits = append(q.Waits, Wait{ID: tracecontext.NewSpan(), Pool: pool, From: from, Until: until})
}

// Tried implements [step.Witness]. The next server gets another parent.
func (q *recording) Tried(t *step.Try, head []byte) {
	if q.Attempts++; len(q.Tries) < maxTries {
		one := Try{ID: q.next, Try: *t}
		line, _, _ := bytes.Cut(head, []byte("\r\n"))
		method, line, _ := bytes.Cut(line, []byte(" "))
		target, _, _ := bytes.Cut(line, []byte(" "))
		one.Method, one.Target = cut(method), cut(target)
		q.Tries = append(q.Tries, one)
	}
	before := q.next
	q.next = tracecontext.NewSpan()
	var text [64]byte
	field := hex.AppendEncode(append(text[:0], "\r\ntraceparent: 00-"...), q.Trace[:])
	if at := bytes.Index(head, field); at >= 0 {
		id := head[at+len(field)+1:]
		if len(id) >= 16 && bytes.Equal(id[:16], hex.AppendEncode(text[:0], before[:])) {
			hex.Encode(id, q.next[:])
		}
	}
}

// Trailer implements [step.Witness].
func (q *recording) Trailer(fields []http1.Field) {
	if !q.Calls {
		return
	}
	for i := range fields {
		if http1.EqualNames(fields[i].Name, "grpc-status") {
			if n, err := strconv.ParseUint(string(fields[i].Value), 10, 8); err == nil {
				q.CallStatus = strconv.FormatUint(n, 10)
			}
		}
	}
}

// Response implements [step.Responder]. A call that fails at once has its status in the head.
func (q *recording) Response(head *http1.Response) step.Response {
	q.Trailer(head.Fields)
	return step.Response{}
}

// End implements [step.Ender].
func (q *recording) End(o step.Outcome) {
	q.Outcome = o
	q.Ended = clock.Now()
	q.into.Add(&q.Request)
}
