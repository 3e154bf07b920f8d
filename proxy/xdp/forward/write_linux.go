package forward

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/cilium/ebpf"
)

// writer writes plans to the program's maps. It writes only changes.
type writer struct {
	program *program
	ledger  ledger
	servers map[serverKey]forwardServer // the entries in the kernel
	open    map[uint32]forwardService   // services that accept new flows, by their indexes
	rings   map[uint32]string           // the contents of each ring, in text form
	// leaving has the servers that are no longer in the table but still have flows.
	leaving map[serverKey]bool
	// swept means that no flow refers to a free index of a server.
	swept bool
}

func newWriter(p *program) (*writer, error) {
	l, servers, err := p.recall()
	if err != nil {
		return nil, err
	}
	open, err := p.open()
	if err != nil {
		return nil, err
	}
	return &writer{program: p, ledger: l, servers: servers, open: open, rings: map[uint32]string{}, leaving: map[serverKey]bool{}}, nil
}

// write makes the program use a plan. It first writes the entries to which flows refer,
// and last those that allow new flows.
func (w *writer) write(p plan) error {
	endpoints := map[forwardEndpoint]uint32{}
	wanted := map[serverKey]bool{}
	moving := map[serviceKey]bool{}
	for _, address := range p.proxiedUDP {
		moving[serviceKey{unmap(address), UDP}] = true
	}
	wide := uint32(0)
	for _, s := range p.services {
		moving[s.key()] = s.on() && s.movesFromRemoved()
		if !s.on() {
			continue
		}
		_, known := w.ledger.services.at[s.key()]
		at, ok := w.ledger.services.place(s.key())
		if !ok {
			return fmt.Errorf("service %s at %s: removed services still have flows, and use all %d slots", s.Name, s.Address, MaxServices)
		}
		if !known {
			if err := w.clearRefused(at); err != nil {
				return err
			}
		}
		if err := w.writeServers(s, at, wanted); err != nil {
			return err
		}
		if err := w.writeService(s, at, p.partial); err != nil {
			return err
		}
		endpoints[s.key().endpoint()] = at
		if s.AllPorts {
			wide = 1
		}
	}
	if err := w.program.objects.Wide.Put(uint32(0), wide); err != nil {
		return fmt.Errorf("write whether a service has all ports: %w", err)
	}
	if err := follow(w.program.objects.Endpoints, endpoints); err != nil {
		return err
	}
	if err := w.shut(endpoints); err != nil {
		return err
	}
	return w.release(wanted, moving)
}

func (w *writer) writeServers(s plannedService, service uint32, wanted map[serverKey]bool) error {
	mode := modeOf(s)
	for _, server := range s.servers {
		if server.reason == ReasonFamily {
			continue
		}
		key := serverKey{s.key(), s.Mode, server.Address}
		wanted[key] = true
		_, known := w.servers[key]
		at, ok := w.ledger.servers.place(key)
		if !ok {
			return fmt.Errorf("server %s of %s: removed servers still have flows, and use all %d slots", server.Name, s.Name, MaxServers)
		}
		if !known {
			if err := w.clear(at); err != nil {
				return err
			}
		}
		entry := forwardServer{
			Vip: addressOf(s.Address.Addr()), Address: addressOf(server.Address.Addr()), Source: addressOf(server.way.source),
			VipPort: network(s.key().address.Port()), Port: network(server.Address.Port()),
			Protocol: numberOf(s.Protocol), Mode: mode, Used: 1, Service: service, Idle: max(w.program.ticks(s.Idle), 1),
			Ifindex: uint32(server.way.ifindex), Mtu: uint32(server.way.mtu), Limit: uint32(server.MaxFlows),
			HopHigh: server.way.hop.high, HopLow: server.way.hop.low, Weight: uint16(min(server.Weight, math.MaxUint16)),
		}
		if server.way.local {
			entry.Mode = uint8(forwardModeMODE_LOCAL)
		}
		if server.State == Down {
			entry.Fate = uint8(fateOf(s.OnDown))
		}
		if err := w.put(key, at, entry); err != nil {
			return err
		}
	}
	return nil
}

func (w *writer) put(key serverKey, at uint32, entry forwardServer) error {
	if w.servers[key] == entry {
		return nil
	}
	if err := w.program.setServer(at, entry); err != nil {
		return fmt.Errorf("write server %s: %w", key.address, err)
	}
	w.servers[key] = entry
	return nil
}

// modeOf returns the program's number for the mode of a service.
func modeOf(s plannedService) uint8 {
	if s.shared() {
		return uint8(forwardModeMODE_SHARED)
	}
	return uint8(s.Mode)
}

func fateOf(o OnDown) forwardFate {
	switch o {
	case ResetFlows:
		return forwardFateFATE_RESET
	case MoveFlows:
		return forwardFateFATE_MOVE
	}
	return forwardFateFATE_STAY
}

// writeService writes a service and its two rings, one for new flows and one for flows that have neither a cell
// nor a replica. Those have just started, so they share the first ring, unless that is empty or plan.partial is set.
func (w *writer) writeService(s plannedService, at uint32, partial bool) error {
	var fresh, established []share
	for _, server := range s.servers {
		id := uint16(w.ledger.servers.at[serverKey{s.key(), s.Mode, server.Address}])
		fresh = append(fresh, share{server.Name, server.fresh(), id})
		established = append(established, share{server.Name, server.established(s.OnDown), id})
	}
	entry := forwardService{Endpoint: s.key().endpoint(), Fresh: 2 * at, Established: 2 * at, Opening: uint32(s.MaxOpening), Mode: modeOf(s)}
	if s.MaxOpening == 0 {
		entry.Opening = max(w.program.cells/8, 1)
	}
	inTurn := s.LeastFlows || s.Mode == ModeNAT && !s.BySource // other nodes need not choose the same server for a flow
	switch {
	case s.LeastFlows:
		entry.Order, entry.Turn = uint8(forwardOrderORDER_LEAST), uint16(rand.N(ringSize))
	case s.BySource:
		entry.Order = uint8(forwardOrderORDER_SOURCE)
	case inTurn:
		entry.Order = uint8(forwardOrderORDER_TURN)
		entry.Turn = uint16(rand.N(ringSize)) // otherwise, each change would give the first servers additional flows
	}
	if err := w.writeRing(entry.Fresh, fresh, inTurn); err != nil {
		return err
	}
	if s.LeastFlows {
		entry.Established++
		if err := w.writeList(entry.Established, fresh); err != nil {
			return err
		}
	} else if s.replicated() && (partial || s.reason == ReasonNoServer) && !slices.Equal(fresh, established) {
		entry.Established++
		if err := w.writeRing(entry.Established, established, inTurn); err != nil {
			return err
		}
	}
	if err := w.program.objects.Entrances.Put(at, uint32(s.Entrance)); err != nil {
		return fmt.Errorf("write the interface of the clients of %s: %w", s.Name, err)
	}
	if err := w.program.objects.Services.Put(at, &entry); err != nil {
		return fmt.Errorf("write service %s: %w", s.Name, err)
	}
	w.open[at] = entry
	if entry.Established != entry.Fresh {
		return nil
	}
	return w.writeList(entry.Fresh+1, fresh) // only now, since the program may have used that ring
}

// shut stops new flows for the services that are no longer at one of these endpoints.
func (w *writer) shut(endpoints map[forwardEndpoint]uint32) error {
	for at, entry := range w.open {
		if to, ok := endpoints[entry.Endpoint]; ok && to == at {
			continue
		}
		entry.Endpoint = forwardEndpoint{}
		if err := w.program.objects.Services.Put(at, &entry); err != nil {
			return fmt.Errorf("stop new flows to a removed service: %w", err)
		}
		delete(w.open, at)
	}
	return nil
}

// writeRing changes a ring while the program may be reading it. Each flow uses the old
// or the new ring.
func (w *writer) writeRing(at uint32, shares []share, inTurn bool) error {
	var from strings.Builder
	_, _ = fmt.Fprintln(&from, inTurn)
	for _, s := range shares {
		_, _ = fmt.Fprintf(&from, "%q %d %d\n", s.name, s.weight, s.id)
	}
	if w.rings[at] == from.String() {
		return nil
	}
	ring := forwardRing{Server: fillRing(shares, inTurn)}
	if err := w.program.objects.Rings.Put(at, &ring); err != nil {
		return fmt.Errorf("write a ring: %w", err)
	}
	w.rings[at] = from.String()
	return nil
}

// writeList has a ring begin with the servers that take new flows, each of them once.
func (w *writer) writeList(at uint32, shares []share) error {
	var ids []uint16
	for _, s := range shares {
		if s.weight > 0 {
			ids = append(ids, s.id)
		}
	}
	from := fmt.Sprint(ids)
	if w.rings[at] == from {
		return nil
	}
	ring := forwardRing{Server: fillRing(nil, false)}
	copy(ring.Server[:], ids)
	if err := w.program.objects.Rings.Put(at, &ring); err != nil {
		return fmt.Errorf("write a list of servers: %w", err)
	}
	w.rings[at] = from
	return nil
}

// clear prepares a free index for a new server. Ended flows of the previous server must go first: the program finds
// their keys by the server's entry, and would later remove the wrong ones.
func (w *writer) clear(server uint32) error {
	if !w.swept {
		if err := w.program.sweep(0, w.program.cells); err != nil {
			return fmt.Errorf("remove the ended flows of removed servers: %w", err)
		}
		w.swept = true
	}
	if err := w.program.objects.Usages.Put(server, &forwardUsage{}); err != nil {
		return fmt.Errorf("clear the flow counts of a server: %w", err)
	}
	for at := range w.program.traffic(server) {
		if err := w.program.objects.Servers.Put(at, &forwardTraffic{}); err != nil {
			return fmt.Errorf("clear the counters: %w", err)
		}
	}
	return nil
}

// clearRefused resets a service's counts of refused flows on all CPUs.
func (w *writer) clearRefused(at uint32) error {
	cpus, err := ebpf.PossibleCPU()
	if err != nil {
		return err
	}
	if err := w.program.objects.Refusals.Put(at, make([]forwardRefused, cpus)); err != nil {
		return fmt.Errorf("clear the counters: %w", err)
	}
	return nil
}

// release frees the indexes of servers that are no longer in the table after their last
// flow has ended. Until then, the servers keep their entries. The program may just be
// assigning a new flow by the previous ring, so an index is kept at least until the next
// call. moving has the services whose flows leave such servers.
func (w *writer) release(wanted map[serverKey]bool, moving map[serviceKey]bool) error {
	services := map[serviceKey]bool{}
	for key, entry := range w.servers {
		if wanted[key] {
			delete(w.leaving, key)
			services[key.service] = true
			continue
		}
		at := w.ledger.servers.at[key]
		if active, err := w.program.active(at); err != nil {
			return err
		} else if active > 0 || !w.leaving[key] {
			w.leaving[key], services[key.service] = true, true
			entry.HopHigh, entry.HopLow = 0, 0 // the MAC address is no longer updated
			if moving[key.service] {
				entry.Fate = uint8(forwardFateFATE_MOVE)
			}
			if err := w.put(key, at, entry); err != nil {
				return err
			}
			continue
		}
		entry.Used, w.swept = 0, false
		if err := w.program.setServer(at, entry); err != nil {
			return fmt.Errorf("release server %s: %w", key.address, err)
		}
		delete(w.servers, key)
		delete(w.leaving, key)
		w.ledger.servers.release(key)
	}
	for key, at := range w.ledger.services.at {
		if _, open := w.open[at]; !open && !services[key] {
			delete(w.rings, 2*at)
			delete(w.rings, 2*at+1)
			w.ledger.services.release(key)
		}
	}
	return nil
}
