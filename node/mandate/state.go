package mandate

import (
	"net/netip"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// activeState is what a state of the cluster says about the pools with balance active_passive.
type activeState struct {
	revision uint64
	digest   string // see fsm.Desired.ActiveDigest
	pools    map[string]activePool
}

type activePool struct {
	server  string                    // the active server, by its name in the proxies; empty: none yet
	servers map[string]netip.AddrPort // by their names in the configuration; the address is zero for a host name
	onTrial bool                      // The pool has this balance only on trial.
	canary  string                    // Only this node has the pool with this balance. Empty: all have.
}

// activeStateOf reads a state. A trial on one node changes nothing about a pool that the other nodes use too.
func activeStateOf(d fsm.Desired) activeState {
	s := activeState{revision: d.Revision, digest: d.ActiveDigest(), pools: activePools(d)}
	for _, t := range d.Trials() {
		part, err := t.Part(d.Snapshot.Config)
		if err != nil {
			continue // The reconciler reports it.
		}
		for name, p := range activePools(fsm.Desired{Snapshot: config.Snapshot{Config: part}, Active: d.Active}) {
			_, kept := s.pools[name]
			if p.onTrial, p.canary = !kept, t.Canary; p.onTrial || p.canary == "" {
				s.pools[name] = p
			}
		}
	}
	return s
}

func activePools(d fsm.Desired) map[string]activePool {
	pools := map[string]activePool{}
	for i := range d.Snapshot.Config.Pools {
		p := &d.Snapshot.Config.Pools[i]
		if p.Balance != config.BalanceActivePassive {
			continue
		}
		servers := map[string]netip.AddrPort{}
		for _, s := range p.AllServers() {
			servers[s.Name] = s.Address.AddrPort()
			if path := s.Address.Socket(); path != "" {
				servers[s.Name] = endpoint.OfSocket(path)
			}
		}
		pools[p.Name] = activePool{server: d.Active[p.Name], servers: servers}
	}
	return pools
}

// mandate returns the active server for the node self. It has the address, so that an edit of the address counts as a failover.
func (p activePool) mandate(self string) pool.Mandate {
	if p.canary == self {
		return pool.Mandate{Right: pool.Alone}
	}
	m := pool.Mandate{Server: p.server, Address: p.servers[p.server]}
	if _, at, found := strings.Cut(p.server, "@"); found { // see plan.NameAt
		m.Address, _ = netip.ParseAddrPort(at)
	}
	return m
}

// Agreed returns the active servers of a state for the node self. With them, a process that takes over can use
// these servers at once: see Enforcer.Inherit.
func Agreed(d fsm.Desired, self string) map[string]pool.Mandate {
	agreed := map[string]pool.Mandate{}
	for name, p := range activePools(d) {
		agreed[name] = p.mandate(self)
	}
	return agreed
}
