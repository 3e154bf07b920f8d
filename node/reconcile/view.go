package reconcile

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/pulse"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/rollout"
	"github.com/pharos-lb/pharos/node/uplink"
)

// View is the reconciler's state for other goroutines to read. A View is never changed: a new
// one replaces it.
type View struct {
	Version        uint64           // This is the version of the running configuration. It is 0 if none runs.
	Revision       uint64           // This is the revision of the running state. It is 0 if none runs.
	Applied        bool             // a configuration runs
	FailedRevision uint64           // the revision that could not be applied; 0: none
	Failure        error            // This says why FailedRevision could not be applied.
	OwnerFailures  map[string]error // This says why Config lacks the newest parts of these owners.
	Unbound        []UnboundPort
	Network        rollout.Outcome
	Config         config.Config            // It has the previous settings of neighbors and VIPs that the node keeps.
	Desired        fsm.Desired              // the state of the cluster that the configuration is from
	Trials         []string                 // the IDs of the trials that run here
	Gates          map[string]announce.Gate // by VIP: open if one of its addresses is
	AddressGates   map[netip.Addr]announce.Gate
	Shortfalls     member.Shortfalls
	Handed         *bgp.State      // the state that the speaker has; nil: it has none, or refused it
	Peering        *uplink.Peering // The speaker has its routes in addition to Handed. nil: the node announces no address of its own.
	Bandwidths     *announce.Bandwidths
	Shifts         uint8 // see announce.Weigher
	Draining       bool
	Drained        bool
	SiteDrain      fsm.SitePhase
	Warnings       []string

	networkChanged revisions
	replaced       chan struct{} // closed when a newer View is there
}

// Replaced returns a channel that is closed when there is a newer View.
func (v *View) Replaced() <-chan struct{} { return v.replaced }

// View returns the current View.
func (r *Reconciler) View() *View { return r.view.Load() }

// WaitApplied returns when the revision, or a later one, runs or has failed.
func (r *Reconciler) WaitApplied(ctx context.Context, revision uint64) (uint64, error, error) {
	for {
		v := r.View()
		if v.Revision >= revision {
			return v.Revision, nil, nil
		}
		if v.FailedRevision >= revision {
			return v.Revision, v.Failure, nil
		}
		select {
		case <-v.replaced:
		case <-ctx.Done():
			return v.Revision, nil, fmt.Errorf("wait for revision %d while %d is running: %w", revision, v.Revision, ctx.Err())
		}
	}
}

// WaitRunning returns when a configuration runs, or an error if ctx ends before.
func (r *Reconciler) WaitRunning(ctx context.Context) error {
	for {
		v := r.View()
		if v.Applied {
			return nil
		}
		select {
		case <-v.replaced:
		case <-ctx.Done():
			return fmt.Errorf("wait for a configuration: %w", ctx.Err())
		}
	}
}

func (r *Reconciler) publish() {
	v := &View{
		Draining: r.draining, Drained: r.drained, SiteDrain: r.site.Phase, Failure: r.failure, OwnerFailures: r.parts.failures, Unbound: r.parts.ports.unbound, Warnings: r.parts.warnings(),
		Gates: r.gates.VIPs(), AddressGates: r.gates.Addresses(), Shortfalls: r.gates.Shortfalls(), Handed: r.bgp.last, Peering: r.bgp.peering, replaced: make(chan struct{}),
		Bandwidths: r.bgp.weigher.Bandwidths, Shifts: r.bgp.weigher.Shifts, Network: r.network.outcome, networkChanged: r.network.changed,
	}
	v.Warnings = append(v.Warnings, r.nodes.warnings...)
	if r.running != nil {
		v.Version, v.Revision, v.Applied = r.running.Snapshot.Version, r.running.Revision, true
		v.Config, v.Desired = r.running.Snapshot.Config, r.trial.agreed(r.parts.whole(*r.running))
		if r.network.of == r.running {
			v.Config = r.network.live.Snapshot.Config
		}
		for _, t := range r.running.Trials() {
			v.Trials = append(v.Trials, t.ID)
		}
	}
	if failure := v.Network.Failure; failure != nil {
		v.Warnings = append(v.Warnings, failure.Error())
	}
	if warning := r.bgp.uplinks.Warning(time.Now()); warning != "" && v.Applied {
		v.Warnings = append(v.Warnings, warning)
	}
	if r.failed != nil {
		v.FailedRevision = r.failed.Revision
	}
	if unsaved := r.files.failure.Load(); unsaved != nil {
		v.Warnings = append(v.Warnings, fmt.Sprintf("configuration %d could not be saved to disk, so a restart would load an older one: %s", v.Version, *unsaved))
	}
	if r.bgp.err != nil {
		v.Warnings = append(v.Warnings, "the BGP announcements could not be changed: "+r.bgp.err.Error())
	}
	if r.loopback.ports != nil {
		if err := r.loopback.ports.Trouble(); err != nil {
			v.Warnings = append(v.Warnings, fmt.Sprintf("the open ports of the VIPs may differ from their listeners: %v: check that the kernel has nf_tables and nft_reject_inet", err))
		}
	}
	old := r.view.Swap(v)
	close(old.replaced)
}

// ViewOverdue is for work that follows each View, and that must also run about once a second while the reconciler is busy.
// Usually the next View comes first, so that the work does not run twice.
func ViewOverdue() <-chan time.Time { return time.After(pulse.Within(stepInterval + pulse.Interval)) }

// Announced returns the names of the VIPs whose gates are open.
func (v *View) Announced() []string {
	var names []string
	for _, vip := range v.Config.VIPs {
		if v.Gates[vip.Name].Open {
			names = append(names, vip.Name)
		}
	}
	return names
}

// Gate returns the gate of one address of a VIP.
func (v *View) Gate(vip string, a netip.Addr) announce.Gate {
	if g, ok := v.AddressGates[a]; ok {
		return g
	}
	return v.Gates[vip]
}

// Awaits reports whether an address of a VIP is closed only for reasons that will soon end by
// themselves.
func (v *View) Awaits(vip string) bool {
	return slices.ContainsFunc(plan.VIPOf(v.Config, vip).Addresses, func(a netip.Addr) bool {
		g := v.Gate(vip, a)
		return !g.Open && !slices.ContainsFunc(g.Reasons, func(r announce.Reason) bool { return !slices.Contains(announce.Pending, r.Code) })
	})
}
