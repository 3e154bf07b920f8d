package endtoend

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/net/websocket"
)

// TestTheManualsRecipes applies each recipe to a cluster of one node, runs its commands, and checks what it promises.
func TestTheManualsRecipes(t *testing.T) {
	sandboxed(t, func() {
		m := openManual(t)
		c := cook{newReader(bringUpManual(t, "recipes", "frr", filesIn(section(t, page, "## The router's kernel", "## BIRD"))), m)}
		c.makeCertificate()
		c.does("n1", "pharos init --name n1 --address "+hop1)
		c.starts("n1")
		c.does("tor1", "ip route add 198.51.100.0/24 via "+hop1) // No recipe fails because BFD flaps on a busy machine.
		for _, machine := range []string{"b1", "b2"} {
			c.stops(machine, syscall.SIGKILL) // Each recipe starts its own servers.
		}
		c.chapter("recipes", "sticky sessions", c.sticks)
		c.chapter("recipes", "WebSockets", c.carriesWebSockets)
		c.chapter("recipes", "gRPC", c.balancesCalls)
		c.chapter("recipes", "the real client IP", c.namesTheClient)
		c.chapter("recipes", "timeouts", c.timesOut)
		c.chapter("recipes", "rate limiting", c.limitsRates)
		c.chapter("recipes", "mTLS", c.verifiesClients)
		c.chapter("recipes", "a maintenance page", c.showsAMaintenancePage)
		c.chapter("recipes", "blue and green", c.switchesReleases)
		c.chapter("recipes", "a rolling deploy", c.deploys)
		c.chapter("recipes", "a PostgreSQL primary", c.followsThePrimary)
		c.chapter("recipes", "the Kubernetes API server", c.frontsKubernetes)
	})
}

// cook is a reader of the recipes.
type cook struct{ *reader }

// prepares applies the recipe that has this text to a cluster without listeners and pools, so that no recipe inherits the health
// of servers or the counts of limits from the one before it.
func (c cook) prepares(has string) {
	c.t.Helper()
	c.applies("pools: []")
	c.applies(c.document(has))
}

// awaitState waits until the node sees these servers in a state.
func (c cook) awaitState(state string, servers ...string) {
	c.t.Helper()
	for _, server := range servers {
		c.sees("n1", fmt.Sprintf("pharos server list | grep -E '^%s .*\\b%s\\b'", server, state))
	}
}

// get requests a path of the VIP once, with further arguments of curl. The response must have these texts.
func (c cook) get(arguments, path string, has ...string) string {
	c.t.Helper()
	return c.does("client", "curl --silent --show-error "+arguments+" 'http://198.51.100.1"+path+"'", has...)
}

// counts checks how often a text occurs in what a command has printed.
func (c cook) counts(said, text string, least, most int) {
	c.t.Helper()
	if n := strings.Count(said, text); n < least || n > most {
		c.t.Fatalf("%q occurs %d times, want %d to %d:\n%.2000s", text, n, least, most, said)
	}
}

// application is a server of a recipe. It answers with its name and with what Pharos has told it about the client.
type application struct {
	*http.Server
	name     string
	starting atomic.Int64  // how many more health checks fail; until then, requests fail too
	waiting  chan struct{} // gets a value for each request for a path that ends in /slow
	finish   chan struct{} // closing it lets these requests finish
}

// runs starts an application on port 8080 of a machine, until the chapter ends.
func (c cook) runs(machine, name string, failedChecks int64) *application {
	c.t.Helper()
	a := &application{name: name, waiting: make(chan struct{}, 16), finish: make(chan struct{})}
	a.starting.Store(failedChecks)
	a.Server = &http.Server{Handler: a}
	socket := c.listen(machine, ":8080")
	c.t.Cleanup(func() { _ = a.Close() })
	go func() { _ = a.Serve(socket) }()
	return a
}

func (a *application) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case a.starting.Load() > 0:
		if r.URL.Path == "/healthz" {
			a.starting.Add(-1)
		}
		http.Error(w, "starting", http.StatusServiceUnavailable)
		return
	case r.URL.Path == "/ws":
		websocket.Server{Handler: func(conn *websocket.Conn) { _, _ = io.Copy(conn, conn) }}.ServeHTTP(w, r)
		return
	case strings.HasSuffix(r.URL.Path, "/slow"):
		a.waiting <- struct{}{}
		select {
		case <-a.finish:
		case <-r.Context().Done():
		}
	}
	fmt.Fprintf(w, `{"backend":%q,"client":%q,"chain":%q,"user":%q}`+"\n",
		a.name, r.Header.Get("X-Real-IP"), r.Header.Get("X-Forwarded-For"), r.Header.Get("X-Forwarded-User"))
}

// holds sends a request that the application answers only when finish is closed, and returns when it has arrived there.
func (c cook) holds(a *application, arguments, path string) *background {
	c.t.Helper()
	request := c.leave("client", "curl --silent --show-error --fail "+arguments+" http://198.51.100.1"+path)
	select {
	case <-a.waiting:
	case <-request.ended:
		c.t.Fatalf("the request has not reached %s: %v", a.name, request.printed(a.name))
	}
	return request
}
