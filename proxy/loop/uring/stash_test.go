package uring

import (
	"net/netip"
	"testing"
	"time"
	"unsafe"
)

// Each slow client once held all that its server had sent in one go, which was half a megabyte and more.
func TestPausedConnectionsLeaveDataInTheKernel(t *testing.T) {
	allowed(t)
	l, stop := runLoop(t)
	defer stop()

	const size, connections = bufferSize + 16<<10, 200
	var conns []*conn
	for range connections {
		fd, sender := dialPair(t)
		if _, err := sender.Write(make([]byte, size)); err != nil {
			t.Fatal(err)
		}
		paused := make(chan struct{})
		l.Post(func() {
			c := l.newConn(fd, netip.AddrPort{})
			c.handler = &prober{data: func([]byte) { c.Pause(); close(paused) }, closed: func(error) {}}
			c.receive(0)
			conns = append(conns, c)
		})
		select {
		case <-paused:
		case <-time.After(time.Minute):
			t.Fatal("waited a minute in vain for the data")
		}
	}
	checked := make(chan struct{})
	l.Post(func() {
		defer close(checked)
		held := 0
		for _, c := range conns {
			if c.stash != nil {
				held += len(c.stash.data)
			}
			c.Abort()
		}
		if held > stashLimit+2*size {
			t.Errorf("paused connections hold %d bytes, and the limit is %d", held, stashLimit)
		}
		if l.stashed != 0 {
			t.Errorf("%d bytes are still counted without any connection", l.stashed)
		}
	})
	<-checked
}

// A node may have millions of connections, and Go rounds a size up to the next of its classes.
func TestSizeOfAConnection(t *testing.T) {
	if size := unsafe.Sizeof(conn{}); size > 256 {
		t.Errorf("a connection takes %d bytes, want at most 256", size)
	}
}
