package waf

import (
	"context"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/step"
)

// watch copies one request as it passes, so that the rules can inspect it after it has ended. It never
// delays the request.
type watch struct {
	step     *Step
	q        *request
	came     bool      // the whole body of the request has come
	kept     int64     // bytes of bodies
	response *response // nil: the rules do not see it
}

// queueTime is how long a request that has ended may wait for a processor.
const queueTime = 30 * time.Second

// Read implements [step.Reader] for the request's body.
func (w *watch) Read(piece []byte, last bool) {
	w.came = w.came || last
	w.q.body, w.q.whole = w.keep(w.q.body, piece, w.q.whole)
}

// keep appends a piece to a body, up to the limits. whole says whether the body is still complete.
func (w *watch) keep(body, piece []byte, whole bool) ([]byte, bool) {
	room := w.step.MaxBody - len(body)
	if w.step.firewall.bytes.Load() > maxBytes {
		room = 0
	}
	if len(piece) > room {
		piece, whole = piece[:room], false
	}
	w.kept += int64(len(piece))
	w.step.firewall.bytes.Add(int64(len(piece)))
	return append(body, piece...), whole
}

// Response implements [step.Responder].
func (w *watch) Response(head *http1.Response) step.Response {
	w.response = responseOf(head)
	if !w.response.readable() {
		return step.Response{}
	}
	return step.Response{Reader: (*responseWatch)(w)}
}

// responseWatch is a watch that reads the response's body.
type responseWatch watch

// Read implements [step.Reader].
func (r *responseWatch) Read(piece []byte, _ bool) {
	w := (*watch)(r)
	w.response.body, _ = w.keep(w.response.body, piece, true)
}

// End implements [step.Ender].
func (w *watch) End(step.Outcome) {
	if len(w.q.body) > 0 && !w.came {
		w.q.whole = false // the client or the server has gone
	}
	f := w.step.firewall
	if !f.later(w.q, func(ctx context.Context) {
		defer f.bytes.Add(-w.kept)
		f.judge(ctx, w.step, w.q)
		if w.response != nil {
			answered := *w.q
			answered.body, answered.whole, answered.response = nil, true, w.response
			f.judge(ctx, w.step, &answered)
		}
	}) {
		f.bytes.Add(-w.kept)
	}
}
