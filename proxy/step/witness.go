package step

import (
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
)

// Witness is told how one request gets to the servers. Its methods are called on the event loop, and all
// before [Ender.End].
type Witness interface {
	// Queued is called when the request has left the queue of a pool, in which it was between two times.
	Queued(pool string, from, until time.Duration)
	// Tried is called when the request is over at a server, or goes on to another one. head is what servers get
	// of the request, as HTTP/1.1. The witness may overwrite values of its own fields there, for the next server.
	Tried(t *Try, head []byte)
	// Trailer is called with the fields that came behind the response's body, if there are any.
	Trailer(fields []http1.Field)
}

// Try is what became of a request at one server. The times are those of package clock; 0: it did not come so far.
type Try struct {
	Pool, Server string
	Address      netip.AddrPort
	Secure       bool // the server is spoken to by TLS
	HTTP2        bool

	Began time.Duration // when the server was chosen
	Sent  time.Duration // when the request was sent on a connection
	First time.Duration // when the head of the response came
	Ended time.Duration

	Again  int     // how often it was sent to this server anew, since a connection was closed or took no more
	Status int     // of the response; 0: there was none
	Reason *Reason // why it failed; nil: it did not, or the client has gone
}
