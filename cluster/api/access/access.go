// Package access decides who may make a call, and manages the API tokens and the certificates of operators.
package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/admission"
	"github.com/pharos-lb/pharos/cluster/api/auditing"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/history"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/leader"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/api/trust"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/security"
)

// Service authorizes calls, and manages API tokens and operators.
type Service struct {
	host.Host
	verifier *trust.Verifier
	peers    *peers.Group
	leader   *leader.Service
	auditor  *auditing.Service
	trust    *trust.Service

	queue admission.Queue
	made  time.Time
	used  chan string // names of API tokens whose use has to be noted
}

// New makes a Service. It starts nothing.
func New(h host.Host, verifier *trust.Verifier, peers *peers.Group, leader *leader.Service, auditor *auditing.Service, trust *trust.Service) *Service {
	return &Service{Host: h, verifier: verifier, peers: peers, leader: leader, auditor: auditor, trust: trust, made: time.Now(), used: make(chan string, 16)}
}

// Authorize decides whether a caller may make a call. The context that it returns has the caller, even with an error.
// It refuses certificates that are not on record, since a removed node still has the CA key. A refusal here can give
// the reason, whereas a refusal in the TLS handshake only looks like a broken connection.
func (s *Service) Authorize(ctx context.Context, call *calls.Call, request any) (context.Context, error) {
	ctx, from, err := s.authenticate(ctx)
	if err == nil && !call.IsPeer() && call.State != calls.StateUnused {
		// Only the replicated state shows whether an operator's certificate was revoked.
		err = s.awaitState(ctx, !from.Operator && call.State == calls.StateOptional)
	}
	switch {
	case err != nil:
	case from.Operator:
		err = s.authorizeOperator(ctx, from, call, request)
	case !call.AnyNode:
		err = s.verifier.CheckNode(from)
	}
	if err == nil && !call.IsPeer() {
		err = s.Confine(ctx, request)
	}
	return ctx, err
}

// Confine writes the owner of the caller's token into a request, and checks the owner that the request names. Authorize
// calls it, but does not have the request of a stream.
func (s *Service) Confine(ctx context.Context, request any) error {
	owner := calls.OwnerIn(request)
	if from, _ := security.CallerOf(ctx); from.Owner != config.Platform {
		if owner != config.Platform && owner != from.Owner {
			return status.Errorf(codes.PermissionDenied, "%s acts only for owner %s: leave out --owner, or use another token", from, from.Owner)
		}
		calls.SetOwner(request, from.Owner)
		return nil // The token is revoked together with the grant.
	}
	granted := func() bool { return s.Cluster.State().Snapshot.Config.Grant(owner) != nil }
	// Another node may have added the grant a moment ago.
	if owner == config.Platform || granted() || s.leader.CaughtUp(ctx) && granted() {
		return nil
	}
	switch request.(type) {
	case *pharosv1.GetRequest, *pharosv1.HistoryRequest, *pharosv1.AuditLogRequest, *pharosv1.LogsRequest:
		if slices.Contains(history.OwnersSince(s.Cluster.State(), 0), owner) { // The platform may look into a former owner's past.
			return nil
		}
	}
	hint := `add it to "owners" in the platform's document`
	names := listing.Names(s.Cluster.State().Snapshot.Config.Owners, func(o config.Owner) string { return o.Name })
	if near := diag.Nearest(owner, names); near != "" {
		hint += fmt.Sprintf(", or did you mean %q?", near)
	}
	return status.Errorf(codes.NotFound, "owner %.100q has no grant: %s", owner, hint)
}

func (s *Service) authorizeOperator(ctx context.Context, from security.Caller, call *calls.Call, request any) error {
	if call.IsPeer() {
		return status.Errorf(codes.PermissionDenied, "%s is not a node, and only nodes may call %s", from, call.Method())
	}
	if err := s.checkOperator(ctx, from); err != nil {
		return err
	}
	if from.Owner != config.Platform && !call.ForOwners() {
		return status.Errorf(codes.PermissionDenied, "%s acts only for owner %s, but the call %s concerns the whole cluster: it needs a token or certificate without an owner", from, from.Owner, call.Action())
	}
	if role := call.RoleFor(request); from.Role < role {
		return status.Errorf(codes.PermissionDenied, "%s has the role %q, but this needs the role %q: create another %s --role %s\"", from, from.Role, role, remedyFor(from), role)
	}
	if !from.Token {
		s.trust.NoteOperator(from)
	}
	return nil
}

// authenticate returns who makes a call, and a context in which security.CallerOf finds the same.
// A token has precedence over a certificate.
func (s *Service) authenticate(ctx context.Context) (context.Context, security.Caller, error) {
	headers := metadata.ValueFromIncomingContext(ctx, transport.AuthorizationHeader)
	if len(headers) == 0 {
		from, err := security.CallerOf(ctx)
		if err != nil {
			return ctx, from, status.Errorf(codes.Unauthenticated, "the call has neither a token nor a certificate of this cluster: %v", err)
		}
		return ctx, from, nil
	}
	token, err := bearerToken(headers...)
	if err != nil {
		return ctx, security.Caller{}, status.Error(codes.Unauthenticated, err.Error())
	}
	if err := s.awaitState(ctx, false); err != nil {
		return ctx, security.Caller{}, err
	}
	from, err := s.callerWith(token, time.Now())
	if errors.Is(err, errNoAPIToken) && s.leader.CaughtUp(ctx) {
		from, err = s.callerWith(token, time.Now()) // another node may have made it a moment ago
	}
	if err != nil {
		return ctx, security.Caller{}, status.Error(codes.Unauthenticated, err.Error())
	}
	return security.WithCaller(ctx, from), from, nil
}

// Identify returns an error if the caller has not proven who it is.
func (s *Service) Identify(ctx context.Context) error {
	_, _, err := s.authenticate(ctx)
	return err
}

// AwaitTurn waits until a call may work: see admission.Queue.Enter. An unknown caller does not wait, since Authorize refuses it.
func (s *Service) AwaitTurn(ctx context.Context, method string) (_ context.Context, leave func(), _ error) {
	_, from, err := s.authenticate(ctx)
	if err != nil {
		return ctx, func() {}, nil
	}
	return s.queue.Enter(ctx, from, calls.Of(method).Load)
}

// checkOperator returns an error if an operator's certificate was revoked or is not on record.
func (s *Service) checkOperator(ctx context.Context, who security.Caller) error {
	const remedy = `create another one on a member with "pharos operator create"`
	// Another node may have put it on record a moment ago.
	if !s.verifier.TrustsOperator(who) && (!s.leader.CaughtUp(ctx) || !s.verifier.TrustsOperator(who)) {
		return status.Errorf(codes.PermissionDenied, "the certificate of %s is not on the cluster's record: a removed node has signed it, it is older than a restored backup, or its node has not reached a leader since; %s", who, remedy)
	}
	if at, revoked := revokedAt(s.Cluster.State(), who); revoked {
		return status.Errorf(codes.PermissionDenied, "the certificate of %s was revoked at %s: %s", who, at.Format(time.RFC3339), remedy)
	}
	return nil
}

// remedyFor names the command by which a caller gets another role, up to the flag.
func remedyFor(from security.Caller) string {
	if from.Owner != config.Platform {
		return "token with \"pharos token create --owner " + from.Owner
	}
	if from.Token {
		return "token with \"pharos token create"
	}
	return "certificate on a node with \"pharos operator create"
}

// CheckStillAuthorized returns an error if the caller of a long call has lost its access.
func (s *Service) CheckStillAuthorized(ctx context.Context) error {
	from, err := security.CallerOf(ctx)
	if err != nil {
		return status.Error(codes.Unauthenticated, err.Error())
	}
	state := s.Cluster.State()
	lost := from.Operator && time.Now().After(from.Until)
	switch {
	case from.Token:
		t, there := state.APITokens[from.Name]
		lost = lost || !there || t.Revoked != nil || !t.Created.Equal(from.Issued) // A new token may have the same name.
	case from.Operator:
		_, revoked := revokedAt(state, from)
		lost = lost || revoked || !s.verifier.TrustsOperator(from)
	default:
		lost = s.verifier.CheckNode(from) != nil
	}
	if lost {
		return status.Errorf(codes.Unauthenticated, "%s is no longer authorized", from)
	}
	return nil
}

const (
	stateLimit = 3 * time.Second // enough for an election, and for the log to reach this node
	statePoll  = 10 * time.Millisecond
)

// awaitState waits until this node knows the committed state of the cluster. After a start,
// this needs a quorum, or a snapshot on disk. If it takes longer than stateLimit, awaitState
// returns an error. If canDoWithout is true, the call can continue without the state: then
// awaitState returns no error, and waits only if the node has just started.
func (s *Service) awaitState(ctx context.Context, canDoWithout bool) error {
	known := func() bool {
		// Entries of the log that were never committed may never be applied.
		return len(s.Cluster.State().Members) > 0 && (s.Cluster.Replayed() || time.Since(s.made) > stateLimit)
	}
	patience := stateLimit
	if canDoWithout {
		patience = time.Until(s.made.Add(stateLimit))
	}
	limit := time.After(patience)
	tick := time.NewTicker(statePoll)
	defer tick.Stop()
	for !known() {
		select {
		case <-tick.C:
		case <-limit:
			if canDoWithout {
				return nil
			}
			if failure := s.Cluster.Fault(); failure != nil {
				return status.Errorf(codes.Aborted, "%s does not know the cluster's configuration: %v; until then, ask another node (--address)", s.Identity.Name(), failure)
			}
			return status.Errorf(codes.Aborted, "%s has just started, and does not know the cluster's configuration yet, since it cannot reach a majority of the members: start the other nodes, or ask one of them (--address)", s.Identity.Name())
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
	}
	return nil
}
