// Package leader has the leader carry out commands, from any node, and waits until this node has caught up with it. If
// the outcome of a try is unknown, it tries again only if that can do no harm.
package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Service is both sides of a proposal: that of any node, and that of the leader.
type Service struct {
	host.Host
	Peers    *peers.Group
	Builds   *compat.Builds
	Validate func(config.Config) error // checks a configuration before it is written to the log
	// CheckTrials checks an owner's new part against the trials of the others: see prepare.Preparer.CheckTrials.
	CheckTrials func(context.Context, fsm.State, *pharosv1.ApplyRequest, config.Config) error
	Clock       func() (now, passed time.Time) // see api.Config.ClusterTime; may be nil
	LeaderWait  time.Duration                  // see api.Config.LeaderWait
	ReadWait    time.Duration                  // see api.Config.ReadWait
}

// CheckLeading returns an error with a NotLeader detail unless this node leads.
func (s *Service) CheckLeading() error {
	if name, address := s.Cluster.Leader(); name != s.Identity.Name() {
		return notLeader(address)
	}
	return nil
}

// StatusOf converts an error of Cluster into the status that is sent to another node.
func (s *Service) StatusOf(err error) error {
	switch {
	case errors.Is(err, apierr.ErrNotLeader):
		name, address := s.Cluster.Leader()
		if name == s.Identity.Name() {
			address = ""
		}
		return notLeader(address)
	case errors.Is(err, apierr.ErrUncertain):
		return apierr.Uncertain(err)
	}
	return apierr.Definite(err)
}

// errLeaderLost is the reason for an unknown outcome if the leader was lost during a change and
// no other one was elected.
var errLeaderLost = errors.New("the leader was lost during the change, and a majority of the members must be up to elect another one")

// noLeader returns the error for a write while there is no leader. If this node takes no part
// in the cluster, failure is the reason.
func noLeader(version uint64, failure error) error {
	if failure != nil {
		return apierr.WithDetail(codes.Unavailable, &pharosv1.NotLeader{}, "no leader: this node takes no part in the cluster: %v; it still serves version %d", failure, version)
	}
	return apierr.WithDetail(codes.Unavailable, &pharosv1.NotLeader{},
		"no leader: a majority of the members must be up and reach each other on the control port (TCP 7443 by default); "+
			"nothing was changed, and version %d is still served", version)
}

// unreachedLeader is the error of a try that could not connect to the leader.
type unreachedLeader struct{ name, address string }

func (u unreachedLeader) Error() string {
	return fmt.Sprintf("%s is the leader, but this node cannot connect to it at %s", u.name, u.address)
}

func (unreachedLeader) Unwrap() error { return apierr.ErrNotLeader }

// status returns the error for a write whose last try has failed in this way.
func (u unreachedLeader) status() error {
	return apierr.WithDetail(codes.Unavailable, &pharosv1.NotLeader{},
		"no leader in reach: %v; nothing was changed: check the firewalls and the MTU between them, or run the command on %s", u, u.name)
}

// notCaughtUp returns the error for a write on a node that has fallen behind the leader during the call.
func notCaughtUp(node string) error {
	return apierr.WithDetail(codes.Unavailable, &pharosv1.NotLeader{},
		"another change came first, and %s could not catch up with the leader in time; nothing was changed: try again, or run the command on another node", node)
}

func notLeader(address string) error {
	return apierr.WithDetail(codes.FailedPrecondition, &pharosv1.NotLeader{LeaderAddress: address}, "%v", apierr.ErrNotLeader)
}
