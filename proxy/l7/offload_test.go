package l7

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
	"github.com/pharos-lb/pharos/proxy/loop/inmem"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// laborious writes bodies in upper case as slowly as the test lets it.
type laborious struct{ requestState chan struct{} }

func (l *laborious) Request(step.Request) step.Result { return step.Result{Responder: l} }
func (l *laborious) Response(*http1.Response) step.Response {
	return step.Response{Body: l, Slow: true}
}

func (l *laborious) Next(dst, piece []byte, last bool) ([]byte, *step.Refusal) {
	<-l.requestState
	if bytes.Contains(piece, []byte("bad")) {
		return dst, &step.Refusal{Status: 502, Reason: &step.Reason{Word: "bad-word"}}
	}
	dst = append(dst, bytes.ToUpper(piece)...)
	if last {
		dst = append(dst, '!')
	}
	return dst, nil
}

// laboring runs f with a rig whose responses pass through a laborious step. proceed lets it
// work on one piece.
func laboring(t *testing.T, f func(r *rig, proceed func())) {
	synctest.Test(t, func(t *testing.T) {
		l := &laborious{requestState: make(chan struct{})}
		r := newRig()
		r.serve(func(s *frontend.Frontend) { s.Steps = []step.Step{l} })
		f(r, func() {
			l.requestState <- struct{}{}
			synctest.Wait()
			r.loop.Run()
		})
		r.settled(t)
	})
}

func TestABodyIsChangedBesideTheLoop(t *testing.T) {
	laboring(t, func(r *rig, proceed func()) {
		c, other := r.client(), r.client()
		c.Write(get)
		r.loop.Run()
		server := r.server(t, 0)
		server.Write("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc")
		r.loop.Run()
		if got := c.Read(); !strings.Contains(got, "\r\nTransfer-Encoding: chunked\r\n\r\n") || strings.Contains(got, "3\r\n") {
			t.Fatalf("before the step has worked, the client has %q, want the head", got)
		}
		other.Write("nonsense\r\n\r\n")
		r.loop.Run()
		if got := other.Read(); !strings.HasPrefix(got, "HTTP/1.1 400 ") {
			t.Errorf("another client got %q: it must not wait for the step", got)
		}
		server.Write("def")
		server.Write("ghi")
		r.loop.Run()
		proceed()
		if got := c.Read(); got != "3\r\nABC\r\n" {
			t.Errorf("the first piece is %q", got)
		}
		for range 3 {
			if c.Read(); r.w.inFlight.Load() == 0 {
				break
			}
			proceed()
		}
		c.Write(get)
		r.loop.Run()
		server.Write(okResponse)
		r.loop.Run()
		proceed()
		if got := c.Read(); !strings.HasSuffix(got, "2\r\nOK\r\n") && !strings.HasSuffix(got, "3\r\nOK!\r\n0\r\n\r\n") {
			t.Errorf("the next response is %q", got)
		}
		if r.w.inFlight.Load() > 0 {
			proceed()
		}
	})
}

// The head of a response whose body had come at once waited for the first piece of the body, in memory
// that all clients share. So other clients got it.
func TestTheHeadDoesNotWaitForABodyThatIsChanged(t *testing.T) {
	laboring(t, func(r *rig, proceed func()) {
		c, other := r.client(), r.client()
		c.Write(get)
		r.loop.Run()
		r.server(t, 0).Write("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc")
		r.loop.Run()
		if got := c.Read(); !strings.HasPrefix(got, "HTTP/1.1 200 OK\r\n") || !strings.HasSuffix(got, "\r\n\r\n") {
			t.Errorf("before the step has worked, the client has %q, want the head", got)
		}
		other.Write("nonsense\r\n\r\n")
		r.loop.Run()
		if got := other.Read(); !strings.HasPrefix(got, "HTTP/1.1 400 ") {
			t.Errorf("another client got %q", got)
		}
		proceed()
		for r.w.inFlight.Load() > 0 {
			proceed()
		}
		if got := c.Read(); !strings.HasSuffix(got, "\r\n0\r\n\r\n") || strings.Contains(got, "HTTP") {
			t.Errorf("the body is %q", got)
		}
	})
}

func TestWhileABodyIsChanged(t *testing.T) {
	const head = "HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\n"
	t.Run("the client leaves", func(t *testing.T) {
		laboring(t, func(r *rig, proceed func()) {
			c := r.client()
			c.Write(get)
			r.loop.Run()
			r.server(t, 0).Write(head + "abc")
			r.loop.Run()
			c.Abort()
			r.loop.Run()
			if !r.server(t, 0).Reset {
				t.Error("the server goes on")
			}
			next := r.client()
			next.Write(get)
			r.loop.Run()
			proceed() // on what the first client was to get
			r.server(t, 1).Write(head + "abcdef")
			r.loop.Run()
			if got := next.Read(); strings.Contains(got, "ABC") {
				t.Errorf("the next client got %q", got)
			}
			proceed()
			if r.w.inFlight.Load() > 0 {
				proceed()
			}
			if got := next.Read(); !strings.Contains(got, "ABCDEF") || !strings.HasSuffix(got, "\r\n0\r\n\r\n") {
				t.Errorf("the next client got %q", got)
			}
		})
	})
	t.Run("the server breaks", func(t *testing.T) {
		laboring(t, func(r *rig, proceed func()) {
			c := r.client()
			c.Write(get)
			r.loop.Run()
			r.server(t, 0).Write(head + "abc")
			r.loop.Run()
			r.server(t, 0).Abort()
			r.loop.Run()
			proceed()
			if got := c.Read(); strings.HasSuffix(got, "\r\n0\r\n\r\n") || !c.EOF {
				t.Errorf("the client got %q, closed %v, want a response that is cut", got, c.EOF)
			}
		})
	})
	t.Run("the step refuses", func(t *testing.T) {
		laboring(t, func(r *rig, proceed func()) {
			c := r.client()
			c.Write(get)
			r.loop.Run()
			r.server(t, 0).Write(head + "badbad")
			r.loop.Run()
			proceed()
			if got := c.Read(); strings.HasSuffix(got, "\r\n0\r\n\r\n") || !c.EOF {
				t.Errorf("the client got %q, closed %v, want a response that is cut", got, c.EOF)
			}
		})
	})
}

// However fast a server is, no more is held than what is read at one time.
func TestAServerWaitsForASlowStep(t *testing.T) {
	laboring(t, func(r *rig, proceed func()) {
		c := r.client()
		c.Write(get)
		r.loop.Run()
		piece := strings.Repeat("a", 10000)
		r.server(t, 0).Write("HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n")
		for range 100 {
			r.server(t, 0).Write(piece)
			r.loop.Run()
			if n := r.w.sessions[0].x.answer.pending(); n > 2*len(piece) {
				t.Fatalf("%d bytes wait", n)
			}
		}
		var got strings.Builder
		for r.w.inFlight.Load() > 0 {
			proceed()
			got.WriteString(c.Read())
		}
		if n := strings.Count(got.String(), "A"); n != 1000000 {
			t.Errorf("the client got %d bytes", n)
		}
	})
}

// Responses share the goroutines and the buffers. The second round gets the buffers of the first.
func TestBodiesWaitForAGoroutineAndStayApart(t *testing.T) {
	laboring(t, func(r *rig, proceed func()) {
		clients := make([]*inmem.Peer, cores.BesideLoops()+3)
		for i := range clients {
			clients[i] = r.client()
			clients[i].Write(get)
			r.loop.Run()
			r.server(t, i).Write("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
			r.loop.Run()
			clients[i].Read()
		}
		for round, word := range []string{"first", "next"} {
			chunk := func(i int) string { return fmt.Sprintf("%x\r\n%s%03d\r\n", len(word)+3, word, i) }
			for i := range clients {
				r.server(t, i).Write(chunk(i))
				r.loop.Run()
			}
			synctest.Wait()
			if n := r.w.jobs.running; n != cores.BesideLoops() {
				t.Errorf("round %d: %d goroutines work, want %d", round, n, cores.BesideLoops())
			}
			for range clients {
				proceed()
			}
			for i, c := range clients {
				if got, want := c.Read(), strings.ToUpper(chunk(i)); got != want {
					t.Errorf("round %d: client %d got %q, want %q", round, i, got, want)
				}
			}
			if n := r.w.jobs.running; n != 0 {
				t.Errorf("round %d: %d goroutines stay although no job waits", round, n)
			}
		}
		for _, c := range clients {
			c.Abort()
		}
		r.loop.Run()
	})
}

// copying is a slow step that changes nothing.
type copying struct{}

func (c copying) Request(step.Request) step.Result { return step.Result{Responder: c} }
func (c copying) Response(*http1.Response) step.Response {
	return step.Response{Body: c, Slow: true}
}

func (copying) Next(dst, piece []byte, _ bool) ([]byte, *step.Refusal) {
	return append(dst, piece...), nil
}

func TestResponsesShareJobsButNotContent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig()
		r.serve(func(s *frontend.Frontend) { s.Steps = []step.Step{copying{}} })
		const letters, size = "XYZ", 40 << 10
		var clients []*inmem.Peer
		for range letters {
			c := r.client()
			c.Write(get)
			r.loop.Run()
			clients = append(clients, c)
		}
		for _, head := range []string{fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", 3*size), "", ""} {
			for i, letter := range letters {
				r.server(t, i).Write(head + strings.Repeat(string(letter), size))
				r.loop.Run()
				synctest.Wait()
			}
		}
		for r.w.inFlight.Load() > 0 {
			synctest.Wait()
			r.loop.Run()
		}
		for i, c := range clients {
			if n := strings.Count(c.Read(), letters[i:i+1]); n != 3*size {
				t.Errorf("client %d got %d of its %d bytes", i, n, 3*size)
			}
		}
		r.settled(t)
	})
}

func BenchmarkLongBodyInAJob(b *testing.B) {
	piece, a := make([]byte, 16<<10), &offload{p: &effects{}, loop: newRig().loop, slow: true}
	b.ReportAllocs()
	for b.Loop() {
		a.p.response.Add(copying{})
		j := newJob(a)
		for range 17 {
			j.in = append(j.in, piece...)
		}
		j.transform()
		j.release()
		a.p.response.Reset()
	}
}

func TestResponsesTakeTurnsOfSeveralPieces(t *testing.T) {
	w := newRig().w
	w.jobs.running = cores.BesideLoops() // All jobs have to wait.
	a, b := &offload{x: &exchange{w: w}, slow: true}, &offload{x: &exchange{w: w}, slow: true}
	arrive := func(o *offload) {
		o.busy, o.nextJob().in = false, []byte("piece")
		o.work()
	}
	arrive(a)
	arrive(b)
	for _, want := range []*offload{a, b, a} {
		for piece := range piecesInTurn {
			if w.jobs.take().of != want {
				t.Fatalf("piece %d of a turn belongs to the other response", piece)
			}
			arrive(want)
		}
	}
}
