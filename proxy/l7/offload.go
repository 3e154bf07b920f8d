package l7

import (
	"sync"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// offload lets slow steps change the body of a response on a goroutine, so that the loop does not wait. Bytes that
// arrive meanwhile form the next piece. The server is paused while bytes are pending, so this holds little more than
// one read. A response with a limited bandwidth uses offload too, since it also continues after the server has
// finished.
type offload struct {
	x       *exchange
	p       *effects
	loop    loop.Loop
	slow    bool // The steps need a goroutine.
	busy    bool // a goroutine works, or its output waits for the throttle
	posted  bool // begin will be called
	working int  // number of bytes that it works on
	pieces  int  // number of jobs that were queued
	next    *job // This job has the bytes that have arrived meanwhile. It may be nil.
	sent    *job // With a throttle, this is the previous job, whose input may still wait for the throttle.
	ended   bool // the body is complete, and only the trailer follows
	trailer []http1.Field

	throttle *throttle // It is nil if the bandwidth has no limit.
}

func (a *offload) pending() int { return a.working + a.arrived() }

// borrows reports whether the response takes a job from spareJobs for each piece. A throttled one has its own jobs,
// since it would hold their large buffers for long.
func (a *offload) borrows() bool { return a.throttle == nil }

// arrived returns the number of bytes that the steps have not been given yet.
func (a *offload) arrived() int {
	if a.next == nil {
		return 0
	}
	return len(a.next.in)
}

// nextJob returns the job that collects the bytes which arrive.
func (a *offload) nextJob() *job {
	if a.next == nil {
		a.next = newJob(a)
	}
	return a.next
}

// changing reports whether steps have a part of the response's body that the client has not
// been sent yet.
func (a *answer) changing() bool {
	x := a.x
	return x.steps.effects != nil && x.steps.effects.offload != nil && x.steps.effects.offload.pending() > 0
}

// take buffers a piece of the server's body. The work begins after the loop's present round, since the end often
// follows at once, and one large piece costs much less than several small ones.
func (a *offload) take(b []byte) {
	j := a.nextJob()
	j.in = append(j.in, b...)
	if !a.busy && !a.posted {
		a.posted = true
		a.loop.Post(a.begin)
	}
}

// begin begins to work, unless the exchange has ended meanwhile.
func (a *offload) begin() {
	a.posted = false
	if a.x.steps.effects == a.p && a.p.offload == a && a.arrived() > 0 {
		a.work()
	}
}

// end takes the end of the body.
func (a *offload) end(trailer []http1.Field) {
	a.ended, a.trailer = true, http1.CloneFields(nil, trailer)
	a.work()
}

// work gives the buffered bytes to a goroutine, unless one is already working.
func (a *offload) work() {
	if a.busy || a.arrived() == 0 && !a.ended {
		return
	}
	j := a.nextJob()
	j.last = a.ended
	a.busy, a.working, a.next, a.sent = true, len(j.in), a.sent, nil
	if a.slow {
		a.x.w.jobs.add(j, a.pieces%piecesInTurn != 0)
		a.pieces++
	} else {
		j.run() // It posts its result, since that can end the exchange, which the caller still uses.
	}
}

// worked sends the steps' output to the client.
func (a *offload) worked(j *job) {
	x, out, last, refused := a.x, j.out, j.last, j.refused
	a.busy, a.working = false, 0
	if a.borrows() {
		defer j.release() // The client's connection has copied the output by then.
	} else {
		j.in, a.sent = reclaimScratch(j.in), j
	}
	if x.steps.effects != a.p {
		return // the exchange has ended meanwhile
	}
	x.watchdog.touch()
	if refused != nil {
		x.down.flush()
		x.shed(refused.Status, refused.Reason, refused.RetryAfter)
		return
	}
	a.send(out, last)
}

// send sends as much of out as the bandwidth allows, and continues with the next piece if that was all.
func (a *offload) send(out []byte, last bool) {
	x := a.x
	if a.throttle != nil {
		a.busy, a.working = false, 0
		if x.down.pending() == 0 {
			x.watchdog.touch() // Neither the client nor the server has caused the wait.
		}
		if n := a.throttle.take(len(out), x.w.loop.Now()); n < len(out) {
			a.postpone(out[n:], last)
			out, last = out[:n], false
		}
	}
	x.answer.bytes += int64(len(out))
	if len(out) > 0 {
		x.down.data(out)
	}
	if last {
		x.down.end(a.trailer)
		x.down.flush()
		x.succeed()
		x.down.done()
		return
	}
	x.down.flush()
	if x.steps.effects != a.p {
		return
	}
	a.work()
	if x.answer.pending() == 0 {
		x.answer.drained()
	} else {
		x.answer.tellHeld()
	}
}

// throttleEvery is how often a throttled response sends a part. A shorter time would cost more system calls.
const throttleEvery = 100 * time.Millisecond

// throttle limits the bandwidth of one response by a token bucket, which holds the bytes of one second.
type throttle struct {
	rate   float64       // This many bytes are added in a second.
	credit float64       // This many bytes may be sent now. It begins above the rate, if the first bytes do not count.
	at     time.Duration // The credit was computed at this time.
	waited bool          // The limit has delayed the response at least once.

	timer loop.Timer
	rest  []byte // These bytes wait for the timer.
	last  bool   // The body ends behind rest.
}

// limit makes the response keep to a bandwidth.
func (a *offload) limit(b *step.Bandwidth) {
	t := &throttle{rate: float64(b.Rate), credit: float64(b.Rate + b.After), at: a.x.w.loop.Now()}
	t.timer.Fire = func() { a.send(t.rest, t.last) }
	a.throttle = t
}

// take returns how many of n bytes may be sent now, and counts them.
func (t *throttle) take(n int, now time.Duration) int {
	t.credit, t.at = max(t.credit, min(t.rate, t.credit+t.rate*(now-t.at).Seconds())), now
	n = int(min(float64(n), t.credit))
	t.credit -= float64(n)
	return n
}

// postpone keeps the part of a piece that exceeds the bandwidth. It counts as pending, so the server waits.
func (a *offload) postpone(rest []byte, last bool) {
	t := a.throttle
	t.rest, t.last, t.waited = rest, last, true
	a.busy, a.working = true, len(rest)
	a.x.w.loop.Arm(&t.timer, throttleEvery)
}

// throttled reports whether a limit of the bandwidth has delayed the response.
func (p *effects) throttled() bool {
	return p.offload != nil && p.offload.throttle != nil && p.offload.throttle.waited
}

// job is one piece of a response's body on its way through the steps.
type job struct {
	of      *offload
	in      []byte
	last    bool
	out     []byte        // This is the output of the steps. It can be a view of in if there is no step.
	refused *step.Refusal // It is nil unless a step has ended the response.
	done    func()        // The loop calls this after run.
	next    *job          // This job follows in the queue.
}

// spareJobs keeps jobs for their buffers, which would otherwise be most of a compressed response's garbage.
var spareJobs sync.Pool

// maxSpareBuffer leaves room for the several reads that form one piece if the server is faster than the steps.
const maxSpareBuffer = 1 << 20

func newJob(of *offload) *job {
	var j *job
	if of.borrows() {
		j, _ = spareJobs.Get().(*job)
	}
	if j == nil {
		j = new(job)
		j.done = func() { j.of.worked(j) }
	}
	j.of = of
	return j
}

// release gives the job to other responses. Nothing may have a view of its buffers any more.
func (j *job) release() {
	if max(cap(j.in), cap(j.out)) <= maxSpareBuffer {
		*j = job{in: j.in[:0], out: j.out[:0], done: j.done}
		spareJobs.Put(j)
	}
}

// run shows the piece to the steps, and returns the job to its loop.
func (j *job) run() {
	j.transform()
	j.of.loop.Post(j.done)
}

func (j *job) transform() {
	if steps := j.of.p.response; j.of.borrows() {
		j.out, j.refused = steps.Append(j.out[:0], j.in, j.last)
	} else {
		j.out, j.refused = steps.Next(j.in, j.last)
	}
}

// piecesInTurn is how many pieces of a response follow each other before it queues behind the other responses again. If
// they alternated for each piece, the state of their encoders would leave the CPU's caches in between.
const piecesInTurn = 8

// jobQueue runs the jobs of all loops. It starts few goroutines, so that the loops do not wait for a
// CPU. A goroutine continues while jobs wait, since a new one would have to grow its stack again.
type jobQueue struct {
	mu               sync.Mutex
	inTurn, awaiting jobList // the jobs of responses whose turn has started, and the others
	running          int     // This many goroutines take jobs.
}

func (q *jobQueue) add(j *job, inTurn bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.running < cores.BesideLoops():
		q.running++
		go q.work(j)
	case inTurn:
		q.inTurn.push(j)
	default:
		q.awaiting.push(j)
	}
}

func (q *jobQueue) work(j *job) {
	for ; j != nil; j = q.take() {
		j.run()
	}
}

// take returns the next job. If it returns nil, the goroutine must end.
func (q *jobQueue) take() *job {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.inTurn.first != nil:
		return q.inTurn.pop()
	case q.awaiting.first != nil:
		return q.awaiting.pop()
	}
	q.running--
	return nil
}

// jobList has jobs in the order of their arrival.
type jobList struct{ first, last *job }

func (l *jobList) push(j *job) {
	if l.first == nil {
		l.first = j
	} else {
		l.last.next = j
	}
	l.last = j
}

func (l *jobList) pop() *job {
	j := l.first
	if l.first, j.next = j.next, nil; l.first == nil {
		l.last = nil
	}
	return j
}
