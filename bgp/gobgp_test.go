package bgp

import (
	"log/slog"
	"testing"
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
