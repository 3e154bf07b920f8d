package proxy

import (
	"bytes"
	"context"
	cryptotls "crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime/pprof"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/qpack"
	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// raw3 is a client that writes the frames of HTTP/3 itself. It ignores GOAWAY.
type raw3 struct {
	*quic.Conn
	t *testing.T
}

// socket3 returns a QUIC socket at a loopback address.
func socket3(t *testing.T, address string) *quic.Transport {
	socket, err := net.ListenPacket("udp", address+":0")
	if err != nil {
		t.Fatal(err)
	}
	tr := &quic.Transport{Conn: socket}
	t.Cleanup(func() { _, _ = tr.Close(), socket.Close() })
	return tr
}

func dialRaw3(t *testing.T, p *Proxy, from string, config *quic.Config) raw3 {
	t.Helper()
	to := net.UDPAddrFromAddrPort(p.Status().Listeners[0].Addresses[0])
	c, err := socket3(t, from).Dial(t.Context(), to, &cryptotls.Config{InsecureSkipVerify: true, NextProtos: []string{"h3"}}, config)
	if err != nil {
		t.Fatal(err)
	}
	stop := time.AfterFunc(bulkPatience, func() { _ = c.CloseWithError(0, "the test has waited too long") })
	t.Cleanup(func() { _, _ = stop.Stop(), c.CloseWithError(0, "") })
	return raw3{c, t}
}

func fields3(pairs ...string) string {
	var b bytes.Buffer
	e := qpack.NewEncoder(&b)
	for pair := range slices.Chunk(pairs, 2) {
		_ = e.WriteField(qpack.HeaderField{Name: pair[0], Value: pair[1]})
	}
	return string(http3.AppendFrame(nil, http3.Headers, b.Bytes()))
}

func head3(method, path string, more ...string) string {
	return fields3(append([]string{":method", method, ":scheme", "https", ":authority", "web.example", ":path", path}, more...)...)
}

func data3(body string) string { return string(http3.AppendFrame(nil, http3.Data, []byte(body))) }

// open begins a stream with some bytes.
func (c raw3) open(frames string) *quic.Stream {
	c.t.Helper()
	s, err := c.OpenStreamSync(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	_, _ = io.WriteString(s, frames) // The proxy may refuse them early.
	return s
}

// ask sends a whole stream, and describes the response.
func (c raw3) ask(frames string) string {
	s := c.open(frames)
	_ = s.Close()
	return outcome3(s)
}

// outcome3 reads a stream. It returns the statuses, the body and the trailers' values, or the error.
func outcome3(s io.Reader) string {
	b, err := io.ReadAll(s)
	if err != nil {
		return error3(err)
	}
	var parser http3.Parser
	var text string
	for piece, b, ok := parser.Next(b); ok; piece, b, ok = parser.Next(b) {
		if piece.Type == http3.Data {
			text += string(piece.Payload)
		} else if first, err := qpack.NewDecoder().Decode(piece.Payload)(); err == nil {
			text += "[" + first.Value + "]"
		}
	}
	return text
}

func reset3(code http3.Code) string  { return "stream: " + code.Error() }
func closed3(code http3.Code) string { return "connection: " + code.Error() }

func error3(err error) string {
	if e, ok := errors.AsType[*quic.StreamError](err); ok {
		return reset3(http3.Code(e.ErrorCode))
	}
	if e, ok := errors.AsType[*quic.ApplicationError](err); ok && e.Remote {
		return closed3(http3.Code(e.ErrorCode))
	}
	return err.Error()
}

// end waits for the end of the connection.
func (c raw3) end() string {
	<-c.Context().Done()
	return error3(context.Cause(c.Context()))
}

// awaitNoHTTP3 waits until nothing is left of the connections.
func awaitNoHTTP3(t *testing.T, p *Proxy) {
	t.Helper()
	proxytest.Eventually(t, "no connection, request or goroutine is left", func() bool {
		var stacks strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
		s := p.Status()
		return s.InFlight == 0 && s.Listeners[0].Connections == 0 && !strings.Contains(stacks.String(), "l7/h3.")
	})
}

func TestBadHTTP3Requests(t *testing.T) {
	var served atomic.Int64
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		if b, err := io.ReadAll(r.Body); err == nil {
			served.Add(1)
			_, _ = fmt.Fprint(w, r.Method, r.TransferEncoding, string(b), r.Trailer.Get("A"))
		}
	})
	config.Listeners[0].HTTP.Header = 500 * time.Millisecond
	p := start(t, config)
	const smuggled, grease = "GET /hidden HTTP/1.1\r\nHost: a\r\n\r\n", "\x21\x01x"
	get, post, sized := head3("GET", "/"), head3("POST", "/"), head3("POST", "/", "content-length", "3")
	large := strings.Repeat("x", 100_000)
	for _, tt := range []struct {
		name, frames string
		open         bool // The stream does not end.
		want         string
	}{
		{"unknown frames", grease + get + grease + data3(""), false, "[200]GET[]"},
		{"tiny frames", post + strings.Repeat(data3("x"), len(large)), false, "[200]POST[chunked]" + large},
		{"trailers", head3("POST", "/", "trailer", "a") + data3("abc") + fields3("a", "late") + grease, false, "[200]POST[chunked]abclate"},
		{"a body after GET", get + data3(smuggled), false, "[200]GET[chunked]" + smuggled},
		{"a short body", sized + data3("ab"), false, reset3(http3.MessageError)},
		{"no body", sized, false, reset3(http3.MessageError)},
		{"a long body", sized + data3("abc") + data3(smuggled), false, reset3(http3.MessageError)},
		{"a body that is long in a later read", head3("POST", "/", "content-length", "100000") + data3(large) + strings.Repeat("\x21\x7f\xff"+large[:16383], 4) + data3(smuggled), false, reset3(http3.MessageError)},
		{"a body despite the length 0", head3("GET", "/", "content-length", "0") + data3(smuggled), false, reset3(http3.MessageError)},
		{"Transfer-Encoding", head3("POST", "/", "transfer-encoding", "chunked") + data3("0\r\n\r\n"+smuggled), false, reset3(http3.MessageError)},
		{"a pseudo-header in the trailers", post + data3("a") + fields3(":path", "/"), false, reset3(http3.MessageError)},
		{"CONNECT", fields3(":method", "CONNECT", ":authority", "a:443"), true, "[501]"},
		{"a huge head", "\x01\xbf\xff\xff\xff", true, "[431]"},
		{"a GET without its end", get, true, "[408]"},
		{"no head", grease, false, reset3(http3.RequestIncomplete)},
		{"DATA first", data3("a") + get, false, closed3(http3.FrameUnexpected)},
		{"a third HEADERS", post + fields3("a", "b") + fields3("a", "b"), false, closed3(http3.FrameUnexpected)},
		{"SETTINGS", "\x04\x00", true, closed3(http3.FrameUnexpected)},
		{"a truncated frame", post + data3("abc")[:4], false, closed3(http3.FrameError)},
		{"the dynamic table", "\x01\x03\x00\x00\x80", false, closed3(http3.DecompressionFailed)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			served.Store(0)
			s := dialRaw3(t, p, "127.0.0.1", nil).open(tt.frames)
			if !tt.open {
				_ = s.Close()
			}
			if got := outcome3(s); got != tt.want {
				t.Errorf("%.100q, want %.100q", got, tt.want)
			}
			proxytest.Eventually(t, "the request has ended", func() bool { return p.Status().InFlight == 0 })
			if n := served.Load(); n > 1 || n == 1 != strings.HasPrefix(tt.want, "[200]") {
				t.Errorf("the server got %d whole requests", n)
			}
		})
	}
	awaitNoHTTP3(t, p)
}

func TestHTTP3Floods(t *testing.T) {
	p := start(t, oneHTTPS(t, func(_ http.ResponseWriter, r *http.Request) {
		if _, _ = io.Copy(io.Discard, r.Body); r.URL.Path == "/wait" { // net/http notices a close only after the body.
			<-r.Context().Done()
		}
	}))
	request := func(frames string, then func(*quic.Stream)) func(raw3) {
		return func(c raw3) {
			if s, err := c.OpenStreamSync(c.Context()); err == nil {
				_, _ = io.WriteString(s, frames)
				then(s)
			}
		}
	}
	unidirectional := func(frames string) func(raw3) {
		return func(c raw3) {
			if s, err := c.OpenUniStreamSync(c.Context()); err == nil {
				_, _ = io.WriteString(s, frames)
				_ = s.Close()
			}
		}
	}
	end := func(s *quic.Stream) { _ = s.Close() }
	witness := client3(t, p)
	for name, tt := range map[string]struct {
		times int
		send  func(raw3)
	}{
		"rapid reset":            {5000, request(head3("GET", "/wait"), func(s *quic.Stream) { _ = s.Close(); s.CancelRead(0) })},
		"resets before the head": {5000, request("\x01", func(s *quic.Stream) { s.CancelWrite(0); s.CancelRead(0) })},
		"malformed requests":     {5000, request(head3("GET", "/", "A", "b"), end)},
		"empty streams":          {5000, request("", end)},
		"unknown frames":         {1, request(strings.Repeat("\x21\x00", 50_000), end)},
		"empty DATA":             {1, request(head3("POST", "/wait")+strings.Repeat(data3(""), 50_000), end)},
		"unknown control frames": {1, unidirectional("\x00\x04\x00" + strings.Repeat("\x21\x00", 50_000))},
		"unknown streams":        {5000, unidirectional("\x21")},
	} {
		t.Run(name, func(t *testing.T) {
			c := dialRaw3(t, p, "127.0.0.2", nil)
			for range tt.times {
				tt.send(c)
			}
			if got := c.end(); got != closed3(http3.ExcessiveLoad) {
				t.Errorf("the flood ended with %s", got)
			}
			if status, _ := get(t, witness, "https://web.example/"); status != 200 {
				t.Errorf("another client got %d", status)
			}
		})
	}
	t.Run("large heads that stay incomplete", func(t *testing.T) {
		c, refused := dialRaw3(t, p, "127.0.0.3", nil), make(chan string, 100)
		for range cap(refused) {
			s := c.open("\x01\x80\x00\x7f\xff" + strings.Repeat("x", 30_000))
			go func() { refused <- outcome3(s) }()
		}
		if got := <-refused; got != "[431]" {
			t.Errorf("the first answer is %s", got)
		}
	})
}

func TestHTTP3ClientsThatDoNotRead(t *testing.T) {
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) { _, _ = w.Write(make([]byte, 1000*len(r.URL.Path))) })
	config.Listeners[0].HTTP.Exchange = 300 * time.Millisecond
	p := start(t, config)
	c := dialRaw3(t, p, "127.0.0.1", &quic.Config{InitialStreamReceiveWindow: 500, MaxStreamReceiveWindow: 500})
	// The proxy's buffers take the first two responses, so their exchanges end.
	for _, kilobytes := range []int{1, 40, 4000} {
		s := c.open(head3("GET", strings.Repeat("/a", kilobytes)[:kilobytes]))
		_ = s.Close()
		if _, err := s.Peek(make([]byte, 600)); err == nil || !strings.HasPrefix(error3(err), "stream: ") {
			t.Errorf("%d kB: the stream ended with %v", kilobytes, err)
		}
	}
	_ = c.CloseWithError(0, "")
	awaitNoHTTP3(t, p)
}
