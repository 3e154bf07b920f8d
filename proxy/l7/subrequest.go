package l7

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7/login"
	"github.com/pharos-lb/pharos/proxy/l7/remote"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// subrequest carries out a [step.Subrequest]. It has an exchange of its own, whose response it collects, while the
// client's exchange waits.
type subrequest struct {
	noClient
	x     exchange
	timer loop.Timer                     // limits all of the subrequest
	then  func(step.Request) step.Result // the method answered, bound once
	held  held                           // the client's request

	heldText, replyText []byte // the bytes of held.request and of response.Fields
	response            step.Reply

	subrequestState
}

// subrequestState has the fields that are cleared for the next subrequest.
type subrequestState struct {
	parent   *exchange
	of       step.Subrequest
	host     *remote.Host
	login    login.Request
	resolved bool  // The name was looked up for this request.
	ended    bool  // The outcome is settled, or the client has gone.
	cause    error // the last failure of a server
}

// maxSpareSubrequests limits the unused subrequests that a loop keeps.
const maxSpareSubrequests = 256

// subrequestFrontend replaces the listener's settings, whose timeouts and error pages are meant for clients.
var subrequestFrontend = &frontend.Frontend{HTTP: frontend.HTTP{Exchange: 24 * time.Hour}}

func (w *worker) takeSubrequest() *subrequest {
	if n := len(w.subrequests); n > 0 {
		s := w.subrequests[n-1]
		w.subrequests = w.subrequests[:n-1]
		return s
	}
	s := &subrequest{}
	s.x = exchange{w: w, down: s}
	s.x.init(s.x.watchdog.expired)
	s.timer.Fire, s.then, s.held.cancel = s.expired, s.answered, s.stop
	return s
}

// ask makes the request in view wait for a subrequest. rest has the steps that follow.
func (pl *pipeline) ask(of step.Subrequest, rest []step.Step) {
	w, to := pl.x.w, of.Remote()
	s := w.takeSubrequest()
	s.parent, s.of, s.host = pl.x, of, w.remotes.Of(to, w.loop.Now())
	s.x.l, s.x.request.head = pl.x.l, of.AppendHead(s.x.request.head[:0], &w.view)
	s.login = w.view.loginFor(login.InHead(s.x.request.head), func(p *pool.Pool) bool { return p == s.host.Pool })
	s.heldText, s.held.rest = w.view.req.CopyTo(&s.held.request, s.heldText), rest
	pl.park(&s.held)
	w.loop.Arm(&s.timer, to.Timeout)
	if s.host.Ready(w.loop.Now()) {
		s.send()
	} else {
		s.resolve()
	}
}

func (s *subrequest) send() {
	x := &s.x
	x.reset()
	x.request.requestFacts = requestFacts{method: meter.Get, replayable: true, done: true, login: s.login}
	x.isCopy, x.frontend, x.began, x.affinity.server = true, subrequestFrontend, x.w.loop.Now(), s.host.Preferred()
	x.become(routing)
	x.admission.enter(s.host.Pool)
}

// resolve sends the request after its host has been looked up.
func (s *subrequest) resolve() {
	s.resolved = true
	l := s.x.w.loop
	s.host.Resolve(func(err error) {
		l.Post(func() {
			switch {
			case s.ended:
			case err != nil:
				s.fail(err)
			default:
				s.send()
			}
		})
	})
}

// mayHaveMoved reports whether the request has reached no server, at addresses that were not looked up for it.
func (s *subrequest) mayHaveMoved() bool {
	return s.x.attempt.sent == 0 && s.host.Named() && !s.resolved
}

// stop ends the subrequest without an outcome.
func (s *subrequest) stop() {
	s.ended = true
	s.x.w.loop.Disarm(&s.timer)
	s.x.cancel()
}

func (s *subrequest) expired() {
	if s.mayHaveMoved() {
		s.host.Resolve(func(error) {}) // for the next request
	}
	s.x.attempt.outcome = pool.TimedOut
	s.fail(fmt.Errorf("timeout after %v", s.of.Remote().Timeout))
	s.stop()
}

// fail gives the step an error. That waits for the end of the loop's round, since a method of either exchange may be running.
// s is not used again.
func (s *subrequest) fail(err error) {
	if s.ended {
		return
	}
	s.ended, s.response.Err, s.response.Body = true, err, nil
	s.x.w.loop.Post(func() { s.parent.steps.resume(&s.held, s.then) })
}

func (s *subrequest) answered(r step.Request) step.Result { return s.of.Answered(r, &s.response) }

// noteFailure keeps the failure of a server if the request is a subrequest, whose step reports it.
func (a *attempt) noteFailure(err error, open bool) {
	s, is := a.x.down.(*subrequest)
	if !is {
		return
	}
	if s.cause = err; !open {
		s.cause = fmt.Errorf("dial tcp %v: %w", a.server.Address, err)
	}
}

func (a *attempt) isSubrequest() bool {
	_, is := a.x.down.(*subrequest)
	return is
}

// The rest implements downstream.

func (s *subrequest) head(res *http1.Response) {
	if s.ended {
		return
	}
	s.host.Responded(s.x.attempt.server)
	s.response.Status = res.Status
	s.response.Fields, s.replyText = http1.CopyFields(s.response.Fields, res.Fields, s.replyText)
}

// data reads the body of a 2xx response too, so that the connection can be reused.
func (s *subrequest) data(b []byte) {
	switch {
	case s.x.answer.bytes > step.MaxReply:
		s.fail(step.ErrLongReply)
	case !s.ended && !s.response.Succeeded():
		s.response.Body = append(s.response.Body, b...)
	}
}

func (s *subrequest) done() {
	if s.ended {
		return
	}
	s.parent.steps.resume(&s.held, s.then)
	if w := s.x.w; len(w.subrequests) < maxSpareSubrequests && len(s.heldText)+len(s.replyText) <= maxAhead {
		s.x.reset()
		s.x.l, s.held.rest, s.subrequestState = nil, nil, subrequestState{}
		s.response = step.Reply{Fields: s.response.Fields[:0]}
		w.subrequests = append(w.subrequests, s)
	}
}

func (s *subrequest) reply(*step.Answer) {
	if !s.ended && s.mayHaveMoved() {
		s.resolve()
		return
	}
	s.cut(nil)
}

func (s *subrequest) cut(*step.Reason) { s.fail(cmp.Or(s.cause, errNoResponse)) }
func (s *subrequest) protocol() string { return "" }
func (s *subrequest) more()            {}

var errNoResponse = errors.New("no usable response")
