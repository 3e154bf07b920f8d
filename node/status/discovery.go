package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/plan"
)

// withNames puts the servers of the configuration in place of those that the proxy has for the
// addresses of host names.
func withNames(out *pharosv1.NodeStatusResponse, c config.Config, operated map[string]fsm.Server, source discovery.Source) *pharosv1.NodeStatusResponse {
	of := make(map[string]*pharosv1.PoolStatus, len(out.Pools))
	for _, p := range out.Pools {
		of[p.Name] = p
	}
	for _, p := range c.Pools {
		if status := of[p.Name]; status != nil && len(discovery.QuestionsOf(config.Config{Pools: []config.Pool{p}})) > 0 {
			status.Servers = byName(p, status.Servers, operated, discovery.For(p.Owner, c, source))
		}
	}
	return out
}

// byName returns the status of each server of a pool, from that of each address.
func byName(p config.Pool, addresses []*pharosv1.ServerStatus, operated map[string]fsm.Server, source discovery.Source) []*pharosv1.ServerStatus {
	at := make(map[string][]*pharosv1.ServerStatus, len(p.Servers))
	for _, a := range addresses {
		name := plan.ConfiguredName(a.Name)
		at[name] = append(at[name], a)
	}
	var all []*pharosv1.ServerStatus
	for _, s := range p.AllServers() {
		questions := discovery.QuestionsFor(p, s)
		if check := discovery.CheckQuestions(p, s); len(check) > 0 && !discovery.FirstAddress(check, source).IsValid() && len(at[s.Name]) == 0 {
			questions = check // The server is out for want of this name.
		}
		if len(questions) == 0 {
			all = append(all, at[s.Name]...)
			continue
		}
		one := together(at[s.Name])
		one.Name, one.Address, one.Backup, one.Zone = s.Name, string(s.Address), s.Backup, s.Zone
		if questions[0].Type == resolve.Service { // Its addresses have weights of another scale.
			var sum int32
			for _, a := range at[s.Name] {
				sum += a.Weight
			}
			one.Weight = int32(*cmp.Or(operated[fsm.ServerName(p.Name, s.Name)].Weight, s.Weight))
			one.EffectiveWeight *= float64(one.Weight) / float64(max(sum, 1))
		}
		for _, q := range questions {
			result := source.Result(q)
			if len(result.Records) > 0 && !result.Confirmed.IsZero() {
				one.Age = durationpb.New(time.Since(result.Confirmed))
			}
			one.LookupError = result.Failure
		}
		if len(one.Addresses) == 0 {
			one.State, one.LastReason = "UNHEALTHY", "no address is known for "+questions[0].Name
		}
		all = append(all, one)
	}
	return all
}

// together returns the status of a server with several addresses. It is healthy if one of them
// is. What its checks found is that of the address with the most failures.
func together(addresses []*pharosv1.ServerStatus) *pharosv1.ServerStatus {
	one := &pharosv1.ServerStatus{}
	for i, a := range addresses {
		if i == 0 || a.Healthy && !one.Healthy {
			one.State = a.State
		}
		if i == 0 || a.Failures > one.Failures {
			one.Failures, one.LastCheck, one.LastReason, one.EjectedUntil = a.Failures, a.LastCheck, a.LastReason, a.EjectedUntil
		}
		one.Id, one.Created, one.Weight = a.Id, a.Created, a.Weight
		one.Healthy, one.Active = one.Healthy || a.Healthy, one.Active || a.Active
		one.ZoneUse = cmp.Or(one.ZoneUse, a.ZoneUse)
		one.EffectiveWeight += a.EffectiveWeight
		one.InFlight += a.InFlight
		one.Connections += a.Connections
		one.Addresses = append(one.Addresses, &pharosv1.ServerAddress{
			Address: a.Address, State: a.State, Failures: a.Failures, LastReason: a.LastReason, InFlight: a.InFlight, Connections: a.Connections,
		})
	}
	return one
}

// heldWarnings returns a warning if servers are used at addresses that their lookups no longer confirm, since they go
// away when the hold expires.
func heldWarnings(c config.Config, source discovery.Source) []string {
	var failures []string
	for _, q := range discovery.QuestionsOf(c) {
		if result := source.Result(q); result.Failure != "" && len(result.Records) > 0 {
			failures = append(failures, q.Name+": "+result.Failure)
		}
	}
	if len(failures) == 0 {
		return nil
	}
	return []string{fmt.Sprintf(`lookups of servers fail, so their last addresses are used for now; "pharos server list" shows all: %s`, slices.Min(failures))}
}
