package leader

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// counted returns the version that a call changes: that of the configuration, or the revision for what
// operators set for servers.
func counted(method string, state fsm.State) uint64 {
	if method == pharosv1.Control_OperateServers_FullMethodName {
		return state.Revision
	}
	return state.Snapshot.Version
}

// start says when a change began.
type start struct {
	since uint64 // the version that the cluster had; valid if known
	known bool
	again bool // the client has made the same call before, and has got no answer
}

type startKey struct{}

// BeginOnce adds to the context of a change when it began. caughtUp says that this node knows the
// present version.
func (s *Service) BeginOnce(ctx context.Context, method string, caughtUp bool) context.Context {
	b := start{since: counted(method, s.Cluster.State()), known: caughtUp}
	if in, _ := metadata.FromIncomingContext(ctx); len(in.Get(transport.SinceHeader)) > 0 {
		since, err := strconv.ParseUint(in.Get(transport.SinceHeader)[0], 10, 64)
		b = start{since: since, known: err == nil, again: true}
	} else if caughtUp {
		_ = grpc.SendHeader(ctx, metadata.Pairs(transport.SinceHeader, strconv.FormatUint(b.since, 10))) // without it, the client repeats nothing
	}
	return context.WithValue(ctx, startKey{}, b)
}

// onceChange is a change that the leader makes exactly once.
type onceChange struct {
	method string // This is the full name of the API method.
	// made looks for the change in the history since a request began. If another caller has made the
	// same one, it counts as well: a second one would change nothing. known is false if the history
	// does not go back so far.
	made func(now fsm.State, b start) (result fsm.Result, made, known bool)
	// submit makes the change if the present version is the base. The errors are those of Propose.
	submit func(base uint64) (fsm.Result, error)
	// allowed returns an error if the change must not be made in a state; nil: it always may.
	allowed func(fsm.State) error
}

// once asks the leader to make a change, regardless of concurrent changes. The errors are those of Propose.
func (s *Service) once(ctx context.Context, c onceChange) (fsm.Result, error) {
	b, _ := ctx.Value(startKey{}).(start)
	var doubt error         // If it is not nil, an earlier try may have taken effect or still may, and it says why.
	var doubtfulBase uint64 // That try cannot be based on a higher version than this.
	if b.again {
		doubt, doubtfulBase = apierr.Uncertain(errors.New("the connection was lost before the node answered")), math.MaxUint64
	}
	// If the client knows when the call began, it can repeat the call while this one still runs. Then a try without a
	// search of the history could make the change twice.
	mustSearch := b.known
	state := s.Cluster.State()
	base := counted(c.method, state)
	for first := true; ; first = false {
		// No try is made if the history has the change already. So the first one there is that of this request.
		if !first || b.again || b.known && base > b.since {
			switch now, ok := s.CurrentState(ctx, mustSearch || doubt != nil); {
			case ok:
				result, made, known := c.made(now, b)
				switch {
				case made:
					return result, nil
				case !known && doubt != nil:
					return fsm.Result{}, doubt
				case counted(c.method, now) > doubtfulBase:
					doubt = nil
				}
				// If there is a doubt left, the earlier try can only be carried out instead of the
				// next one, which has the same base.
				state, base = now, counted(c.method, now)
			case doubt != nil:
				if leader, _ := s.Cluster.Leader(); leader == "" {
					doubt = apierr.Uncertain(errLeaderLost)
				}
				return fsm.Result{}, doubt
			case mustSearch:
				return fsm.Result{}, notCaughtUp(s.Identity.Name())
			default:
				b.since = base // No version up to this one is from this call.
			}
		}
		if c.allowed != nil {
			if counted(c.method, state) < base { // This node cannot see the change that came first.
				return fsm.Result{}, notCaughtUp(s.Identity.Name())
			}
			if err := c.allowed(state); err != nil {
				return fsm.Result{}, err
			}
		}
		result, err := c.submit(base)
		_, unknown := apierr.Detail[*pharosv1.Uncertain](err)
		reached := counted(c.method, fsm.State{Desired: fsm.Desired{Snapshot: config.Snapshot{Version: result.Version}, Revision: result.Revision}})
		// The change that came first may be the earlier try, whichever reason the refusal names.
		overtaken := errors.Is(result.Err(), fsm.ErrConflict) || result.Err() != nil && doubt != nil && reached > base
		switch {
		case unknown:
			doubt, doubtfulBase = err, max(doubtfulBase, base)
		case err != nil && doubt != nil:
			return result, doubt
		case err != nil || !overtaken:
			return result, err
		default: // another change came first
			base = reached
			if !b.known {
				b.since, b.known = base, true
			}
		}
		if ctx.Err() != nil {
			if doubt != nil {
				return fsm.Result{}, doubt
			}
			return fsm.Result{}, status.FromContextError(ctx.Err()).Err()
		}
	}
}

// Replacement replaces one owner's part of the configuration.
type Replacement struct {
	Command fsm.Command   // has the caller and the note, whose Owner is that of Part
	Part    config.Config // see config.Config.Part
	Size    int           // the bytes of its document
	// Compose returns the whole configuration that is to follow that of a state, or why there must be none.
	Compose func(fsm.State) (config.Config, error)
}

func (s *Service) propose(ctx context.Context, r Replacement, cfg config.Config, base uint64) (fsm.Result, error) {
	r.Command.ApplyConfig = &fsm.ApplyConfig{Config: cfg, Base: &base}
	return s.ProposeLarge(ctx, r.Command, r.Size)
}

// Replace asks the leader to make a replacement, and starts again as long as other changes come first and Compose accepts
// them. It makes no further try if an outcome is unknown. The errors are those of Propose.
func (s *Service) Replace(ctx context.Context, r Replacement) (fsm.Result, error) {
	for {
		state := s.Cluster.State()
		cfg, err := r.Compose(state)
		if err != nil {
			return fsm.Result{}, err
		}
		result, err := s.propose(ctx, r, cfg, state.Snapshot.Version)
		if err != nil || !errors.Is(result.Err(), fsm.ErrConflict) || s.Cluster.State().Snapshot.Version == state.Snapshot.Version {
			return result, err
		}
	}
}

// Overwrite asks the leader to make a replacement exactly once, whatever the version is. The errors are those of Propose.
func (s *Service) Overwrite(ctx context.Context, r Replacement) (fsm.Result, error) {
	var cfg config.Config
	return s.once(ctx, onceChange{
		method: pharosv1.Control_Apply_FullMethodName,
		allowed: func(state fsm.State) (err error) {
			cfg, err = r.Compose(state)
			return err
		},
		made: func(now fsm.State, b start) (fsm.Result, bool, bool) {
			if !b.known {
				return fsm.Result{Version: now.Snapshot.Version, Revision: now.Revision}, madeLast(now, r), false
			}
			version, made, known := madeSince(now, b.since, r)
			return fsm.Result{Version: version, Revision: now.Revision}, made, known
		},
		submit: func(base uint64) (fsm.Result, error) { return s.propose(ctx, r, cfg, base) },
	})
}

// in reports whether a configuration has the part.
func (r Replacement) in(cfg config.Config) bool {
	return diff.Equal(cfg.Part(r.Command.Note.Owner), r.Part)
}

// Operate asks the leader to change the operators' settings for servers, exactly once.
// allowed is as in onceChange. The errors are those of Propose.
func (s *Service) Operate(ctx context.Context, command fsm.Command, allowed func(fsm.State) error) (fsm.Result, error) {
	change := *command.OperateServers
	return s.once(ctx, onceChange{
		method: pharosv1.Control_OperateServers_FullMethodName, allowed: allowed,
		made: func(now fsm.State, b start) (fsm.Result, bool, bool) {
			return operatedSince(now, b, command.By, change)
		},
		submit: func(base uint64) (fsm.Result, error) {
			based := change
			based.Base, command.OperateServers = &base, &based
			return s.Propose(ctx, command)
		},
	})
}

// operatedSince returns the first record of a change of servers in the history since a request began.
func operatedSince(state fsm.State, b start, by string, change fsm.OperateServers) (result fsm.Result, made, known bool) {
	if !b.known {
		return result, false, false
	}
	for _, r := range slices.Backward(state.History) {
		if r.Revision <= b.since {
			return result, made, true
		}
		if r.Merged != nil {
			return result, made, made
		}
		if r.Servers != nil && r.By == by && r.Servers.Same(change) {
			result, made = fsm.Result{Version: r.Version, Revision: r.Revision}, true
		}
		known = r.Revision == b.since+1
	}
	return result, made, made || known || state.Revision == b.since
}

// madeSince returns the first version since a request began that has a replacement. A later one with the same
// part is another caller's. If another caller has made the first one, it counts as well: a second one
// would change nothing. known is false if the history does not go back so far.
func madeSince(state fsm.State, since uint64, r Replacement) (version uint64, made, known bool) {
	for v := state.Snapshot.Version; v > since; v-- {
		foreign := func(h fsm.Record) bool {
			return h.Version-h.Versions() < v && v <= h.Version && h.LastVersionOf(r.Command.Note.Owner) < v
		}
		if slices.ContainsFunc(state.History, foreign) {
			continue
		}
		snapshot, err := state.Config(v)
		if err != nil {
			return version, made, made
		}
		if r.in(snapshot.Config) {
			version, made = v, true
		}
	}
	return version, made, true
}

// madeLast reports whether the present part is that of a replacement, as far as the history tells. An equal part
// is not enough: the command may have made an earlier version, to which somebody else has gone back.
func madeLast(state fsm.State, r Replacement) bool {
	if !r.in(state.Snapshot.Config) {
		return false
	}
	for _, h := range slices.Backward(state.History) {
		if note := r.Command.Note; h.LastVersionOf(note.Owner) > 0 {
			return h.By == r.Command.By && h.Comment == note.Comment
		}
	}
	return true
}
