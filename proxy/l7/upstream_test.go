package l7

import (
	"strings"
	"testing"
)

// A server without keep-alive once left a port in TIME-WAIT for each request, until the node served only 300 a second.
func TestAServerThatIsAboutToCloseIsReset(t *testing.T) {
	r := newRig()
	c := r.client()
	c.Write(get)
	r.loop.Run()
	server := r.servers[0]
	server.Write("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok")
	r.loop.Run()
	if got := c.Read(); !strings.HasSuffix(got, "\r\n\r\nok") || c.EOF || c.Reset {
		t.Errorf("the client got %q, closed: %v, reset: %v", got, c.EOF, c.Reset)
	}
	if !server.Reset {
		t.Error("the connection to the server was not reset")
	}
}
