package discovery

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy/backend"
)

// serviceSource is the Source for Kubernetes Services, whose endpoints the leader has written to the cluster's state.
type serviceSource struct {
	endpoints map[string]fsm.Endpoints
	statuses  map[string]fsm.KubernetesStatus
	vips      func() map[netip.Addr]bool
}

func newServiceSource(d fsm.Desired, statuses map[string]fsm.KubernetesStatus) serviceSource {
	return serviceSource{d.Endpoints, statuses, sync.OnceValue(d.Snapshot.Config.VIPAddresses)}
}

// Result leaves out the addresses that lead to the node itself, since whoever can write an EndpointSlice chooses them.
func (s serviceSource) Result(q resolve.Question) resolve.Result {
	found, known := s.endpoints[q.Name]
	cluster, _, _ := strings.Cut(q.Name, "/")
	result := resolve.Result{Records: make([]resolve.Record, 0, len(found)), Asked: known, Confirmed: s.statuses[cluster].Read}
	var refused []string
	for address, weight := range found {
		at, err := netip.ParseAddrPort(address)
		if a := at.Addr().Unmap().WithZone(""); err != nil || at.Port() == 0 || formats.NotService(a) != "" || s.vips()[a] {
			refused = append(refused, address)
		} else {
			result.Records = append(result.Records, resolve.Record{Address: a, Port: at.Port(), Weight: uint16(min(max(weight, 1), heaviestServer))})
		}
	}
	slices.SortFunc(result.Records, func(a, b resolve.Record) int {
		return cmp.Or(a.Address.Compare(b.Address), cmp.Compare(a.Port, b.Port))
	})
	if result.Failure = s.statuses[cluster].Failure; len(refused) > 0 {
		result.Failure = fmt.Sprintf("%s is not used, since it is a VIP, or a loopback or link-local address: correct the Service's endpoints", slices.Min(refused))
	}
	return result
}

// ServiceOf returns the Service for which a server of a pool stands, or nil.
func ServiceOf(p config.Pool, server string) *config.ServiceServers {
	for i := range p.Services {
		if p.Services[i].ServerName() == server {
			return &p.Services[i]
		}
	}
	return nil
}

// endpointsAt returns a server for each endpoint, and the share of the weight of s that each gets.
func endpointsAt(s backend.Server, records []resolve.Record) (all []backend.Server, shares []float64) {
	all, shares = make([]backend.Server, len(records)), make([]float64, len(records))
	total := 0.0
	for _, r := range records {
		total += float64(r.Weight)
	}
	for i, r := range records {
		all[i], shares[i] = s, float64(s.Weight)*float64(r.Weight)/total
		all[i].Address = netip.AddrPortFrom(r.Address, r.Port)
		all[i].Name = plan.NameAt(s.Name, all[i].Address)
	}
	return all, shares
}

// heaviestServer is the largest weight that the kernel's tables hold.
const heaviestServer = math.MaxUint16

// weigh gives servers the smallest weights that are in proportion to their shares, within 1 %. Small weights keep the
// cycle of a round robin short.
func weigh(servers []backend.Server, shares []float64) {
	least, most := math.Inf(1), 0.0
	for _, share := range shares {
		if share > 0 {
			least, most = min(least, share), max(most, share)
		}
	}
	if most == 0 {
		return
	}
	scale := 1 / least
	inexact := func(share float64) bool { return math.Abs(math.Round(share*scale)-share*scale) > share*scale/100 }
	for slices.ContainsFunc(shares, inexact) { // It ends when the lightest server has a weight of 50.
		scale += 1 / least
	}
	scale = min(scale, heaviestServer/most)
	for i, share := range shares {
		if share > 0 {
			servers[i].Weight = max(1, int(math.Round(share*scale)))
		}
	}
}

// awaitsService reports whether a pool has a Service that was never read, and no other one that could take the traffic.
func awaitsService(p *config.Pool, endpoints map[string]fsm.Endpoints) (awaits bool) {
	for _, s := range p.Services {
		if _, known := endpoints[s.Source()]; !known {
			awaits = true
		} else if s.Weight == nil || *s.Weight > 0 {
			return false
		}
	}
	return awaits
}

// servicePools remembers the servers of the pools that have nothing but Services, so that a change of one endpoint costs
// the work for one pool.
type servicePools struct {
	vips      []config.VIP
	endpoints map[string]fsm.Endpoints
	located   map[*backend.Server][]backend.Server // by the pool's first placeholder, which moves when the pool or its operation changes
}

// locate does the same as Locate.
func (m *servicePools) locate(pools []backend.Config, d fsm.Desired, source Source) []backend.Config {
	c, was := d.Snapshot.Config, *m
	if !(config.Config{VIPs: c.VIPs}).Is(config.Config{VIPs: was.vips}) {
		was.located = nil
	}
	*m = servicePools{c.VIPs, d.Endpoints, make(map[*backend.Server][]backend.Server, len(was.located))}
	changed := func(s config.ServiceServers) bool {
		source := s.Source()
		return !was.endpoints[source].Is(d.Endpoints[source])
	}
	pools = slices.Clone(pools)
	for i := range pools {
		p, services := &pools[i], c.Pools[i].Services
		if len(services) == 0 || len(services) < len(p.Servers) {
			p.Servers = serversOf(p, &c, i, source)
			continue
		}
		servers, known := was.located[&p.Servers[0]]
		if !known || slices.ContainsFunc(services, changed) {
			servers = serversOf(p, &c, i, source)
		}
		m.located[&p.Servers[0]], p.Servers = servers, servers
	}
	return pools
}
