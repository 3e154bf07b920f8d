package accept

import (
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// delay handles a client connection that waits for its listener's accept rates. It reads nothing meanwhile, so the
// connection costs no TLS handshake. Afterwards it passes all events on to the next handler.
type delay struct {
	loop.Passthrough
	g        *Gate
	l        *listener.Listener
	conn     loop.Conn
	slot     Slot
	rates    shed.AcceptRates
	nextRate uint8
	timer    loop.Timer

	// The handlers before this one may have read bytes, and even the client's EOF, before the pause.
	in  []byte
	eof bool
}

// pace makes the handler of a connection that has passed the limits for each client.
func (g *Gate) pace(l *listener.Listener, conn loop.Conn, rates shed.AcceptRates, slot Slot) loop.Handler {
	var next uint8
	wait, ok := rates.Reserve(&next, g.Loop.Now())
	switch {
	case !ok:
		return g.overflow(l, conn, slot)
	case wait == 0:
		return g.Serve(l, conn, slot)
	}
	d := &delay{g: g, l: l, conn: conn, slot: slot, rates: rates, nextRate: next}
	d.timer.Fire = d.expired
	g.Loop.Arm(&d.timer, wait)
	conn.Pause()
	g.delays[d] = struct{}{}
	g.Open.Add(1)
	l.Open.Add(1)
	l.Delayed.Add(1)
	return d
}

// overflow closes a connection that would wait too long.
func (g *Gate) overflow(l *listener.Listener, conn loop.Conn, slot Slot) loop.Handler {
	slot.Release()
	l.Tally.Note(true, 0) // A canary must notice a rate that is too low.
	return g.refuseOverLimit(l, conn, OverAcceptRate)
}

func (d *delay) expired() {
	g := d.g
	switch wait, ok := d.rates.Reserve(&d.nextRate, g.Loop.Now()); {
	case !ok:
		d.end(g.overflow(d.l, d.conn, d.slot))
	case wait > 0:
		g.Loop.Arm(&d.timer, wait)
	case !g.serves(d.l, d.l.Frontend(), d.conn): // The client was denied while it waited.
		d.slot.Release()
		d.end(loop.Discard{})
	default:
		d.conn.Resume()
		d.end(g.Serve(d.l, d.conn, d.slot))
	}
}

// end passes the connection to the next handler. That one counts it already, so a drain never misses it.
func (d *delay) end(next loop.Handler) {
	in := d.in
	d.Next, d.in = next, nil
	d.g.Loop.Disarm(&d.timer)
	delete(d.g.delays, d)
	d.g.Open.Add(-1)
	d.l.Open.Add(-1)
	if len(in) > 0 {
		next.Data(in)
	}
	if d.eof {
		next.EOF()
	}
}

// abort resets a connection that still waits.
func (d *delay) abort() {
	d.conn.Abort()
	d.slot.Release()
	d.l.Accepted.Add(1)
	d.end(loop.Discard{})
}

// Data implements [loop.Handler].
func (d *delay) Data(b []byte) {
	if d.Next != nil {
		d.Next.Data(b)
		return
	}
	d.in = append(d.in, b...)
}

// EOF implements [loop.Handler].
func (d *delay) EOF() {
	if d.Next != nil {
		d.Next.EOF()
		return
	}
	d.eof = true
}

// Closed implements [loop.Handler].
func (d *delay) Closed(err error) {
	if d.Next != nil {
		d.Next.Closed(err)
		return
	}
	d.abort()
}
