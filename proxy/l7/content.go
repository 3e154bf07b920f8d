package l7

import (
	"os"
	"strconv"
	"sync"

	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/l7/reply"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// content is an upstream that sends a step's response in place of a server's. It reads files on a goroutine, one
// piece each time the client has taken the previous one.
type content struct {
	x      *exchange // nil: it has ended
	c      *step.Content
	at     int64 // This many bytes of the body were passed on.
	flow   loop.Flow
	length [20]byte // This is the memory for the value of Content-Length.
	busy   bool     // Another goroutine reads or sends, or a piece waits for its turn.
	copies bool     // sendfile(2) does not work for this file or connection
	full   bool     // the last sendfile(2) has filled the socket's buffer
}

const (
	// maxReads bounds how many files are read at a time by one server.
	maxReads = 64
	// pieceOfFile is how much of a file is read at a time.
	pieceOfFile = 128 << 10
	// sendFrom is the least number of remaining bytes for which sendfile(2) is used.
	sendFrom = 32 << 10
	// sendAtOnce limits the bytes that are sent before other files have their turn.
	sendAtOnce = 4 << 20
	// wakingPiece is sent through the engine when sendfile(2) has filled the socket. The engine then reports when
	// there is room again.
	wakingPiece = 32 << 10
)

// serve answers the request with a step's content.
func (a *answer) serve(c *step.Content) {
	x := a.x
	x.upload.dropGathered()
	u := &content{x: x, c: c}
	x.attempt.up = u
	if c.Cached {
		x.l.Cached.Inc(x.w.number)
	}
	r := &x.w.response
	fields := append(x.w.served[:0], c.Fields...)
	bodiless := c.Status == 204 || c.Status == 304
	if !bodiless {
		fields = append(fields, http1.Field{Name: nameLength, Value: strconv.AppendInt(u.length[:0], c.Length, 10), Kind: http1.ContentLength})
	}
	x.w.served = fields
	r.Make(c.Status, []byte(reply.Phrase(c.Status)), fields, c.Length, bodiless || x.request.isHead || c.Length == 0)
	r.HTTP2 = false
	x.watchdog.arm(x.frontend.HTTP.Exchange)
	a.head(r)
	if r.Body == http1.NoBody {
		u.end()
		return
	}
	switch b := c.Body; {
	case u.mustWait(b):
		u.busy = true
		x.w.turns.AddBulk(&piece{of: u, b: b}, &u.flow)
		x.down.flush()
	case len(b) == 0:
		x.down.flush() // The head must not stay in the worker's buffer while the file is read.
		u.next()
	case u.pass(b):
		u.next()
	}
}

var nameLength = []byte("Content-Length")

// pass sends a piece, and reports whether the exchange continues.
func (u *content) pass(b []byte) bool {
	x := u.x
	u.at += int64(len(b))
	if x.w.turns != nil {
		x.w.turns.Moved(&u.flow, len(b), false)
	}
	if !x.answer.data(b) {
		return false
	}
	if u.at < u.c.Length {
		x.down.flush()
	}
	return u.x == x
}

func (u *content) end() {
	if x := u.x; x.answer.end(nil) && u.x == x {
		x.complete(true)
	}
}

// next sends the next piece, if the client has taken all earlier ones.
func (u *content) next() {
	switch {
	case u.x == nil || u.busy:
	case u.at == u.c.Length:
		u.end()
	case u.x.answer.pending() > 0:
		u.x.answer.tellHeld()
	case u.send():
	default:
		u.read()
	}
}

// pieces are buffers of reads.
var pieces = sync.Pool{New: func() any { return new([pieceOfFile]byte) }}

// read reads a piece on another goroutine.
func (u *content) read() {
	u.busy = true
	most := int64(pieceOfFile)
	if u.full {
		u.full, most = false, wakingPiece
	}
	most = min(most, u.c.Length-u.at)
	w, at, file := u.x.w, u.at, u.c.File
	go func() {
		p := &piece{of: u, buffer: pieces.Get().(*[pieceOfFile]byte)}
		w.reads <- struct{}{}
		n, err := file.ReadAt(p.buffer[:most], at)
		<-w.reads
		p.b, p.err = p.buffer[:n], err
		if !w.loop.Post(p.arrived) {
			u.orphaned()
		}
	}()
}

// piece is a part of a body that is ready to be sent.
type piece struct {
	of     *content
	b      []byte
	err    error
	buffer *[pieceOfFile]byte // It is nil if b belongs to the step.
}

// arrived sends the piece, or lets it wait for its turn.
func (p *piece) arrived() {
	if u := p.of; u.mustWait(p.b) {
		u.x.w.turns.AddBulk(p, &u.flow)
	} else {
		p.Again()
	}
}

// Again implements [loop.Waiter].
func (p *piece) Again() {
	if p.of.got(p.b, p.err); p.buffer != nil {
		pieces.Put(p.buffer)
	}
}

// mustWait reports whether b has to take turns with the loop's bulk transfers.
func (u *content) mustWait(b []byte) bool {
	return len(b) >= loop.BulkFrom && u.x != nil && u.x.w.turns != nil && u.x.w.turns.Congested()
}

// got sends a piece that was read from the file.
func (u *content) got(b []byte, err error) {
	u.busy = false
	switch {
	case u.x == nil:
		u.close()
	case len(b) == 0: // the file is shorter now, or cannot be read
		u.x.w.log.Error("a file cannot be sent", "listener", u.x.l.Name, "error", err)
		u.x.fail(502, reason.ContentBroke)
	default:
		u.x.watchdog.touch()
		if u.pass(b) {
			u.next()
		}
	}
}

// send sends a large part of a file with sendfile(2), which saves copying it through the process. It reports false
// if that is not possible now.
func (u *content) send() bool {
	x, left := u.x, u.c.Length-u.at
	if left < sendFrom || u.copies || u.full || x.answer.inspection != nil || x.steps.effects.needsBody() {
		return false
	}
	outer, offset, _ := u.c.File.Outer()
	file, isFile := outer.(*os.File)
	to, isSocket := x.down.direct().(loop.Socket)
	if !isFile || !isSocket {
		u.copies = true
		return false
	}
	fd, err := to.Duplicate()
	if err != nil {
		return false // the engine still has bytes to send
	}
	u.busy = true
	loop, reads, at := x.w.loop, x.w.reads, offset+u.at
	go func() {
		reads <- struct{}{}
		n, outcome := socket.SendFile(fd, file, at, min(left, sendAtOnce))
		<-reads
		if !loop.Post(func() { u.sent(n, outcome) }) {
			u.orphaned()
		}
	}()
	return true
}

// sent continues after the system has sent n bytes.
func (u *content) sent(n int64, why socket.SendOutcome) {
	u.busy = false
	if u.x == nil {
		u.close()
		return
	}
	u.at += n
	u.x.answer.bytes += n
	u.copies, u.full = why == socket.SendRefused, why == socket.SendFull
	if n > 0 {
		u.x.watchdog.touch()
	}
	u.next()
}

// close releases the file once nobody reads it.
func (u *content) close() {
	if u.c.Close != nil && !u.busy {
		u.c.Close()
		u.c.Close = nil
	}
}

// orphaned is called on another goroutine when the loop has ended.
func (u *content) orphaned() {
	u.busy = false
	u.close()
}

// leave ends the content's part in the exchange.
func (u *content) leave() {
	u.x = nil
	u.close()
}

func (u *content) finish(_, _ bool) { u.leave() }
func (u *content) abort()           { u.leave() }
func (u *content) resume()          { u.next() }

// The request's body is not needed.

func (u *content) start([]byte)                     {}
func (u *content) body([]byte, bool, []http1.Field) {}
func (u *content) tunnel([]byte)                    {}
func (u *content) closeTunnel()                     {}
func (u *content) ended() bool                      { return false }
func (u *content) pending() int                     { return 0 }
func (u *content) open() bool                       { return true }
func (u *content) kept() bool                       { return false }
func (u *content) heard() bool                      { return true }
