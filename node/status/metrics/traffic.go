package metrics

import (
	"time"

	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
)

// measures are the metrics that listeners, routes and pools have in common.
type measures struct{ responses, first, total, in, out *metric }

// describeMeasures describes them for one kind of thing. sent says what is counted.
func describeMeasures(of, sent, none string, labels ...string) measures {
	return measures{
		responses: describe(of+"_responses_total", sent+", by method and status class; none: "+none+".", append(labels[:len(labels):len(labels)], "method", "status")...),
		first:     describe(of+"_first_byte_seconds", "Time to the first byte of the response.", labels...),
		total:     describe(of+"_duration_seconds", "Duration of a request including its response, or of a connection. Tunnels such as WebSocket are excluded.", labels...),
		in:        describe(of+"_received_bytes_total", "Bytes that clients sent in request bodies and on connections, counted when the request or connection ends.", labels...),
		out:       describe(of+"_sent_bytes_total", "Bytes of response bodies and bytes that servers sent on connections, counted when the request or connection ends.", labels...),
	}
}

var (
	listenerMeasures = describeMeasures("listener", "HTTP requests", "the client disconnected before the response", "listener")
	routeMeasures    = describeMeasures("route", "HTTP requests that matched the route", "the client disconnected before the response", "listener", "route")
	poolMeasures     = describeMeasures("pool", "HTTP requests sent to servers, including those that were retried on another server", "the connection failed, or no response came", "pool")

	listenerEnded   = describe("listener_ended_total", "Requests, connections and flows that were refused, failed or were abandoned by the client, by reason code.", "listener", "reason")
	listenerShaken  = describe("listener_handshakes_total", "TLS handshakes that succeeded.", "listener")
	listenerResumed = describe("listener_handshakes_resumed_total", "TLS handshakes that resumed an earlier session.", "listener")
	poolInFlight    = describe("pool_in_flight", "Requests and connections in flight in the pool.", "pool")
	poolLimit       = describe("pool_in_flight_limit", "Current limit on requests and connections in flight in the pool; 0 means no limit.", "pool")
	poolQueued      = describe("pool_queued", "Requests and connections waiting in the pool's queue.", "pool")
	poolQueueWait   = describe("pool_queue_wait_seconds", "Time that queued requests and connections spent in the pool's queue.", "pool")
	poolRetries     = describe("pool_retries_total", "Times that a request or connection was retried on another server after a failure.", "pool")
	poolChecks      = describe("pool_checks_total", "Completed health checks of the pool's servers.", "pool", "result")
)

func (c *page) traffic(t *proxy.Traffic) {
	for i := range t.Listeners {
		l := &t.Listeners[i]
		c.measured(&listenerMeasures, &l.Counts, l.Name)
		c.counter(listenerShaken, l.Full+l.Resumed, l.Name)
		c.counter(listenerResumed, l.Resumed, l.Name)
		for _, reason := range sorted(l.Ended) {
			c.counter(listenerEnded, l.Ended[reason], l.Name, reason)
		}
		for j := range l.Routes {
			c.measured(&routeMeasures, &l.Routes[j].Counts, l.Name, l.Routes[j].Name)
		}
	}
	for i := range t.Pools {
		p := &t.Pools[i]
		c.measured(&poolMeasures, &p.Counts, p.Name)
		c.gauge(poolInFlight, float64(p.InFlight), p.Name)
		c.gauge(poolLimit, float64(p.Limit), p.Name)
		c.gauge(poolQueued, float64(p.Waiting), p.Name)
		c.summary(poolQueueWait, p.Waited, p.WaitedFor, p.Name)
		c.counter(poolRetries, p.Retries, p.Name)
		c.counter(poolChecks, p.ChecksPassed, p.Name, "passed")
		c.counter(poolChecks, p.ChecksFailed, p.Name, "failed")
	}
}

// measured writes what a meter has counted. Combinations of method and status that never came are left out.
func (c *page) measured(m *measures, counts *meter.Counts, labels ...string) {
	all := append(labels[:len(labels):len(labels)], "", "")
	for method := range counts.Responses {
		for class, n := range counts.Responses[method] {
			if n > 0 {
				all[len(labels)], all[len(labels)+1] = meter.Method(method).String(), meter.Class(class).String()
				c.counter(m.responses, n, all...)
			}
		}
	}
	c.durations(m.first, &counts.First, labels)
	c.durations(m.total, &counts.Total, labels)
	c.counter(m.in, counts.In, labels...)
	c.counter(m.out, counts.Out, labels...)
}

// durations writes a histogram, unless nothing was counted: a listener of TCP has no responses.
func (c *page) durations(m *metric, d *meter.Durations, labels []string) {
	if d.Buckets != (meter.Durations{}).Buckets {
		c.histogram(m, meter.Bounds[:], d.Buckets[:], d.Sum, labels...)
	}
}

var (
	serverFirst = describe("server_first_byte_seconds", "Time to the first byte of the server's response. The pool has finer buckets.", "pool", "server")
	serverTotal = describe("server_duration_seconds", "Duration of a request including its response, or of a connection. The pool has finer buckets.", "pool", "server")
	serverIn    = describe("server_received_bytes_total", "Bytes that clients sent in request bodies and on connections, counted when the request or connection ends.", "pool", "server")
	serverOut   = describe("server_sent_bytes_total", "Bytes that the server sent in response bodies and on connections, counted when the request or connection ends.", "pool", "server")
)

// serverBounds are some of meter.Bounds. With all of them, 10,000 servers would be 380,000 series in Prometheus.
var serverBounds = [...]time.Duration{10 * time.Millisecond, 100 * time.Millisecond, time.Second}

// serverTraffic writes what a server's meter has counted, unless that is nothing.
func (c *page) serverTraffic(counts meter.LightCounts, labels ...string) {
	if counts == (meter.LightCounts{}) {
		return
	}
	c.coarse(serverFirst, &counts.First, labels)
	c.coarse(serverTotal, &counts.Total, labels)
	c.counter(serverIn, counts.In, labels...)
	c.counter(serverOut, counts.Out, labels...)
}

// coarse does the same as durations, with the buckets of serverBounds.
func (c *page) coarse(m *metric, d *meter.Durations, labels []string) {
	var buckets [len(serverBounds) + 1]uint64
	at := 0
	for i, n := range d.Buckets {
		buckets[at] += n
		if at < len(serverBounds) && meter.Bounds[i] == serverBounds[at] {
			at++
		}
	}
	if d.Buckets != (meter.Durations{}).Buckets {
		c.histogram(m, serverBounds[:], buckets[:], d.Sum, labels...)
	}
}

var (
	raftLeads   = describe("raft_leads", "1 while this node is the Raft leader.")
	raftTerm    = describe("raft_term", "Current Raft term. It increases with each election.")
	raftLast    = describe("raft_last_index", "Index of the last Raft log entry that this node has.")
	raftApplied = describe("raft_applied_index", "Index of the last Raft log entry that this node has applied.")
	raftSilence = describe("raft_leader_silence_seconds", "Time since the last message from the leader; 0 on the leader itself.")
	memberAlive = describe("member_alive", "1 while this node receives heartbeats from that node. Dead nodes stay listed for an hour.", "node")
	memberClock = describe("member_clock_offset_seconds", "How far that node's clock is ahead of this node's.", "node")
)

func (c *page) members(s *Snapshot) {
	c.flag(raftLeads, s.Raft.Leads)
	c.gauge(raftTerm, float64(s.Raft.Term))
	c.gauge(raftLast, float64(s.Raft.Last))
	c.gauge(raftApplied, float64(s.Raft.Applied))
	c.gauge(raftSilence, s.Raft.Silence.Round(time.Millisecond).Seconds())
	for i := range s.Members {
		m := &s.Members[i]
		c.flag(memberAlive, m.Alive, m.Name)
		if m.ClockKnown {
			c.gauge(memberClock, m.ClockOffset.Seconds(), m.Name)
		}
	}
}
