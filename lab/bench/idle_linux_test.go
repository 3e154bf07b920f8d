package bench

import (
	"io"
	"net"
	"testing"
)

func TestAConnectionThatTheProxyClosedIsNotEstablished(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	before := established(client)
	_ = server.Close()
	_, _ = io.ReadAll(client) // This waits for the FIN.
	if after := established(client); !before || after {
		t.Errorf("established before the close: %v, and after it: %v", before, after)
	}
}
