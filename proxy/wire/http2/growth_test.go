package http2

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"time"

	xhttp2 "golang.org/x/net/http2"
)

const (
	distance = 150 * time.Millisecond // the round-trip time
	roomLeft = 64 << 20
)

// sender is a peer that sends bodies from far away, as fast as the windows let it.
type sender struct {
	*peer
	windows map[uint32]int // by stream; 0 is the connection's window
	left    map[uint32]int
}

func newSender(p *peer, config Config) *sender {
	p.shared.Windows, p.shared.Now = NewWindows(roomLeft), func() time.Duration { return p.now }
	return &sender{peer: p, windows: map[uint32]int{0: config.ConnWindow}, left: map[uint32]int{}}
}

// far returns, for uploads and for responses, a function that makes a sender. Its second
// result begins a body.
func far(t *testing.T) map[string]func() (*sender, func(stream uint32, size int)) {
	return map[string]func() (*sender, func(uint32, int)){
		"upload": func() (*sender, func(uint32, int)) {
			s := newSender(clientOf(t), ServerConfig(requestLimits))
			return s, func(stream uint32, size int) {
				s.want(s.feed(s.post(stream, fmt.Sprintf("content-length: %d", size))), nil)
				s.windows[stream], s.left[stream] = ServerConfig(requestLimits).StreamWindow, size
			}
		},
		"response": func() (*sender, func(uint32, int)) {
			s := newSender(serverOf(t, xhttp2.Setting{ID: xhttp2.SettingMaxConcurrentStreams, Val: 100}), ClientConfig())
			return s, func(stream uint32, size int) {
				req := Request{Method: []byte("GET"), Scheme: []byte("https"), Authority: []byte("x"), Path: []byte("/")}
				if hs := s.client.NewStream(&req, true); hs == nil || hs.ID() != stream {
					t.Fatalf("no stream %d", stream)
				}
				s.want(s.feed(s.head(stream, false, ":status: 200")), nil) // of unknown length
				s.windows[stream], s.left[stream] = ClientConfig().StreamWindow, size
			}
		},
	}
}

// round simulates one round trip. The peer gets what was sent to it, and its answer arrives.
func (s *sender) round() {
	s.t.Helper()
	var out [][]byte
	for _, line := range s.frames() {
		var id uint32
		var n int
		if _, err := fmt.Sscanf(line, "WINDOW_UPDATE %d %d", &id, &n); err == nil {
			s.windows[id] += n
		}
		if ping, ok := strings.CutPrefix(line, "PING "); ok {
			p, err := hex.DecodeString(ping)
			if err != nil {
				s.t.Fatal(err)
			}
			out = append(out, raw(framePing, flagAck, 0, p))
		}
	}
	for id := range s.left {
		for s.left[id] > 0 {
			n := min(s.left[id], s.windows[id], s.windows[0], maxFrame)
			if n <= 0 {
				break
			}
			s.windows[id] -= n
			s.windows[0] -= n
			s.left[id] -= n
			out = append(out, raw(frameData, endFlag(s.left[id] == 0), id, make([]byte, n)))
		}
	}
	s.now += distance
	for _, frame := range out {
		s.h.events = nil
		s.want(s.feed(frame), nil)
	}
}

// finish returns how many more round trips a body takes.
func (s *sender) finish(stream uint32) (rounds int) {
	for ; s.left[stream] > 0; rounds++ {
		if s.round(); rounds > 1000 {
			s.t.Fatal("the body does not come to its end")
		}
	}
	return rounds
}

// With fixed windows, a body from far away took one round trip for each window: 31 for 8 MB.
func TestWindowsGrowWithThePath(t *testing.T) {
	for name, begin := range far(t) {
		t.Run(name, func(t *testing.T) {
			s, start := begin()
			s.h.onData = func(hs *Stream, b []byte, _ bool) { hs.Consume(len(b)) }
			start(1, 8_000_000)
			if n := s.finish(1); n > 6 {
				t.Errorf("8 MB take %d round trips, want at most 6", n)
			}
			start(3, 8_000_000)
			if n := s.finish(3); n > 4 {
				t.Errorf("8 MB more take %d round trips, want at most 4: the path is known", n)
			}
			if s.server != nil {
				s.server.Closed()
			} else {
				s.client.Closed()
			}
			if left := s.shared.Windows.Left(); left != roomLeft {
				t.Errorf("%d bytes are still reserved after the end", roomLeft-left)
			}
		})
	}
}

// A small body causes no PING and does not change the windows.
func TestWindowsOfSmallBodiesStay(t *testing.T) {
	for name, begin := range far(t) {
		t.Run(name, func(t *testing.T) {
			s, start := begin()
			s.h.onData = func(hs *Stream, b []byte, _ bool) { hs.Consume(len(b)) }
			for id := uint32(1); id < 20; id += 2 {
				start(id, 100_000)
				s.finish(id)
			}
			for _, line := range s.frames() {
				if strings.HasPrefix(line, "PING") {
					t.Error(line)
				}
			}
			if left := s.shared.Windows.Left(); left != roomLeft {
				t.Errorf("%d bytes are reserved", roomLeft-left)
			}
		})
	}
}

// The node has to buffer what a reader does not take. So a window that grew while the reader
// was fast shrinks again once the reader is slow.
func TestWindowsOfSlowReadersShrink(t *testing.T) {
	for name, begin := range far(t) {
		t.Run(name, func(t *testing.T) {
			s, start := begin()
			waiting, reads := 0, 1<<30 // reads is the number of bytes that are read in a round trip
			var hs *Stream
			s.h.onData = func(stream *Stream, b []byte, _ bool) {
				hs = stream
				waiting += len(b)
				if reads == 1<<30 {
					stream.Consume(waiting)
					waiting = 0
				}
			}
			start(1, 200_000_000)
			for range 8 {
				s.round()
			}
			if hs.window <= 1<<20 {
				t.Fatalf("the window is %d for a fast reader", hs.window)
			}
			reads = 50_000
			for range 400 {
				s.round()
				n := min(reads, waiting)
				waiting -= n
				hs.Consume(n)
				s.shared.Flush()
			}
			if waiting > 256<<10 || hs.window > 256<<10 {
				t.Errorf("%d bytes are kept for a slow reader, with a window of %d", waiting, hs.window)
			}
			if left := s.shared.Windows.Left(); int(roomLeft-left) != hs.window-hs.c.config.StreamWindow {
				t.Errorf("%d bytes are still reserved", roomLeft-left)
			}
		})
	}
}

// When the node's memory for windows is used up, bodies continue with windows of the configured
// size.
func TestWindowsStayWithinTheNodesMemory(t *testing.T) {
	for name, begin := range far(t) {
		t.Run(name, func(t *testing.T) {
			s, start := begin()
			s.shared.Windows = NewWindows(1 << 20)
			s.h.onData = func(hs *Stream, b []byte, _ bool) { hs.Consume(len(b)) }
			start(1, 20_000_000)
			start(3, 20_000_000)
			configured := s.windows[3]
			for range 30 {
				s.round()
				if left := s.shared.Windows.Left(); left < 0 {
					t.Fatalf("%d bytes too many are reserved", -left)
				}
			}
			if n := 40_000_000 - s.left[1] - s.left[3]; n < 30*2*configured {
				t.Errorf("%d bytes came in 30 round trips: less than without growth", n)
			}
		})
	}
}

// Hundreds of downloads from a server next door once got windows of megabytes, since they delayed the PING.
func TestAQueueDoesNotMakeAServerSeemFar(t *testing.T) {
	for greeting, grows := range map[time.Duration]bool{time.Millisecond: false, distance: true} {
		s, start := far(t)["response"]()
		s.now += time.Second
		s.client = NewClientConn(s.shared, s.client.out, new(ClientConfig()), s.h)
		s.shared.Flush()
		s.read = len(s.out.sent)
		s.now += greeting
		s.want(s.feed(settingsFrame(), raw(frameSettings, flagAck, 0, nil)), nil)
		s.h.onData = func(hs *Stream, b []byte, _ bool) { hs.Consume(len(b)) }
		start(1, 8_000_000)
		for range 4 {
			s.round()
		}
		if added := roomLeft - s.shared.Windows.Left(); (added > 0) != grows {
			t.Errorf("after a first round trip of %v, the windows have grown by %d bytes", greeting, added)
		}
	}
}
