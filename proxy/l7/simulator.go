package l7

import (
	"bytes"
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Simulation is what would become of a request now.
type Simulation struct {
	Client netip.Addr // the client's address, as the trusted sources report it
	Passed []Passed   // the steps that would see it, in their order
	// Route is the index of its route among those of the frontend; -1: none takes it.
	Route int
	// Guards are the indexes of the other routes whose checks it must pass.
	Guards []int
	// Pool is the name of the pool that it goes to; empty: the proxy answers itself. With several targets, it is one
	// of them, unless Bound is set.
	Pool string
	// Bound is the server that has the client's session; nil: there is none. Unusable says that the client's cookie is
	// of no use.
	Bound    *pool.Server
	Unusable bool
	Key      uint64 // the hash by which the pool may choose a server
	// Method, Target and Host are what the server gets.
	Method, Target, Host string

	// Status and Location are those of the proxy's own response. Reason is the code that the access log would show.
	// Closed says that the connection is closed without a response.
	Status           int
	Location, Reason string
	Closed           bool
}

// Passed is a step that a request has come to.
type Passed struct {
	step.Step
	Result step.Result
	Note   string
	Routed bool // it belongs to the route, and not to the listener
}

// Simulator simulates requests to a frontend. It sends nothing, and does not change limits, counters or logs. The
// requests go through the same code as those of clients, on a loop that has no connections. It calls the steps
// through [step.Rehearse], and its pools have no usable servers. It is not safe for concurrent use.
type Simulator struct {
	noClient
	w    *worker
	l    *listener.Listener
	at   *frontend.Frontend // a copy
	x    exchange
	loop *idleLoop
	out  *Simulation
}

// NewSimulator returns a simulator for the frontend of a listener.
func NewSimulator(node, name string, of *frontend.Frontend) *Simulator {
	r := &Simulator{loop: &idleLoop{}, at: new(frontend.Frontend)}
	*r.at = *of
	r.at.Takers = nil                                      // See ComeThrough.
	r.at.HTTP.WaitForBody, r.at.HTTP.AddLength = "", false // No body will come.
	r.at.Steps, r.at.Unrouted = r.watched(of.Steps, false), r.watched(of.Unrouted, true)
	r.at.UnroutedChecks = r.watchedChecks(of.UnroutedChecks)
	closed := map[*pool.Pool]*pool.Pool{}
	twin := func(p *pool.Pool) *pool.Pool {
		if p != nil && closed[p] == nil {
			closed[p] = p.Closed()
		}
		return closed[p]
	}
	r.at.Pool = twin(of.Pool)
	r.at.Rules = make([]frontend.Rule, len(of.Rules))
	for i, rule := range of.Rules {
		own := frontend.Rule{Name: rule.Name, Match: rule.Match, Steps: r.watched(rule.Steps, true), Split: rule.Split}
		own.Index, own.Checks, own.RefusalIndex, own.Rewrite = i, r.watchedChecks(rule.Checks), rule.RefusalIndex, rule.Rewrite
		own.LoginIndex = rule.LoginIndex
		own.MaxBody, own.FailureHeaders = rule.MaxBody, rule.FailureHeaders
		for _, p := range rule.Targets {
			own.Targets = append(own.Targets, twin(p))
		}
		for _, s := range rule.Spares {
			s.Pool = twin(s.Pool)
			own.Spares = append(own.Spares, s)
		}
		r.at.Rules[i] = own
	}
	r.l = listener.New(name, r.at)
	r.w = newWorker(&shared{log: slog.New(slog.DiscardHandler), node: node}, r.loop, 0)
	return r
}

// ComeThrough makes the requests arrive at a port, which may give their hosts to other listeners.
func (r *Simulator) ComeThrough(port *frontend.Frontend) { r.at.Takers = port.Takers }

// Simulate returns what would become of a request, given as the head that a client sends by HTTP/1.1 to a VIP.
func (r *Simulator) Simulate(head []byte, peer netip.AddrPort, vip netip.Addr) *Simulation {
	r.out = &Simulation{Route: -1, Client: peer.Addr()}
	r.loop.now = clock.Now()
	var req http1.Request
	r.w.view.x = nil
	r.x.reset()
	if _, err := req.Parse(head, &r.at.HTTP.Limits); err != nil {
		r.out.Status, r.out.Reason = err.Status, reason.OfStatus(err.Status).Word+": "+err.Reason
		return r.out
	}
	x := &r.x
	*x = exchange{w: r.w, l: r.l, down: r, peer: peer, local: netip.AddrPortFrom(vip.Unmap(), 0), request: request{head: x.request.head[:0]}}
	x.init(nil) // No timer fires in a simulation.
	x.begin(&req)
	r.out.Client = x.request.client
	if x.rule != nil {
		r.out.Route = x.rule.Index
	}
	if x.routed {
		d, _, _ := r.at.Decide(&r.w.view)
		for _, c := range d.Checks {
			r.out.Guards = append(r.out.Guards, c.Rule)
		}
	}
	if p := x.admission.pool; p != nil {
		*r.out = Simulation{
			Client: r.out.Client, Passed: r.out.Passed, Route: r.out.Route, Guards: r.out.Guards,
			Pool: p.Name(), Bound: x.affinity.server, Unusable: x.affinity.unusable, Key: x.request.key,
		}
		line, rest, _ := bytes.Cut(x.request.head, []byte("\r\n"))
		method, line, _ := bytes.Cut(line, []byte(" "))
		host, _, _ := bytes.Cut(bytes.TrimPrefix(rest, []byte("Host: ")), []byte("\r\n"))
		r.out.Method, r.out.Target, r.out.Host = string(method), strings.TrimSuffix(string(line), " HTTP/1.1"), string(host)
	}
	return r.out
}

// Read reports whether the last request could be read at all, and Routed whether a route was looked for. View is the
// request, valid until the next one.
func (r *Simulator) Read() bool          { return r.w.view.x != nil }
func (r *Simulator) Routed() bool        { return r.x.routed }
func (r *Simulator) View() route.Request { return &r.w.view }

// watched wraps steps so that their results are recorded.
func (r *Simulator) watched(steps []step.Step, routed bool) []step.Step {
	out := make([]step.Step, len(steps))
	for i, s := range steps {
		out[i] = recordingStep{s, r, routed}
	}
	return out
}

func (r *Simulator) watchedChecks(checks *frontend.Checks) *frontend.Checks {
	if checks == nil {
		return nil
	}
	var out frontend.Checks
	for kind, steps := range checks {
		out[kind] = r.watched(steps, true)
	}
	return &out
}

type recordingStep struct {
	step.Step
	r      *Simulator
	routed bool
}

// stepPatience limits the time that a step may take to check a password or to open a file.
const stepPatience = time.Second

// Request implements [step.Step]. It runs a step's slow work at once, and not on another goroutine.
func (s recordingStep) Request(q step.Request) step.Result {
	result, note := step.Rehearse(s.Step, q)
	ctx, cancel := context.WithTimeout(context.Background(), stepPatience)
	defer cancel()
	for result.Wait != nil || result.Gather != nil {
		var then func(step.Request) step.Result
		if result.Wait != nil {
			then = result.Wait(ctx)
		} else {
			then = result.Gather.Wait(ctx, nil, true)
		}
		if result = (step.Result{}); then != nil {
			result = then(q)
		}
	}
	if c := result.Content; c != nil { // nobody gets the body
		if c.Close != nil {
			c.Close()
		}
		result.Content, result.Answer = nil, q.Answer(c.Status)
		result.Answer.Fields = append(result.Answer.Fields, c.Fields...)
	}
	result.Encode, result.Substitute = nil, nil
	if result.Reached != nil {
		result.Reached.By = s
	}
	s.r.out.Passed = append(s.r.out.Passed, Passed{s.Step, result, note, s.routed})
	result.Gateway = nil // The exchange would wait for a body, which does not come.
	return result
}

// idleLoop is a loop on which nothing happens.
type idleLoop struct {
	loop.Loop // nil: a simulation has no connections
	now       time.Duration
}

func (l *idleLoop) Now() time.Duration           { return l.now }
func (*idleLoop) Arm(*loop.Timer, time.Duration) {}
func (*idleLoop) Disarm(*loop.Timer)             {}
func (*idleLoop) Post(func()) bool               { return true }

// The rest implements downstream: the client's side of the exchange.

func (r *Simulator) reply(a *step.Answer) {
	r.out.Status = a.Status
	for _, f := range a.Fields {
		switch string(f.Name) {
		case "Location":
			r.out.Location = string(f.Value)
		case "Proxy-Status":
			_, details, _ := strings.Cut(string(f.Value), `details="`)
			r.out.Reason = strings.TrimSuffix(details, `"`)
		}
	}
}

func (r *Simulator) cut(why *step.Reason) { r.out.Closed, r.out.Reason = true, why.String() }
func (r *Simulator) protocol() string     { return "HTTP/1.1" }
func (r *Simulator) more()                {}
func (r *Simulator) done()                {}
