package pool

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
)

// Server is the run-time state of one server. It is kept, with its counters, as
// long as a server with this ID, name and address is configured in the pool.
// The counters are safe for concurrent use.
type Server struct {
	ID      string
	Name    string
	Address netip.AddrPort
	Host    string // see ServerSpec

	// heeds is the time (by [Now]) from which successes must be recorded. It is
	// never while a success would change nothing.
	heeds atomic.Int64
	limit atomic.Int64 // This limits InFlight on this node. 0 means no limit.
	// elsewhere is what the node's other processes have in flight. It counts toward limit.
	elsewhere atomic.Int64
	// Above notable requests in flight, the other nodes have to know. full says that a request
	// found the limit reached. Both are used only where there is a limit.
	notable  atomic.Int64
	full     atomic.Bool
	key      uint64      // The nodes identify the server to each other by this key.
	sessions sticky.Mark // The nodes identify the server by this mark when they share TLS sessions.
	aside    atomic.Bool // the server gets no new requests now; see view.capacity
	gate     atomic.Uint32
	options  atomic.Pointer[ConnOptions] // nil: those of the pool

	refused atomic.Int64 // see backoff
	saidNo  atomic.Bool  // The server has refused a check, and has passed none since.

	tls      atomic.Pointer[serverTLS] // nil: not made yet
	relayTLS atomic.Pointer[relayTLS]  // the same for relayed connections
	failures logLimit
	messages logLimit // for the error output of scripts

	// All loops write the next two fields, and read those above. The padding keeps them in different cache lines.
	_ [32]byte
	// InFlight is the number of requests or connections that the server is
	// handling now; see [Pool.Begin] and [Pool.End].
	InFlight atomic.Int64
	load     balance.Load // data for the balancing algorithm

	// Connections counts the requests or connections sent to the server since
	// start.
	Connections meter.Counter
	// Traffic measures requests, connections and flows when they end.
	Traffic meter.Light

	mu         sync.Mutex // taken after Pool.mu, where both are
	checked    bool       // active checks run and their results count
	machine    health.Machine
	lastCheck  time.Time
	lastReason string
	advice     health.Advice
	passive    health.Passive
	ejector    health.Ejector
	why        string // This says why failed requests took the server out. It is empty if they did not.
	pathError  string // See Pool.SetPathErrors.
	trying     bool   // a request that tests the server is in flight
	asked      bool   // ejection is due, and Run was woken for it

	// The rest is guarded by Pool.mu.
	cold    bool          // needs a slow start, since the server was out or is new in a running pool
	ramping bool          // the slow start is in progress
	since   time.Duration // when the slow start began
	mark    uint64        // Connections when its effective weight was last set
}

// never is later than anything.
const never = 1<<63 - 1

// The states of Server.gate.
const (
	open   uint32 = iota
	oneTry        // the server was taken out after failures, and one request may test it
	shut          // the testing request is in flight
	barred        // another server is the active one, so this one takes nothing
)

func newServer(s ServerSpec) *Server {
	server := &Server{ID: s.ID, Name: s.Name, Address: s.Address, Host: s.Host}
	server.heeds.Store(never)
	server.notable.Store(never)
	server.key, server.sessions = serverKey(server), sticky.MarkOf(server.Name)
	return server
}

// Health is a snapshot of a server's observed health.
type Health struct {
	Healthy  bool         // according to checks, requests, the agent and the kernel's path
	State    health.State // according to the checks alone
	Checked  bool         // at least one check has ended, or the server has no checks
	Failures int          // failed checks in a row

	LastCheck time.Time // zero: none yet
	Reason    string    // result of the last check, or why failed requests took the server out

	Ejected time.Duration // end of the ejection by Now; 0: the server is not ejected
}

const notChecked = "not checked yet"

// Health returns a snapshot of the server's observed health. Requests follow it a moment later: see [Member.EffectiveHealth].
func (s *Server) Health() Health {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := Health{
		Healthy:   (!s.checked || s.machine.State() == health.Healthy) && !s.passive.Out() && !s.ejector.Out() && s.advice.Out() == "",
		State:     s.machine.State(),
		Checked:   !s.checked || s.machine.Checked(),
		Failures:  s.machine.Failures(),
		LastCheck: s.lastCheck,
		Reason:    s.lastReason,
	}
	switch {
	case s.advice.Out() != "":
		h.Reason = s.advice.Out()
	case s.why != "":
		h.Reason = s.why
	case !h.Checked:
		h.Reason = notChecked
	}
	if h.Healthy && s.pathError != "" {
		h.Healthy, h.Reason = false, s.pathError
	}
	if s.ejector.Out() {
		h.Ejected = s.ejector.Until()
	}
	return h
}

// logEvery limits how often a server's failures are logged. Otherwise a broken
// server would fill the log under load until its checks take it out.
const logEvery = time.Second

// LogFailure reports whether to log a failure of the server that happened now.
// muted is the number of failures since the last logged one that were not
// logged.
func (s *Server) LogFailure(now time.Time) (muted uint64, log bool) { return s.failures.admit(now) }

// LogMessage is like LogFailure, for a message of the server's own. These count separately, so that they hide no failure.
func (s *Server) LogMessage(now time.Time) (muted uint64, log bool) { return s.messages.admit(now) }

type logLimit struct {
	logged atomic.Int64  // time of the last logged event, in Unix nanoseconds
	muted  atomic.Uint64 // number of events since then that were not logged
}

func (l *logLimit) admit(now time.Time) (muted uint64, log bool) {
	last := l.logged.Load()
	if now.UnixNano()-last < int64(logEvery) || !l.logged.CompareAndSwap(last, now.UnixNano()) {
		l.muted.Add(1)
		return 0, false
	}
	return l.muted.Swap(0), true
}

// usability says whether a server may get requests, according to its observed
// health.
type usability uint8

const (
	down      usability = iota
	cutOff              // healthy, but the kernel's packets do not reach it
	unknown             // the first check has not ended yet
	doubtful            // all checks so far have failed, but they are too few to decide
	probation           // taken out after failures; one request may test the server
	up
)

// stand returns the server's usability, and the time at which it may change
// without a new observation (or never).
func (s *Server) stand(c *health.Config, now time.Duration) (st usability, next time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(c) // an outcome may have been recorded under the previous configuration
	state := s.machine.State()
	switch {
	case s.checked && state == health.Unhealthy, s.advice.Out() != "":
		return down, never
	case s.ejector.Out():
		return down, s.ejector.Until()
	case s.passive.Out():
		if due := s.passive.Next(c.FailTimeout) + 1; now < due {
			return down, due
		}
		s.trying = false // the previous test has not ended in time
		return probation, never
	case s.checked && !s.machine.Checked():
		return unknown, never
	case s.checked && state == health.Unknown:
		return doubtful, never
	case s.pathError != "":
		return cutOff, never
	}
	return up, never
}

// configure applies the configuration of the server.
func (s *Server) configure(spec *Spec, own ServerSpec) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.options.Store(own.ConnOptions)
	s.checked = spec.Checked && !own.Unchecked && own.State != health.Maintenance
	if s.checked {
		s.machine.Retune(spec.Health.Fall, spec.Health.Rise)
		if first, ok := spec.First[s.Name]; ok && !s.machine.Checked() {
			s.machine.Observe(first.OK)
			s.saidNo.Store(first.Refused)
			s.lastCheck, s.lastReason = first.At, first.Reason
		}
	} else {
		// Results of checks that no longer run must not count any more.
		s.machine, s.lastReason, s.lastCheck = health.New(spec.Health.Fall, spec.Health.Rise), "", time.Time{}
		s.saidNo.Store(false)
	}
	if own.State == health.Maintenance {
		s.forget(&health.Config{})
	}
	s.forget(&spec.Health)
}

// forget clears the state of health policies that are turned off. The caller
// holds s.mu.
func (s *Server) forget(c *health.Config) {
	if c.MaxFails == 0 {
		s.passive, s.trying = health.Passive{}, false
	}
	if c.Outlier == nil {
		s.ejector, s.asked = health.Ejector{}, false
	}
	s.settle(c)
}

// retire makes the pool ignore further check results of a server that was
// removed.
func (s *Server) retire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checked = false
	s.aside.Store(true)
}

// settle updates why and heeds after other fields have changed. The caller
// holds s.mu.
func (s *Server) settle(c *health.Config) {
	if !s.passive.Out() && !s.ejector.Out() {
		s.why = ""
	}
	heeds := time.Duration(never)
	if s.passive.Fails() > 0 {
		heeds = s.passive.Heeds(c.FailTimeout)
	}
	if answers, failures := s.ejector.Rows(); answers+failures > 0 || s.trying {
		heeds = 0
	}
	s.heeds.Store(int64(heeds))
}

// bar makes [Pool.Begin] refuse the server until the next setGate, even for a selection that was made earlier.
func (s *Server) bar() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trying = false
	s.gate.Store(barred)
}

// Barred reports whether the server must get no more data, since another one is active. It does not lock.
func (s *Server) Barred() bool { return s.gate.Load() == barred }

// setGate allows the server one testing request if onProbation is true, and all requests
// otherwise. If exclusive is true, the gate stays shut while such a request is in flight:
// others may still have chosen the server from an earlier view.
func (s *Server) setGate(onProbation, exclusive bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case exclusive && s.trying:
	case onProbation:
		s.gate.Store(oneTry)
	default:
		s.gate.Store(open)
	}
}
