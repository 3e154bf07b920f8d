package quicnet

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"net"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/quicnet/route"
)

func TestECNSurvivesTheInbox(t *testing.T) {
	for ecn := range byte(4) {
		oob := make([]byte, 128)
		if got := ecnOf(oob[:putECN(oob, ecn)]); got != ecn {
			t.Errorf("got %d, want %d", got, ecn)
		}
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
