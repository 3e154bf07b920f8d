// Package l4 measures how much time of the whole machine a short TCP connection takes when it
// is forwarded at layer 4. It compares Pharos' kernel data plane and its user-space engine
// with nftables and HAProxy, in one run. The time of a connection without a load balancer is
// subtracted.
//
// The client, the servers, the kernel's network code and the load balancer share one
// processor that is never idle. So the elapsed time is the sum of their work. All contenders
// take turns on the same processor.
package l4

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/lab/bench/goal"
)

// Options are the settings of a run.
type Options struct {
	Rounds      int          // turns of each contender; the median counts. Default 50
	Connections int          // connections in one turn. Default 2,000
	Pharos      string       // this program
	Progress    func(string) // called with each step; may be nil
}

// Defaults.
const (
	DefaultRounds      = 50
	DefaultConnections = 2_000
)

// These are the limits of Options. Each round uses another client address, so that no
// connection looks like an earlier one.
const (
	maxRounds      = 200
	maxConnections = 18_000 // each turn makes twice as many, and the client has 41,000 ports
)

// Validate returns an error if the options are not possible.
func (o Options) Validate() error {
	if o.Rounds < 1 || o.Rounds > maxRounds {
		return fmt.Errorf("%d rounds: it must be 1 to %d", o.Rounds, maxRounds)
	}
	if o.Connections < inFlight || o.Connections > maxConnections {
		return fmt.Errorf("%d connections: it must be %d to %d", o.Connections, inFlight, maxConnections)
	}
	return nil
}

// rest is the time between two turns. A load balancer has some work left after its
// connections have ended, which must not count for the next contender.
const rest = 50 * time.Millisecond

// turn is the result of one contender in one round.
type turn struct {
	round     int
	contender string
	cost      time.Duration // time of the whole machine per connection
	programs  spent         // processor time of the balancer's BPF programs, for as many connections
	failure   string        // It says why the turn failed: connections failed, or did not use this contender.
}

// Run makes all measurements. It must be called inside the namespaces that bench.Enter
// creates.
func Run(ctx context.Context, o Options) (*Report, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	goals, err := goal.CheckedIn()
	if err != nil {
		return nil, err
	}
	clock, err := clockRate()
	if err != nil {
		return nil, err
	}
	s, err := newEnvironment(o)
	if err != nil {
		return nil, err
	}
	defer s.close()
	for _, c := range contenders() {
		o.Progress("start " + c.name)
		if err := s.add(ctx, c); err != nil {
			return nil, fmt.Errorf("%s: %w", c.name, err)
		}
	}
	var turns []turn
	failed := map[string]bool{}
	order := slices.Clone(s.lanes)
	for round := range o.Rounds {
		o.Progress(fmt.Sprintf("round %d of %d", round+1, o.Rounds))
		slices.Reverse(order) // so that a contender does not always follow the same other one
		for _, l := range order {
			if failed[l.name] {
				continue
			}
			time.Sleep(rest)
			t := s.turn(ctx, l, round)
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			failed[l.name] = t.failure != ""
			turns = append(turns, t)
		}
	}
	for _, l := range s.lanes {
		if failed[l.name] {
			continue
		}
		if err := l.onTheWay(ctx, o.Rounds*o.Connections); err != nil {
			turns = append(turns, turn{contender: l.name, failure: err.Error()})
		}
	}
	return judge(turns, o.Connections, clock, goals), nil
}
