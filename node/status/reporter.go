// Package status describes a running node: to the API, to Prometheus, and in its heartbeats to the other members.
package status

import (
	"context"
	"iter"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/lease/agent"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/credentials"
	"github.com/pharos-lb/pharos/node/denylist"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/privileges"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/node/status/metrics"
	"github.com/pharos-lb/pharos/node/status/otlp"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/waf"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
)

// Reporter describes a running node to the API, to Prometheus and to the other members. It only reads from the subsystems.
// Some of them are replaced when the control plane restarts, and the node then makes a new Reporter.
type Reporter struct {
	Version    string // of the software
	Self       nodefile.Config
	Store      *store.Store
	Identity   *security.Identity
	Members    *member.Membership
	Reconciler *reconcile.Reconciler
	Proxy      *proxy.Proxy
	Speaker    *bgp.Speaker
	Holder     *holder.Holder
	Forwarding *forward.Forwarding
	Steering   *steer.Steering
	Names      discovery.Source
	Started    time.Time
	AccessLog  *accesslog.Log
	Denylist   *denylist.Enforcer
	Traces     *otlp.Exporter
	Leases     *agent.Agent
	Counter    *TrialCounter

	// ControlWarnings returns the warnings that only the node itself has.
	ControlWarnings func(hasLeader bool) []string
}

// Status returns this node's status for the API.
func (r *Reporter) Status(context.Context) *pharosv1.NodeStatusResponse {
	v := r.Reconciler.View()
	older := r.Reconciler.RetiredWork()
	out := r.statusWith(v, r.reported(older))
	out.OldProcessConnections = int64(older.Connections)
	if v.SiteDrain == fsm.SiteFinishing {
		out.SiteLingering = int64(r.Proxy.Undismissed() + older.InFlight)
	}
	out.Certificates = r.certificatesOf(v)
	withKernelCandidates(out, v.Config)
	return withNames(out, v.Config, v.Desired.Servers, discovery.SourcesOf(r.Names, v.Desired, new(r.Store.State())))
}

// Certificates implements host.Node.
func (r *Reporter) Certificates() []*pharosv1.CertificateStatus {
	return r.certificatesOf(r.Reconciler.View())
}

func (r *Reporter) certificatesOf(v *reconcile.View) []*pharosv1.CertificateStatus {
	return describeCertificates(v.Config, v.Desired.ACME, r.Proxy.Certificates(), r.Unserved)
}

// BriefStatus returns the part of Status that shows problems. It builds no status of a server, since dashboards ask for
// it every second.
func (r *Reporter) BriefStatus(context.Context) *pharosv1.NodeStatusResponse {
	out := r.statusWith(r.Reconciler.View(), r.summary())
	out.Pools, out.Listeners, out.Sessions = nil, nil, nil
	return out
}

// statusWith returns what Status and BriefStatus have in common, which includes all warnings.
func (r *Reporter) statusWith(v *reconcile.View, traffic proxy.Status) *pharosv1.NodeStatusResponse {
	out := withARP(describe(v, traffic, r.Speaker.Status()), r.Holder.Status())
	out.Leaving = r.Reconciler.DrainUnderWay()
	out.Resources = describeResources()
	withDataplanes(out, v.Config, r.Forwarding.Status())
	out.Name, out.SoftwareVersion, out.Started = r.Self.Name, r.Version, timestamppb.New(r.Started)
	out.CertificateEnds, out.AuthorityEnds = timestamppb.New(r.Identity.NotAfter()), timestamppb.New(r.Identity.AuthorityEnds())
	leader, _ := r.Store.Leader()
	out.HasLeader = leader != ""
	if outdated := r.Store.Outdated(); outdated != nil {
		out.ApplyError = outdated.Error()
	}
	out.Warnings = append(out.Warnings, r.ControlWarnings(out.HasLeader)...)
	out.Warnings = append(out.Warnings, privileges.Warnings(r.Self, r.Running())...)
	if warning := credentials.CAWarning(r.Identity.AuthorityEnds(), time.Now()); warning != "" {
		out.Warnings = append(out.Warnings, warning)
	}
	out.Warnings = append(out.Warnings, bfdWarnings(r.Speaker.Status(), time.Now(), offLink(v.Config, net.InterfaceAddrs))...)
	out.Warnings = append(out.Warnings, r.clockWarnings()...)
	out.Warnings = append(out.Warnings, heldWarnings(v.Config, r.Names)...)
	out.Warnings = append(out.Warnings, r.Denylist.Warnings()...)
	out.Warnings = append(out.Warnings, budget.Warnings()...)
	out.Warnings = append(out.Warnings, tracingWarnings(r.Traces.Status())...)
	steered := r.Steering.Status()
	out.Steering = describeSteering(steered)
	out.Warnings = append(out.Warnings, steeringWarnings(steered, v.Config)...)
	out.Warnings = append(out.Warnings, quicWarnings(r.Proxy.QUICSteering())...)
	for i, w := range out.Warnings { // they may have the names of files, which are not always text
		out.Warnings[i] = strings.ToValidUTF8(w, "\uFFFD")
	}
	return out
}

// Running implements host.Node.
func (r *Reporter) Running() config.Config { return r.Reconciler.View().Config }

// OwnerErrors implements host.Node.
func (r *Reporter) OwnerErrors() map[string]string {
	v := r.Reconciler.View()
	all := reconcile.PortWarnings(v.Unbound)
	for owner, err := range v.OwnerFailures {
		all[owner] = err.Error()
	}
	if err := v.Network.Failure; err != nil {
		all[config.Platform] = err.Error()
	}
	return all
}

// ListenerErrors implements host.Node.
func (r *Reporter) ListenerErrors() map[string]string {
	all := map[string]string{}
	for _, p := range r.Reconciler.View().Unbound {
		all[p.Listener] = p.Error()
	}
	return all
}

// Changes implements host.Node.
func (r *Reporter) Changes() <-chan struct{} { return r.Reconciler.View().Replaced() }

// Routing implements host.Node.
func (r *Reporter) Routing(_ context.Context, brief bool) ([]*pharosv1.SessionStatus, iter.Seq[*pharosv1.Announcement]) {
	v := r.Reconciler.View()
	sessions, routed := describeRouting(v, r.Self, r.Speaker.Status(), brief)
	return sessions, func(yield func(*pharosv1.Announcement) bool) {
		for one := range routed {
			if !yield(one) {
				return
			}
		}
		slices.Values(answered(v.Gate, r.Holder.Status()))(yield)
	}
}

// Metrics returns the state of the node for its metrics.
func (r *Reporter) Metrics() metrics.Snapshot {
	v := r.Reconciler.View()
	leader, _ := r.Store.Leader()
	sessions, held := r.Speaker.Status(), r.Holder.Status()
	s := metrics.Snapshot{
		Version: r.Version, Applied: v.Version, Failing: v.Failure != nil || len(v.OwnerFailures) > 0 || v.Network.Failure != nil,
		Draining: v.Draining, HasLeader: leader != "", Outdated: r.Store.Outdated() != nil,
		VIPs: make(map[string]bool, len(v.Config.VIPs)), Ranks: map[string]int{}, Sessions: sessions, Sender: r.Speaker.Sender(), Proxy: r.reported(r.Reconciler.RetiredWork()),
		Held: held, Leases: r.Leases.Lateness(), Steering: r.Steering.Status(), Denied: r.Denylist.Dropped(), Forwarding: r.Forwarding.Status(),
		Caches: cachesOf(v.Config, cache.Shared().Usage()), Firewalls: firewallsOf(v.Config, waf.Shared().Usage()),
		Tracing: r.Traces.Status(), Kubernetes: view.Kubernetes(r.Store.State(), leader != "", config.Platform),
		Traffic: r.Proxy.Traffic(), AccessLog: r.AccessLog.Status(), Raft: r.Store.Progress(), Members: r.Members.Members(), QUIC: r.Proxy.QUICSteering(),
	}
	for _, vip := range v.Config.VIPs {
		s.VIPs[vip.Name] = announces(vip, sessions, held)
		if g := v.Gates[vip.Name]; g.Open && vip.Mode == config.ModeBGP {
			s.Ranks[vip.Name] = int(g.Rank)
		}
	}
	return s
}
