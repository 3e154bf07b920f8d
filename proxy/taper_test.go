package proxy

import (
	"context"
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// lateContext has a deadline at which it does not end, so a test can look at what has happened before.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

func TestManyIdleConnectionsDoNotAllCloseAtTheDeadline(t *testing.T) {
	const idle, switching = 1200, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
	drain := func(p *Proxy, late lateContext) DrainReport { return p.FinishDrain(late) }
	drainAfterUpgrade := func(p *Proxy, late lateContext) DrainReport {
		report := make(chan DrainReport)
		go func() { report <- p.Retire(late.Context) }()
		for late.Err() == nil { // Hasten does nothing until Retire has begun.
			p.Hasten(late)
			runtime.Gosched()
		}
		return <-report
	}
	for name, tt := range map[string]struct {
		protocol Protocol
		finish   func(*Proxy, lateContext) DrainReport
	}{
		"TCP": {TCP, drain}, "WebSockets": {HTTP, drain},
		"TCP after an upgrade": {TCP, drainAfterUpgrade}, "WebSockets after an upgrade": {HTTP, drainAfterUpgrade},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			asked, answer := make(chan struct{}, 1), make(chan struct{})
			server := proxytest.TCP(t, func(c *net.TCPConn) {
				b := make([]byte, 1024)
				if _, _ = c.Read(b); string(b[:9]) == "GET /slow" {
					asked <- struct{}{}
					<-answer
				}
				_, _ = io.WriteString(c, switching)
				_, _ = io.Copy(io.Discard, c)
			})
			p := start(t, oneListener(tt.protocol, backend.Server{Name: "a", Address: server, Weight: 1}))
			open := func(path string) net.Conn {
				c := dial(t, listening(p))
				_, _ = io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
				return c
			}
			answered := func(c net.Conn) {
				t.Helper()
				_ = c.SetDeadline(time.Now().Add(time.Minute))
				if _, err := io.ReadFull(c, make([]byte, len(switching))); err != nil {
					t.Fatal(err)
				}
			}
			for range idle {
				answered(open("/"))
			}
			waiting := open("/slow") // The newest connections have their turn first.
			<-asked
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			report := make(chan DrainReport, 1)
			go func() { report <- tt.finish(p, lateContext{ctx, time.Now().Add(2 * askedLately)}) }()
			proxytest.Eventually(t, "the excess is closed", func() bool { return p.Status().InFlight <= 1001 })
			close(answer)
			answered(waiting)
			cancel()
			if got, want := <-report, (DrainReport{Cut: idle + 1}); got != want {
				t.Errorf("report = %+v, want %+v", got, want)
			}
		})
	}
}
