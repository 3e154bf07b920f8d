package quicnet

import (
	"context"
	"crypto/tls"
	"errors"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/listener"
)

type ownerKey struct{}

var errNotAccepting = errors.New("the port accepts no connections")

// accept admits the new connections of a transport until it is closed.
func (p *port) accept(t *quic.Transport) error {
	t.ConnContext = func(ctx context.Context, _ *quic.ClientInfo) (context.Context, error) {
		if owner := p.owner.Load(); owner != nil {
			return context.WithValue(ctx, ownerKey{}, owner), nil
		}
		return nil, errNotAccepting
	}
	accepted, err := t.Listen(&tls.Config{GetConfigForClient: tlsFor}, &quic.Config{GetConfigForClient: p.configFor})
	if err != nil {
		return err
	}
	go func() {
		for {
			c, err := accepted.Accept(context.Background())
			if err != nil {
				return
			}
			p.server.mu.Lock()
			p.conns[c] = struct{}{}
			p.server.mu.Unlock()
			context.AfterFunc(c.Context(), func() { p.release(func() { delete(p.conns, c) }) })
			p.server.serve(c.Context().Value(ownerKey{}).(*listener.Listener), c)
		}
	}()
	return nil
}

// tlsFor returns the listener's TLS settings, for HTTP/3.
func tlsFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	c, err := hello.Context().Value(ownerKey{}).(*listener.Listener).Frontend().TLS.GetConfigForClient(hello)
	if err != nil {
		return nil, err
	}
	c = c.Clone()
	c.NextProtos = []string{"h3"}
	return c, nil
}

// configFor returns the limits of a connection, which are those of HTTP/2.
func (p *port) configFor(*quic.ClientInfo) (*quic.Config, error) {
	owner := p.owner.Load()
	if owner == nil {
		return nil, errNotAccepting
	}
	settings := &owner.Frontend().HTTP
	return &quic.Config{
		HandshakeIdleTimeout: settings.Header / 2, MaxIdleTimeout: max(settings.Idle, settings.Exchange),
		MaxIncomingStreams: 128, MaxIncomingUniStreams: 8,
		InitialStreamReceiveWindow: 256 << 10, InitialConnectionReceiveWindow: 1 << 20,
	}, nil
}
