package recent

import (
	"encoding/binary"
	"net/netip"
	"time"
)

// Entry is a request, a connection or a flow that has ended. The fields are those of the access log.
type Entry struct {
	At    time.Time
	Owner string // at that time; empty: the platform
	// Failed says that the node or a server is to blame. A status of 5xx implies it.
	Failed bool

	Listener, Route, Pool, Server string
	Protocol, Why, Detail, User   string

	Client                          netip.AddrPort
	Secure                          bool
	Method, Host, Target, Agent, ID []byte
	Status, Tries                   int
	BytesIn, BytesOut               int64
	Total                           time.Duration
}

// Longer texts are cut, so that any entry fits into a chunk.
const (
	MaxTarget = 1024
	MaxText   = 256
)

// An entry is encoded in four parts, each of them a text: a length of two bytes, and that many bytes.
//
//	key    its queue: the kind, the owner, and for failures the listener and the route
//	names  listener, route, pool, server, protocol, why, detail, method, host
//	agent
//	body   time (8 bytes), status (2), port (2), secure (1); address, ID, target, user; varints of tries, bytes and duration
//
// Many entries have the same names or the same agent, which a chunk stores once.
func (e *Entry) append(b []byte, at int64) []byte {
	kind := e.kind()
	b, part := open(b)
	b = appendText(append(b, byte(kind)), e.Owner, MaxText)
	if kind == failures {
		b = appendText(appendText(b, e.Listener, MaxText), e.Route, MaxText)
	}
	b, part = open(shut(b, part))
	for _, name := range [...]*string{&e.Listener, &e.Route, &e.Pool, &e.Server, &e.Protocol, &e.Why, &e.Detail} {
		b = appendText(b, *name, MaxText)
	}
	b = shut(appendText(appendText(b, e.Method, MaxText), e.Host, MaxText), part)
	b, part = open(appendText(b, e.Agent, MaxText))

	b = le.AppendUint16(le.AppendUint16(le.AppendUint64(b, uint64(at)), uint16(e.Status)), e.Client.Port())
	if b = append(b, 0); e.Secure {
		b[len(b)-1] = 1
	}
	b, address := open(b)
	b, _ = e.Client.Addr().Unmap().WithZone("").AppendBinary(b) // never fails
	b = appendText(appendText(appendText(shut(b, address), e.ID, MaxText), e.Target, MaxTarget), e.User, MaxText)
	for _, n := range [...]int64{int64(e.Tries), e.BytesIn, e.BytesOut, e.Total.Microseconds()} {
		b = binary.AppendUvarint(b, uint64(max(n, 0)))
	}
	return shut(b, part)
}

func (e *Entry) kind() kind {
	switch {
	case e.Failed || e.Status >= 500:
		return failures
	case e.Status >= 400:
		return refusals
	}
	return others
}

var le = binary.LittleEndian

// open starts a text whose length shut fills in.
func open(b []byte) (_ []byte, at int) { return append(b, 0, 0), len(b) }

func shut(b []byte, at int) []byte {
	le.PutUint16(b[at:], uint16(len(b)-at-2))
	return b
}

func appendText[T string | []byte](b []byte, text T, most int) []byte {
	n := min(len(text), most)
	if b = le.AppendUint16(b, uint16(n)); n == 0 {
		return b
	}
	return append(b, text[:n]...)
}

// reader reads what Entry.append has written.
type reader []byte

func (r *reader) text() []byte {
	end := 2 + int(le.Uint16(*r))
	text := (*r)[2:end:end]
	*r = (*r)[end:]
	return text
}

func (r *reader) number() int64 {
	n, size := binary.Uvarint(*r)
	*r = (*r)[size:]
	return int64(n)
}

// stored is an entry in a chunk.
type stored struct {
	seq                uint64
	names, agent, body []byte
}

func (s *stored) at() int64   { return int64(le.Uint64(s.body)) }
func (s *stored) status() int { return int(le.Uint16(s.body[8:])) }

// client returns the client's address, and what follows it.
func (s *stored) client() (address netip.Addr, rest reader) {
	rest = s.body[13:]
	address, _ = netip.AddrFromSlice(rest.text()) // It is empty if the log omits it.
	return address, rest
}

// decode returns the entry without what its queue says. It refers to the memory of s.
func (s *stored) decode() Entry {
	e := Entry{At: time.Unix(0, s.at()), Status: s.status(), Secure: s.body[12] == 1, Agent: s.agent}
	names := reader(s.names)
	for _, name := range [...]*string{&e.Listener, &e.Route, &e.Pool, &e.Server, &e.Protocol, &e.Why, &e.Detail} {
		*name = string(names.text())
	}
	e.Method, e.Host = names.text(), names.text()
	address, r := s.client()
	e.Client = netip.AddrPortFrom(address, le.Uint16(s.body[10:]))
	e.ID, e.Target, e.User = r.text(), r.text(), string(r.text())
	e.Tries, e.BytesIn, e.BytesOut, e.Total = int(r.number()), r.number(), r.number(), time.Duration(r.number())*time.Microsecond
	return e
}
