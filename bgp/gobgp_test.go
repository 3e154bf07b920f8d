package bgp

import (
	"log/slog"
	"testing"

	api "github.com/osrg/gobgp/v3/api"
)

// GoBGP clears its settings when it stops, and a peer reads them when the router's OPEN comes. The race detector
// reports it if the engine does not wait for its peers.
func TestAnEngineStopsWhileAnOpenComes(t *testing.T) {
	r := newFakeRouter(t, bothFamilies())
	p := paramsOf(state(), r.neighbor("one"))
	for i := range 300 {
		e, err := newEngine(p, nil, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		conn, peer, err := e.attach(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(make([]byte, 1)); err != nil { // GoBGP has sent its own OPEN, and waits for the router's.
			t.Fatal(err)
		}
		if _, err := conn.Write(bothFamilies()); err != nil {
			t.Fatal(err)
		}
		if i%2 == 0 { // Otherwise the engine has to remove the peer itself.
			e.detach(peer)
		}
		e.stop()
		_ = conn.Close()
	}
}

// GoBGP cannot refuse an OPEN that comes while it enters OpenSent. It would leave the connection open and say nothing.
func TestAnEngineIsReadyToRefuseAnOpenAtOnce(t *testing.T) {
	r := newFakeRouter(t, openMessage(65001, 3))
	e, err := newEngine(paramsOf(state(), r.neighbor("one")), nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer e.stop()
	for range 200 {
		conn, addr, err := e.attach(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var got api.PeerState_SessionState
		err = e.server.ListPeer(t.Context(), &api.ListPeerRequest{Address: addr.String()}, func(p *api.Peer) { got = p.GetState().GetSessionState() })
		if err != nil || got != api.PeerState_OPENSENT {
			t.Fatalf("after attach, the peer is in the state %s (error: %v), want OPENSENT", got, err)
		}
		p := &peer{t: t, conn: conn, buf: make([]byte, maxMessage)}
		p.send(r.open)
		p.await(typeNotification)
		_ = conn.Close()
		e.detach(addr)
	}
}
