package proxy

import (
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// The node probes its own listeners. It announces the loopback port from which a
// probe will come, and the proxy itself answers connections from that port, on the
// event loop that accepted them. Probes do not reach servers, limits, counters or
// logs. No other program can use the port at that time, so no request or data of a
// client is ever mistaken for a probe.
//
//   - HTTP and HTTPS: the probe is served like any other connection, including
//     TLS, but every request is answered with ProbeStatus. The probe needs no
//     client certificate and no server name.
//   - TCP, and TLS that is not terminated: the event loop sends ProbeWord and
//     closes the connection.
//   - UDP: the proxy sends the datagram back.

const (
	// ProbeWord is the answer to a TCP probe.
	ProbeWord = "pharos: served\n"
	// ProbeStatus is the status of the answer to an HTTP probe.
	ProbeStatus = 204
)

// probes has the ports of the node's own probes, and the event loops that its
// watchdog monitors.
type probes struct {
	tcp, udp  listener.Probes
	loops     atomic.Pointer[[]*beat]
	turn      int         // counts the calls of Beat; only Beat uses it
	saturated atomic.Bool // See Saturated.
}

// beat is one event loop with the state of the watchdog's call to it.
type beat struct {
	loop  loop.Driver
	asked atomic.Int64 // time of the call by package clock; 0: the loop has answered
	usage usage
	// silent is true if Beat has reported the call as unanswered. Only Beat uses it.
	silent bool
}

func (p *probes) watch(loops []loop.Loop) {
	beats := make([]*beat, len(loops))
	for i, l := range loops {
		beats[i] = &beat{loop: l.(loop.Driver)}
		l.Post(beats[i].usage.begin)
	}
	p.loops.Store(&beats)
}

// ExpectProbe makes the proxy treat traffic from a port of the loopback interface
// as a probe, until ForgetProbe is called. The caller must have bound the port,
// and must call ForgetProbe before it closes its socket.
func (p *probes) ExpectProbe(transport Transport, port uint16) { p.probesOf(transport).Expect(port) }

// ForgetProbe reverts ExpectProbe.
func (p *probes) ForgetProbe(transport Transport, port uint16) { p.probesOf(transport).Forget(port) }

// Beat calls half of the event loops, and the other half the next time, except those that have
// not answered an earlier call yet. So a waiting loop is woken up less often. Beat returns how
// long the oldest unanswered call has waited. silent is true if a loop has not answered its call
// within a given time. It is true only once for each call. Use Beat at regular intervals from one
// goroutine. It does not block.
func (p *probes) Beat(within time.Duration) (owed time.Duration, silent bool) {
	beats := p.loops.Load()
	if beats == nil {
		return 0, false
	}
	p.turn++
	p.saturated.Store(saturated(*beats, clock.Now()))
	for i, b := range *beats {
		now := clock.Now()
		if asked := b.asked.Load(); asked != 0 {
			waited := now - time.Duration(asked)
			owed = max(owed, waited)
			if waited >= within && !b.silent {
				b.silent, silent = true, true
			}
			continue
		}
		if len(*beats) > 1 && (i+p.turn)%2 != 0 {
			continue
		}
		b.silent = false
		b.asked.Store(int64(now))
		if !b.loop.Post(func() { b.asked.Store(0) }) {
			b.asked.Store(0) // the loop has ended and cannot answer
		}
	}
	return owed, silent
}

// probeFrontend returns a frontend that answers every request itself, with the HTTP and
// TLS settings of s.
func probeFrontend(s *frontend.Frontend) *frontend.Frontend {
	out := &frontend.Frontend{
		Table: probeTable, HTTP: s.HTTP, TLS: tls.ForProbes(s.TLS),
		Rules: []frontend.Rule{{Name: "probe", Steps: []step.Step{&step.Respond{Status: ProbeStatus}}}},
	}
	out.HTTP.Log = false
	return out
}

// probeTable has one route, which matches every request.
var probeTable = func() *route.Table {
	t, err := route.Compile([]route.Rule{{}})
	if err != nil {
		panic(err) // cannot happen: the rule has no conditions
	}
	return t
}()

// answerProbe answers a TCP probe. It posts the answer to the event loop instead
// of sending it at once, so that the probe also tests whether the loop processes
// calls.
func answerProbe(l loop.Loop, c loop.Conn) loop.Handler {
	l.Post(func() {
		c.Send([]byte(ProbeWord))
		c.Close()
	})
	return loop.Discard{}
}

// Saturated reports whether the last Beat found that clients keep an event loop busy, and that no loop hangs.
func (p *probes) Saturated() bool { return p.saturated.Load() }

// Waiting returns the addresses at which connections or datagrams wait for the proxy. If all is
// well, they do not wait for long.
func (p *Proxy) Waiting() []netip.AddrPort {
	p.mu.RLock()
	queues := p.state.queues
	p.mu.RUnlock()
	return queues.Waiting()
}

// setBindings replaces the bindings, and the queues that Waiting asks.
func (s *state) setBindings(bindings map[bindKey]*binding) {
	var tcp, udp []*listener.Socket
	for key, b := range bindings {
		switch {
		case b.protocol == overQUIC: // Its datagrams say nothing about the TCP socket, which has the same address and gets the probes.
		case key.udp:
			udp = append(udp, b.socket)
		default:
			tcp = append(tcp, b.socket)
		}
	}
	s.queues.Close()
	s.bindings, s.queues = bindings, listener.NewQueues(tcp, udp)
}

// Backlogged reports whether the proxy has worked through a long queue of datagrams at an address within the given time.
func (p *Proxy) Backlogged(address netip.AddrPort, within time.Duration) bool {
	return p.forwarders.running() && p.forwarders.udp.Backlogged(address, within)
}

func (p *probes) probesOf(t Transport) *listener.Probes {
	if t == TransportUDP {
		return &p.udp
	}
	return &p.tcp
}
