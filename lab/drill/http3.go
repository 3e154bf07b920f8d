package drill

import (
	"context"
	"fmt"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/fault"
)

// Migrate makes the held connections change their source ports. The prober does that, and there is nothing to revert.
const Migrate Kind = "migrate"

// HTTP3Port is the port of the listener that a drill adds to a lab without HTTP/3.
const HTTP3Port = 8443

// Furnished is an Environment whose target may exist only during the drill.
type Furnished interface {
	// Listener returns an injector that adds the target's listener, or nil if it exists.
	Listener() fault.Injector
}

func migrate() Scenario {
	return Scenario{
		Name:    "migrate",
		Summary: "200 HTTP/3 connections change their source port and reach other nodes",
		Story: `Holds 200 HTTP/3 connections, and moves each to a new source port while a request is in flight. Half keep their
connection ID, as after a NAT rebinding. The others validate the new path and migrate with a new ID. Each first looks
for a port that the router sends to another node, so the run is invalid if the router hashes by address only.

Judged: no connection breaks, no probe fails, and the router keeps every next hop.`,
		Kind: Migrate, Picks: true, Plan: besides("the clients"), Inject: "migrate", Stays: true, HTTP3: true, Holds: 200,
		OneSite: "a new port may lead to the other site, which does not have the connection",
		Demands: func(Plan) []oracle.Demand { return []oracle.Demand{oracle.Migrated{}} },
		Limits:  nothingFails(), Patience: 5 * time.Second,
	}
}

// FitsHTTP3 returns an error if the drill cannot probe with HTTP/3.
func (s Scenario) FitsHTTP3() error {
	if _, extra := TrafficClients[s.Kind]; !s.HTTP3 && (extra || s.Staged) {
		return fmt.Errorf("%w: %s needs a plain HTTP listener: omit --http3", ErrNoFault, s.Name)
	}
	return nil
}

// demandsOfHTTP3 returns what held QUIC connections must show. Sites share no connections, so their drills break some.
func (s Scenario) demandsOfHTTP3() []oracle.Demand {
	switch {
	case s.Sites:
		return nil
	case s.Abrupt && !s.Stays && (s.Kind == Kill || s.Kind == Silence):
		return []oracle.Demand{oracle.HeldWhole{}, oracle.ServedAgain{Within: time.Second}}
	}
	return []oracle.Demand{oracle.HeldWhole{}}
}

// injector returns the injector of the whole plan.
func (r *run) injector() (fault.Injector, error) {
	if r.scenario.Kind != Migrate {
		return r.plan.injector(r.env)
	}
	return fault.Funcs{
		InjectWith: func(context.Context) error { return r.probes.Migrate() },
		RevertWith: func(context.Context) error { return nil },
	}, nil
}
