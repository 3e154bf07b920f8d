package forward

import (
	"net/netip"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Flow is a connection or UDP flow that the kernel forwards.
type Flow struct {
	Client           netip.AddrPort
	Protocol         Protocol
	Service          string // It is empty if the table no longer has the service.
	Server           string // the name, or the address of a server that the table no longer has
	Removed          bool   // The table no longer has the server.
	Opening, Closing bool
}

// Flows calls visit for the flows that have not ended. It reads shared memory, which costs the packets nothing.
func (f *Forwarding) Flows(visit func(Flow)) error {
	f.mu.Lock()
	s := f.state
	if s.program == nil {
		f.mu.Unlock()
		return nil
	}
	servers := s.flowsByServer()
	ticks, _, err := s.program.ticksNow()
	var memory []byte
	var cells []mappedCell
	if err == nil {
		memory, cells, err = s.program.mapCells() // The mapping stays valid if the program is closed.
	}
	f.mu.Unlock()
	if err != nil {
		return err
	}
	defer func() { _ = unix.Munmap(memory) }() // fails only for an invalid range
	for at := range cells {
		stamp := atomic.LoadUint32(&cells[at].Stamp)
		if stamp&cellStates != cellUsed {
			continue
		}
		c := cells[at].forwardCell
		server := servers[c.Server]
		if server == nil || c.State&flowReset != 0 || c.State&flowFins == flowFins || atomic.LoadUint32(&cells[at].Stamp) != stamp {
			continue
		}
		if silent := time.Duration(int32(ticks-c.Seen)) * time.Second / time.Duration(s.program.hz); server.idle > 0 && silent > server.idle {
			continue // The sweep has not come to it yet.
		}
		one := server.Flow
		one.Client = netip.AddrPortFrom(forwardAddress{Word: c.Client, Family: server.family}.addr(), network(c.ClientPort))
		one.Opening, one.Closing = one.Protocol == TCP && c.State&flowOpen == 0, c.State&flowFins != 0
		visit(one)
	}
	return nil
}

// serverFlows is what the flows of a server have in common.
type serverFlows struct {
	Flow
	family uint32
	idle   time.Duration // 0: unknown
}

// flowsByServer returns that for each server, by the number that cells have.
func (s state) flowsByServer() map[uint16]*serverFlows {
	all, services := map[uint16]*serverFlows{}, map[serviceKey]Service{}
	add := func(at uint32, key serverKey, name string, removed bool) {
		service := services[key.service]
		flow := Flow{Protocol: key.service.protocol, Service: service.Name, Server: name, Removed: removed}
		all[uint16(at)] = &serverFlows{flow, addressOf(key.service.address.Addr()).Family, service.Idle}
	}
	for _, p := range s.plan.services {
		services[p.key()] = p.Service
		for _, server := range p.servers {
			key := serverKey{p.key(), p.Mode, server.Address}
			if at, ok := s.places[key]; ok {
				add(at, key, server.Name, false)
			}
		}
	}
	for key, at := range s.leaving {
		add(at, key, key.address.String(), true)
	}
	return all
}
