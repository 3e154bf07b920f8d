package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/scope"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/vocab"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/datadir"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/node/status"
	"github.com/pharos-lb/pharos/proxy/step/cache"
)

// clusterAPI gives package api access to the store.
type clusterAPI struct {
	*store.Store
	n *Node
}

func (c clusterAPI) Submit(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	result, err := c.Store.Submit(ctx, command)
	return result, apiError(err)
}

func (c clusterAPI) Fault() error {
	return cmp.Or(c.Failure(), datadir.Advise(c.n.opts.Dir, c.DiskFault()))
}

// State returns the state of the store, but with the configuration that runs here if that is
// newer. After a restart without a leader, this node does not know which log entries are
// committed. What it has run was committed.
func (c clusterAPI) State() fsm.State {
	state := c.Store.State()
	if v := c.n.reconciler.View(); v.Revision > state.Revision {
		state.Desired = v.Desired
	}
	return state
}

func (c clusterAPI) ReadIndex(ctx context.Context) (uint64, error) {
	index, err := c.Store.ReadIndex(ctx)
	return index, apiError(err)
}

func (c clusterAPI) Voters() []string {
	var names []string
	for _, v := range c.Store.Voters() {
		names = append(names, v.Name)
	}
	return names
}

func (c clusterAPI) Addresses() map[string]string {
	addresses := map[string]string{}
	for _, v := range c.Store.Voters() {
		addresses[v.Name] = v.Address
	}
	return addresses
}

func (c clusterAPI) Learners() []string {
	var names []string
	for _, v := range c.Store.Voters() {
		if !v.Voting {
			names = append(names, v.Name)
		}
	}
	return names
}

func (c clusterAPI) AddVoter(ctx context.Context, name, address string) error {
	return apiError(c.Store.AddVoter(ctx, name, address))
}

func (c clusterAPI) RemoveVoter(ctx context.Context, name string) error {
	return apiError(c.Store.RemoveVoter(ctx, name))
}

// apiError converts an error of the store into one that package api knows.
func apiError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*store.NotLeaderError)), errors.Is(err, store.ErrNoLeader), errors.Is(err, store.ErrClosed):
		return fmt.Errorf("%w: %w", apierr.ErrNotLeader, err)
	case errors.As(err, new(*store.NeededError)):
		return apierr.NotNow(err)
	case errors.Is(err, store.ErrAmbiguous):
		return fmt.Errorf("%w%s", apierr.ErrUncertain, strings.TrimPrefix(err.Error(), store.ErrAmbiguous.Error())) // Both errors say the same.
	default:
		return err
	}
}

// readers lets the store call package api, which is created after the store.
type readers struct{ n *Node }

func (r readers) CanRead(ctx context.Context, s fsm.State, c fsm.Command) error {
	return r.n.api.CanRead(ctx, s, c)
}

func (r readers) MayJoin(ctx context.Context, name string, lacks func(vocab.Vocabulary) ([]string, error)) error {
	return r.n.api.MayJoin(ctx, name, lacks)
}

// nodeAPI gives package api access to this node. Its own methods are those that change something or wait.
type nodeAPI struct {
	*status.Reporter
	*status.History
	n *Node
}

func (a nodeAPI) WaitApplied(ctx context.Context, revision uint64) (applied uint64, applyError string, err error) {
	if outdated, v := a.n.store.Outdated(), a.n.reconciler.View(); outdated != nil && v.Revision < revision {
		return v.Revision, outdated.Error(), nil
	}
	applied, failure, err := a.n.reconciler.WaitApplied(ctx, revision)
	if failure != nil {
		applyError = failure.Error()
	} else if err == nil {
		a.n.reconciler.SettleRetired(revision)
		err = cmp.Or(a.n.denylist.Wait(ctx, revision), a.n.reconciler.WaitNetwork(ctx, revision))
	}
	return applied, applyError, err
}

func (a nodeAPI) Drain(ctx context.Context, deadline time.Duration, temporary bool) (*pharosv1.DrainResponse, error) {
	kind := reconcile.DrainLasting
	if temporary {
		kind = reconcile.DrainTemporary
	}
	// The drain continues if the client that asked for it disconnects.
	drainCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deadline)
	defer cancel()
	result, err := a.n.reconciler.Drain(drainCtx, kind)
	if err != nil {
		return nil, err
	}
	return &pharosv1.DrainResponse{
		Finished: int32(result.Report.Finished), Cut: int32(result.Report.Cut),
		InFlight: int32(result.InFlight), LingerTook: durationpb.New(result.Lingered), ShutTook: durationpb.New(result.Shut),
		WithdrawTook: durationpb.New(result.Converged), Took: durationpb.New(result.Took),
	}, nil
}

func (a nodeAPI) Undrain(ctx context.Context, onlyTemporary bool) error {
	if a.n.identity.Removed() {
		return errors.New(a.n.removedWarning())
	}
	return a.n.reconciler.Undrain(ctx, onlyTemporary)
}

// livenessAPI gives package api access to the members' heartbeats.
type livenessAPI struct{ n *Node }

func (l livenessAPI) Members() []peers.Member {
	var out []peers.Member
	for _, m := range l.n.members.Members() {
		out = append(out, peers.Member{
			Name: m.Name, Control: m.Control, Addresses: m.Addresses, Alive: m.Alive,
			Ready: m.Ready, Draining: m.Draining, AppliedVersion: m.AppliedVersion, Hashes: m.Hashes(),
			Load: m.Load, ClockOffset: m.ClockOffset, Build: m.Build, Outdated: m.Outdated, LogFailed: m.LogFailed,
			Partial: m.Partial, Memory: m.Memory, Software: m.Software,
			Changing: m.Changing(), ChangeFailed: m.Rollout.Phase == member.Failed,
		})
	}
	return out
}

// refusals returns the reasons why a node of this cluster would refuse to run a
// configuration.
func (n *Node) refusals(c config.Config) diag.FieldErrors {
	known := []nodefile.Config{n.config}
	for _, m := range n.members.Members() {
		if m.Name == n.config.Name {
			continue
		}
		other := nodefile.Config{Name: m.Name}
		for _, text := range m.Addresses {
			if a, err := netip.ParseAddr(text); err == nil {
				other.Addresses = append(other.Addresses, a)
			}
		}
		known = append(known, other)
	}
	return plan.ClusterRefusals(c, n.store.State(), known, n.identity.OpenSecret, n.proxy.FieldErrors)
}

// PurgeCache implements host.Node.
func (a nodeAPI) PurgeCache(r *pharosv1.PurgeCacheRequest) (entries, bytes int64) {
	seen := scope.Of(r.GetOwner(), a.Running())
	n, bytes := cache.Shared().Purge(cache.Purge{
		Listener: r.GetListener(), Route: r.GetRoute(), Host: r.GetHost(), Path: r.GetPath(), Tags: r.GetTags(),
		Among: func(of cache.Route) bool { return seen.HasRoute(of.Listener, of.Name) },
	})
	return int64(n), bytes
}

// controlWarnings returns the warnings about the control plane and the node's files.
func (n *Node) controlWarnings(hasLeader bool) (warnings []string) {
	removed := n.identity.Removed()
	if removed {
		warnings = append(warnings, n.removedWarning())
	}
	if !removed && !hasLeader && n.store.Failure() == nil && !errors.Is(n.store.DiskFault(), store.ErrHung) {
		warnings = append(warnings, "this node has no leader, so it cannot make or receive changes, but traffic is still served: "+
			"a majority of the members must be up and reach each other on the control port, here TCP "+n.config.Address)
	}
	if refusal := n.refusal.Load(); refusal != nil && !hasLeader && !removed {
		warnings = append(warnings, *refusal)
	}
	if outdated := n.store.Outdated(); outdated != nil {
		warnings = append(warnings, outdated.Error())
	}
	if err := n.store.Failure(); err != nil && !removed {
		warnings = append(warnings, n.failureWarning(err))
	}
	if err := n.store.DiskFault(); err != nil {
		warnings = append(warnings, datadir.Advise(n.opts.Dir, err).Error())
	}
	for _, sink := range n.access.Status() {
		if sink.Trouble != "" {
			warnings = append(warnings, sink.Trouble)
		}
	}
	if trouble := n.api.AuditTrouble(); trouble != "" {
		warnings = append(warnings, trouble)
	}
	n.failuresMu.Lock()
	warnings = append(warnings, n.failures...)
	n.failuresMu.Unlock()
	if trouble := n.credentials.Trouble(); trouble != "" {
		warnings = append(warnings, trouble)
	}
	return warnings
}

// failureWarning returns the warning of a node whose store has failed. A node that was left behind restarts its control
// plane within a second, and commands fail meanwhile. So it names them only afterwards.
func (n *Node) failureWarning(failure error) string {
	if errors.As(failure, new(*store.LeftBehindError)) && !n.store.Unopened() {
		return "this node serves traffic, and is closing its log because it is no longer a member: ask again in a moment to see what to do"
	}
	return "this node serves traffic, but takes no part in the cluster: " + failure.Error()
}

// removedWarning is what status says on a removed node. As failureWarning does, it names commands only when they work.
func (n *Node) removedWarning() string {
	member := "MEMBER"
	if left := new(store.LeftBehindError); errors.As(n.store.Failure(), &left) {
		if member = left.Address; !n.store.Unopened() {
			return fmt.Sprintf("%v, and is draining: ask again in a moment to see what to do", security.ErrRemoved)
		}
	}
	return fmt.Sprintf("%v, so it is drained and takes no part in it. Stop it and delete its data directory. "+
		"Or, to join again, run \"pharos token create\" on a member, and here \"pharos recover %s --token TOKEN --dir %s\"", security.ErrRemoved, member, n.opts.Dir)
}
