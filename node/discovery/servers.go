package discovery

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/policy/health"
)

// Locate returns a configuration of the proxy in which a server for each known address stands in
// place of a server without one. It was made from c. It does not change the pools of pc.
func Locate(pc proxy.Config, c config.Config, source Source) proxy.Config {
	pc.Pools = slices.Clone(pc.Pools)
	for i := range pc.Pools {
		pc.Pools[i].Servers = serversOf(&pc.Pools[i], &c, i, source)
	}
	return pc
}

// serversOf does the work of Locate for p, which was made from pool i of c.
func serversOf(p *backend.Config, c *config.Config, i int, source Source) (all []backend.Server) {
	pool := &c.Pools[i]
	if !slices.ContainsFunc(p.Servers, func(s backend.Server) bool { return !s.Address.IsValid() }) &&
		!slices.ContainsFunc(pool.Servers, func(s config.Server) bool { return s.CheckHost != "" }) {
		return p.Servers
	}
	configured, source := pool.AllServers(), For(p.Owner, *c, source)
	var shares []float64 // of each server, if the pool has Services
	for j, s := range p.Servers {
		if questions := CheckQuestions(*pool, configured[j]); len(questions) > 0 {
			if s.CheckAddress = FirstAddress(questions, source); !s.CheckAddress.IsValid() {
				continue // Its own address would be checked instead, where another service may answer.
			}
		}
		switch {
		case s.Address.IsValid():
			all = append(all, s)
		case ServiceOf(*pool, s.Name) != nil:
			servers, theirs := endpointsAt(s, recordsFor(*pool, configured[j], source))
			all, shares = append(all, servers...), append(shares, theirs...)
		default:
			all = append(all, at(s, recordsFor(*pool, configured[j], source))...)
		}
		for len(pool.Services) > 0 && len(shares) < len(all) {
			shares = append(shares, float64(all[len(shares)].Weight))
		}
	}
	weigh(all, shares)
	return all
}

// FirstAddress returns the lowest address of a name, which is IPv4 if it has both families. So it does not change when a
// name server rotates its records.
func FirstAddress(questions []resolve.Question, source Source) netip.Addr {
	for _, q := range questions {
		if records := source.Result(q).Records; len(records) > 0 {
			return slices.MinFunc(records, func(a, b resolve.Record) int { return a.Address.Compare(b.Address) }).Address
		}
	}
	return netip.Addr{}
}

// Addresses returns the addresses that a source has for a server without an address.
func Addresses(p config.Pool, s config.Server, source Source) (all []netip.AddrPort) {
	_, port := s.Address.Split()
	for _, one := range at(backend.Server{Address: netip.AddrPortFrom(netip.Addr{}, port)}, recordsFor(p, s, source)) {
		all = append(all, one.Address)
	}
	return all
}

// recordsFor returns what is known about a server without an address: first what has the lowest
// priority.
func recordsFor(p config.Pool, s config.Server, source Source) []resolve.Record {
	var all []resolve.Record
	for _, q := range QuestionsFor(p, s) {
		all = append(all, source.Result(q).Records...)
	}
	if most := p.MostFound(s.Name); most > 0 {
		all = all[:min(len(all), most)]
	}
	return all
}

// at returns a server for each of its addresses. Weights of records count unless an operator has
// set one.
func at(s backend.Server, records []resolve.Record) []backend.Server {
	var all []backend.Server
	seen := map[netip.AddrPort]bool{}
	heaviest, idle := uint16(1), false
	for _, r := range records {
		heaviest, idle = max(heaviest, r.Weight), idle || r.Weight == 0
	}
	if !idle { // else the others get as much as possible: weight 0 is for a very small share (RFC 2782, Weight)
		heaviest = max(heaviest, fsm.MaxWeight)
	}
	for _, r := range records {
		one := s
		one.Address = netip.AddrPortFrom(r.Address, cmp.Or(r.Port, s.Address.Port()))
		if seen[one.Address] {
			continue
		}
		seen[one.Address] = true
		one.Name, one.Host = plan.NameAt(s.Name, one.Address), cmp.Or(r.Host, s.Host)
		if r.Weight > 0 && s.Weight == 1 {
			one.Weight = max(1, int(r.Weight)*fsm.MaxWeight/int(heaviest))
		}
		one.Backup = s.Backup || r.Priority > records[0].Priority
		if s.State == health.InService { // else the operator's word counts
			one.State = adminStates[r.State]
		}
		all = append(all, one)
	}
	return all
}
