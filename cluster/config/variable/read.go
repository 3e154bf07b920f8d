package variable

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"strconv"
	"time"
)

// Reader appends the value of a variable for a request. argument is what the text has in place of NAME. It runs on an
// event loop for each request, so it must not block, and should not allocate.
type Reader func(dst []byte, r Request, argument string) []byte

// LaterReader is like [Reader], for a value that is known only after all steps have seen the request.
type LaterReader func(dst []byte, u Upstream) []byte

// Request is what variables read of a request. The interface step.Request describes the methods.
type Request interface {
	Method() []byte
	Origin() Origin
	Target() []byte
	Path() []byte
	Query() []byte
	Protocol() string
	Header(lower string) ([]byte, bool)
	Cookie(name string) ([]byte, bool)
	Client() netip.Addr
	ClientPort() uint16
	VIP() netip.Addr
	VIPPort() uint16
	ID() []byte
	Names() Objects
	TLS() *tls.ConnectionState
	CertificateError() (number int, chains [][]*x509.Certificate)
}

// Objects has the names of the objects that serve a request.
type Objects struct {
	Node, Listener string
	Route          string // empty: none was found yet
	Owner          string // of the route, or else of the listener; empty: the platform
}

// Upstream says how a request was forwarded.
type Upstream struct {
	Pool    string
	Server  string         // It is empty while the server is not known.
	Address netip.AddrPort // It is zero if the server has none.

	// The following fields are set from the stage Responded on.
	Status  int           // This is the server's status, or 0 if no server has answered.
	Connect time.Duration // This is the time from the choice of the server until the request was sent.
	Wait    time.Duration // This is the time from there until the head of the response came.
	Total   time.Duration // This is the time from the head of the request to that of the response.
}

// Origin is the scheme, the host and the port of the URL that the client has requested (RFC 9110 section 4.3.1).
// Behind a trusted proxy, they can differ from those of the request that has reached this node.
type Origin struct {
	Secure bool   // The scheme is https.
	Host   []byte // in lower case; empty: the client named none
	Port   []byte // empty: the scheme's default
	// Reported says that a trusted proxy has named at least one of the parts.
	Reported bool
}

// Scheme returns http or https.
func (o Origin) Scheme() string {
	if o.Secure {
		return "https"
	}
	return "http"
}

// DefaultPort returns the port that the scheme implies.
func (o Origin) DefaultPort() string {
	if o.Secure {
		return "443"
	}
	return "80"
}

// AppendPort appends the port, even if the URL names none.
func (o Origin) AppendPort(dst []byte) []byte {
	if len(o.Port) == 0 {
		return append(dst, o.DefaultPort()...)
	}
	return append(dst, o.Port...)
}

// AppendAuthority appends the host and the port as in a Host header.
func (o Origin) AppendAuthority(dst []byte) []byte {
	if dst = append(dst, o.Host...); len(o.Port) > 0 {
		dst = append(append(dst, ':'), o.Port...)
	}
	return dst
}

// The formats of the current time.
const (
	isoTime  = "2006-01-02T15:04:05-07:00"
	httpTime = "Mon, 02 Jan 2006 15:04:05 GMT" // RFC 9110 section 5.6.7
)

func appendNumber[T int | int64 | uint16](dst []byte, n T) []byte {
	return strconv.AppendInt(dst, int64(n), 10)
}

func appendSeconds(dst []byte, d time.Duration) []byte {
	return strconv.AppendFloat(dst, d.Seconds(), 'f', 3, 64)
}

// ifAnswered makes a value empty if no server has answered.
func ifAnswered(read LaterReader) LaterReader {
	return func(dst []byte, u Upstream) []byte {
		if u.Status == 0 {
			return dst
		}
		return read(dst, u)
	}
}

// ofAddress reads a part of the server's address. A server without one, such as a Unix socket, gets a dash.
func ofAddress(read func(dst []byte, a netip.AddrPort) []byte) LaterReader {
	return func(dst []byte, u Upstream) []byte {
		if !u.Address.IsValid() {
			return append(dst, '-')
		}
		return read(dst, u.Address)
	}
}
