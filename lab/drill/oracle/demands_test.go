package oracle

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// served is the made history of a server's fault: of three in turn, b2 answers nothing
// while it lasts.
func served() History {
	h := unnoticed()
	h.Checks = nil
	for i := range h.Probes {
		p := &h.Probes[i]
		servers := []string{"b1", "b2", "b3"}
		if due := p.Scheduled - base.UnixNano(); due >= killAt && due < startAt {
			servers = []string{"b1", "b3"}
		}
		p.Backend = servers[i%len(servers)]
	}
	return h
}

// each does something to the probes that are due in [from, to).
func each(h *History, from, to int64, do func(p *record.Probe)) {
	for i := range h.Probes {
		if due := h.Probes[i].Scheduled - base.UnixNano(); due >= from && due < to {
			do(&h.Probes[i])
		}
	}
}

func TestDemands(t *testing.T) {
	slow := func(by int64) func(h *History) {
		return func(h *History) {
			each(h, killAt+ms, startAt, func(p *record.Probe) {
				if p.Backend == "b1" {
					p.Ended += by
				}
			})
		}
	}
	throughN2 := HalfWithin{Limit: 50 * time.Millisecond, Node: "n2", Extra: 120 * time.Millisecond}
	mostAtN2 := func(by int64) func(h *History) {
		return func(h *History) {
			each(h, killAt, startAt, func(p *record.Probe) {
				if p.Sequence%3 == 0 {
					p.Node = "n3"
				} else {
					p.Node, p.Ended = "n2", p.Ended+by
				}
			})
		}
	}
	out, second := ServersOut{Names: []string{"b2"}}, time.Second
	for _, tc := range []struct {
		name    string
		demand  Demand
		limits  Limits
		plant   func(h *History)
		wrong   string
		silent  bool // nothing is said of it
		invalid []Code
	}{
		{name: "a server leaves and comes back", demand: out},
		{name: "it never comes back", demand: out, wrong: "b2 answered no connection", plant: func(h *History) {
			each(h, startAt, endAt, func(p *record.Probe) { p.Backend = "b1" })
		}},
		{name: "it was never gone", demand: out, invalid: []Code{FaultNotSeen}, plant: func(h *History) {
			each(h, killAt+ms, killAt+6*ms, func(p *record.Probe) { p.Backend = "b2" })
		}},
		{name: "it comes and goes", demand: ServersOut{Names: []string{"b2"}, Flap: true}, plant: func(h *History) {
			each(h, killAt+ms, killAt+6*ms, func(p *record.Probe) { p.Backend = "b2" })
		}},
		{name: "it did nothing before", demand: out, invalid: []Code{VictimIdle}, plant: func(h *History) {
			each(h, 0, killAt, func(p *record.Probe) { p.Backend = "b1" })
		}},

		{name: "all are refused", demand: Refusals{}, plant: func(h *History) { fail(h, killAt, startAt, 1, record.WrongAnswer, record.Established) }},
		{name: "one waits in vain", demand: Refusals{}, wrong: "1 connections got no answer, and 1498 got an error response", plant: func(h *History) {
			fail(h, killAt, startAt, 1, record.WrongAnswer, record.Established)
			fail(h, killAt+100*ms, killAt+102*ms, 1, record.TimedOut, record.Established)
		}},
		{name: "nobody is refused", demand: Refusals{}, invalid: []Code{FaultNotSeen}},

		{name: "what is too much is refused", demand: Shed{Served: 70, Within: time.Second}, plant: func(h *History) { fail(h, killAt, startAt, 5, record.WrongAnswer, record.Established) }},
		{name: "too much is refused", demand: Shed{Served: 70, Within: time.Second}, wrong: "49 % were served", plant: func(h *History) { fail(h, killAt, startAt, 2, record.WrongAnswer, record.Established) }},
		{name: "some are left waiting", demand: Shed{Served: 70, Within: 100 * time.Microsecond}, wrong: "300 were not answered at all, one waited for 1ms", plant: func(h *History) { fail(h, killAt, startAt, 5, record.TimedOut, record.Established) }},
		{name: "the operator allows more time", demand: Shed{Served: 70, Within: 100 * time.Microsecond}, limits: Limits{MaxSlow: &second}, plant: func(h *History) {
			fail(h, killAt, startAt, 5, record.WrongAnswer, record.Established)
		}},
		{name: "it was not too much", demand: Shed{Served: 70, Within: time.Second}, invalid: []Code{FaultNotSeen}},
		{name: "it was over too soon", demand: Shed{Settled: time.Hour, Served: 70, Within: time.Second}, invalid: []Code{WindowEmpty}},

		{name: "found in time", demand: FoundWithin{time.Second}, plant: func(h *History) { fail(h, killAt, killAt+1000*ms, 3, record.WrongAnswer, record.Established) }},
		{name: "found late", demand: FoundWithin{time.Second}, wrong: "a connection failed 1.001s after it", plant: func(h *History) {
			fail(h, killAt, killAt+1004*ms, 1, record.WrongAnswer, record.Established)
		}},
		{name: "nothing was sent after the limit", demand: FoundWithin{time.Minute}, invalid: []Code{WindowEmpty}},
		{name: "whole in time", demand: WholeWithin{time.Second}, plant: func(h *History) { fail(h, killAt, startAt+900*ms, 1, record.TimedOut, record.Connecting) }},
		{name: "whole late", demand: WholeWithin{time.Second}, wrong: "a connection failed 2.999s after it", plant: func(h *History) {
			fail(h, recAt+998*ms, recAt+1002*ms, 1, record.TimedOut, record.Connecting)
		}},

		{name: "a rogue has the VIP for a moment", demand: Claimed{}, silent: true, plant: func(h *History) {
			h.Steps[0].Effect, h.Steps[1].Effect = NoEffect, NoEffect
			h.Router = append(h.Router, NextHops{At: at(killAt + ms), Nodes: []string{"02:00:00:00:00:99"}}, NextHops{At: at(killAt + 2*ms), Nodes: hops(2)})
		}},
		{name: "nobody believes the rogue", demand: Claimed{}, invalid: []Code{FaultNotSeen}, plant: func(h *History) {
			h.Steps[0].Effect, h.Steps[1].Effect = NoEffect, NoEffect
			h.Router = append(h.Router, NextHops{At: at(killAt + ms), Nodes: hops(3)})
		}},

		{name: "a few wait", demand: HalfWithin{Limit: 50 * time.Millisecond}, plant: func(h *History) {
			each(h, killAt, startAt, func(p *record.Probe) {
				if p.Sequence%3 == 0 {
					p.Ended += 100 * ms
				}
			})
		}},
		{name: "most wait", demand: HalfWithin{Limit: 50 * time.Millisecond}, wrong: "half took 101ms or more", plant: func(h *History) {
			each(h, killAt, startAt, func(p *record.Probe) { p.Ended += 100 * ms })
		}},
		{name: "the delayed node has most connections", demand: throughN2, plant: mostAtN2(100 * ms)},
		{name: "it takes longer than the delay explains", demand: throughN2, wrong: "half took 81ms or more", plant: mostAtN2(200 * ms)},
		{name: "another node than the delayed one is slow", demand: HalfWithin{Limit: 50 * time.Millisecond, Node: "n1", Extra: time.Second}, wrong: "half took 101ms or more", plant: mostAtN2(100 * ms)},
		{name: "the slow server is the only one", demand: HalfWithin{Limit: 50 * time.Millisecond, Server: "b1", Extra: 200 * time.Millisecond}, plant: func(h *History) {
			each(h, killAt, startAt, func(p *record.Probe) { p.Backend = "b1" })
			slow(100 * ms)(h)
		}},
		{name: "a server is slow", demand: ServerSlow{"b1", 40 * time.Millisecond}, plant: slow(50 * ms), silent: true},
		{name: "a server was to be slow", demand: ServerSlow{"b1", 40 * time.Millisecond}, plant: slow(ms), invalid: []Code{FaultNotSeen}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := served()
			h.Demands = []Demand{tc.demand}
			if tc.plant != nil {
				tc.plant(&h)
			}
			v := Judge(h, tc.limits)
			if diff := cmp.Diff(tc.invalid, codes(v.Invalid)); diff != "" {
				t.Fatalf("invalid (-want +got):\n%s\n%v", diff, v.Invalid)
			}
			if said := len(v.Checks) == 1; said != (!tc.silent && tc.invalid == nil) || said && (v.Checks[0].Wrong != tc.wrong || v.Checks[0].What == "") {
				t.Errorf("checks %+v, want %q", v.Checks, tc.wrong)
			}
			if v.Passed() != (tc.wrong == "" && tc.invalid == nil) {
				t.Errorf("passed: %v, broken %v", v.Passed(), v.Broken)
			}
		})
	}
}

// inTurn is the made history of two nodes that leave and return one after the other.
func inTurn() History {
	h := good()
	h.Steps = nil
	h.Router = h.Router[:1]
	for i, node := range []string{"n1", "n3"} {
		from := killAt + int64(i)*2000*ms
		h.Steps = append(h.Steps,
			Step{Name: "stop", Node: node, Began: at(from), Done: at(from + ms), Effect: Leaves},
			Step{Name: "start", Node: node, Began: at(from + 1000*ms), Done: at(from + 1001*ms), Effect: Returns})
		h.Router = append(h.Router, NextHops{At: at(from + 10*ms), Nodes: hops(2, 4-1-2*i)}, NextHops{At: at(from + 1010*ms), Nodes: hops(1, 2, 3)})
	}
	each(&h, 0, endAt, func(p *record.Probe) { p.Peer = fmt.Sprintf("10.0.%d.2", p.Sequence%3+1) })
	return h
}

func TestNodesInTurn(t *testing.T) {
	for _, tc := range []struct {
		name    string
		plant   func(h *History)
		invalid []Code
		broken  []Code
	}{
		{name: "all come back", plant: func(*History) {}},
		{name: "the second never leaves", plant: func(h *History) { h.Router = h.Router[:3] }, invalid: []Code{FaultNotSeen, FaultNotSeen}},
		{name: "the first carries nothing more", plant: func(h *History) {
			each(h, killAt, endAt, func(p *record.Probe) {
				if p.Peer == "10.0.1.2" {
					p.Peer = "10.0.2.2"
				}
			})
		}, broken: []Code{NotBack}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := inTurn()
			tc.plant(&h)
			v := Judge(h, Limits{})
			if diff := cmp.Diff(tc.invalid, codes(v.Invalid)); diff != "" {
				t.Errorf("invalid (-want +got):\n%s\n%v", diff, v.Invalid)
			}
			if diff := cmp.Diff(tc.broken, codes(v.Broken)); diff != "" {
				t.Errorf("broken (-want +got):\n%s\n%v", diff, v.Broken)
			}
		})
	}
}

// A connection that breaks on a node whose turn it is not is one that its user lost
// to something else.
func TestBrokenAliveInTurn(t *testing.T) {
	h := inTurn()
	for _, node := range []string{"10.0.1.2", "10.0.3.2"} {
		h.Held = append(h.Held, record.Held{Connected: stamp(0), Ended: stamp(killAt + 5*ms), Outcome: record.Reset, Stage: record.Established, Peer: node})
	}
	if v := Judge(h, Limits{}); v.BrokenAlive.Held != 1 {
		t.Errorf("%+v, want the one of n3 alone", v.BrokenAlive)
	}
}

// A router that restarts has no next hop for a while, and then each again.
func TestARouterLosesAllAndFindsThemAgain(t *testing.T) {
	for _, tc := range []struct {
		name    string
		router  []NextHops
		invalid []Code
	}{
		{name: "it does", router: []NextHops{{At: at(killAt + ms)}, {At: at(startAt + 500*ms), Nodes: hops(3)}, {At: at(startAt + 600*ms), Nodes: hops(1, 2, 3)}}},
		{name: "it keeps one", router: []NextHops{{At: at(killAt + ms), Nodes: hops(1)}, {At: at(startAt + 600*ms), Nodes: hops(1, 2, 3)}}, invalid: []Code{FaultNotSeen}},
		{name: "one stays away", router: []NextHops{{At: at(killAt + ms)}, {At: at(startAt + 500*ms), Nodes: hops(1, 3)}}, invalid: []Code{FaultNotSeen}},
		{name: "nothing happens", invalid: []Code{FaultNotSeen, FaultNotSeen}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			whole := unnoticed()
			whole.Steps[0].Effect, whole.Steps[1].Effect = Vanish, Refill
			whole.Router = append(whole.Router[:1:1], tc.router...)
			v := Judge(whole, Limits{})
			if diff := cmp.Diff(tc.invalid, codes(v.Invalid)); diff != "" {
				t.Errorf("invalid (-want +got):\n%s\n%v", diff, v.Invalid)
			}
			if tc.invalid == nil && v.Windows[2].Converged != 600*time.Millisecond {
				t.Errorf("whole after %v", v.Windows[2].Converged)
			}
		})
	}
}
