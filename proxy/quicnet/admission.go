package quicnet

import (
	"context"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/listener"
)

// accept admits the new connections of a transport until it is closed.
func (p *port) accept(t *quic.Transport) error { return p.server.admission.Listen(t, p) }

// Owner implements [admit.Port].
func (p *port) Owner() *listener.Listener { return p.owner.Load() }

// Hold implements [admit.Port]. It must not wait for Server.mu, whose holder may wait for the transport to close.
func (p *port) Hold() (release func()) {
	p.holds.Add(1)
	release = func() { p.release(func() { p.holds.Add(-1) }) }
	if p.owner.Load() == nil {
		go release()
		return nil
	}
	return release
}

// Connected implements [admit.Port].
func (p *port) Connected(c *quic.Conn) {
	p.server.mu.Lock()
	defer p.server.mu.Unlock()
	p.conns[c] = struct{}{}
	context.AfterFunc(c.Context(), func() { p.release(func() { delete(p.conns, c) }) })
}
