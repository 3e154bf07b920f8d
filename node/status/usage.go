package status

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/status/metrics"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/waf"
)

// Caches implements host.Node.
func (r *Reporter) Caches() []*pharosv1.CacheStatus {
	var out []*pharosv1.CacheStatus
	for _, c := range cachesOf(r.Reconciler.View().Config, cache.Shared().Usage()) {
		out = append(out, &pharosv1.CacheStatus{
			Listener: c.Listener, Route: c.Route, Entries: int64(c.Entries), Bytes: c.Bytes, Hits: c.Hits, Misses: c.Misses,
		})
	}
	return out
}

// cachesOf lists the routes with a cache. What is left of routes that are not configured any more
// makes room by itself.
func cachesOf(c config.Config, usage map[cache.Route]cache.Usage) []metrics.Cache {
	var out []metrics.Cache
	for _, l := range c.Listeners {
		for _, r := range l.Routes {
			if r.Cache != nil {
				out = append(out, metrics.Cache{Listener: l.Name, Route: r.Name, Usage: usage[cache.Route{Listener: l.Name, Name: r.Name}]})
			}
		}
	}
	return out
}

// mostClients is how many clients a node reports. The caller adds them up with those of the others.
const mostClients = 200

// Clients implements host.Node.
func (r *Reporter) Clients(owner string) []*pharosv1.ClientLoad {
	var out []*pharosv1.ClientLoad
	for _, c := range r.Proxy.TopClients(owner, mostClients) {
		name := c.Client.String()
		if c.Client.IsSingleIP() {
			name = c.Client.Addr().String()
		}
		out = append(out, &pharosv1.ClientLoad{Client: name, Requests: c.Requests, Connections: c.Connections, Bytes: c.Bytes, Refusals: c.Refusals})
	}
	return out
}

// maxFindings bounds an answer of one node.
const maxFindings = 500

// WAFReport implements host.Node.
func (*Reporter) WAFReport(r *pharosv1.WAFReportRequest) (out []*pharosv1.WAFFinding) {
	foreign := func(owner string) bool { return r.GetOwner() != config.Platform && r.GetOwner() != owner }
	if r.GetId() != "" {
		e, known := waf.Shared().Event(r.GetId())
		if !known || foreign(e.Owner) {
			return nil
		}
		for _, h := range e.Hits {
			f := finding(waf.Finding{Listener: e.Listener, Route: e.Route, Path: e.Path, Hit: h, ID: e.ID, At: e.At, Count: 1})
			f.Client = e.Client
			if e.Blocked {
				f.Blocked = 1
			}
			out = append(out, f)
		}
		return out
	}
	all := slices.DeleteFunc(waf.Shared().Findings(), func(f waf.Finding) bool { return foreign(f.Owner) })
	slices.SortStableFunc(all, func(a, b waf.Finding) int { return cmp.Compare(b.Count, a.Count) })
	for _, f := range all[:min(len(all), maxFindings)] {
		out = append(out, finding(f))
	}
	return out
}

func finding(f waf.Finding) *pharosv1.WAFFinding {
	return &pharosv1.WAFFinding{
		Listener: f.Listener, Route: f.Route, Path: f.Path, Rule: uint32(f.Rule), Message: f.Message, Requests: f.Count, Blocked: f.Blocked,
		Where: f.Where, Value: f.Value, Id: f.ID, Time: timestamppb.New(f.At), Exclusion: f.Exclusion,
	}
}

// firewallsOf lists what the firewall has done for each route of the configuration that has had a request. Requests
// without a route have none.
func firewallsOf(c config.Config, usage map[waf.Route]waf.Usage) (out []metrics.Firewall) {
	for _, l := range c.Listeners {
		names := []string{""}
		for _, r := range l.Routes {
			names = append(names, r.Name)
		}
		for _, name := range names {
			if u, known := usage[waf.Route{Listener: l.Name, Name: name}]; known {
				out = append(out, metrics.Firewall{Listener: l.Name, Route: name, Usage: u})
			}
		}
	}
	return out
}
