package traffic

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// serverHTTP3 lets first treat the first request, and answers on all later connections.
func serverHTTP3(t *testing.T, first func(*quic.Conn, *quic.Stream)) netip.AddrPort {
	t.Helper()
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	l, err := quic.ListenAddr("127.0.0.1:0", &tls.Config{Certificates: certified.TLS.Certificates, NextProtos: []string{"h3"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	answers := &http3.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"peer":"10.0.1.2:1"}`) })}
	var seen atomic.Bool
	go func() {
		for {
			c, err := l.Accept(context.Background())
			if err != nil {
				return
			}
			if seen.Swap(true) {
				go answers.ServeQUICConn(c)
			} else if stream, err := c.AcceptStream(context.Background()); err == nil {
				go first(c, stream)
			}
		}
	}()
	return l.Addr().(*net.UDPAddr).AddrPort()
}

func TestHTTP3RepeatsOnlyWhatTheServerRefused(t *testing.T) {
	resets := func(code http3.ErrCode) func(*quic.Conn, *quic.Stream) {
		return func(_ *quic.Conn, s *quic.Stream) { s.CancelWrite(quic.StreamErrorCode(code)) }
	}
	for name, tc := range map[string]struct {
		first func(*quic.Conn, *quic.Stream)
		want  record.Outcome
	}{
		"rejected":              {resets(http3.ErrCodeRequestRejected), record.OK},
		"cancelled":             {resets(http3.ErrCodeRequestCanceled), record.Closed},
		"closed without GOAWAY": {func(c *quic.Conn, _ *quic.Stream) { _ = c.CloseWithError(0x100, "") }, record.Closed},
	} {
		t.Run(name, func(t *testing.T) {
			c := config(serverHTTP3(t, tc.first))
			c.HTTP3, c.Count = true, 1
			if _, probes, _, _ := run(t, t.Context(), c); probes[0].Outcome != tc.want {
				t.Errorf("%+v, want %s", probes[0], tc.want)
			}
		})
	}
}

func TestAGoAwayRefusesOnlyLaterStreams(t *testing.T) {
	var c h3Conn
	c.readControl(bytes.NewReader([]byte{0, 4, 2, 1, 0, 7, 1, 8})) // SETTINGS, and GOAWAY for stream 8
	closed := &http3.Error{Remote: true, ErrorCode: http3.ErrCodeNoError}
	if before, after := c.failure(closed, 4), c.failure(closed, 8); before != closed || after != errRepeat {
		t.Errorf("stream 4: %v; stream 8: %v", before, after)
	}
}

func TestAStalledQUICConnectionDoesNotCountAsAlive(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	c := config(serverHTTP3(t, func(*quic.Conn, *quic.Stream) { stop() }))
	c.HTTP3 = true
	h := heldConn{config: HeldConfig{Path: "/", Timeout: time.Second}, probes: &c, clock: newClock(), migration: &migration{}}
	if life := h.liveHTTP3(ctx); life.Outcome != record.TimedOut {
		t.Errorf("%+v, want a timeout", life)
	}
}
