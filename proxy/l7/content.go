package l7

import (
	"io"
	"strconv"
	"sync"
	"syscall"

	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/l7/reply"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/pagecache"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// content is an upstream that sends a step's response in place of a server's, one piece each time the client has taken
// the previous one. The loop sends what is in memory, and a goroutine whatever may need a disk.
type content struct {
	x       *exchange // nil: it has ended
	c       *step.Content
	memory  step.Memory     // It has the body, unless it is nil.
	file    *pagecache.File // So has this.
	offset  int64           // of the body in memory and file
	at      int64           // This many bytes of the body were passed on.
	flow    loop.Flow
	length  [20]byte // This is the memory for the value of Content-Length.
	busy    bool     // Another goroutine reads or sends, or the content waits for its turn.
	copies  bool     // sendfile(2) does not work for this file or connection
	cold    bool     // A part of the file was not cached. The next ones may seem so while the disk still reads them ahead.
	limited bool     // awaitSent has lowered the socket's limit.
}

const (
	// maxReads bounds how many files are read at a time by one server.
	maxReads = 64
	// pieceOfFile is how much of a file is read at a time.
	pieceOfFile = 128 << 10
	// sendFrom is the least length of a body for which sendfile(2) is used.
	sendFrom = 32 << 10
	// sendAtOnce limits the bytes that are sent before other files have their turn.
	sendAtOnce = 4 << 20
	// sendInTurn and copyInTurn are the same for the loop, with and without sendfile(2).
	sendInTurn, copyInTurn = socket.MostUnsent, 256 << 10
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
	u.locate()
	switch b := c.Body; {
	case u.sendCached():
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

// locate finds out whether the loop can get at the body.
func (u *content) locate() {
	if u.c.File == nil {
		return
	}
	var outer io.ReaderAt
	outer, u.offset, _ = u.c.File.Outer()
	u.file, _ = outer.(*pagecache.File)
	if u.memory, _ = outer.(step.Memory); u.memory != nil && u.socket() != nil {
		u.file = u.memory.File()
	}
}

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
	case u.sendCached(), u.send():
	case u.memory != nil, u.file != nil && u.file.Local():
		u.awaitTurn()
	default:
		u.read()
	}
}

// awaitTurn makes the loop call Again. Pieces are copied only then: within a callback of an HTTP/2 connection, they would
// not count as pending, so each of its streams would add one.
func (u *content) awaitTurn() {
	u.busy = true
	switch w := u.x.w; {
	case w.turns == nil:
		w.loop.Post(u.Again)
	case w.turns.Congested():
		w.turns.AddBulk(u, &u.flow)
	default:
		w.turns.Add(u, &u.flow)
	}
}

// Again implements [loop.Waiter].
func (u *content) Again() {
	u.busy = false
	switch {
	case u.x == nil:
		u.close()
	case u.congested():
		u.awaitTurn()
	case u.x.answer.pending() > 0:
		u.x.answer.tellHeld()
	case u.sendCached(), u.send():
	default:
		u.copyCached()
	}
}

// copyCached passes on pieces that are in memory, for one turn.
func (u *content) copyCached() {
	buffer := pieces.Get().(*[pieceOfFile]byte)
	defer pieces.Put(buffer)
	for end := min(u.at+copyInTurn, u.c.Length); u.at < end && u.x.answer.pending() == 0; {
		b := buffer[:min(pieceOfFile, u.c.Length-u.at)]
		if u.memory != nil {
			piece := u.memory.Piece(u.offset + u.at)
			b = piece[:min(len(piece), len(b))]
		} else if b = b[:u.file.ReadCached(b, u.offset+u.at)]; len(b) == 0 {
			u.read()
			return
		}
		u.x.watchdog.touch()
		u.busy = true // A piece that makes the client's connection resume must not start the next one.
		continues := u.pass(b)
		if u.busy = false; !continues {
			if u.x == nil {
				u.close()
			}
			return
		}
	}
	u.next()
}

// pieces are buffers of reads.
var pieces = sync.Pool{New: func() any { return new([pieceOfFile]byte) }}

// read reads a piece on another goroutine.
func (u *content) read() {
	u.busy = true
	most := min(pieceOfFile, u.c.Length-u.at)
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
	return len(b) >= loop.BulkFrom && u.x != nil && u.congested()
}

func (u *content) congested() bool { return u.x.w.turns != nil && u.x.w.turns.Congested() }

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

// socket returns the client's socket if sendfile(2) suits the body, and nil otherwise. That saves copying the
// body through the process.
func (u *content) socket() loop.Socket {
	x := u.x
	if u.c.Length < sendFrom || u.copies || x.answer.inspection != nil || x.steps.effects.needsBody() {
		return nil
	}
	to, _ := x.down.direct().(loop.Socket)
	return to
}

// sendable returns how many more bytes sendfile(2) may send. A socket only refers to a file's pages, so a write to the file changes the
// bytes that it has queued. Therefore the last byte is copied, after the others have left, and only if the file is unchanged.
func (u *content) sendable() int64 {
	if u.memory != nil {
		return u.c.Length - u.at
	}
	return u.c.Length - u.at - 1
}

// awaitSent waits until the socket has sent its queue. It reports false if that has happened.
func (u *content) awaitSent(to loop.Socket) bool {
	fd, ok := to.Lend()
	if !ok {
		return false
	}
	unsent := socket.Unsent(fd)
	if unsent == 0 {
		if u.limited {
			u.limited = false
			socket.LimitUnsent(fd, socket.MostUnsent)
		}
		return false
	}
	// A long queue is awaited by halves, so that the watchdog sees a slow client's progress.
	if unsent < pieceOfFile {
		unsent = 1
	}
	u.limited = true
	u.x.watchdog.touch()
	socket.LimitUnsent(fd, unsent)
	to.AwaitRoom()
	return true
}

// sendCached calls sendfile(2) on the loop, or waits for a turn to do so. It reports false if that is not possible now.
func (u *content) sendCached() bool {
	to := u.socket()
	switch {
	case to == nil || u.file == nil:
		return false
	case u.sendable() == 0:
		return u.awaitSent(to)
	case u.cold:
		return false
	}
	x, at, most := u.x, u.offset+u.at, min(u.sendable(), sendInTurn)
	if u.congested() {
		x.down.flush()
		u.awaitTurn()
		return true
	}
	fd, ok := to.Lend()
	if !ok {
		return false
	}
	if u.cold = !u.file.Cached(at, most); u.cold {
		return false
	}
	if head := x.w.out; len(head) > 0 {
		n, _ := socket.SendMore(fd, head)
		if x.w.out = head[:copy(head, head[n:])]; n < len(head) {
			return false // The engine sends the rest, or gets the error.
		}
	}
	n, err := u.file.SendCached(fd, at, most)
	if x.w.turns != nil {
		x.w.turns.Spliced(&u.flow, n, false)
	}
	switch u.count(int64(n)); {
	case err != nil && err != syscall.EAGAIN:
		u.copies = true // Copying reports the real error.
		return false
	case int64(n) < most:
		to.AwaitRoom()
	case u.at < u.c.Length:
		u.awaitTurn()
	default:
		u.end()
	}
	return true
}

// send calls sendfile(2) on another goroutine. It reports false if that is not possible now.
func (u *content) send() bool {
	x, to, left := u.x, u.socket(), u.sendable()
	if to == nil || u.file == nil || u.memory != nil || left == 0 {
		return false
	}
	fd, err := to.Duplicate()
	if err != nil {
		return false // the engine still has bytes to send
	}
	u.busy = true
	loop, reads, at := x.w.loop, x.w.reads, u.offset+u.at
	go func() {
		reads <- struct{}{}
		n, outcome := int64(0), socket.SendRefused // Copying then reports the error.
		if u.file.Rewritten() {
			_ = syscall.Close(fd)
		} else {
			n, outcome = socket.SendFile(fd, u.file.File, at, min(left, sendAtOnce))
		}
		u.file.WasRead(at, n)
		<-reads
		if !loop.Post(func() { u.sent(to, n, outcome) }) {
			u.orphaned()
		}
	}()
	return true
}

// sent continues after the system has sent n bytes.
func (u *content) sent(to loop.Socket, n int64, why socket.SendOutcome) {
	u.busy = false
	if u.x == nil {
		u.close()
		return
	}
	u.count(n)
	if u.copies = why == socket.SendRefused; why == socket.SendFull {
		to.AwaitRoom()
	} else {
		u.next()
	}
}

// count records that the system has sent n bytes.
func (u *content) count(n int64) {
	u.at += n
	u.x.answer.bytes += n
	if n > 0 {
		u.x.watchdog.touch()
	}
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
