package leader

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/history"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Submit implements pharosv1.PeerServer. The command gets the time of the leader's clock, and
// not the time that the calling node wrote into it.
func (s *Service) Submit(ctx context.Context, request *pharosv1.SubmitRequest) (*pharosv1.SubmitResponse, error) {
	command, err := fsm.DecodeCommand(request.GetCommand())
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "decode the command: %v", err)
	}
	if err := s.CheckLeading(); err != nil {
		return nil, err
	}
	if command, err = s.unpatched(command); err != nil {
		return nil, err
	}
	command.At = time.Time{} // Cluster.Submit stamps it
	result, err := s.ProposeHere(ctx, command)
	if err != nil {
		return nil, s.StatusOf(err)
	}
	encoded, err := fsm.EncodeResult(result)
	if err != nil {
		// The command was carried out, so the error must not say that nothing was done.
		return nil, apierr.Uncertain(err)
	}
	s.Logger.Info("carried out a command for another node", "peer", calls.Caller(ctx), "by", command.By, "version", result.Version, "refusal", result.Error)
	return &pharosv1.SubmitResponse{Result: encoded}, nil
}

// ProposeHere checks a command on the leader and passes it to Cluster.Submit. It checks that a
// configuration is valid, and that its keys are sealed so that every member can open them. The
// leader checks this once, instead of the state machine on each node. It returns errors of
// Cluster, or statuses. If another owner's trial begins between the check and the commit, it checks again.
func (s *Service) ProposeHere(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	for {
		var err error
		if command.CheckedTrials, err = s.check(ctx, s.Cluster.State(), command); err != nil {
			return fsm.Result{}, err
		}
		result, err := s.proposeChecked(ctx, command)
		if err != nil || !errors.Is(result.Err(), fsm.ErrConflict) || s.Cluster.State().UncheckedTrial(command) == nil {
			return result, err
		}
	}
}

// check validates the configuration of a change or a trial. It returns the IDs of the other owners' trials, with which
// it is valid too.
func (s *Service) check(ctx context.Context, state fsm.State, command fsm.Command) (trials []string, err error) {
	owner, begin := command.Owner(), command.BeginTrial
	if begin == nil && command.ApplyConfig == nil {
		return nil, nil
	}
	for _, t := range state.Trials() {
		if t.Owner != owner {
			trials = append(trials, t.ID)
		}
	}
	var cfg config.Config
	if begin == nil {
		cfg = command.ApplyConfig.Config
	} else if begin.Of != state.Snapshot.Version {
		return trials, nil // It will be refused.
	} else if cfg, err = (&fsm.Trial{Owner: owner, Patch: begin.Patch}).On(state.Snapshot.Config); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if err := s.Validate(cfg); err != nil || len(trials) == 0 {
		return nil, err
	}
	return trials, s.CheckTrials(ctx, state, &pharosv1.ApplyRequest{Owner: owner}, cfg.Part(owner))
}

func (s *Service) proposeChecked(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	passed := time.Now()
	if s.Clock != nil {
		_, passed = s.Clock()
	}
	command = history.LimitMerging(s.Cluster.State(), command, passed, func() bool {
		merging := fsm.Command{Note: &fsm.Note{Merge: []fsm.Merge{{}}}, OperateServers: &fsm.OperateServers{}}
		return s.Builds.CanRead(ctx, s.Cluster.State(), merging) == nil
	})
	command = s.Cluster.State().WithOrder(command)
	if c := command.ApplyConfig; c != nil {
		seeded := *c
		seeded.Seed = NewSeed()
		command.ApplyConfig = &seeded
		if result, done, err := s.proposeChange(ctx, command); done {
			return result, err
		}
	}
	result, err := s.Cluster.Submit(ctx, command)
	if errors.Is(err, fsm.ErrTooLarge) {
		return result, unencoded(err)
	}
	return result, err
}

// proposeChange submits a command with only those parts of a large configuration that change. It
// returns false if nothing was done: if a member could not read such a command, or if another
// change came first. Then the whole configuration must be submitted, unless it is based on a version.
func (s *Service) proposeChange(ctx context.Context, command fsm.Command) (result fsm.Result, done bool, err error) {
	state, based := s.Cluster.State(), command.ApplyConfig.Base != nil
	change, ok := state.Change(*command.ApplyConfig)
	if !ok {
		return result, false, nil
	}
	command.ApplyConfig, command.ChangeConfig = nil, change
	if s.Builds.CanRead(ctx, state, command) != nil {
		return result, false, nil
	}
	result, err = s.Cluster.Submit(ctx, command)
	return result, err != nil || based || !errors.Is(result.Err(), fsm.ErrConflict), err
}

// NewSeed returns a random ApplyConfig.Seed, which has the length of a UUID.
func NewSeed() []byte {
	seed := make([]byte, 16)
	_, _ = rand.Read(seed) // never fails
	return seed
}

// unencoded returns the status for a command that could not be encoded.
func unencoded(err error) error {
	if errors.Is(err, fsm.ErrTooLarge) {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	return status.Errorf(codes.Internal, "encode the command: %v", err)
}
