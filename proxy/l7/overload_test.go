package l7

import (
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/engine"
	"github.com/pharos-lb/pharos/proxy/l7/engine/secure"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// withoutTurns is a loop that is too busy to run posted functions, so its handshakes get no turn.
type withoutTurns struct{ engine.Loop }

func (withoutTurns) Post(func()) bool { return true }

func TestAServerIsNotBlamedForTheNodesQueueOfHandshakes(t *testing.T) {
	client, err := tls.NewStore(time.Now).Client(tls.ClientConfig{ServerName: "a.example"})
	if err != nil {
		t.Fatal(err)
	}
	for _, http2 := range []bool{false, true} {
		r := newRig()
		r.w.tls = secure.NewLoop(withoutTurns{r.loop}, secure.NewHandshakes(secure.Limits{Timeout: 5 * time.Second}))
		r.terms(func(t *pool.Terms) {
			t.TLS, t.HTTP2, t.Connect = client, http2, time.Second
		})
		r.pool.Tally.Begin()
		c := r.client()
		c.Write(get)
		r.loop.Run()
		r.loop.Advance(4 * time.Second)
		if got := c.Read(); got != "" {
			t.Errorf("HTTP/2 %v: the request did not wait for its turn: %q", http2, got)
		}
		r.loop.Advance(2 * time.Second)
		if got := c.Read(); !strings.HasPrefix(got, "HTTP/1.1 502") {
			t.Errorf("HTTP/2 %v: the answer is %q", http2, got)
		}
		if n := r.pool.Tally.Counts().Errors; n != 0 {
			t.Errorf("HTTP/2 %v: the server has %d failures", http2, n)
		}
		r.settled(t)
	}
}
