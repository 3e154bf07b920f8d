package reconcile

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"reflect"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/rollout"
	"github.com/pharos-lb/pharos/node/statefile"
	"github.com/pharos-lb/pharos/vip/link"
)

// secrets lists the methods of security.Identity that the reconciler uses. It seals the passwords of kept neighbors again, since
// a rotation of the key covers only the cluster's configuration.
type secrets interface {
	plan.Secrets
	SealSecret(purpose, plain string) string
}

// network carries out the decisions of package rollout.
type network struct {
	machine *rollout.Machine
	save    func(rollout.State)

	of       *fsm.Desired  // the running state at the last step
	sealed   config.Config // its neighbors, nodes and VIPs
	opened   config.Config // the same with passwords in clear text
	settings uint32        // their digest
	changed  revisions     // the revisions that brought these settings

	state   rollout.State // that of the machine, with sealed passwords
	outcome rollout.Outcome
	// live is the running state with the previous settings that the node keeps. Gates, announcements and forwarding follow it.
	live *fsm.Desired
}

// revisions are those after one and up to another. A node skips revisions that come in quick succession.
type revisions struct{ after, last uint64 }

func (r revisions) has(revision uint64) bool { return r.after < revision && revision <= r.last }

// followNetwork decides which settings of neighbors and VIPs the node uses.
func (r *Reconciler) followNetwork(now time.Time) {
	n, c := &r.network, &r.running.Snapshot.Config
	stale := n.of != r.running
	if !stale && n.state.Empty() {
		return
	}
	if wanted := (config.Config{VIPs: c.VIPs, Neighbors: c.Neighbors, Nodes: c.Nodes}); n.of == nil || !wanted.Is(n.sealed) {
		opened, err := wanted.MapPasswords(r.secrets.OpenSecret)
		if err != nil {
			opened = wanted // The advertiser reports the error.
		}
		digest := rollout.Digest(wanted)
		if n.of != nil && digest != n.settings {
			n.changed = revisions{min(n.of.Revision, r.running.Revision-1), r.running.Revision}
		}
		n.sealed, n.opened, n.settings = wanted, opened, digest
	}
	n.of = r.running
	before := n.outcome
	n.outcome = n.machine.Step(r.rolloutFacts(), now)
	if failure := n.outcome.Failure; failure != nil && before.Failure == nil {
		r.logger.Error("the new network settings are not in effect", "version", r.running.Snapshot.Version, "error", failure)
	} else if failure == nil && before.Failure != nil {
		r.logger.Info("the network settings are no longer held back", "version", r.running.Snapshot.Version)
	}
	if !n.machine.Empty() || !n.state.Empty() {
		state, _ := n.machine.MapPasswords(func(purpose, plain string) (string, error) {
			return r.secrets.SealSecret(purpose, plain), nil
		})
		if !reflect.DeepEqual(state, n.state) {
			n.state, stale = state, true
			n.save(state)
		}
	}
	if stale {
		if n.live = r.running; !n.state.Empty() {
			n.live = new(*r.running)
			n.live.Snapshot.Config = n.state.In(*c)
		}
	}
}

func (r *Reconciler) rolloutFacts() rollout.Facts {
	trial := r.running.Trial
	f := rollout.Facts{
		Wanted: r.network.opened, Settings: r.network.settings, Version: r.running.Snapshot.Version,
		Canary: trial != nil && trial.Canary != "", Paused: r.takingOver || r.frozen != thawed,
		Deferred: r.bgp.uplinks.Held(), Open: r.gates.IsOpen, Sessions: r.bgp.speaker.Status,
		Interfaces: func() []link.Interface {
			all, _ := link.List() // Without interfaces, the node keeps what it has, and the next step asks again.
			return all
		},
	}
	if others := r.others.Load(); others != nil {
		f.Others = (*others)()
	}
	if members := r.members.Load(); members != nil {
		f.Members = *members
	}
	return f
}

// WaitNetwork returns when it is known whether the neighbors and VIPs work, if a revision that runs has changed them.
func (r *Reconciler) WaitNetwork(ctx context.Context, revision uint64) error {
	for v := r.View(); v.Network.Pending && v.networkChanged.has(revision); v = r.View() {
		select {
		case <-v.replaced:
		case <-ctx.Done():
			return fmt.Errorf("wait for the network settings of revision %d: %w", revision, ctx.Err())
		}
	}
	return nil
}

// rolloutFile has the previous settings that the node keeps, since the configuration on disk is the cluster's.
const rolloutFile = "rollout.json"

// LoadRollout reads what SaveRollout has written. It logs errors, and then returns the empty state.
func LoadRollout(dir string, logger *slog.Logger) (s rollout.State) {
	if err := statefile.Read(filepath.Join(dir, rolloutFile), &s); err != nil {
		logger.Warn("the previous network settings cannot be read, so the configured ones are used", "error", err)
		return rollout.State{}
	}
	return s
}

// SaveRollout replaces the file as a whole. For the empty state there is none.
func SaveRollout(dir string, s rollout.State, logger *slog.Logger) {
	if err := statefile.Write(filepath.Join(dir, rolloutFile), s, s.Empty()); err != nil {
		logger.Warn("could not save the previous network settings: after a restart, the configured ones are used", "error", err)
	}
}

// newNetwork continues the rollout of the previous process.
func (r *Reconciler) newNetwork(o Options) network {
	saved, err := o.Rollout.MapPasswords(func(purpose, sealed string) (string, error) { return o.Secrets.OpenSecret(purpose, sealed) })
	if err != nil {
		r.logger.Warn("the passwords of the previous network settings cannot be read, so the configured ones are used", "error", err)
	}
	return network{machine: rollout.New(r.self, saved), state: o.Rollout, save: func(s rollout.State) {
		if o.SaveRollout != nil {
			r.files.put(fileOfRollout, func() { o.SaveRollout(s) })
		}
	}}
}
