package attack

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
)

// A target drops an invalid packet at little cost, and the drill would pass without a flood.
func TestAnInitialMakesAServerChooseACertificate(t *testing.T) {
	asked := make(chan string, 1)
	server, err := quic.ListenAddr("127.0.0.1:0", &tls.Config{NextProtos: []string{"h3"}, GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		asked <- hello.ServerName
		return nil, net.ErrClosed
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	hello, err := clientHello(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c, err := net.Dial("udp", server.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write(initial(hello)); err != nil {
		t.Fatal(err)
	}
	select {
	case <-asked:
	case <-time.After(time.Minute):
		t.Fatal("the server has not read the ClientHello")
	}
}
