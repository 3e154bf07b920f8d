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
	for i, p := range pc.Pools {
		if !slices.ContainsFunc(p.Servers, func(s backend.Server) bool { return !s.Address.IsValid() }) &&
			!slices.ContainsFunc(c.Pools[i].Servers, func(s config.Server) bool { return s.CheckHost != "" }) {
			continue
		}
		pc.Pools[i].Servers = nil
		configured, source := c.Pools[i].AllServers(), For(p.Owner, c, source)
		for j, s := range p.Servers {
			if questions := CheckQuestions(c.Pools[i], configured[j]); len(questions) > 0 {
				if s.CheckAddress = FirstAddress(questions, source); !s.CheckAddress.IsValid() {
					continue // Its own address would be checked instead, where another service may answer.
				}
			}
			if s.Address.IsValid() {
				pc.Pools[i].Servers = append(pc.Pools[i].Servers, s)
			} else {
				pc.Pools[i].Servers = append(pc.Pools[i].Servers, at(s, recordsFor(c.Pools[i], configured[j], source))...)
			}
		}
	}
	return pc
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
