package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

const (
	retryFirst = 20 * time.Millisecond
	retryMost  = 250 * time.Millisecond
	maxDoubts  = 3
	// perMiB is the additional time that a try may take for each MiB of its command. A command
	// of 16 MiB takes about 2 s of work on an idle machine, and each node must write it to
	// disk.
	perMiB = time.Second
	// connectTimeout limits how long one try may take to connect to the leader, since a new
	// leader may have been elected in the meantime.
	connectTimeout = time.Second
)

// repeatable says whether a command may be submitted again if it is unknown whether the first
// try was carried out. Both the state and the caller must get the same result from two tries as
// from one. So a command that uses up a token is not repeatable, and neither is a change with a
// condition on the version: if the first try succeeded, the second one is refused.
func repeatable(c fsm.Command) bool {
	switch {
	case c.ApplyConfig != nil:
		return c.ApplyConfig.Base == nil
	case c.OperateServers != nil:
		return c.OperateServers.Base == nil
	case c.PutMember != nil, c.Enroll != nil, c.RevokeOperator != nil, c.BeginTrial != nil, c.EndTrial != nil:
		return true
	case c.CreateToken != nil:
		return true // see CreateToken
	case c.BeginDrill != nil:
		return true // the same id only extends the drill
	case c.BeginRotation != nil, c.StepRotation != nil, c.Reseal != nil, c.ChangeAPIToken != nil, c.FollowRows != nil, c.Deny != nil, c.Allow != nil, c.DrainSite != nil:
		return true
	default:
		return false
	}
}

// Propose has the leader carry out a command, and waits until this node has applied it too. So
// all later answers of this node include the change. Errors are statuses: Unavailable if there
// is no leader for the time LeaderWait, and Unknown with an Uncertain detail if the outcome is
// unknown. If the state machine refuses the command, the error is in the Result.
func (s *Service) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	return s.ProposeLarge(ctx, command, 0)
}

// ProposeLarge does the same as Propose, and gives each try more time for a command of about the
// given number of bytes.
func (s *Service) ProposeLarge(ctx context.Context, command fsm.Command, size int) (fsm.Result, error) {
	var result fsm.Result
	if err := s.Builds.CheckForLeader(ctx, command); err != nil {
		return result, err
	}
	once := s.LeaderWait + time.Duration(size>>20)*perMiB
	elsewhere := false
	err := s.OnLeader(ctx, repeatable(command), once,
		func(ctx context.Context) (err error) {
			result, err = s.ProposeHere(ctx, command)
			return err
		},
		func(ctx context.Context, conn *grpc.ClientConn) error {
			answer, err := s.forward(ctx, pharosv1.NewPeerClient(conn), command)
			if err != nil {
				return err
			}
			elsewhere = true
			if result, err = fsm.DecodeResult(answer.GetResult()); err != nil {
				return status.Errorf(codes.Internal, "decode the leader's answer: %v", err)
			}
			return nil
		})
	if err == nil && elsewhere {
		s.CatchUp(ctx, result.Revision)
	}
	return result, err
}

// OnLeader does something on the leader. It calls here if this node leads, and otherwise there,
// with a connection to the leader. If it is certain that nothing was done, it tries again with
// back-off, for the time LeaderWait. If the outcome is unknown, it tries again only if
// repeatable is true, and at most maxDoubts times. Each try is limited to the time once, so
// that a silent leader does not hold up the change until the caller gives up.
func (s *Service) OnLeader(ctx context.Context, repeatable bool, once time.Duration, here func(context.Context) error, there func(context.Context, *grpc.ClientConn) error) error {
	giveUp := time.Now().Add(s.LeaderWait)
	doubts := 0
	for delay := retryFirst; ; delay = min(2*delay, retryMost) {
		err := s.attempt(ctx, once, here, there)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, apierr.ErrUncertain):
			doubts++
			if !repeatable || ctx.Err() != nil || doubts > maxDoubts {
				return apierr.Uncertain(err)
			}
			giveUp = time.Now().Add(s.LeaderWait) // there was a leader, so another one will be elected
		case errors.Is(err, apierr.ErrNotLeader):
		case doubts > 0:
			return apierr.Uncertain(fmt.Errorf("the leader did not answer, and a second try failed: %s", status.Convert(err).Message()))
		default:
			return apierr.Definite(err)
		}
		select {
		case <-time.After(min(delay/2+rand.N(delay), time.Until(giveUp))):
		case <-ctx.Done():
		}
		if ctx.Err() == nil && time.Now().Before(giveUp) {
			continue
		}
		switch unreached, cutOff := errors.AsType[unreachedLeader](err); {
		case doubts > 0 && errors.Is(err, apierr.ErrNotLeader):
			return apierr.Uncertain(errLeaderLost)
		case doubts > 0:
			return apierr.Uncertain(err)
		case errors.Is(ctx.Err(), context.Canceled):
			return status.FromContextError(ctx.Err()).Err()
		case cutOff:
			return unreached.status()
		default:
			return noLeader(s.Cluster.State().Snapshot.Version, s.Cluster.Fault())
		}
	}
}

// attempt makes one try. Its error wraps apierr.ErrNotLeader if nothing was done and another node may
// be the leader, and apierr.ErrUncertain if the outcome is unknown. Any other error is final.
func (s *Service) attempt(ctx context.Context, once time.Duration, here func(context.Context) error, there func(context.Context, *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, once)
	defer cancel()
	name, address := s.Cluster.Leader()
	switch name {
	case "":
		return fmt.Errorf("no leader: %w", apierr.ErrNotLeader)
	case s.Identity.Name():
		return here(ctx)
	}
	connect, cancelConnect := context.WithTimeout(ctx, connectTimeout)
	defer cancelConnect()
	conn, err := s.Peers.Ready(connect, name, address)
	if err != nil {
		return unreachedLeader{name: name, address: address}
	}
	return verdict(there(ctx, conn))
}

// verdict classifies the error of a call to the leader over an open connection: see attempt.
func verdict(err error) error {
	if err == nil {
		return nil
	}
	if _, ok := apierr.Detail[*pharosv1.NotLeader](err); ok {
		return fmt.Errorf("%w: %w", apierr.ErrNotLeader, err)
	}
	// With these codes, the leader or the connection to it failed, perhaps after the request was sent.
	lost := []codes.Code{codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unknown}
	if _, told := apierr.Detail[*pharosv1.Uncertain](err); told || slices.Contains(lost, status.Code(err)) {
		return fmt.Errorf("%w: %s", apierr.ErrUncertain, status.Convert(err).Message())
	}
	return err
}

// Doubtful says whether the outcome of a try is unknown, according to its error.
func Doubtful(err error) bool {
	return errors.Is(err, apierr.ErrUncertain) || errors.Is(verdict(err), apierr.ErrUncertain)
}

// Commit proposes a command, and returns a refusal as an error too.
func (s *Service) Commit(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	result, err := s.Propose(ctx, command)
	return result, cmp.Or(err, apierr.Refused(result.Err()))
}

// CarryOut is Commit for callers that need no result.
func (s *Service) CarryOut(ctx context.Context, command fsm.Command) error {
	_, err := s.Commit(ctx, command)
	return err
}

// forward sends a command to the leader. Of a large configuration, it first tries to send only a patch.
func (s *Service) forward(ctx context.Context, leader pharosv1.PeerClient, command fsm.Command) (*pharosv1.SubmitResponse, error) {
	send := func(c fsm.Command) (*pharosv1.SubmitResponse, error) {
		encoded, err := fsm.EncodeCommand(c)
		if err != nil {
			return nil, unencoded(err)
		}
		return leader.Submit(ctx, &pharosv1.SubmitRequest{Command: encoded})
	}
	if apply := command.ApplyConfig; apply != nil && apply.Base != nil {
		if change, ok := s.Cluster.State().Change(*apply); ok {
			short := command
			short.ApplyConfig, short.ChangeConfig = nil, change
			if answer, err := send(short); status.Code(err) != codes.Aborted {
				return answer, err
			}
		}
	}
	return send(command)
}

// unpatched restores the command of which forward has sent a patch, so that the leader checks it like any other.
// Its error has the code Aborted, which asks for the whole command.
func (s *Service) unpatched(command fsm.Command) (fsm.Command, error) {
	change, present := command.ChangeConfig, s.Cluster.State().Snapshot
	if change == nil {
		return command, nil
	}
	if change.Of != present.Version {
		return command, status.Errorf(codes.Aborted, "the patch is for version %d, and the leader has version %d", change.Of, present.Version)
	}
	config, err := change.Patch.Apply(present.Config)
	if err != nil {
		return command, status.Error(codes.Aborted, err.Error())
	}
	command.ChangeConfig, command.ApplyConfig = nil, &fsm.ApplyConfig{Config: config, Base: &change.Of}
	return command, nil
}
