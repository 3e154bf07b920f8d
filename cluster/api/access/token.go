package access

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
)

const (
	defaultAPITokenLife = 90 * 24 * time.Hour
	minAPITokenLife     = time.Minute
	maxAPITokenLife     = 365 * 24 * time.Hour
	// useNoted is how old the note of a token's last use may become. Each note is an entry in the
	// log.
	useNoted = time.Hour
)

// bearerToken returns the token in the Authorization headers of a request, which has at least one.
func bearerToken(headers ...string) (security.APIToken, error) {
	if len(headers) > 1 || len(headers[0]) < len(transport.Bearer) || !strings.EqualFold(headers[0][:len(transport.Bearer)], transport.Bearer) {
		return security.APIToken{}, errors.New(`the header Authorization must be "Bearer" and a token that "pharos token create --role" has printed`)
	}
	return security.ParseAPIToken(headers[0][len(transport.Bearer):])
}

// CheckToken returns why the value of an Authorization header is refused, or nil if it has a valid token of any role, without
// an owner. It asks no other node, since metrics are needed most while the cluster has no leader.
func (s *Service) CheckToken(authorization string) error {
	token, err := bearerToken(authorization)
	if err != nil {
		return err
	}
	from, err := s.callerWith(token, time.Now())
	if from.Owner != config.Platform {
		return fmt.Errorf("%s acts only for owner %s, but the metrics cover the whole cluster: they need a token without an owner", from, from.Owner)
	}
	return err
}

var errNoAPIToken = errors.New("the cluster does not know this token: create one with \"pharos token create --role\"")

// callerWith returns the caller who has a token, or the reason why the token is refused.
func (s *Service) callerWith(token security.APIToken, now time.Time) (security.Caller, error) {
	var known fsm.APIToken
	for _, t := range s.Cluster.State().APITokens {
		if t.ID == token.ID() {
			known = t
		}
	}
	// The hash of an unknown token is compared, too, so that the time says nothing.
	hash := known.Hash
	if len(hash) != sha256.Size {
		hash = make([]byte, sha256.Size)
	}
	if subtle.ConstantTimeCompare(hash, token.Hash()) != 1 {
		return security.Caller{}, errNoAPIToken
	}
	const remedy = "create another one with \"pharos token create --role\""
	switch apiTokenState(known, now) {
	case tokenRevoked:
		if known.Owner != config.Platform && s.Cluster.State().Snapshot.Config.Grant(known.Owner) == nil {
			return security.Caller{}, fmt.Errorf("the token %s is revoked, and its owner %s no longer has a grant: ask the platform's admins", known.Name, known.Owner)
		}
		return security.Caller{}, fmt.Errorf("the token %s was revoked at %s: %s", known.Name, known.Revoked.Format(time.RFC3339), remedy)
	case tokenExpired:
		return security.Caller{}, fmt.Errorf("the token %s expired at %s: %s", known.Name, known.Expires.Format(time.RFC3339), remedy)
	}
	role, err := security.ParseRole(known.Role)
	if err != nil {
		return security.Caller{}, err
	}
	if known.Used == nil || now.Sub(*known.Used) > useNoted {
		select {
		case s.used <- known.Name:
		default: // the next use will do
		}
	}
	return security.Caller{Name: known.Name, Operator: true, Token: true, Role: role, Owner: known.Owner, Issued: known.Created, Until: known.Expires}, nil
}

// RecordTokenUses writes to the log that tokens were used, until ctx ends.
func (s *Service) RecordTokenUses(ctx context.Context) {
	for {
		select {
		case name := <-s.used:
			if t := s.Cluster.State().APITokens[name]; t.Used != nil && time.Since(*t.Used) <= useNoted {
				continue
			}
			// If it fails, the next use is noted.
			_, _ = s.leader.Propose(ctx, fsm.Command{By: s.Identity.Name(), ChangeAPIToken: &fsm.ChangeAPIToken{Used: name}})
		case <-ctx.Done():
			return
		}
	}
}

// The states of a token.
const (
	tokenGood    = "good"
	tokenExpired = "expired"
	tokenRevoked = "revoked"
)

func apiTokenState(t fsm.APIToken, now time.Time) string {
	switch {
	case t.Revoked != nil:
		return tokenRevoked
	case !now.Before(t.Expires):
		return tokenExpired
	}
	return tokenGood
}

var errAuthorityChanges = status.Error(codes.FailedPrecondition, "the cluster has just begun to replace its CA, and the token would name the old one: try again in a moment")

// CreateAPIToken implements pharosv1.ControlServer.
func (s *Service) CreateAPIToken(ctx context.Context, request *pharosv1.CreateAPITokenRequest) (response *pharosv1.CreateAPITokenResponse, err error) {
	name := request.GetName()
	defer func() {
		s.auditor.LogChange(ctx, "create_api_token", err, "token", name, "role", request.GetRole(), "owner", request.GetOwner())
	}()
	if _, err := security.ParseRole(request.GetRole()); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if err := calls.CheckComment(request.GetComment()); err != nil {
		return nil, err
	}
	life := defaultAPITokenLife
	if request.GetLifetime() != nil {
		life = request.GetLifetime().AsDuration()
	}
	if life < minAPITokenLife || life > maxAPITokenLife {
		return nil, status.Errorf(codes.InvalidArgument, "the token's lifetime %v is invalid: it must be 1m to 365d", life)
	}
	// A rotation spares the tokens that are younger than itself, so these must name the new CA.
	if s.awaitsAuthority() {
		if s.leader.CatchUp(ctx, 0); s.awaitsAuthority() {
			return nil, errAuthorityChanges
		}
	}
	token := security.NewAPIToken(s.Identity.Fingerprint())
	name = cmp.Or(name, "token-"+token.ID()[:8])
	created := fsm.APIToken{ID: token.ID(), Name: name, Hash: token.Hash(), Role: request.GetRole(), Owner: request.GetOwner(), Comment: request.GetComment(), Expires: time.Now().Add(life)}
	full := len(s.Cluster.State().APITokens) >= fsm.MaxAPITokens
	if err := s.changeAPIToken(ctx, &fsm.ChangeAPIToken{Create: &created, ForgetEnded: full}); status.Code(err) == codes.AlreadyExists {
		// The refusal of the state machine speaks of a member.
		return nil, status.Errorf(codes.AlreadyExists, "an API token named %s exists already: choose another name, or revoke that token first", name)
	} else if err != nil {
		return nil, err
	}
	if s.awaitsAuthority() || s.Identity.Fingerprint() != token.Fingerprint() {
		// A rotation has begun meanwhile. If the token cannot be revoked, it is still of no use, since nobody gets its secret.
		_ = s.changeAPIToken(ctx, &fsm.ChangeAPIToken{Revoke: name})
		return nil, errAuthorityChanges
	}
	return &pharosv1.CreateAPITokenResponse{Token: token.Text(), Details: apiTokenView(s.Cluster.State().APITokens[name], time.Now())}, nil
}

func (s *Service) changeAPIToken(ctx context.Context, change *fsm.ChangeAPIToken) error {
	return s.leader.CarryOut(ctx, fsm.Command{By: calls.Caller(ctx), ChangeAPIToken: change})
}

// ListAPITokens implements pharosv1.ControlServer.
func (s *Service) ListAPITokens(context.Context, *pharosv1.ListAPITokensRequest) (*pharosv1.ListAPITokensResponse, error) {
	response, now := &pharosv1.ListAPITokensResponse{}, time.Now()
	for _, t := range s.Cluster.State().APITokens {
		response.Tokens = append(response.Tokens, apiTokenView(t, now))
	}
	slices.SortFunc(response.Tokens, func(a, b *pharosv1.APIToken) int { return listing.Compare(a.GetName(), b.GetName()) })
	return response, nil
}

func apiTokenView(t fsm.APIToken, now time.Time) *pharosv1.APIToken {
	view := &pharosv1.APIToken{
		Name: t.Name, Role: t.Role, Owner: t.Owner, Comment: t.Comment, By: t.By, Created: timestamppb.New(t.Created), Expires: timestamppb.New(t.Expires), State: apiTokenState(t, now),
	}
	if t.Revoked != nil {
		view.Revoked = timestamppb.New(*t.Revoked)
	}
	if t.Used != nil {
		view.Used = timestamppb.New(*t.Used)
	}
	return view
}

// RevokeAPIToken implements pharosv1.ControlServer.
func (s *Service) RevokeAPIToken(ctx context.Context, request *pharosv1.RevokeAPITokenRequest) (response *pharosv1.RevokeAPITokenResponse, err error) {
	defer func() { s.auditor.LogChange(ctx, "revoke_api_token", err, "token", request.GetName()) }()
	if request.GetName() == "" {
		return nil, status.Error(codes.InvalidArgument, "the name of the token is missing")
	}
	if err := listing.Known("API token", request.GetName(), slices.Collect(maps.Keys(s.Cluster.State().APITokens))); err != nil {
		return nil, err
	}
	if err := s.changeAPIToken(ctx, &fsm.ChangeAPIToken{Revoke: request.GetName()}); err != nil {
		return nil, err
	}
	return &pharosv1.RevokeAPITokenResponse{}, nil
}

// awaitsAuthority reports whether the CA is being replaced, and this node may not know the new one yet.
func (s *Service) awaitsAuthority() bool {
	runs := s.Cluster.State().Rotation
	return runs != nil && runs.Secret == fsm.Authority && runs.Done[s.Identity.Name()] < fsm.StepLearn
}
