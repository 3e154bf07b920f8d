package secure

import (
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/engine/inmem"
)

// A node that got more handshakes than it could compute once completed none, since it served only clients that had given up.
func TestACongestedLoopServesTheNewestClient(t *testing.T) {
	whole := hello(t)
	for _, tt := range []struct {
		name    string
		waited  time.Duration
		served  int  // This client gets the next turn.
		dropped bool // The client that has closed its side gets no turn.
	}{
		{"a short queue", congestedAfter / 2, 0, false},
		{"a long queue", congestedAfter, 2, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inBubble(t, Limits{}, func(r *rig) {
				var clients []*inmem.Peer
				for range 3 {
					e, _ := r.accept(serverConfig(), nil)
					e.peer.Write(whole)
					r.engine.Run()
					clients = append(clients, e.peer)
				}
				r.engine.Advance(tt.waited)
				clients[1].CloseWrite()
				r.engine.Run()
				if dropped := len(r.failures) == 1 && r.failures[0].Reason == Overloaded; dropped != tt.dropped {
					r.t.Errorf("failures: %v", r.failures)
				}
				r.loop.turns.next()
				r.engine.Run()
				for i, c := range clients {
					if answered := c.Read() != ""; answered != (i == tt.served) {
						r.t.Errorf("client %d was answered: %v", i, answered)
					}
				}
			})
		})
	}
}

// In a burst of dials, the first ones once ran into their connect timeout behind the beginnings of all others.
func TestAHandshakeIsFinishedBeforeOthersAreBegun(t *testing.T) {
	inBubble(t, Limits{}, func(r *rig) {
		var e *end
		r.engine.Accept = acceptEnd(r, &e)
		first := &session{}
		r.loop.Dial(backend, clientConfig(0), first)
		r.settle()
		server := e.peer
		r.loop.Dial(backend, clientConfig(0), &session{})
		r.engine.Run()
		server.Write("HTTP/1.1 400 Bad Request\r\n\r\n")
		r.engine.Run()
		r.loop.turns.next()
		if len(first.closed) != 1 {
			r.t.Error("the answer to the first handshake did not get the next turn")
		}
	})
}
