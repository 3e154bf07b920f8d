package route

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/lab/freeport"
)

func TestAReaderPausesWhileThePollerFails(t *testing.T) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(freeport.Local(t)))
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.SetReadDeadline(time.Unix(1, 0)) // Now each read fails at once, without an error of the kernel.
	defer time.AfterFunc(time.Minute, func() { _ = conn.Close() }).Stop()
	synctest.Test(t, func(t *testing.T) {
		var ended atomic.Bool
		done := make(chan struct{})
		go func() {
			defer close(done)
			new(peer).read(conn, make([]byte, 1))
			ended.Store(true)
		}()
		if synctest.Wait(); ended.Load() {
			t.Error("the reader did not pause before its socket was closed")
		}
		_ = conn.Close()
		<-done
	})
}
