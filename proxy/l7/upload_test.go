package l7

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
)

const postHead = "POST / HTTP/1.1\r\nHost: x\r\n"

func waitingRig(which frontend.Bodies) *rig {
	r := newRig()
	r.serve(func(at *frontend.Frontend) { at.HTTP.WaitForBody = which })
	return r
}

func TestWhichRequestsWaitForTheirBody(t *testing.T) {
	const (
		sized   = postHead + "Content-Length: 4\r\n\r\nab"
		chunked = postHead + "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n"
		expects = postHead + "Expect: 100-continue\r\nContent-Length: 2\r\n\r\n"
		invited = "HTTP/1.1 100 Continue\r\n\r\n"
	)
	long := strings.Repeat("a", enoughBody-1)
	for _, c := range []struct {
		name        string
		which       frontend.Bodies
		first, rest string
		waits       bool
		client      string // what it gets before the rest
		server      string // what it gets ends so
	}{
		{"a known length", frontend.KnownLength, sized, "cd", true, "", "\r\n\r\nabcd"},
		{"the beginning of a long body", frontend.KnownLength, postHead + "Content-Length: 99999\r\n\r\n" + long, "b", true, "", long + "b"},
		{"not a stream", frontend.KnownLength, chunked, "0\r\n\r\n", false, "", "\r\n2\r\nab\r\n0\r\n\r\n"},
		{"not a client that waits for the server", frontend.KnownLength, expects, "ab", false, "", "\r\n\r\nab"},
		{"always a stream", frontend.AllBodies, chunked, "0\r\nT: v\r\n\r\n", true, "", "\r\n2\r\nab\r\n0\r\nT: v\r\n\r\n"},
		{"always a client that waits", frontend.AllBodies, expects, "ab", true, invited, "\r\n\r\nab"},
		{"never", "never", sized, "cd", false, "", "\r\n\r\nabcd"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := waitingRig(c.which)
			client := r.client()
			client.Write(c.first)
			r.loop.Run()
			if waits := len(r.servers) == 0; waits != c.waits {
				t.Fatalf("the request waits: %v", waits)
			}
			if got := client.Read(); got != c.client {
				t.Errorf("the client got %q, want %q", got, c.client)
			}
			client.Write(c.rest)
			r.loop.Run()
			got := r.server(t, 0).Read()
			if !strings.HasSuffix(got, c.server) || strings.Contains(got, "Expect") != (c.first == expects && !c.waits) {
				t.Errorf("the server got %q, want %q at its end", got, c.server)
			}
			client.Abort()
			r.loop.Run()
			if r.settled(t); r.w.gathered.Load() != 0 {
				t.Error("memory is still counted")
			}
		})
	}
}

// The server has one worker. Clients that send their bodies slowly once kept it from everybody else.
func TestSlowBodiesKeepNoServerBusy(t *testing.T) {
	r := waitingRig(frontend.KnownLength)
	r.pool.Update(filled(pool.Spec{FailOpen: true, Servers: []pool.ServerSpec{specOf(1)}, Limits: shed.Config{MaxInFlight: 1}}))
	slow := r.client()
	slow.Write(postHead + "Content-Length: 1000\r\n\r\na")
	slow2 := newPeer2(r.client())
	slow2.Write(slow2.start() + slow2.post(1, 4) + slow2.data(1, "ab", false))
	r.loop.Run()
	other := r.client()
	other.Write(get)
	r.loop.Run()
	r.server(t, 0).Read()
	r.server(t, 0).Write(okResponse)
	r.loop.Run()
	if got := other.Read(); !strings.HasPrefix(got, "HTTP/1.1 200 ") {
		t.Errorf("the other client got %q", got)
	}
	slow2.Write(slow2.data(1, "cd", true))
	r.loop.Run()
	if got := r.server(t, 0).Read(); !strings.HasPrefix(got, "POST / ") || !strings.HasSuffix(got, "\r\n\r\nabcd") {
		t.Errorf("of the request by HTTP/2, the server got %q", got)
	}
	r.server(t, 0).Write(okResponse)
	r.loop.Advance(r.l.Frontend().HTTP.Exchange + time.Second)
	if got := slow.Read(); !strings.HasPrefix(got, "HTTP/1.1 408 ") {
		t.Errorf("the client that has stopped got %q", got)
	}
	r.settled(t)
}

func (c *peer2) post(id uint32, length int) string {
	c.head.Reset()
	for _, f := range [][2]string{{":method", "POST"}, {":scheme", "http"}, {":authority", "x"}, {":path", "/"}, {"content-length", fmt.Sprint(length)}} {
		_ = c.enc.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
	}
	_ = c.fr.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: c.head.Bytes(), EndHeaders: true})
	return c.take()
}

func (c *peer2) data(id uint32, body string, end bool) string {
	_ = c.fr.WriteData(id, end, []byte(body))
	return c.take()
}

func TestARequestThatIsRefusedAfterItsBodyLeavesTheConnectionUsable(t *testing.T) {
	r := waitingRig(frontend.KnownLength)
	r.pool.Update(filled(pool.Spec{FailOpen: true, Servers: []pool.ServerSpec{specOf(1)}, Limits: shed.Config{MaxInFlight: 1}}))
	r.client().Write(get)
	r.loop.Run()
	c := r.client()
	c.Write(strings.Repeat(postHead+"Content-Length: 2\r\n\r\nab", 2))
	r.loop.Run()
	if got := c.Read(); strings.Count(got, "HTTP/1.1 503 ") != 2 {
		t.Errorf("the client got %q, want two refusals", got)
	}
}

func TestLargeUploadsShareBuffersButNotContent(t *testing.T) {
	r := waitingRig(frontend.KnownLength)
	for _, letters := range []string{"ab", "cd"} {
		var bodies []string
		for _, letter := range letters {
			body := strings.Repeat(string(letter), 3*enoughBody)
			c := r.client()
			c.Write(fmt.Sprintf("%sContent-Length: %d\r\n\r\n%s", postHead, len(body), body))
			bodies = append(bodies, body)
		}
		r.loop.Run()
		for i, server := range r.servers {
			if !strings.HasSuffix(server.Read(), "\r\n\r\n"+bodies[i]) {
				t.Errorf("the body with %c was changed", letters[i])
			}
			server.Write("HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
		}
		r.loop.Run()
		r.servers = nil
	}
	for i := range 3 {
		if used := cap(r.w.bodies.Take()) > enoughBody; used != (i < 2) {
			t.Errorf("buffer %d was used: %v, want two buffers for the four uploads", i, used)
		}
	}
}

// A browser sends all of its body before it reads, and loses the response if the connection is reset.
func TestTheRestOfABodyIsDroppedAfterAnEarlyResponse(t *testing.T) {
	r := newRig()
	c := r.client()
	piece := strings.Repeat("x", maxLinger)
	c.Write(fmt.Sprintf("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", 4*len(piece), piece))
	r.loop.Run()
	r.server(t, 0).Write(okResponse)
	for range 3 {
		r.loop.Advance(2 * lingerTime)
		if len(r.w.sessions) != 1 {
			t.Fatal("the connection was closed during the upload")
		}
		c.Write(piece)
	}
	r.loop.Advance(2 * lingerTime)
	if got := c.Read(); !strings.HasSuffix(got, "ok") || len(r.w.sessions) != 0 {
		t.Errorf("the client got %q, and %d connections are left", got, len(r.w.sessions))
	}
	r.settled(t)
}
