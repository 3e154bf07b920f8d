package login

import (
	"hash/maphash"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Request has what matters about a request for logins. The zero value has no credentials, and may use no [Binding].
type Request struct {
	Leg Leg
	// Bound says that the request may use a binding. It is decided before the cache sees the request, and never set later.
	// Otherwise the cache could store a user's page as the response to an anonymous request.
	Bound bool

	parallel bool       // The client may send other requests at the same time.
	user     netip.Addr // It separates the users of a proxy in front, which may share its connections among them.
	target   uint64     // a hash of the target, which is the same in all legs of a handshake
}

var seed = maphash.MakeSeed()

// Identify records who has sent req. client is the address that trusted sources report, and peer is the connection's.
func (r *Request) Identify(req *http1.Request, client, peer netip.Addr) {
	r.parallel, r.user, r.target = req.HTTP2, client, maphash.Bytes(seed, req.Target)
	// A proxy need not be trusted for this, since its header only narrows who may use its own connection's logins.
	if named, ok := http1.LastAddress(req.Fields, "x-forwarded-for"); ok && client == peer {
		r.user = named
	}
}

// Conn is a connection to a server.
type Conn interface {
	// Free reports whether the connection can take a request now.
	Free() bool
	// Retire closes the connection as soon as it carries no request.
	Retire()
}

// phase says how far a connection's login has come.
type phase uint8

const (
	offered     phase = iota // The server has asked for a login.
	challenged               // The server waits for the next leg.
	established              // The server may know the user.
)

// Binding reserves a server connection for one client connection.
type Binding struct {
	Conn    Conn
	Pool    *pool.Pool
	Server  *pool.Server
	Options *pool.ConnOptions
	Name    string        // the server name for TLS
	Idle    time.Duration // the client's idle timeout

	client loop.Conn  // nil: the binding has ended
	user   netip.Addr // zero: nobody has sent credentials on the connection
	target uint64     // of the last request with credentials
	phase  phase
}

// Sent records a request that the connection carries.
func (b *Binding) Sent(r *Request) {
	if r.Leg != None {
		b.user, b.target = r.user, r.target
	}
}

// Answered records the server's final response to r.
func (b *Binding) Answered(r *Request, res *http1.Response) {
	switch token, demanded := challengeIn(res); {
	case len(token) > 0 && r.Leg != None:
		b.phase = challenged
	case demanded:
		b.phase = offered
	case r.Leg != None:
		b.phase = established
	}
}

// Challenged reports whether the connection is in the middle of a handshake, which fails if the client goes elsewhere.
func (b *Binding) Challenged() bool { return b.phase == challenged }

// Ended reports whether the connection may carry no further request.
func (b *Binding) Ended() bool { return b.client == nil }

// Keep returns how long the connection stays open without a request. A login lasts as long as an idle client would.
func (b *Binding) Keep() time.Duration {
	if !b.user.IsValid() {
		return b.Options.Idle
	}
	return max(b.Options.Idle, b.Idle)
}

// preference says how well a connection in each phase suits each leg. Higher is better.
var preference = [...][3]int{
	None:  {established: 3, offered: 2, challenged: 1},
	First: {offered: 3, established: 2, challenged: 1},
	Later: {challenged: 3, offered: 2, established: 1},
}

// rank says how well the connection suits r. It is 0 if r must not use it.
func (b *Binding) rank(r *Request) int {
	switch {
	case b.user.IsValid() && b.user != r.user, !b.Conn.Free():
		return 0
	case b.phase == challenged && r.Leg != Later && r.parallel: // It would break another stream's handshake.
		return 0
	case b.phase == challenged && r.Leg == Later && b.target == r.target:
		return preference[Later][challenged] + 1
	}
	return preference[r.Leg][b.phase]
}

// MaxPerClient limits the bindings of one client connection. It needs one for each pool, parallel stream, or user of a proxy.
const MaxPerClient = 32

// Table has the bindings of one event loop, by client connection. The zero value is empty.
type Table struct {
	byClient map[loop.Conn][]*Binding // The most recently used one is last.
}

// Empty reports whether there is no binding.
func (t *Table) Empty() bool { return len(t.byClient) == 0 }

// Add reserves b's connection for a client. Without a client, the connection carries only its present request.
func (t *Table) Add(client loop.Conn, b *Binding) {
	if client == nil {
		b.Conn.Retire()
		return
	}
	if held := t.byClient[client]; len(held) == MaxPerClient {
		t.retire(held[0])
	}
	if t.byClient == nil {
		t.byClient = map[loop.Conn][]*Binding{}
	}
	b.client = client
	t.byClient[client] = append(t.byClient[client], b)
}

// Has reports whether a client has a binding that fits.
func (t *Table) Has(client loop.Conn, fits func(*Binding) bool) bool {
	return slices.ContainsFunc(t.byClient[client], fits)
}

// Find returns the binding that suits r best, among the client's that fit. It returns nil if r may use none.
func (t *Table) Find(client loop.Conn, r *Request, fits func(*Binding) bool) (best *Binding) {
	if !r.Bound {
		return nil
	}
	highest := 0
	for _, b := range slices.Backward(t.byClient[client]) {
		if rank := b.rank(r); rank > highest && fits(b) {
			best, highest = b, rank
		}
	}
	return best
}

// Take is like Find, for a request that then uses the binding.
func (t *Table) Take(client loop.Conn, r *Request, fits func(*Binding) bool) *Binding {
	b := t.Find(client, r, fits)
	if b != nil {
		t.byClient[client] = append(without(t.byClient[client], b), b)
	}
	return b
}

func without(held []*Binding, b *Binding) []*Binding {
	return slices.DeleteFunc(held, func(other *Binding) bool { return other == b })
}

// Forget removes the binding of a connection that is closed. b may be nil.
func (t *Table) Forget(b *Binding) {
	if b == nil || b.Ended() {
		return
	}
	if held := without(t.byClient[b.client], b); len(held) > 0 {
		t.byClient[b.client] = held
	} else {
		delete(t.byClient, b.client)
	}
	b.client = nil
}

func (t *Table) retire(b *Binding) {
	t.Forget(b)
	b.Conn.Retire()
}

// Retire ends the chosen bindings of a client, and closes their connections.
func (t *Table) Retire(client loop.Conn, chosen func(*Binding) bool) {
	if t.Empty() {
		return
	}
	for _, b := range slices.Clone(t.byClient[client]) {
		if chosen(b) {
			t.retire(b)
		}
	}
}

// Shrink closes free connections, and returns their number. Each client keeps its most recent one, for which the
// budget of file descriptors has room.
func (t *Table) Shrink() (closed int) {
	for _, held := range t.byClient {
		for _, b := range slices.Clone(held[:len(held)-1]) {
			if b.Conn.Free() {
				t.retire(b)
				closed++
			}
		}
	}
	return closed
}
