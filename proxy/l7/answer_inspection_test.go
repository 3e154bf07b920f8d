package l7

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/frontend/frontendtest"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// judging is a step that looks at whole responses, and refuses those with "bad" in them.
type judging struct{}

func (j judging) Request(step.Request) step.Result           { return step.Result{Judge: j} }
func (judging) Head(*http1.Response) (look step.Look, _ int) { return lookForBad, 1 << 20 }

func lookForBad(_ context.Context, body []byte) step.Result {
	if bytes.Contains(body, []byte("bad")) {
		return step.Result{Refusal: step.Refusal{Status: 503}}
	}
	return step.Result{}
}

// judgedFile is a frontend whose files a step looks at before the client gets them.
func judgedFile(at *frontend.Frontend) { at.Steps = append([]step.Step{judging{}}, at.Steps...) }

func TestAClientSendsABodyWhileAStepLooksAtItsFile(t *testing.T) {
	reading(t, 3*pieceOfFile, func(r *rig, proceed func()) {
		r.serve(judgedFile)
		c := r.client()
		c.Write("GET / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\na")
		r.loop.Run()
		c.Write("b")
		r.loop.Run()
		for range 3 {
			proceed()
		}
		synctest.Wait()
		r.loop.Run()
		if got := c.Read(); !strings.HasPrefix(got, "HTTP/1.1 200 ") || !strings.HasSuffix(got, "c") {
			t.Errorf("the client got %d bytes", len(got))
		}
	})
}

func TestAFileThatAStepLooksAtDoesNotComeInTime(t *testing.T) {
	reading(t, 3*pieceOfFile, func(r *rig, proceed func()) {
		r.serve(judgedFile)
		c := r.client()
		c.Write(get)
		r.loop.Run()
		r.loop.Advance(2 * frontendtest.HTTP().Exchange)
		if got := c.Read(); !strings.HasPrefix(got, "HTTP/1.1 504 ") {
			t.Errorf("the client got %q", got)
		}
		proceed()
	})
}

// What a step looks at must not get into the response that the client gets in its place.
func TestAServerBreaksAResponseThatAStepLooksAt(t *testing.T) {
	for answer, want := range map[string]string{"better": "HTTP/1.1 200 ", "as bad": "HTTP/1.1 503 "} {
		synctest.Test(t, func(t *testing.T) { breakAnInspectedResponse(t, answer, want) })
	}
}

func breakAnInspectedResponse(t *testing.T, answer, want string) {
	r := newRig()
	other := frontendtest.Pool("other", r.w.log)
	other.Update(pool.Spec{FailOpen: true, Servers: []pool.ServerSpec{specOf(2)}})
	r.routes(t, frontend.Rule{Targets: r.targets(), Steps: []step.Step{judging{}}, ErrorPools: map[int]frontend.ErrorPool{502: {Pool: other}}})
	c := r.client()
	c.Write(get)
	r.loop.Run()
	r.server(t, 0).Write("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nwor")
	r.loop.Run()
	r.server(t, 0).Abort()
	r.loop.Run()
	r.server(t, 1).Write("HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\n" + answer)
	r.loop.Run()
	synctest.Wait()
	r.loop.Run()
	if got := c.Read(); !strings.HasPrefix(got, want) || strings.HasSuffix(got, "\r\n\r\n"+answer) != (answer == "better") {
		t.Errorf("the client got %q", got)
	}
	r.settled(t)
}

// A server is not held responsible for the status that the client gets of a step.
func TestTheServersRecordHasTheResponseThatAStepRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig()
		r.serve(func(at *frontend.Frontend) { at.Steps = []step.Step{judging{}} })
		c := r.client()
		c.Write(get)
		r.loop.Run()
		r.server(t, 0).Write("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nbad")
		r.loop.Run()
		synctest.Wait()
		r.loop.Run()
		if got := c.Read(); !strings.HasPrefix(got, "HTTP/1.1 503 ") {
			t.Errorf("the client got %q", got)
		}
		s := r.pool.Members()[0]
		if good, failed := s.Traffic.Responses()[meter.ClassOf(200)], s.Traffic.Responses()[meter.ClassOf(503)]; good != 1 || failed != 0 {
			t.Errorf("the server has %d good responses and %d failed ones", good, failed)
		}
		r.settled(t)
	})
}

// thinking is a step that looks at responses until the channel is closed.
type thinking chan struct{}

func (s thinking) Request(step.Request) step.Result { return step.Result{Judge: s} }
func (s thinking) Head(*http1.Response) (look step.Look, _ int) {
	return func(context.Context, []byte) step.Result { <-s; return step.Result{} }, 1 << 20
}

// The time that a step takes is not the server's, which might get fewer requests for it.
func TestTheTimeOfAStepThatLooksAtAResponseIsNotTheServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig()
		s := make(thinking)
		r.serve(func(at *frontend.Frontend) { at.Steps = []step.Step{s} })
		r.loop.Advance(time.Minute) // a time of 0 means that something has not happened
		c := r.client()
		c.Write(get)
		r.loop.Run()
		r.server(t, 0).Write(okResponse)
		r.loop.Run()
		r.loop.Advance(time.Second)
		close(s)
		synctest.Wait()
		r.loop.Run()
		if got := c.Read(); !strings.HasPrefix(got, "HTTP/1.1 200 ") {
			t.Fatalf("the client got %q", got)
		}
		if spent, counted := r.pool.Traffic.Counts(); !counted || spent.First.Sum != 0 {
			t.Errorf("the server took %v", spent.First.Sum)
		}
		r.settled(t)
	})
}

// The informational response once stayed in the worker's buffer, and went to the next client that was sent anything.
func TestAnInformationalResponseBeforeOneThatAStepLooksAt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hints = "HTTP/1.1 103 Early Hints\r\nLink: </mine>\r\n\r\n"
		r := newRig()
		s := make(thinking)
		defer close(s)
		r.serve(func(at *frontend.Frontend) { at.Steps = []step.Step{s} })
		c, other := r.client(), r.client()
		c.Write(get)
		r.loop.Run()
		r.server(t, 0).Write(hints + okResponse)
		other.Write("nonsense\r\n\r\n")
		r.loop.Run()
		if got := other.Read(); !strings.HasPrefix(got, "HTTP/1.1 400 ") {
			t.Errorf("another client got %q", got)
		}
		if got := c.Read(); got != hints {
			t.Errorf("the client got %q, want %q", got, hints)
		}
	})
}
