// Package l7 proxies HTTP/1.1, HTTP/2 and HTTP/3 on event loops. Package loop moves the bytes, and package accept
// admits the connections.
//
// A client's connection is a [session]. Each request on it, with its response, is an
// [exchange], whatever protocols the client and the server speak. The exchange only begins,
// routes and ends the request. Each other job belongs to one of its fields:
//
//	request     holds what the client asked for
//	pipeline    leads the request through the features of package step
//	upload      passes the request's body on
//	admission   gets the request a slot of its pool, or a place in the queue
//	attempt     sends the request to a server, and to another one after a failure
//	answer      passes the response on to the client
//	watchdog    enforces the timeouts
//	accounting  reports to the metrics and the access log
//
// A worker parses one request at a time into its [view]. Comments call that one "the request in view".
//
// The files client_*.go speak with clients, and upstream_*.go with servers.
package l7

import (
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// state is where an exchange stands.
type state uint8

const (
	idle       state = iota // there is no request
	routing                 // steps see the request, and its route is looked for
	waiting                 // a step waits for something that takes time, or the listener for the body
	queued                  // the request waits until its pool takes it
	connecting              // a server was chosen, and the request needs a connection to it
	awaiting                // the server has the request's head, and has not answered yet
	responding              // the client was sent the head of the server's response
	tunnelling              // client and server have switched to another protocol
)

// transitions has the states that may follow each state.
var transitions = [...][]state{
	idle:       {routing},
	routing:    {waiting, queued, connecting, responding, idle}, // responding at once: a step has the content
	waiting:    {routing, idle},
	queued:     {queued, connecting, responding, idle},           // responding: a step replaces an error with its own response
	connecting: {connecting, awaiting, queued, responding, idle}, // connecting again: to another server; queued: for another pool
	awaiting:   {connecting, queued, responding, tunnelling, idle},
	responding: {idle},
	tunnelling: {idle},
}

// become changes the state. No other code does, so that tests see each change.
func (x *exchange) become(s state) {
	if x.w.watch != nil {
		x.w.watch(x, s)
	}
	x.state = s
}

// downstream is where an exchange's response goes: an HTTP/1.1 connection, or
// one stream of an HTTP/2 or HTTP/3 connection.
type downstream interface {
	// interim passes an informational response on (RFC 9110 section 15.2).
	interim(res *http1.Response)
	// head begins the final response, data continues its body, and end completes it. Their output may be buffered
	// until flush.
	head(res *http1.Response)
	data(b []byte)
	end(trailer []http1.Field)
	flush()
	// switched tells the client that the server has switched protocols. After that, data sends the bytes of the
	// tunnel.
	switched(res *http1.Response)
	// endTunnel says that the server has closed its side of the tunnel.
	endTunnel()
	// protocol is what the client speaks, as the access log names it.
	protocol() string
	// pending is the number of bytes that the client has not taken yet.
	pending() int
	// direct returns the client's connection if the body can be written to it unchanged, and nil otherwise.
	direct() loop.Conn
	// more says that the server takes more of the request's body.
	more()
	// reply sends a response that the proxy has made itself. The exchange has already ended.
	reply(a *step.Answer)
	// cut aborts a response that cannot be completed, so that the client notices. It gives the reason if the
	// protocol can carry one. The exchange has already ended.
	cut(why *step.Reason)
	// done says that the response is complete, and the exchange has ended.
	done()
}

// upstream is where an exchange's request goes: a connection of HTTP/1.1, FastCGI or uwsgi, or one stream
// of an HTTP/2 connection. It reports its events to the exchange's attempt and answer.
type upstream interface {
	// start sends the request's head, given as HTTP/1.1.
	start(head []byte)
	// body sends a piece of the request's body, and its end.
	body(b []byte, done bool, trailer []http1.Field)
	// tunnel sends the client's bytes after a switch of protocols. closeTunnel says that the client has closed its
	// side. ended reports whether the server has closed its side.
	tunnel(b []byte)
	closeTunnel()
	ended() bool
	// pending is the number of bytes that the server has not taken yet.
	pending() int
	// resume is called when the client has taken all pending bytes.
	resume()
	// open reports whether the connection is established. kept reports whether an earlier exchange has used it.
	// heard reports whether any byte of a response has come.
	open() bool
	kept() bool
	heard() bool
	// finish is called when the whole response has come. keep says that the response allows the connection to be
	// reused, and whole that the whole request was sent.
	finish(keep, whole bool)
	// abort is called when the exchange ends before the response is complete.
	abort()
}

// noClient implements those methods of downstream that would send to a client. It discards the response.
type noClient struct{}

func (noClient) interim(*http1.Response)  {}
func (noClient) head(*http1.Response)     {}
func (noClient) data([]byte)              {}
func (noClient) end([]http1.Field)        {}
func (noClient) flush()                   {}
func (noClient) switched(*http1.Response) {}
func (noClient) direct() loop.Conn        { return nil }
func (noClient) endTunnel()               {}
func (noClient) pending() int             { return 0 }
