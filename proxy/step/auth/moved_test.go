package auth

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// namedServer starts a server that answers with an empty key set. It returns its URL, with a host name, and counts its connections.
func namedServer(t *testing.T, connections *atomic.Int32) string {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"keys": []}`) }))
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	s.Start()
	t.Cleanup(s.Close)
	return strings.Replace(s.URL, "127.0.0.1", "localhost", 1)
}

func TestEachFetchOfKeysDialsTheIssuersName(t *testing.T) {
	var connections atomic.Int32
	keys := keysAt(namedServer(t, &connections))
	for range 3 {
		_, _ = keys.get() // the set is empty, which does not matter here
	}
	if n := connections.Load(); n != 3 {
		t.Errorf("3 fetches made %d connections", n)
	}
}
