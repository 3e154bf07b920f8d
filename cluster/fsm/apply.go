package fsm

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"maps"
	"net"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// tokenGrace is how long an expired token is kept. A node that tries it during this time still
// gets the answer that it has expired or was used, and not that it is unknown.
const tokenGrace = 24 * time.Hour

// New returns the state of a cluster before its first command.
func New() State {
	return State{Members: map[string]Member{}, Tokens: map[string]Token{}}
}

// Apply carries out a command, and returns the new state and the result. A refused command
// changes nothing. Apply is a pure function of its arguments and never panics. It does not
// change s, and keeps no reference to the memory of c except its configuration, which must not be
// changed afterwards.
func (s State) Apply(c Command) (State, Result) {
	next, err := s.apply(c)
	if err != nil {
		return s, s.refusal(err)
	}
	next = withInheritance(s, s.keepExpired(next, c), c)
	next = s.record(next, s.credited(c), normal(c.At))
	result := Result{Version: next.Snapshot.Version, Revision: next.Revision}
	if c.EndDrill != nil && !c.EndDrill.Ends(s.DrillAt(normal(c.At))) {
		result.Detail = NoDrillEnded
	}
	return next, result
}

func (s State) apply(c Command) (State, error) {
	if c.count() != 1 {
		return s, ErrUnknownCommand
	}
	if o := c.OperateServers; o != nil && o.Base != nil && *o.Base != s.Revision {
		return s, fmt.Errorf("%w: the change is for revision %d, and the current one is %d", ErrConflict, *o.Base, s.Revision)
	}
	at := normal(c.At)
	s.Drill, s.Denied = s.DrillAt(at), s.Denied.current(at)
	s = s.expireTrials(at)
	c, err := s.renewed(c)
	if err != nil {
		return s, invalid("%w", err)
	}
	if err := s.admit(c); err != nil {
		return s, err
	}
	switch {
	case c.ApplyConfig != nil:
		return s.applyConfig(*c.ApplyConfig, c.Owner(), c.OrderOfServers, at)
	case c.CreateToken != nil:
		return s.createToken(*c.CreateToken, at)
	case c.UseToken != nil:
		return s.useToken(*c.UseToken, at)
	case c.PutMember != nil:
		return s.putMember(*c.PutMember, at)
	case c.OperateServers != nil:
		return s.operateServers(*c.OperateServers)
	case c.PutKeys != nil:
		return s.putKeys(*c.PutKeys)
	case c.BeginDrill != nil:
		return s.beginDrill(*c.BeginDrill, c.By, at)
	case c.EndDrill != nil:
		return s.endDrill(*c.EndDrill)
	case c.RevokeOperator != nil:
		return s.revokeOperator(*c.RevokeOperator, at)
	case c.ChangeConfig != nil:
		return s.changeConfig(*c.ChangeConfig, c.Owner(), c.OrderOfServers, at)
	case c.BeginTrial != nil:
		return s.beginTrial(*c.BeginTrial, c.By, at)
	case c.EndTrial != nil:
		return s.endTrial(*c.EndTrial, c.OrderOfServers, c.By, at)
	case c.BeginRotation != nil:
		return s.beginRotation(*c.BeginRotation, c.By, at)
	case c.StepRotation != nil:
		return s.stepRotation(*c.StepRotation, at)
	case c.Reseal != nil:
		return s.reseal(*c.Reseal)
	case c.ChangeAPIToken != nil:
		return s.changeAPIToken(*c.ChangeAPIToken, c.By, at)
	case c.PutACME != nil:
		return s.putACME(*c.PutACME)
	case c.FollowRows != nil:
		return s.followRows(*c.FollowRows, at)
	case c.AcceptRows != nil:
		return s.acceptRows(*c.AcceptRows, at)
	case c.Deny != nil:
		return s.deny(*c.Deny, c.By, at)
	case c.Allow != nil:
		return s.allow(*c.Allow)
	case c.FollowKubernetes != nil:
		return c.FollowKubernetes.apply(s), nil
	case c.Activate != nil:
		return s.activate(*c.Activate)
	case c.DrainSite != nil:
		return s.drainSite(*c.DrainSite)
	case c.Enroll != nil:
		return s.enroll(*c.Enroll, at), nil
	default:
		return s.removeMember(*c.RemoveMember, at)
	}
}

// count returns how many of the pointers are set.
func (c Command) count() int {
	n := 0
	for _, set := range []bool{
		c.ApplyConfig != nil, c.CreateToken != nil, c.UseToken != nil, c.PutMember != nil, c.RemoveMember != nil,
		c.OperateServers != nil, c.PutKeys != nil, c.BeginDrill != nil, c.EndDrill != nil, c.RevokeOperator != nil,
		c.ChangeConfig != nil, c.BeginTrial != nil, c.EndTrial != nil, c.BeginRotation != nil, c.StepRotation != nil, c.Reseal != nil, c.ChangeAPIToken != nil, c.PutACME != nil,
		c.FollowRows != nil, c.AcceptRows != nil, c.Deny != nil, c.Allow != nil, c.Activate != nil, c.Enroll != nil, c.FollowKubernetes != nil, c.DrainSite != nil,
	} {
		if set {
			n++
		}
	}
	return n
}

// WithOrder returns a command with OrderOfServers set if its configuration differs from the present
// one only in an order of servers that decides where traffic goes. Other commands stay as they are,
// so that older builds can read them.
func (s State) WithOrder(c Command) Command {
	present := s.Snapshot.Config
	next, ok := s.Kept(c)
	if c.ApplyConfig != nil {
		next = c.ApplyConfig.Config
	} else if !ok {
		return c
	}
	if diff.ReordersServers(present, next) && diff.EqualInAnyServerOrder(present, s.Renewed(next)) {
		c.OrderOfServers = true
	}
	return c
}

// applyConfig makes a configuration the next version. owner is whose change it is, and ordered is Command.OrderOfServers.
func (s State) applyConfig(c ApplyConfig, owner string, ordered bool, at time.Time) (State, error) {
	if c.Base != nil && *c.Base != s.Snapshot.Version {
		return s, fmt.Errorf("%w: the change is based on version %d, and the current version is %d", ErrConflict, *c.Base, s.Snapshot.Version)
	}
	// The leader checks whether a configuration is valid before it proposes the command. The
	// check must not be repeated here, since libraries decide what a valid certificate or
	// pattern is, and nodes with different builds could disagree.
	if diff.EqualInAnyServerOrder(c.Config, s.Snapshot.Config) && (!ordered || sameServers(s.Snapshot.Config, c.Config)) {
		return s, nil
	}
	if err := s.keepsTrials(c.Config, owner); err != nil {
		return s, err
	}
	if !sameServers(s.Snapshot.Config, c.Config) {
		s.Servers = serversOf(c.Config, s.Servers, c.Seed, at)
	}
	s.Active = s.activeIn(c.Config)
	if h := c.Config.History; h != nil && h.Versions != nil && *h.Versions == 0 {
		s.APITokens = s.APITokens.valid(at) // Stored logs must replay to the same state.
	}
	s = s.followGrants(c.Config, at)
	s.Snapshot = config.Snapshot{Version: s.Snapshot.Version + 1, Config: c.Config}
	s.Revision++
	return s.withoutOutcomes(owner), nil
}

func (s State) createToken(c CreateToken, at time.Time) (State, error) {
	t := c.Token
	switch {
	case t.ID == "":
		return s, invalid("join token without an id")
	case len(t.Hash) != sha256.Size:
		// An empty hash would be equal to that of a caller who has none.
		return s, invalid("join token %q: the hash has %d bytes, not %d", t.ID, len(t.Hash), sha256.Size)
	case t.UsedBy != "":
		return s, invalid("join token %q is used before it is created", t.ID)
	case !t.Expires.After(at):
		return s, invalid("join token %q expires at %s, before it is created", t.ID, t.Expires.Format(time.RFC3339))
	}
	if _, ok := s.Tokens[t.ID]; ok {
		return s, invalid("join token %q exists already", t.ID)
	}
	tokens := make(map[string]Token, len(s.Tokens)+1)
	for id, old := range s.Tokens {
		if !old.Expires.Before(at.Add(-tokenGrace)) {
			tokens[id] = old
		}
	}
	tokens[t.ID] = Token{ID: t.ID, Hash: bytes.Clone(t.Hash), Expires: normal(t.Expires)}
	s.Tokens = tokens
	return s, nil
}

func (s State) useToken(c UseToken, at time.Time) (State, error) {
	t, ok := s.Tokens[c.ID]
	// The answer to a wrong secret is the same as for an unknown token. The time that it takes
	// does not show how much of the secret is right.
	if !ok || subtle.ConstantTimeCompare(t.Hash, c.Hash) != 1 {
		return s, ErrTokenUnknown
	}
	if t.UsedBy != "" {
		return s, ErrTokenUsed
	}
	if !at.Before(t.Expires) {
		return s, ErrTokenExpired
	}
	if err := formats.CheckName(c.Node); err != nil {
		return s, invalid("node name %w", err)
	}
	if _, ok := s.Members[c.Node]; ok {
		return s, ErrNameTaken
	}
	t.UsedBy = c.Node
	s.Tokens = with(s.Tokens, c.ID, t)
	return s, nil
}

func (s State) putMember(c PutMember, at time.Time) (State, error) {
	if err := formats.CheckName(c.Name); err != nil {
		return s, invalid("node name %w", err)
	}
	if host, port, err := net.SplitHostPort(c.Address); err != nil || host == "" || port == "" {
		return s, invalid("address of node %s is %q, must be host:port", c.Name, c.Address)
	}
	m := Member{Name: c.Name, Address: c.Address, Joined: at}
	if old, ok := s.Members[c.Name]; ok {
		m.Joined = old.Joined
	}
	s.Members = with(s.Members, c.Name, m)
	return s, nil
}

func (s State) removeMember(c RemoveMember, at time.Time) (State, error) {
	if _, ok := s.Members[c.Name]; !ok {
		return s, ErrMemberUnknown
	}
	s = s.distrust(c, at)
	s.Members = maps.Clone(s.Members)
	delete(s.Members, c.Name)
	return s.leaveRotation(c.Name, at), nil
}

// with returns a copy of a map with one value set. The old map must not change, since earlier
// states still use it.
func with[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	c := make(map[K]V, len(m)+1)
	maps.Copy(c, m)
	c[key] = value
	return c
}

// normal removes the parts of a time that the log does not keep: the monotonic clock reading
// and the time zone.
func normal(t time.Time) time.Time { return t.Round(0).UTC() }

// invalid returns an error that wraps ErrInvalid and gives a reason.
func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrInvalid, fmt.Errorf(format, args...))
}

// sentinels lists the refusals that a Result can contain.
var sentinels = []error{
	ErrConflict, ErrTokenUnknown, ErrTokenUsed, ErrTokenExpired, ErrNameTaken, ErrMemberUnknown,
	ErrServerUnknown, ErrDrillRuns, ErrDrillOver, ErrTrialRuns, ErrTrialOver, ErrRotationRuns, ErrUnknownCommand, ErrInvalid, ErrAPITokenUnknown, ErrRowsChanged,
}

// refusal returns the result of a refused command.
func (s State) refusal(err error) Result {
	r := Result{Version: s.Snapshot.Version, Revision: s.Revision, Error: err.Error()}
	for _, sentinel := range sentinels {
		if errors.Is(err, sentinel) && err != sentinel {
			r.Error, r.Detail = sentinel.Error(), err.Error()[len(sentinel.Error())+len(": "):]
		}
	}
	return r
}

// Err returns nil if the command was carried out. Otherwise, the error wraps one of the
// sentinels and has the detail in its text.
func (r Result) Err() error {
	if r.Error == "" {
		return nil
	}
	for _, sentinel := range sentinels {
		if r.Error != sentinel.Error() {
			continue
		}
		if r.Detail == "" {
			return sentinel
		}
		return fmt.Errorf("%w: %s", sentinel, r.Detail)
	}
	// A newer leader may refuse for a reason that this version does not know.
	return fmt.Errorf("the cluster refused the command: %s", r.Error)
}
