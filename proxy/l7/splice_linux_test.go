package l7

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/choice"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// socketRig is a rig with a real engine and one client.
type socketRig struct {
	*rig
	proxy *Server
}

// newSocketRig starts a proxy for two servers that call serve, and connects the client.
func newSocketRig(t *testing.T, kind choice.Kind, serve func(*net.TCPConn), changes ...func(*frontend.Frontend)) (*socketRig, net.Conn) {
	servers := []pool.ServerSpec{{Name: "a", Address: proxytest.TCP(t, serve), Weight: 1}, {Name: "b", Address: proxytest.TCP(t, serve), Weight: 1}}
	r := newRig() // Only its pool and its listener are used.
	r.pool.Update(filled(pool.Spec{Servers: servers, Health: health.Config{MaxFails: 1, FailTimeout: time.Hour}}))
	r.options(func(t *pool.ConnOptions) { t.Connect = time.Minute })
	r.serve(func(s *frontend.Frontend) { s.HTTP.Header = time.Minute })
	for _, change := range changes {
		r.serve(change)
	}
	s, err := New(r.w.log, Options{Loops: 1, Engine: kind})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() { stop(); <-ended })
	front := proxytest.TCP(t, func(c *net.TCPConn) {
		_ = c.SetWriteBuffer(1 << 20) // The kernel does not enlarge this buffer, so a full socket stays full.
		if fd, err := socket.Descriptor(c); err == nil {
			s.Adopt(fd, s.Sessions(r.l, nil))
		}
	})
	c, err := net.Dial("tcp", front.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	return &socketRig{r, s}, c
}

// ask calls f on the loop, with the client's exchange. It reports false if the client has no active one.
func (r *socketRig) ask(f func(*exchange) bool) bool {
	loop, result := r.proxy.loops[0], make(chan bool)
	loop.Post(func() {
		sessions := r.proxy.workers[loop].sessions
		result <- len(sessions) == 1 && sessions[0].x.active() && f(&sessions[0].x.exchange)
	})
	return <-result
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { clear(b); return len(b), nil }

// uploadUntilSpliced sends the beginning of a very long body.
func (r *socketRig) uploadUntilSpliced(t *testing.T, c net.Conn) {
	_, _ = io.WriteString(c, postHead+"Content-Length: 999999999999\r\n\r\n")
	proxytest.Eventually(t, "the body is spliced", func() bool {
		_, _ = c.Write(make([]byte, 256<<10))
		return r.ask(func(x *exchange) bool { return x.upload.spliced })
	})
}

func TestBodiesAreSplicedBehindAPROXYHeader(t *testing.T) {
	proxytest.EachEngine(t, func(t *testing.T, kind choice.Kind) {
		r, c := newSocketRig(t, kind, func(c *net.TCPConn) { _, _ = io.Copy(io.Discard, c) }, func(s *frontend.Frontend) {
			s.AcceptProxy = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		})
		_, _ = io.WriteString(c, toldLine)
		r.uploadUntilSpliced(t, c)
		var before int64
		r.ask(func(x *exchange) bool { before = x.request.bytes; return true })
		const more = 4 << 20
		_, _ = c.Write(make([]byte, more))
		proxytest.Eventually(t, "the spliced bytes are counted", func() bool {
			return r.ask(func(x *exchange) bool { return x.request.bytes >= before+more })
		})
		if !r.ask(func(x *exchange) bool { _, ok := x.down.direct().(loop.Socket); return ok && x.peer == told }) {
			t.Error("a response cannot be written to the socket of the introduced client")
		}
	})
}

// The client sends all requests at once, so a wrong count of the spliced bytes would damage the next one.
func TestLongUploadsArriveUnchanged(t *testing.T) {
	proxytest.EachEngine(t, func(t *testing.T, kind choice.Kind) {
		_, c := newSocketRig(t, kind, func(c *net.TCPConn) {
			for in := bufio.NewReader(c); ; {
				req, err := http.ReadRequest(in)
				if err != nil {
					return
				}
				body, _ := io.ReadAll(req.Body)
				_, _ = fmt.Fprintf(c, "HTTP/1.1 204 Stored\r\nSum: %x\r\n\r\n", sha256.Sum256(body))
			}
		})
		var requests bytes.Buffer
		var sums []string
		random := rand.NewChaCha8([32]byte{})
		for _, size := range []int{3<<20 + 1, 10, 64 << 10, 100 << 10, 8 << 20, 0, 1 << 20} {
			body := make([]byte, size)
			_, _ = random.Read(body)
			fmt.Fprintf(&requests, "%sContent-Length: %d\r\n\r\n%s", postHead, size, body)
			sums = append(sums, fmt.Sprintf("%x", sha256.Sum256(body)))
		}
		go func() { _, _ = requests.WriteTo(c) }()
		in := bufio.NewReader(c)
		for i, want := range sums {
			res, err := http.ReadResponse(in, nil)
			if err != nil || res.Close || res.Header.Get("Sum") != want {
				t.Fatalf("request %d: %v, %v; want the sum %s and an open connection", i, res, err, want)
			}
		}
	})
}

func TestTheClientOfASplicedUploadLearnsOfItsEarlyEnd(t *testing.T) {
	for status, says := range map[int]string{413: "HTTP/1.1 413 Too much\r\nContent-Length: 0\r\n\r\n", 502: ""} {
		proxytest.EachEngine(t, func(t *testing.T, kind choice.Kind) {
			servers := make(chan *net.TCPConn, 1)
			r, c := newSocketRig(t, kind, func(c *net.TCPConn) {
				servers <- c
				_, _ = io.Copy(io.Discard, c)
			})
			r.uploadUntilSpliced(t, c)
			go func() { _, _ = c.Write(make([]byte, 256<<10)) }() // The proxy reads that much more before it closes.
			server := <-servers
			_, _ = io.WriteString(server, says)
			_ = server.Close()
			res, err := http.ReadResponse(bufio.NewReader(c), nil)
			if err != nil || res.StatusCode != status || !res.Close {
				t.Errorf("%v, %v; want the status %d and the end of the connection", res, err, status)
			}
		})
	}
}
