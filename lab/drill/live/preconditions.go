package live

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/wait"
)

// renewEvery is how often this program tells the cluster that the drill still runs, and
// learns whether it was aborted.
const renewEvery = 2 * time.Second

// running returns the id of the drill that this program runs.
func (s *Cluster) running() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drill
}

// request converts a plan for the API.
func (s *Cluster) request(scenario drill.Scenario, p drill.Plan) *pharosv1.BeginDrillRequest {
	r := &pharosv1.BeginDrillRequest{
		Drill: scenario.Name, Keep: int32(s.c.Keep), Force: s.c.Force, For: durationpb.New(deadMan + s.c.Hold),
		LosesQuorum: scenario.LosesQuorum, KeepsServing: scenario.KeepsServing(),
	}
	r.Faults = s.faults(p)
	_, extra := drill.TrafficClients[scenario.Kind]
	// In the last three cases, this machine injects the fault.
	r.Outside = doneByRouter(scenario.Kind) || s.processes != nil || extra || scenario.Kind == drill.Migrate
	return r
}

func preconditionsOf(answer *pharosv1.BeginDrillResponse) []drill.Precondition {
	var out []drill.Precondition
	for _, g := range answer.GetGuards() {
		out = append(out, drill.Precondition{Code: g.GetCode(), Message: g.GetMessage(), Refuses: g.GetRefuses(), Forced: g.GetForced(), Remedy: g.GetRemedy()})
	}
	return out
}

// Ask implements Protected.
func (s *Cluster) Ask(ctx context.Context, scenario drill.Scenario, p drill.Plan) ([]drill.Precondition, error) {
	var all []drill.Precondition
	for _, turn := range turnsOf(scenario, p) {
		r := s.request(scenario, turn)
		r.DryRun = true
		answer, err := s.call(ctx, (*client.Client).BeginDrill, r)
		if err != nil {
			return nil, err
		}
		if all = preconditionsOf(answer); drill.RefusalOf(all) != nil {
			break
		}
	}
	if doneByRouter(scenario.Kind) {
		all = append(all, s.routerPrecondition()...)
	}
	return all, nil
}

// turnsOf splits a plan into steps that are broken one after the other.
func turnsOf(scenario drill.Scenario, p drill.Plan) []drill.Plan {
	if !scenario.Rolls {
		return []drill.Plan{p}
	}
	var out []drill.Plan
	for _, step := range p.Steps {
		out = append(out, drill.Plan{Node: step.Node, Steps: []drill.Step{step}})
	}
	return out
}

// Begin implements Protected.
func (s *Cluster) Begin(ctx context.Context, scenario drill.Scenario, p drill.Plan) (context.Context, func(context.Context) error, error) {
	turns := turnsOf(scenario, p)
	if len(turns) > 1 { // the code below asks only for the first turn
		checks, err := s.Ask(ctx, scenario, p)
		if err == nil {
			err = drill.RefusalOf(checks)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	r := s.request(scenario, turns[0])
	answer, err := s.call(ctx, (*client.Client).BeginDrill, r)
	if err != nil {
		return nil, nil, err
	}
	if err := drill.RefusalOf(preconditionsOf(answer)); err != nil {
		return nil, nil, err
	}
	s.mu.Lock()
	s.drill = answer.GetId()
	s.mu.Unlock()
	running, cancel := context.WithCancelCause(ctx)
	stop := wait.Go(running, func(running context.Context) {
		for wait.Pause(running, renewEvery) == nil {
			if err := s.renew(running, r.GetFor()); err != nil {
				cancel(err)
			}
		}
	})
	return running, func(ctx context.Context) error {
		cancel(nil)
		stop()
		err := wait.Within(ctx, drill.LeaderLimit, func(ctx context.Context) error { return s.endDrill(ctx, answer.GetId()) })
		if err != nil {
			return fmt.Errorf("tell the cluster that the drill is over: %w: the cluster ends the drill %v after its last message", err, r.GetFor().AsDuration())
		}
		return nil
	}, nil
}

// endDrill ends a drill. If the leader is lost meanwhile, it tries again with the next one.
// It does no harm to end a drill twice.
func (s *Cluster) endDrill(ctx context.Context, id string) error {
	for {
		_, err := s.call(ctx, (*client.Client).EndDrill, &pharosv1.EndDrillRequest{Id: id})
		if answer, ok := errors.AsType[*client.Error](err); !ok || !answer.Uncertain || wait.Pause(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

// renew tells the cluster that the drill still runs. It returns ErrAborted if the cluster no
// longer has the drill. It ignores all other errors, since the cluster may be unable to
// answer during a fault.
func (s *Cluster) renew(ctx context.Context, last *durationpb.Duration) error {
	_, err := s.call(ctx, (*client.Client).RenewDrill, &pharosv1.RenewDrillRequest{Id: s.running(), For: last})
	if answer, ok := errors.AsType[*client.Error](err); ok && answer.Code == codes.FailedPrecondition {
		return fmt.Errorf("%w: %w", drill.ErrAborted, err)
	}
	return nil
}
