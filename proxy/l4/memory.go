package l4

import (
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
)

// This file gives descriptors and memory back when a budget is used up. Its methods must not be called on a loop. They call
// their arguments on one loop after the other.

// cutIf resets some relays.
func (f *Forwarder) cutIf(why reason, chosen func(*relay) bool) {
	f.eachRelay(func(r *relay) {
		if chosen(r) {
			r.cut(why)
		}
	})
}

// CloseSilentIf closes the chosen ones of the connections whose clients still owe a PROXY header or a TLS handshake.
func (f *Forwarder) CloseSilentIf(chosen func(since time.Duration) bool) {
	f.cutIf(idle, func(r *relay) bool {
		owes := r.phase == awaitHeader || r.phase == awaitHello && !r.frontend.Stream.WithoutTLS
		return owes && chosen(r.start)
	})
	for eventLoop, w := range f.crews {
		loop.Call(eventLoop, func() {
			if w.tls != nil {
				w.tls.CloseSilentIf(chosen)
			}
		})
	}
}

// ResetIf resets the connections that are chosen by the bytes that they buffer.
func (f *Forwarder) ResetIf(chosen func(buffered int, client loop.Conn) bool) {
	f.cutIf(noMemory, func(r *relay) bool { return chosen(r.buffered(), r.client.conn) })
}

// Buffered returns the bytes that all connections buffer in this process.
func (f *Forwarder) Buffered() (n int) {
	f.ResetIf(func(buffered int, _ loop.Conn) bool {
		n += buffered
		return false
	})
	return n
}

func (r *relay) buffered() int {
	n := cap(r.said) + r.client.conn.Pending()
	if r.server.conn != nil {
		n += r.server.conn.Pending()
	}
	return n
}
