package quicnet

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"net"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
	"github.com/pharos-lb/pharos/proxy/quicnet/udpio"
)

func TestECNSurvivesTheInbox(t *testing.T) {
	for ecn := range byte(4) {
		oob := make([]byte, 128)
		if got := ecnOf(oob[:putECN(oob, ecn)]); got != ecn {
			t.Errorf("got %d, want %d", got, ecn)
		}
	}
}

// quic-go drops a connection at the first error, so a route that was missing for a moment used to end every download.
func TestADatagramThatTheKernelRefusesIsOnlyLost(t *testing.T) {
	nowhere := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)} // Nothing can be sent to port 0.
	c, err := net.ListenUDP("udp", nowhere)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fd, err := socket.Descriptor(c)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	s, err := udpio.New(fd)
	if err != nil {
		t.Fatal(err)
	}
	l, data := &lane{Socket: s}, []byte("x")
	if _, _, err := s.WriteMsgUDP(data, nil, nowhere); err == nil {
		t.Error("the kernel took the datagram")
	}
	if n, _, err := l.WriteMsgUDP(data, nil, nowhere); n != len(data) || err != nil {
		t.Errorf("quic-go is told %d, %v", n, err)
	}
	_ = s.Close()
	if _, _, err := l.WriteMsgUDP(data, nil, nowhere); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

// tokens keeps the last token for any server.
type tokens chan *quic.ClientToken

func (s tokens) Put(_ string, token *quic.ClientToken) {
	select {
	case s <- token:
	default:
	}
}

func (s tokens) Pop(string) *quic.ClientToken {
	if len(s) == 0 {
		return nil
	}
	return <-s
}

// RFC 9000 section 8.1.3: a token of one node saves the Retry at another, but not at another cluster.
func TestAddressTokensWorkOnEveryNode(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	secret, store := rand.Text(), make(tokens, 1)
	for _, node := range []struct {
		name, secret string
		retries      bool
	}{{"n1", secret, true}, {"n2", secret, false}, {"n3", rand.Text(), true}} {
		mesh := route.New(node.name)
		must(mesh.Open(route.Cluster{Secrets: [][]byte{[]byte(node.secret)}}))
		defer mesh.Close()
		c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:0")))
		must(err)
		defer c.Close()
		keys := newLane(&port{}, mesh.Key()).transport
		var retried atomic.Bool
		server := &quic.Transport{Conn: c, TokenGeneratorKey: keys.TokenGeneratorKey, VerifySourceAddress: func(net.Addr) bool { retried.Store(true); return true }}
		defer server.Close()
		_, err = server.Listen(&tls.Config{Certificates: certified.TLS.Certificates, NextProtos: []string{"h3"}}, nil)
		must(err)
		conn, err := quic.DialAddr(ctx, c.LocalAddr().String(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h3"}}, &quic.Config{TokenStore: store})
		must(err)
		defer conn.CloseWithError(0, "")
		if retried.Load() != node.retries {
			t.Errorf("%s: Retry: %v", node.name, !node.retries)
		}
		select {
		case token := <-store:
			store.Put("", token)
		case <-ctx.Done():
			t.Fatal("no token came")
		}
	}
}
