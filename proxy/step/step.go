// Package step is the place for features of HTTP requests. A listener and each of
// its routes have a list of steps. Each request passes through them in order:
//
//	request head    each step of the listener sees it, then the route is chosen,
//	                then each step of the route sees it
//	request body    goes piece by piece through the steps that asked for it
//	response head   is shown to the steps that asked for it
//	response body   goes piece by piece through the steps that asked for it
//	end             is told to the steps that asked for it
//
// A step says in its [Result] what it wants. Package l7 carries that out, for
// HTTP/1.1 and HTTP/2 alike. The contributors' guide shows how to add a step.
//
// A step is made from the configuration model, with all defaults filled in (config.Config.Effective). It embeds its part
// of the model, and adds only what it has parsed or compiled. Large features have packages of their own below this one,
// and package pipeline has the order of all steps.
package step

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/variable"
	"github.com/pharos-lb/pharos/proxy/policy"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Step is one feature. One value serves all requests of a listener or route, on all
// event loops at the same time.
type Step interface {
	// Request is called with the head of each request, on an event loop. It must not block: slow work belongs in
	// [Result.Wait].
	Request(r Request) Result
}

// Describer is a step that `pharos explain` lists. Other steps appear there only if they answer or refuse the request.
type Describer interface {
	// Describe returns the step's name for operators. effect says what the step does to the response, which a dry run
	// cannot show. It is empty for a step whose [Result] tells everything.
	Describe() (name, effect string)
}

// Request is the head of a request as the client sent it. Changes by steps go to the server, and are not
// visible here. Slices are valid during the call.
type Request interface {
	policy.Request
	// Target is the path and the query. For the steps of a route, this path and Path have no dot segments.
	Target() []byte
	// SentTarget is the target exactly as the client sent it.
	SentTarget() []byte
	// Normalization says how the listener reads Path.
	Normalization() route.Normalization
	// Port is the port in the request's Host; empty: it has none.
	Port() []byte
	// Origin is the beginning of the URL that the client has requested. Whatever names that URL uses it. Host and Port
	// are for routing.
	Origin() Origin
	// Fields are all header fields, as the client sent them.
	Fields() []http1.Field
	// HasBody reports whether the request has a body. In HTTP/2, the header fields need not show this.
	HasBody() bool
	// Protocol is what the client speaks, such as HTTP/1.1 or HTTP/2.0.
	Protocol() string
	// Now is the time on the clock of package clock.
	Now() time.Duration
	// Answer begins an answer for [Result.Answer]. There is one for each event loop,
	// so the next call overwrites it.
	Answer(status int) *Answer
	// Scratch is an empty buffer for [Result.Target], or for a value of the answer.
	// Each call gives another one. All are valid until the request has been sent to a
	// server, or answered.
	Scratch() []byte
	// Edits returns empty edits for [Result.RequestEdits] or [Result.ResponseEdits]. Each call returns a separate
	// value. All are valid until the request ends, and their memory is used again.
	Edits() *EditBuffer

	// ClientPort is the client's port; 0: a proxy in front of this one did not report it.
	ClientPort() uint16
	// VIP is the address that the client has connected to, or the destination in its PROXY header. The
	// first call may ask the kernel. It is the zero address if the connection is gone.
	VIP() netip.Addr
	// VIPPort is the port at that address.
	VIPPort() uint16
	// ID identifies this request, and stays the same until it ends.
	ID() []byte
	// Trusted reports whether the request came from one of the listener's trusted sources.
	Trusted() bool
	// Names returns the names of the objects that serve the request.
	Names() Names
	// TLS is the state of the client's connection; nil: it is not encrypted.
	TLS() *tls.ConnectionState
	// CertificateError is OpenSSL's number for an error of the client's certificate that the listener has ignored, or 0.
	// If only the dates are wrong, chains lead to its CAs. They prove nothing, and serve to find a revocation.
	CertificateError() (number int, chains [][]*x509.Certificate)
	// Onward is the request as the steps before this one have changed it.
	Onward() Onward
}

// Onward is a request as a server would get it. It lacks the parts that the proxy itself writes: the framing,
// and fields that identify the client. It is valid until the next call.
type Onward struct {
	Host, Target []byte
	Fields       []http1.Field
	OtherLogin   bool // The request has passed the login of another route than its own.
	// ConnectionLogin says that the server may know the user from the connection, as with NTLM. No header need show that.
	ConnectionLogin bool
}

// Names are the names of the objects that serve a request.
type Names = variable.Objects

// Origin is the scheme, the host and the port of the URL that the client has requested.
type Origin = variable.Origin

// Result tells the proxy what to do with a request. The zero value lets the request pass as it is.
type Result struct {
	// Answer is the response for the client. Neither later steps nor a server see the request.
	Answer *Answer
	// Refusal is like Answer, for a request that fails: the client gets an error page.
	Refusal Refusal
	// Content is like Answer, for a body that may be long. Steps that asked for a server's response also process it.
	Content *Content
	// Wait is for slow work, such as checking a password. It runs on a goroutine of its own, while the request
	// waits. The function that it returns is then called on the event loop, and says how the request continues; nil:
	// as it is. The context ends when the client has gone, or when the request has waited for as long as the
	// listener's timeout allows. All other fields are ignored.
	Wait func(context.Context) func(Request) Result

	// Subrequest is like Wait, for a request to another server. It needs no goroutine. All other fields are ignored.
	Subrequest Subrequest

	// Gather is Wait for a step that needs the request's body before a server gets it. All other
	// fields are ignored.
	Gather *Gather

	// Detached starts a copy of the request, which must be a GET or HEAD without a body; nil: there is none. The copy is a GET
	// without a client. It continues from this step with that result, and keeps the changes that earlier steps have made
	// for the server. Those steps do not see its response.
	Detached *Result

	// Reached is set if the request turns out to be for another path than its own; nil: it is not.
	Reached *Reached

	// Target and Host replace those that the server gets; empty: they stay. The last
	// step that sets them counts.
	Target []byte
	Host   string
	// User is the name of the authenticated user, for the access log; empty: unknown.
	User string
	// RequestEdits change the fields that the server gets, and ResponseEdits those that
	// the client gets of the server's response, informational ones (1xx) included; nil:
	// nothing changes. An Answer or a Refusal gets only the Keep of ResponseEdits.
	RequestEdits, ResponseEdits *Edits

	// Withhold takes fields out of the request, so that later steps do not see them either: those that it hides, and those
	// that earlier steps have removed or replaced; nil: all stay.
	Withhold Withholder

	// Mark lists in its Set the fields to add to each final response, including those that the proxy itself
	// generates; nil: none. The last step that sets it wins.
	Mark *Edits

	// Add is a field that the server gets, and that the client has not sent; without a name: none. It costs less
	// than RequestEdits. The value is copied. The last step that sets it wins.
	Add http1.Field

	// TitleCase capitalizes field names for the server, as in Content-Type, if the client uses HTTP/2, which has
	// them in lower case.
	TitleCase bool
	// Gateway makes the request go to its server by another protocol than HTTP; nil: it does not. The Set of Variables has
	// the variables for it, and Remove has the names of those that are left out.
	Gateway   *Gateway
	Variables *EditBuffer
	// Log lists in its Set the fields for the access log, which follow those of earlier steps; nil: none.
	Log *EditBuffer

	// Encode may change the body of an answer of the proxy's own, and the fields that describe it, before its
	// length is known; nil: no such answer is changed. The last step that sets it wins.
	Encode func(*Answer)

	// Body is given the request's body; nil: the step does not need it. The server gets
	// the body in chunks then, since its length may change.
	Body Body
	// Reader is shown the request's body as the client sends it; nil: the step does not need it. The
	// body keeps its length.
	Reader Reader
	// Screen must clear the rest of the request's body, after a Gather that has not got all of it; nil: the rest passes.
	// The body keeps its length. The last step that sets it wins.
	Screen Screen
	// Responder is shown the server's response; nil: the step does not need it.
	Responder Responder
	// Judge is asked about the response before the client gets anything of it; nil: the step need not see it. The
	// last step that sets it wins.
	Judge Judge
	// Substitute may replace the response that the client would get; nil: the step has none. Only the last step
	// may set it.
	Substitute Substitute
	// Ender is told how the request ended; nil: the step does not need it.
	Ender Ender
	// Witness is told how the request gets to servers; nil: the step does not need it. The last step that sets it wins.
	Witness Witness
}

// Withholder hides fields of requests.
type Withholder interface {
	// Shown returns what remains of a field's value, and whether the field stays at all.
	Shown(f http1.Field) (value []byte, shown bool)
	// Tested is like Shown for the conditions of routes, which see a request before any step has removed a field.
	Tested(f http1.Field) (value []byte, shown bool)
	// AppendReceipts adds to the fields of a response what Shown needs to recognize their cookies. The cookies among foreign
	// are not the route's own, and stay hidden.
	AppendReceipts(fields, foreign []http1.Field) []http1.Field
}

// Reached names the resource that a step has found for a request, such as the index file of a directory. If its path has
// guards that the request has not passed, the proxy discards the step's result, applies them, and asks the step again.
type Reached struct {
	Path string // as routes read it
	By   Step
}

// Gather is how a step sees a request's body before a server gets it.
type Gather struct {
	// Most is how many bytes the step waits for. It gets all of the piece that reaches this length.
	Most int
	// Wait is as in [Result], and is called when the body has come, or Most bytes of it. whole is false if
	// there is more, or if the proxy has no memory left for such bodies.
	Wait func(ctx context.Context, body []byte, whole bool) func(Request) Result
}

// Screen decides whether a server gets the rest of a request's body. Its methods are never called at the same time.
type Screen interface {
	// Next is shown each piece, on the event loop. If it returns true, that piece and the following ones are held back until
	// Look has cleared them. The last piece always is.
	Next(piece []byte) (hold bool)
	// Batch is how many bytes are held back before Look is called, unless the body ends or memory is short.
	Batch() int
	// Look judges the pieces so far, on a goroutine of its own. last says that the body has ended. Only Refusal and Log may
	// be set in its result. After a refusal, the server's request is aborted.
	Look(ctx context.Context, last bool) Result
}

// Judge decides whether the client gets a response.
type Judge interface {
	// Head is called with the head of a final response, on the event loop. It returns the function that inspects
	// the response, and the maximum number of body bytes that it needs; nil: the client need not wait. If another
	// pool answers in place of a response, Head is called again, maybe while the first response is still being
	// inspected.
	Head(head *http1.Response) (look Look, most int)
}

// Look inspects the beginning of a response's body, on a goroutine of its own. Only Refusal and Log of its
// result are used. The context ends when the client has gone, or gets another response.
type Look func(ctx context.Context, body []byte) Result

// Substitute can replace a response with another one.
type Substitute interface {
	// Instead is called once, before the client gets anything: with the head of the server's
	// response, or with nil if no server has responded, and the client would get an error. It
	// returns what the client gets in its place; nil: nothing changes.
	Instead(head *http1.Response) *Content
}

// Responder can change the response to one request.
type Responder interface {
	// Response is called with the head of the final response of a server, or of a step's
	// [Content]: not with informational ones (1xx), nor with answers of the proxy's own. It must not
	// change the head or keep views of it.
	Response(head *http1.Response) Response
}

// Response tells the proxy what to do with a response. The zero value lets it pass as it is.
type Response struct {
	Edits *Edits // nil: nothing changes
	// Body is given the response's body, if there is one; nil: the step does not need it.
	// The client is not told the length then, since it may change.
	Body Body
	// Slow says that Body takes longer than some microseconds for a piece. The bodies of
	// all steps are then called on another goroutine, one piece after the other.
	Slow bool
	// Always calls Body even if the server sent no body, provided that the response may have one.
	Always bool
	// Bandwidth limits how fast the client gets the body, as all steps have changed it; nil: there is no limit.
	Bandwidth *Bandwidth
	// Status is what the client gets in place of the server's status; 0: that stays. Other steps and the log see the server's.
	Status int
	// Fields are shown each field that the server sent and the client gets; nil: nothing changes.
	Fields Fields
	// Reader is shown the body as the server sends it, before any step changes it; nil: the
	// step does not need it. The client is told the length, as it stays.
	Reader Reader
}

// Reader reads one body, which it does not change.
type Reader interface {
	// Read is called with each piece, which is valid during the call. The last one is often empty. There is no
	// last piece if the body is truncated.
	Read(piece []byte, last bool)
}

// HeldReader is a Reader of a response that needs to know when the client, and not the server, delays the body.
type HeldReader interface {
	// Held says whether the proxy now waits for the client. It may say the same several times.
	Held(byClient bool)
}

// Fields can change the fields of one response.
type Fields interface {
	// Change may replace the field's value. The new one must be valid until the request ends.
	Change(f *http1.Field)
}

// Body transforms one body. Its output is forwarded instead of its input.
type Body interface {
	// Next takes a piece of the body, and appends to dst the data to forward now. It may keep data for later, but
	// not views of the piece. The last piece is often empty, and nothing comes after it. A refusal ends the
	// request; the client gets it as an answer if no response has begun.
	Next(dst, piece []byte, last bool) ([]byte, *Refusal)
}

// Ender is told how a request ended.
type Ender interface {
	// End is called once, on the event loop.
	End(o Outcome)
}

// Outcome is how a request ended.
type Outcome struct {
	Status            int           // the status that the client got; 0: the client disconnected first
	Reason            *Reason       // This says why the proxy refused or aborted the request. It is nil if it did neither.
	BytesIn, BytesOut int64         // the lengths of the bodies
	Now               time.Duration // on the clock of package clock
}

// Refusal is why a step does not let a request pass. The zero value is none.
type Refusal struct {
	Status     int
	Reason     *Reason
	RetryAfter int // seconds, for the field Retry-After; 0: the client is told nothing
	// ID is shown to the client, so that its user can name the request to an operator; empty: nothing. It is also
	// put into an error page, for ${request.id}.
	ID string
	// Challenge is the value of WWW-Authenticate, for status 401 (RFC 9110 section 11.6.1).
	Challenge string
}

// Reason is one reason for which the proxy answers a request with an error. Make one variable for each: texts
// must not contain data that a client or a server sent.
type Reason struct {
	// Word is the name in the access log and in the field Proxy-Status. It stays the
	// same in later releases.
	Word string
	// Kind is the error type of RFC 9209 section 2.3; empty: Proxy-Status is not sent.
	Kind string
}

// String is the reason's word; "-" for nil.
func (r *Reason) String() string {
	if r == nil {
		return "-"
	}
	return r.Word
}

// Witness is told how one request gets to the servers. Its methods are called on the event loop, and all
// before [Ender.End].
type Witness interface {
	// Queued is called when the request has left the queue of a pool, with the times at which it entered and left.
	Queued(pool string, from, until time.Duration)
	// Tried is called when the request is over at a server, or goes on to another one. head is the request head
	// that servers get, in HTTP/1.1. The witness may overwrite values of its own fields there, for the next
	// server.
	Tried(t *Try, head []byte)
	// Trailer is called with the fields that came after the response's body, if there are any.
	Trailer(fields []http1.Field)
}

// Try is the result of one attempt at one server. The times are those of package clock; 0: that stage was not reached.
type Try struct {
	Pool, Server string
	Address      netip.AddrPort
	Secure       bool // the connection to the server uses TLS
	HTTP2        bool

	Began time.Duration // when the server was chosen
	Sent  time.Duration // when the request was sent on a connection
	First time.Duration // when the head of the response came
	Ended time.Duration

	// Again counts how often the request was resent to this server, because a connection was closed or accepted no more requests.
	Again  int
	Status int     // the status of the response; 0: there was none
	Reason *Reason // This says why the attempt failed. It is nil if it did not fail, or if the client has gone.
}
