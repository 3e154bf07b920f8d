package h3

import (
	"io"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/wire/http2"
)

// A stream that waits for its server keeps up to a whole receive window unread, and QUIC counts that against the
// connection's window too. So the connection's window is larger than those of all streams together, which limit the memory.
const (
	mostRequests, mostUnidirectional = 128, 8
	leastWindow, mostWindow          = 64 << 10, 8 << 20 // of a stream, as in HTTP/2
	// The windows of a connection's streams grow by at most mostGrowth, of which ownGrowth is not taken from the node's budget.
	mostGrowth, ownGrowth = 40 << 20, 1 << 20
	// quic-go extends the connection's window only after a quarter of it has been read.
	connectionWindow = ((mostRequests+mostUnidirectional)*leastWindow + mostGrowth) * 3 / 2
)

// WithLimits sets the numbers of streams and the receive windows on which a [Conn] relies. It returns c.
func WithLimits(c *quic.Config) *quic.Config {
	c.MaxIncomingStreams, c.MaxIncomingUniStreams = mostRequests, mostUnidirectional
	c.InitialStreamReceiveWindow, c.MaxStreamReceiveWindow = leastWindow, mostWindow
	c.InitialConnectionReceiveWindow, c.MaxConnectionReceiveWindow = connectionWindow, connectionWindow
	return c
}

// growth counts by how much the windows of a connection's streams exceed leastWindow. It is safe for concurrent use.
type growth struct {
	node *http2.Windows

	mu    sync.Mutex
	bytes int
}

// take reserves n bytes. It takes at most an eighth of what the connection has left, so that later streams can grow too.
func (g *growth) take(n int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if 8*n > mostGrowth-g.bytes {
		return false
	}
	if shared := min(n, g.bytes+n-ownGrowth); shared > 0 && !g.node.Take(shared) {
		return false
	}
	g.bytes += n
	return true
}

func (g *growth) give(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.node.Give(min(n, g.bytes-ownGrowth))
	g.bytes -= n
}

func (g *growth) taken() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.bytes
}

// window keeps quic-go from enlarging a stream's receive window beyond what was reserved for it.
//
// quic-go does not ask before it doubles such a window. It does so if more than half of the window was read at a rate
// above a quarter of the window in each round trip. A token bucket of a quarter of the window, which fills in two round
// trips, stays below that rate. When the bucket is empty, the reservation doubles, or else the reader waits.
type window struct {
	conn   *quic.Conn
	growth *growth // nil: the window stays at leastWindow
	size   int
	tokens int       // bytes that may be read now
	filled time.Time // when tokens was computed
}

// leastRead is the number of tokens below which the bucket counts as empty.
const leastRead = leastWindow / 8

func newWindow(conn *quic.Conn, g *growth) window {
	return window{conn: conn, growth: g, size: leastWindow, tokens: leastWindow / 4, filled: time.Now()}
}

// read reads from the window's stream.
func (w *window) read(stream io.Reader, b []byte) (int, error) {
	if w.size == mostWindow {
		return stream.Read(b)
	}
	if w.fill(); w.tokens < leastRead {
		w.growOrWait()
	}
	n, err := stream.Read(b[:min(len(b), w.tokens)])
	w.fill() // Read may have waited, and a full bucket must not gain by that.
	w.tokens -= n
	return n, err
}

// timeFor returns how long the bucket takes to gain n tokens.
func (w *window) timeFor(n int) time.Duration {
	return max(8*w.conn.ConnectionStats().SmoothedRTT*time.Duration(n)/time.Duration(w.size), 1)
}

func (w *window) fill() {
	now, full := time.Now(), w.size/4
	share := min(float64(now.Sub(w.filled))/float64(w.timeFor(full)), 1)
	w.tokens = min(w.tokens+int(share*float64(full)), full)
	w.filled = now
}

func (w *window) growOrWait() {
	if w.growth != nil && w.growth.take(w.size) {
		w.tokens += w.size / 4
		w.size *= 2
		return
	}
	select {
	case <-time.After(w.timeFor(leastRead)):
	case <-w.conn.Context().Done():
	}
	w.fill()
	w.tokens = max(w.tokens, leastRead) // Rounding, or a longer round trip, must not cause an empty read.
}

// release returns the reservation when the stream is no longer read.
func (w *window) release() { w.growth.give(w.size - leastWindow) }
