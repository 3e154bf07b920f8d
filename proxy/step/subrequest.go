package step

import (
	"errors"
	"time"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Subrequest is a step's own GET request to a server outside the pools. The event loop sends it on its connections to
// servers, while the client's request waits. It is neither counted nor logged.
type Subrequest interface {
	// Remote says where the request goes.
	Remote() Remote
	// AppendHead appends the request's head, in the syntax of HTTP/1.1. The request has no body.
	AppendHead(dst []byte, r Request) []byte
	// Answered is called on the event loop, and says how the client's request continues. It is not called if that
	// request has ended meanwhile.
	Answered(r Request, reply *Reply) Result
}

// Remote is the server of a [Subrequest]. Subrequests with equal values share connections, also across reloads.
type Remote struct {
	Host    string // a host name or an IP address
	Port    uint16
	TLS     bool          // The system's CAs verify the certificate, and ALPN chooses the version of HTTP.
	Timeout time.Duration // limits all of the subrequest, from the DNS lookup to the end of the body; above 0
}

// Reply is the outcome of a [Subrequest]. Its fields are valid during the call.
type Reply struct {
	Status int // 0: there is no response
	Fields []http1.Field
	Body   []byte // The step may keep it. It is empty for a 2xx status.
	Err    error  // says why there is no response, or why its body is incomplete
}

// Succeeded reports whether the status is 2xx.
func (r *Reply) Succeeded() bool { return r.Status >= 200 && r.Status < 300 }

// MaxReply limits the body of a [Reply], which is held in memory. Login pages often embed their styles and images.
const MaxReply = 1 << 20

// ErrLongReply says that a body exceeds [MaxReply].
var ErrLongReply = errors.New("the body is longer than 1 MiB")
