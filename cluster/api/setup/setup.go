// Package setup works on a data directory without a running node: it founds or joins a cluster, and creates
// certificates.
package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/audit"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
)

// Founded is the result of Found, in addition to the files.
type Founded struct {
	ClusterID string
	JoinToken string    // the text for a user; a secret
	Token     fsm.Token // the same token, for the first state of the cluster
}

// Found creates the certificates and keys of a new cluster and its first node in dir, and a
// join token that is valid for ttl (1s to 24h) from now. If dir already belongs to a cluster,
// nothing changes and the error wraps security.ErrExists.
func Found(dir, name string, ttl time.Duration) (Founded, error) {
	if ttl < time.Second || ttl > MaxTokenLife {
		return Founded{}, fmt.Errorf("the token's lifetime %v is invalid: it must be 1s to %v", ttl, MaxTokenLife)
	}
	identity, err := security.Create(dir, name)
	if err != nil {
		return Founded{}, err
	}
	text, stored := MakeToken(identity, ttl, time.Now())
	return Founded{ClusterID: identity.ClusterID(), JoinToken: text, Token: stored}, nil
}

// Joining holds the parameters of Join.
type Joining struct {
	Server  string // control address of any member, host:port
	Token   string // the text that Found or CreateToken gave
	Name    string // This is the name of the joining node.
	Address string // its control address, host:port
	Dir     string // its data directory
}

// Joined is the result of Join, in addition to the files.
type Joined struct {
	ClusterID   string
	Members     map[string]string // control addresses of the members, by name
	ClockOffset time.Duration     // The clock of the member at Joining.Server is ahead by this much.
}

// Join makes a node a member, as security.Join does.
func Join(ctx context.Context, j Joining) (Joined, error) {
	token, err := security.ParseToken(j.Token)
	if err != nil {
		return Joined{}, err
	}
	joined, err := security.Join(ctx, security.JoinConfig{Server: j.Server, Token: token, Name: j.Name, Address: j.Address, Dir: j.Dir})
	if errors.Is(err, security.ErrUncertain) {
		message := fmt.Sprintf("%v; if \"pharos member list\" on a member shows %s, remove it there first", err, j.Name)
		return Joined{}, &client.Error{Code: codes.Unknown, Message: message, Uncertain: true, Cause: err}
	}
	if err != nil {
		return Joined{}, err
	}
	return Joined{ClusterID: joined.Identity.ClusterID(), Members: joined.Members, ClockOffset: joined.ClockOffset}, nil
}

// HasIdentity says whether dir belongs to a cluster.
func HasIdentity(dir string) (bool, error) { return security.Exists(dir) }

// ClusterID returns the ID of the cluster that dir belongs to.
func ClusterID(dir string) (string, error) {
	identity, err := security.Load(dir)
	if err != nil {
		return "", err
	}
	return identity.ClusterID(), nil
}

// Forget removes the certificates and keys that Found or Join wrote to dir, if a later step has
// failed. If the node is already a member of the cluster, it stays one.
func Forget(dir string) error {
	if err := os.RemoveAll(security.Path(dir)); err != nil {
		return fmt.Errorf("remove the cluster identity again: %w", err)
	}
	return nil
}

// TakeOver ends a new join of the node in dir, whose files are in fresh: see security.TakeOver.
func TakeOver(dir, fresh string) error { return security.TakeOver(dir, fresh) }

// Certify creates a certificate for the node in dir: see security.Certify.
func Certify(dir string, life time.Duration) ([]byte, error) { return security.Certify(dir, life) }

// OperatorFile is the name of the file with an operator's certificate in a data directory.
const OperatorFile = security.OperatorFile

// NewOperator creates the contents of an OperatorFile, on a node: see security.NewOperator.
func NewOperator(dir, name, role string, life time.Duration) ([]byte, error) {
	r, err := security.ParseRole(role)
	if err != nil {
		return nil, err
	}
	return security.NewOperator(dir, name, r, life)
}

// HasDefaultRole reports whether a node's CA is from a release in which operators were admins by default.
func HasDefaultRole(dir string) bool { return security.HasDefaultRole(dir) }

// MaxTokenLife is the longest lifetime of a join token.
const MaxTokenLife = 24 * time.Hour

// MakeToken creates a join token that is valid for ttl from now. text is the form for the user,
// and stored the form for the state machine.
func MakeToken(identity *security.Identity, ttl time.Duration, now time.Time) (text string, stored fsm.Token) {
	token := security.NewToken(identity.Fingerprint())
	return token.Text(), fsm.Token{ID: token.ID(), Hash: token.Hash(), Expires: now.Add(ttl)}
}

// LeaveRecord records an event that a command of this machine has caused in a data directory,
// without a call to a node.
func LeaveRecord(dir, action, object string) error {
	return audit.Leave(dir, audit.Record{Action: action, Object: object})
}
