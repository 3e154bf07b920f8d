// Package retired lets the process that runs a node see and end the work of its other processes. After an upgrade, the old
// process keeps the connections that it has accepted, possibly for an hour. They are in flight like any others.
//
// Each process answers on an abstract Unix socket, which needs no disk and leaves nothing behind. The list of these sockets
// is handed over in each upgrade.
package retired

import (
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/observe/census"
)

// Process identifies a process of the node.
type Process struct {
	Pid int `json:"pid"`
	// Socket is the name at which it answers. It is empty for a process of a release that answers nothing.
	Socket string `json:"socket,omitempty"`
}

// Work is what processes have in flight. Processes of other releases read its JSON.
type Work struct {
	Processes   int                       `json:"-"`
	Connections int                       `json:"connections"`
	InFlight    int                       `json:"in_flight"`
	Listeners   map[string]int            `json:"listeners,omitempty"` // open connections, by listener
	Servers     map[string]map[string]int `json:"servers,omitempty"`   // in flight, by pool and server
	// Removed is in flight to servers that the process no longer has, by pool and address. They may have returned since.
	Removed map[string]map[netip.AddrPort]int `json:"removed,omitempty"`
	Census  *census.Result                    `json:"census,omitempty"` // only in the answer of one process, if that was asked for
	// Tapered is the number of connections that the process has reset before an announced cut. It is not added up.
	Tapered int `json:"tapered,omitempty"`

	// These count the sockets of processes that gave no answer, by their addresses.
	local, remote map[netip.AddrPort]int
}

// workOf returns what a proxy has in flight.
func workOf(s proxy.Status) Work {
	w := Work{Connections: s.Connections, InFlight: s.InFlight}
	for _, l := range s.Listeners {
		count(&w.Listeners, l.Name, l.Connections)
	}
	for _, p := range s.Pools {
		for _, server := range p.Servers {
			countInPool(&w.Servers, p.Name, server.Name, server.InFlight)
		}
		for address, n := range p.Removed {
			countInPool(&w.Removed, p.Name, address, n)
		}
	}
	return w
}

// remove subtracts flows that another process counts.
func (w *Work) remove(flows map[proxy.Destination]int) {
	for to, n := range flows {
		w.Connections -= n
		w.InFlight -= n
		count(&w.Listeners, to.Listener, -min(n, w.Listeners[to.Listener]))
		countInPool(&w.Servers, to.Pool, to.Server, -min(n, w.Servers[to.Pool][to.Server]))
	}
}

func count[K comparable](in *map[K]int, key K, n int) {
	if n == 0 {
		return
	}
	if *in == nil {
		*in = map[K]int{}
	}
	(*in)[key] += n
}

func countInPool[K comparable](in *map[string]map[K]int, pool string, server K, n int) {
	if n == 0 {
		return
	}
	if *in == nil {
		*in = map[string]map[K]int{}
	}
	servers := (*in)[pool]
	count(&servers, server, n)
	(*in)[pool] = servers
}

// add adds the work of one process.
func (w *Work) add(one Work) {
	w.Processes++
	w.Connections += one.Connections
	w.InFlight += one.InFlight
	for name, n := range one.Listeners {
		count(&w.Listeners, name, n)
	}
	for pool, servers := range one.Servers {
		for name, n := range servers {
			countInPool(&w.Servers, pool, name, n)
		}
	}
	for pool, servers := range one.Removed {
		for address, n := range servers {
			countInPool(&w.Removed, pool, address, n)
		}
	}
	for address, n := range one.local {
		count(&w.local, address, n)
	}
	for address, n := range one.remote {
		count(&w.remote, address, n)
	}
}

// AddTo adds the work to the status of this process's proxy. It changes the lists of s.
func (w Work) AddTo(s proxy.Status) proxy.Status {
	if w.Processes == 0 {
		return s
	}
	s.Connections += w.Connections
	s.InFlight += w.InFlight
	for i := range s.Listeners {
		l := &s.Listeners[i]
		l.Connections += w.Listeners[l.Name]
		for address, n := range w.local {
			if l.Protocol != proxy.UDP && slices.Contains(l.Addresses, address) {
				l.Connections += n
			}
		}
	}
	for _, p := range s.Pools {
		for i := range p.Servers {
			server := &p.Servers[i]
			server.InFlight += w.Servers[p.Name][server.Name] + w.Removed[p.Name][server.Address] + w.remote[server.Address]
		}
	}
	return s
}
