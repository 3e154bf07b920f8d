package l7

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/frontend/frontendtest"
	"github.com/pharos-lb/pharos/proxy/loop/inmem"
)

// peer2 is an HTTP/2 client in memory that writes frames as it likes.
type peer2 struct {
	*inmem.Peer
	out  bytes.Buffer
	fr   *http2.Framer
	head bytes.Buffer
	enc  *hpack.Encoder
}

func newPeer2(p *inmem.Peer) *peer2 {
	c := &peer2{Peer: p}
	c.fr = http2.NewFramer(&c.out, nil)
	c.enc = hpack.NewEncoder(&c.head)
	return c
}

// start is how a connection begins, with these settings.
func (c *peer2) start(settings ...http2.Setting) string {
	_ = c.fr.WriteSettings(settings...)
	return http2.ClientPreface + c.take()
}

// take returns what was written to fr.
func (c *peer2) take() string {
	s := c.out.String()
	c.out.Reset()
	return s
}

func (c *peer2) block() []byte {
	c.head.Reset()
	for _, f := range [][2]string{{":method", "GET"}, {":scheme", "http"}, {":authority", "x"}, {":path", "/"}, {"a", strings.Repeat("b", 50)}} {
		_ = c.enc.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
	}
	return c.head.Bytes()
}

func (c *peer2) get(id uint32) string {
	_ = c.fr.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: c.block(), EndHeaders: true, EndStream: true})
	return c.take()
}

// seen returns the frames that have come, such as "RST_STREAM 1 CANCEL".
func (c *peer2) seen() (all []string) {
	r := http2.NewFramer(nil, strings.NewReader(c.Read()))
	for {
		f, err := r.ReadFrame()
		if err != nil {
			return all
		}
		s := f.Header().Type.String()
		switch f := f.(type) {
		case *http2.RSTStreamFrame:
			s += " " + f.ErrCode.String()
		case *http2.GoAwayFrame:
			s += " " + f.ErrCode.String()
		}
		all = append(all, s)
	}
}

// A connection's first request must have come within the time of a head, however
// its bytes trickle in; later ones within the time that a connection may be idle.
func TestSlowHTTP2Clients(t *testing.T) {
	tests := []struct {
		name   string
		served bool // a request was answered before
		slow   func(c *peer2) string
	}{
		{"in the preface", false, func(c *peer2) string { return c.start() }},
		{"in SETTINGS", false, func(c *peer2) string {
			c.Write(http2.ClientPreface)
			return c.start(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1}, http2.Setting{ID: http2.SettingMaxFrameSize, Val: 1 << 14})[len(http2.ClientPreface):]
		}},
		{"in a frame's header", false, func(c *peer2) string {
			c.Write(c.start())
			return c.get(1)
		}},
		{"in a header block", false, func(c *peer2) string {
			c.Write(c.start())
			_ = c.fr.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: c.block()[:1]})
			c.Write(c.take())
			for _, b := range c.block()[1:] {
				_ = c.fr.WriteContinuation(1, false, []byte{b})
			}
			return c.take()
		}},
		{"with PINGs", false, func(c *peer2) string {
			c.Write(c.start())
			for range 30 {
				_ = c.fr.WritePing(false, [8]byte{})
			}
			return c.take()
		}},
		{"in the second request", true, func(c *peer2) string { return c.get(3) }},
		{"with PINGs after a request", true, func(c *peer2) string {
			for range 30 {
				_ = c.fr.WritePing(false, [8]byte{})
			}
			return c.take()
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r := newRig()
			c := newPeer2(r.client())
			limit := frontendtest.HTTP().Header
			if tt.served {
				limit = frontendtest.HTTP().Idle
				c.Write(c.start() + c.get(1))
				r.loop.Run()
				r.server(t, 0).Write(okResponse)
			}
			slow := tt.slow(c)
			r.loop.Run()
			c.seen()
			// A byte every so often, of which the last would come after the limit.
			step := limit * 2 / time.Duration(len(slow))
			var waited time.Duration
			for i := 0; waited+step < limit; i++ {
				c.Write(slow[i : i+1])
				r.loop.Advance(step)
				waited += step
				if c.EOF {
					t.Fatalf("closed after %v of %v", waited, limit)
				}
			}
			r.loop.Advance(limit - waited + 50*time.Millisecond)
			if !c.EOF {
				t.Fatalf("not closed after %v", limit)
			}
			r.loop.Advance(lingerTime + 50*time.Millisecond)
			if len(r.w.sessions) != 0 {
				t.Error("the session is left")
			}
			r.settled(t)
		})
	}
}

// Found by TestHTTP2WindowsThatStayShut: a response that was complete, and
// waited for a window, had no time any more.
func TestACompleteResponseThatTheClientDoesNotTakeIsGivenUp(t *testing.T) {
	for name, answer := range map[string]string{"a server's": okResponse, "the proxy's own": "garbage\r\n\r\n"} {
		t.Run(name, func(t *testing.T) {
			r := newRig()
			c := newPeer2(r.client())
			c.Write(c.start(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0}) + c.get(1))
			r.loop.Run()
			r.server(t, 0).Write(answer)
			r.loop.Advance(time.Second)
			if got := strings.Join(c.seen(), ", "); !strings.HasSuffix(got, "HEADERS") {
				t.Fatalf("frames %s, want the head last", got)
			}
			limit := frontendtest.HTTP().Exchange
			r.loop.Advance(limit - 2*time.Second)
			if got := c.seen(); len(got) != 0 {
				t.Fatalf("frames %q before the limit", got)
			}
			r.loop.Advance(2 * time.Second)
			if got := strings.Join(c.seen(), ", "); got != "RST_STREAM CANCEL" {
				t.Errorf("frames %q, want the stream's reset", got)
			}
			if n := len(r.w.sessions[0].m.streams); n != 0 {
				t.Errorf("%d streams are left", n)
			}
			// The connection continues, and then is idle.
			c.Write(c.get(3))
			r.loop.Run()
			if got := r.w.inFlight.Load(); got != 1 {
				t.Errorf("%d in flight, want the next request", got)
			}
			c.Abort()
			r.loop.Run()
			r.settled(t)
		})
	}
}

// One that opens its windows in time gets all of it, and no reset after.
func TestACompleteResponseThatTheClientTakesLate(t *testing.T) {
	r := newRig()
	c := newPeer2(r.client())
	c.Write(c.start(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0}) + c.get(1))
	r.loop.Run()
	r.server(t, 0).Write(okResponse)
	r.loop.Advance(frontendtest.HTTP().Exchange - time.Second)
	c.seen()
	_ = c.fr.WriteWindowUpdate(1, 1000)
	c.Write(c.take())
	r.loop.Advance(5 * time.Second)
	if got := strings.Join(c.seen(), ", "); got != "DATA" {
		t.Errorf("frames %q, want the body alone", got)
	}
	r.settled(t)
}

// A client that has flooded an event loop cannot do as much again by connecting again. A trusted proxy can, since it has
// other clients as well.
func TestFloodsOfOneClientBecomeShorter(t *testing.T) {
	for _, trusted := range []bool{false, true} {
		r := newRig()
		if trusted {
			r.serve(func(at *frontend.Frontend) { at.HTTP.Trusted = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")} })
		}
		before := 0
		for i := range 4 {
			c := newPeer2(r.client())
			c.Write(c.start())
			resets := 0
			for !c.EOF && resets < 1000 {
				id := uint32(2*resets + 1)
				head := c.get(id)
				_ = c.fr.WriteRSTStream(id, http2.ErrCodeCancel)
				c.Write(head + c.take())
				r.loop.Run()
				resets++
				if frames := c.seen(); slices.Contains(frames, "GOAWAY ENHANCE_YOUR_CALM") {
					break
				}
			}
			if most := before/2 + 1; i > 0 && (resets > most) != trusted {
				t.Fatalf("trusted: %v: connection %d ended after %d resets, and the one before after %d", trusted, i, resets, before)
			}
			before = resets
		}
	}
}

func TestLittleIsReadOfAFloodAfterItsGOAWAY(t *testing.T) {
	r := newRig()
	c := newPeer2(r.client())
	c.Write(c.start())
	r.loop.Run()
	s := r.w.sessions[0]
	for range 100 {
		_ = c.fr.WritePriority(3, http2.PriorityParam{})
	}
	frames := c.take()
	for sent := 0; !s.gone; sent += len(frames) {
		if sent > 2*floodLinger {
			t.Fatalf("the connection is still read after %d bytes", sent)
		}
		c.Write(frames)
		r.loop.Run()
	}
	if seen := c.seen(); !slices.Contains(seen, "GOAWAY ENHANCE_YOUR_CALM") {
		t.Errorf("the client has seen %q", seen)
	}
}

// A connection that was closed at once was reset by the next frame of its client, who then lost responses that it
// had not read yet.
func TestAClientThatIsSentAwayMayStillWrite(t *testing.T) {
	r := newRig()
	c := newPeer2(r.client())
	c.Write(c.start())
	r.loop.Run()
	s := r.w.sessions[0]
	s.m.sendAway(false)
	s.m.sendAway(true)
	r.loop.Run()
	c.Write(c.get(1))
	r.loop.Run()
	if !c.EOF || s.gone || len(r.servers) > 0 {
		t.Errorf("the client has seen the end: %v; the connection is closed: %v; %d servers were asked", c.EOF, s.gone, len(r.servers))
	}
	r.loop.Advance(lingerTime + time.Second)
	if !s.gone {
		t.Error("the connection is still open")
	}
}

// Each time that the client had taken all, that once counted as progress of all its streams.
func TestADownloadDoesNotPutOffTheTimeoutOfAnotherStream(t *testing.T) {
	for name, sent := range map[string]string{"before its head": "", "in its body": longHead + "x"} {
		t.Run(name, func(t *testing.T) {
			r := strictRig()
			c := newPeer2(r.client())
			c.Limit(1500)
			c.Write(c.start() + c.get(1))
			r.loop.Run()
			r.server(t, 0).Write(sent)
			c.Write(c.get(3))
			r.loop.Run()
			download := r.server(t, 1)
			download.Write(longHead)
			for range 6 {
				download.Write(strings.Repeat("x", 2000))
				r.loop.Advance(stall / 4)
				c.Read()
				r.loop.Run()
				c.Read()
			}
			r.endedBy(t, "server-timeout")
			if !r.server(t, 0).Reset || download.Reset {
				t.Errorf("given up: the server that hangs %v, the download %v", r.server(t, 0).Reset, download.Reset)
			}
		})
	}
}

// A client that waits for flow control credit sends nothing more, so no later event flushes what it must be told.
func TestAnEarlyResponseEndsAStalledUpload(t *testing.T) {
	for window, want := range map[uint32]string{1000: "HEADERS, DATA, RST_STREAM NO_ERROR", 0: "HEADERS, WINDOW_UPDATE"} {
		r := newRig()
		c := newPeer2(r.client())
		c.Write(c.start(http2.Setting{ID: http2.SettingInitialWindowSize, Val: window}))
		_ = c.fr.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: c.block(), EndHeaders: true})
		c.Write(c.take())
		r.loop.Run()
		r.server(t, 0).Limit(1)
		for range 4 {
			_ = c.fr.WriteData(1, false, make([]byte, 16<<10))
		}
		c.Write(c.take())
		r.loop.Run()
		c.seen()
		r.server(t, 0).Write("HTTP/1.1 403 Forbidden\r\nContent-Length: 2\r\n\r\nno")
		r.loop.Run()
		if got := strings.Join(c.seen(), ", "); got != want {
			t.Errorf("with a window of %d for the response, the client got %q, want %q", window, got, want)
		}
		r.settled(t)
	}
}

// A server that does not read one body must still get those of other clients.
func TestBodiesShareAConnectionOnlyIfTheServersWindowCoversThem(t *testing.T) {
	const post, call = "POST / HTTP/1.1\r\nHost: x\r\n", "Content-Type: application/grpc\r\n"
	large, small := "Content-Length: 1000000\r\n\r\n"+strings.Repeat("x", 100_000), "Content-Length: 1\r\n\r\nx"
	for _, tt := range []struct {
		name, second string
		more         uint32 // added to the connection's window
		after        time.Duration
		connections  int
	}{
		{"no body", get, 1, 0, 1},
		{"a small body", post + small, 1, 0, 2},
		{"a small body with room", post + small, 20_000, 0, 1},
		{"a large body", post + large, 20_000, 0, 2},
		{"a large body with room", post + large, 1 << 20, 0, 1},
		{"a call while the window is briefly shut", post + call + small, 1, 0, 1},
		{"a call after it has stayed shut", post + call + small, 1, time.Second, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := h2rig()
			r.client().Write(post + large)
			r.loop.Run()
			s := r.server2(t, 0, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 16})
			_ = s.write.WriteWindowUpdate(0, tt.more)
			s.flush()
			r.loop.Advance(tt.after)
			r.client().Write(tt.second)
			r.loop.Run()
			if len(r.servers) != tt.connections {
				t.Errorf("%d connections to the server, want %d", len(r.servers), tt.connections)
			}
		})
	}
}
