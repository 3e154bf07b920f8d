// Package http2 implements HTTP/2 (RFC 9113) for both sides of a proxy, as a state
// machine. The caller passes it the received bytes of a connection. The package calls a
// handler with the decoded messages, and returns bytes to send. It uses no sockets,
// goroutines or clocks: time is an argument, and the caller implements timeouts.
//
// All connections of one event loop use the same [Shared]. The package must be used only
// on the loop's goroutine, since nothing in it is safe for concurrent use.
//
// Memory is limited by flow control. Received data is passed on at once, and the peer
// may send more on that stream only after [Stream.Consume]. Data to send is accepted only as
// far as the windows and the system accept it; the caller keeps the rest until Writable is called.
// The frames that the package queues in reply to a peer that does not read them
// (acknowledgements, resets) are also limited, and so is all useless work that a peer
// can cause: see flood.go.
//
// The package is as strict as package http1 where implementations disagree. It does not
// support server push, priorities and CONNECT (including RFC 8441).
package http2

import (
	"time"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Preface is the beginning of a client's connection (RFC 9113 section 3.4).
const Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// Output sends the bytes of one connection. loop.Conn implements it.
type Output interface {
	// Send sends b after all earlier data. It keeps no reference to b, and makes no
	// callbacks.
	Send(b []byte)
	// Pending is the number of bytes that the system has not accepted yet. When it has
	// fallen to 0, the caller must call Drained of the connection.
	Pending() int
}

// Config has the limits for a peer.
type Config struct {
	// Limits apply to a head or a trailer section. The size of a line is that of a
	// field's name and value. The size of a head is that of all lines, plus 4 bytes for
	// each, for the punctuation in HTTP/1.1. Several Cookie fields count as one joined
	// field.
	Limits http1.Limits
	// MaxStreams is how many requests may be open at the same time, at least 1. A server
	// enforces it; a client obeys both this limit and that of the server.
	MaxStreams int
	// StreamWindow is the number of bytes that a peer may send on a stream before Consume is
	// called. It grows for a fast reader, see Shared.Windows. ConnWindow limits only the bytes on
	// their way: they are returned when they arrive, so streams that wait never block the others
	// (RFC 9113 section 5.2.2). Both must be from 65,535, the protocol's default, to 2^30.
	StreamWindow, ConnWindow int
	// Strikes is how many connections of the same client were closed recently because it reset too many
	// streams, or provoked resets. Each strike halves this connection's allowance, so that a client gains
	// nothing by connecting again.
	Strikes int
}

// connWindow is enough for 900 Mbit/s at 150 ms.
const connWindow = 32 << 20

// ServerConfig returns the settings for connections from clients, with a listener's limits.
// A client can fill the windows of all its streams, so they start small: 8 MiB together.
func ServerConfig(limits http1.Limits) Config {
	return Config{Limits: limits, MaxStreams: 128, StreamWindow: 64 << 10, ConnWindow: connWindow}
}

// ClientConfig returns the default for connections to servers, each of which serves many clients.
func ClientConfig() Config {
	return Config{Limits: http1.ResponseLimits(), MaxStreams: 128, StreamWindow: briskWindow, ConnWindow: connWindow}
}

// Handler receives the events that client and server connections have in common. Slices
// are valid only during the call, and must not be written to.
//
// A handler may call any method of any stream and connection, except Feed,
// Drained and Closed of the connection that calls it.
type Handler interface {
	// Data is called with a part of the body. end says that it is the last one. Only the
	// last part may be empty. After the data has been forwarded, s.Consume must be
	// called.
	Data(s *Stream, b []byte, end bool)
	// Trailers is called with the trailer section, which ends the message. Fields that
	// are not allowed in trailers (framing, routing, authentication) are left out.
	Trailers(s *Stream, fields []http1.Field)
	// Reset is called when the stream was aborted. It is the last call for s. If the
	// response was complete but the request was not, the code NoError says that the
	// server does not need the rest of the request (RFC 9113 section 8.1), and the
	// response is valid. Reset is not called for streams that both sides have ended
	// normally, or that the caller itself has reset.
	Reset(s *Stream, why Reset)
	// Writable is called after WriteData did not send everything and may now be able to
	// send more. It may turn out that WriteData still cannot send anything.
	Writable(s *Stream)
}

// ServerHandler receives the events of a connection from a client.
type ServerHandler interface {
	Handler
	// Request is called when a request begins. end says that it has no body. The handler
	// answers on s, at once or later.
	Request(s *Stream, req *Request, end bool)
	// Refused is called when the connection itself has answered or reset a request.
	// There are no other calls for that request.
	Refused(err *Error)
}

// ClientHandler receives the events of a connection to a server.
type ClientHandler interface {
	Handler
	// Response is called when a response begins. If its status is below 200, it is an
	// interim response, and another one follows. end says that it has no body.
	Response(s *Stream, res *Response, end bool)
	// GoAway is called when the server accepts no more requests. Reset was called before
	// for streams that the server will not process; the others continue.
	GoAway(code Code)
}

// Reset says why a stream was aborted.
type Reset struct {
	Code Code
	// Err describes the peer's error. It is nil if the peer has reset the stream, or if
	// the connection was closed.
	Err *Error
	// Unprocessed is true if the server has not processed the request. It may then be
	// sent to another server, whatever its method (RFC 9113 section 8.7).
	Unprocessed bool
}

// Request is a request's head. Its slices are not copies.
type Request struct {
	// Method is any but CONNECT and TRACE.
	Method []byte
	// Scheme is http or https.
	Scheme []byte
	// Authority is the value of :authority, or of Host if there is none. Use it for
	// routing. It is never empty in a received request. If it is empty in a sent
	// request, it is left out (RFC 9113 section 8.3.1).
	Authority []byte
	// Path begins with a slash and includes the query. With OPTIONS, it may be "*".
	Path []byte
	// Fields are the other fields in order, with all Cookie fields joined into one (RFC
	// 9113 section 8.2.3). During the call, the handler may change the kinds of fields
	// and append fields.
	//
	// When a request is sent, fields of these kinds are left out, because they are only
	// for one hop or for another version of HTTP: Host, TransferEncoding, Connection,
	// HopByHop, Upgrade, Dropped. All others are sent unchanged. The caller must decide
	// about fields of the kind Underscore and the Forwarded kinds.
	Fields []http1.Field
	// ContentLength is the value of the field of that name; -1 without one. When a request is sent,
	// the value in Fields is used, and this one is ignored.
	ContentLength int64
	// Trailers is true if the TE field says that the sender accepts trailers. If it is
	// true in a sent request, a TE field is added.
	Trailers bool
	// Continue is true if the client waits for a response with status 100 before it
	// sends the body.
	Continue bool
}

// Response is a response's head. Its slices are not copies.
type Response struct {
	Status int // 100 to 599, without 101
	Fields []http1.Field
	// ContentLength is the value of the field of that name; -1 without one.
	ContentLength int64
}

// Shared has the buffers that the connections of one loop share. They are needed only
// during a call, so an idle connection uses little memory.
type Shared struct {
	// Windows limits the growth of the streams' windows. Several loops may share it.
	// If it is nil, windows keep their configured size. Set it before the first
	// connection.
	Windows *Windows
	// Now returns the time by the same clock as for Feed. It is used between calls that
	// pass the time. If it is nil, the time of the last such call is used.
	Now func() time.Duration

	buffers [][]byte
	blocks  []*block
	dirty   []*sendQueue // connections with queued bytes
}

// Flush sends the queued bytes of all connections. Feed, Drained and Closed call it
// themselves. A caller that uses a stream or connection outside of these calls (after a
// timer, or for data of another protocol) must call Flush before it returns to the loop.
func (s *Shared) Flush() {
	for i, c := range s.dirty {
		s.dirty[i] = nil
		c.listed = false
		c.flush()
	}
	s.dirty = s.dirty[:0]
}

// buffer returns an empty buffer of at least bufferSize bytes.
func (s *Shared) buffer() []byte {
	if n := len(s.buffers); n > 0 {
		b := s.buffers[n-1]
		s.buffers = s.buffers[:n-1]
		return b
	}
	return make([]byte, 0, bufferSize)
}

func (s *Shared) release(b []byte) {
	if len(s.buffers) < maxSpare && cap(b) <= 2*maxBatch {
		s.buffers = append(s.buffers, b[:0])
	}
}

const (
	bufferSize = 32 << 10
	maxSpare   = 16
)
