package peers

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/admission"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
)

// DeadFor is how long a member must be without heartbeats before calls stop waiting for it.
// On a busy machine, heartbeats of a live member may be missing for a moment.
const DeadFor = 2 * time.Second

// AwaitRevision asks all live members in parallel to answer when they run a revision.
func (g *Group) AwaitRevision(ctx context.Context, revision uint64, timeout time.Duration) []*pharosv1.NodeApplied {
	return g.await(ctx, nil, revision, Wait{Limit: timeout})
}

// AwaitOwner is like AwaitRevision, but a member also fails if it runs the revision without an owner's part of it. For the
// platform, that means that its new settings of neighbors or VIPs do not work there.
func (g *Group) AwaitOwner(ctx context.Context, owner string, revision uint64, wait Wait) []*pharosv1.NodeApplied {
	return g.await(ctx, &owner, revision, wait)
}

func (g *Group) await(ctx context.Context, owner *string, revision uint64, wait Wait) []*pharosv1.NodeApplied {
	admission.Pause(ctx)
	ctx, stop := wait.start(ctx, func() bool { return len(g.changing()) > 0 })
	defer stop()
	members := g.Live()
	answers := make([]*pharosv1.NodeApplied, len(members))
	var asked sync.WaitGroup
	for i, member := range members {
		asked.Go(func() {
			start := time.Now()
			answer := &pharosv1.NodeApplied{Node: member.Name}
			if reason := g.waitOne(ctx, member, owner, revision); reason != nil {
				answer.Reason, answer.InProgress = reason.Error(), errors.Is(reason, errInProgress)
			} else {
				answer.Applied = true
			}
			answer.Took = durationpb.New(time.Since(start))
			answers[i] = answer
		})
	}
	asked.Wait()
	return answers
}

// waitOne waits for one member, as long as it is alive.
func (g *Group) waitOne(ctx context.Context, member Member, owner *string, revision uint64) error {
	ctx, stop := g.WhileAlive(ctx, member.Name, DeadFor)
	defer stop()
	answer, err := g.askApplied(ctx, member, revision)
	switch {
	case err != nil && errors.Is(context.Cause(ctx), ErrDown):
		return ErrDown
	case err != nil && (ctx.Err() != nil || late(err)):
		if slices.Contains(g.changing(), member.Name) {
			return errInProgress
		}
		return errors.New("the node did not confirm the version in time")
	case err != nil:
		return errors.New(g.ReasonFor(member.Name, err))
	case answer.GetAppliedRevision() >= revision && owner != nil && answer.GetOwnerErrors()[*owner] != "":
		return errors.New(answer.GetOwnerErrors()[*owner])
	case answer.GetAppliedRevision() >= revision:
		return nil
	case answer.GetApplyError() != "":
		return errors.New(answer.GetApplyError())
	default:
		return errors.New("the node still runs an older version")
	}
}

func (g *Group) askApplied(ctx context.Context, member Member, revision uint64) (*pharosv1.WaitAppliedResponse, error) {
	if member.Name == g.Identity.Name() {
		return g.AwaitHere(ctx, revision)
	}
	conn, err := g.Pool.Conn(member.Name, member.Control)
	if err != nil {
		return nil, err
	}
	return pharosv1.NewPeerClient(conn).WaitApplied(ctx, &pharosv1.WaitAppliedRequest{Revision: revision}, grpc.WaitForReady(true))
}

// OwnerWarnings says which other nodes cannot run the newest objects of an owner, and why. For the platform, it covers all owners.
func (g *Group) OwnerWarnings(ctx context.Context, owner string) (all []string) {
	for node, answer := range g.askPartial(ctx) {
		for of, reason := range answer.GetOwnerErrors() {
			if owner == config.Platform || of == owner {
				all = append(all, "on "+node+", "+reason)
			}
		}
	}
	slices.Sort(all)
	return all
}

// askPartial returns the answers of the other nodes that run only a part of the configuration.
func (g *Group) askPartial(ctx context.Context) map[string]*pharosv1.WaitAppliedResponse {
	partial := slices.DeleteFunc(g.Live(), func(m Member) bool { return !m.Partial })
	const anyRevision = 1 // 0 would ask for the leader's read index.
	answers, _ := AskLive(ctx, g, partial, func(ctx context.Context, m Member) (*pharosv1.WaitAppliedResponse, error) {
		return g.askApplied(ctx, m, anyRevision)
	})
	return answers
}

// UnboundListeners says on which nodes, and why, listeners of Kubernetes Services are left out, by listener.
func (g *Group) UnboundListeners(ctx context.Context) map[string]string {
	answers := g.askPartial(ctx)
	answers[g.Identity.Name()] = &pharosv1.WaitAppliedResponse{ListenerErrors: g.Node.ListenerErrors()}
	nodes, all := map[string][]string{}, map[string]string{}
	for _, node := range slices.SortedFunc(maps.Keys(answers), listing.Compare) {
		for listener, reason := range answers[node].GetListenerErrors() {
			nodes[listener] = append(nodes[listener], node)
			all[listener] = "on " + listing.Some(nodes[listener]) + ": " + reason
		}
	}
	return all
}

// AwaitHere waits until this node runs a revision or a later one, or has found that it cannot.
func (g *Group) AwaitHere(ctx context.Context, revision uint64) (*pharosv1.WaitAppliedResponse, error) {
	applied, applyError, err := g.Node.WaitApplied(ctx, revision)
	if err != nil {
		return nil, err
	}
	return &pharosv1.WaitAppliedResponse{AppliedRevision: applied, ApplyError: applyError, OwnerErrors: g.Node.OwnerErrors(), ListenerErrors: g.Node.ListenerErrors()}, nil
}

// late says whether a call failed because its time was over. The other node may notice the
// deadline a moment before this node does.
func late(err error) bool {
	code := status.Code(err)
	return code == codes.Canceled || code == codes.DeadlineExceeded
}

// AwaitMember waits until a member runs a revision or a later one, or has found that it cannot.
func (g *Group) AwaitMember(ctx context.Context, name, address string, revision uint64) error {
	_, err := g.askApplied(ctx, Member{Name: name, Control: address}, revision)
	return err
}

// Spread returns when all live members run a revision, and lists those that do not.
func (g *Group) Spread(ctx context.Context, revision uint64) (late []string) {
	for _, answer := range g.AwaitRevision(ctx, revision, calls.MaxWait) {
		if !answer.GetApplied() {
			late = append(late, answer.GetNode())
		}
	}
	return late
}
