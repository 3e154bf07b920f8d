package forward

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

// ledger has the indexes of services and servers in the program's maps. Flows refer to
// these indexes, so an index may be reused only after its flows have ended.
type ledger struct {
	services book[serviceKey]
	servers  book[serverKey]
}

func newLedger() ledger {
	return ledger{newBook[serviceKey](MaxServices), newBook[serverKey](MaxServers)}
}

// book assigns indexes from 0 to its size to keys.
type book[K comparable] struct {
	at   map[K]uint32
	free []uint32 // free indexes; the last one is assigned next
}

func newBook[K comparable](size int) book[K] {
	b := book[K]{at: map[K]uint32{}}
	for i := size - 1; i >= 0; i-- {
		b.free = append(b.free, uint32(i))
	}
	return b
}

// place returns the index of a key, and assigns one if the key has none. It returns false
// if all indexes are in use.
func (b *book[K]) place(k K) (uint32, bool) {
	if at, ok := b.at[k]; ok {
		return at, true
	}
	if len(b.free) == 0 {
		return 0, false
	}
	at := b.free[len(b.free)-1]
	b.free = b.free[:len(b.free)-1]
	b.at[k] = at
	return at, true
}

// restore records an index that an earlier process has assigned.
func (b *book[K]) restore(k K, at uint32) {
	b.at[k] = at
	b.free = slices.DeleteFunc(b.free, func(f uint32) bool { return f == at })
}

func (b *book[K]) release(k K) {
	if at, ok := b.at[k]; ok {
		delete(b.at, k)
		b.free = append(b.free, at)
	}
}

// addressOf converts an address to the program's format.
func addressOf(a netip.Addr) forwardAddress {
	out := forwardAddress{Family: unix.AF_INET6}
	if a.Is4() {
		b := a.As4()
		out.Word[0], out.Family = binary.NativeEndian.Uint32(b[:]), unix.AF_INET
		return out
	}
	if !a.IsValid() {
		return forwardAddress{}
	}
	b := a.As16()
	for i := range out.Word {
		out.Word[i] = binary.NativeEndian.Uint32(b[4*i:])
	}
	return out
}

func (a forwardAddress) addr() netip.Addr {
	var b [16]byte
	for i, w := range a.Word {
		binary.NativeEndian.PutUint32(b[4*i:], w)
	}
	if a.Family == unix.AF_INET {
		return netip.AddrFrom4([4]byte(b[:4]))
	}
	return netip.AddrFrom16(b)
}

// network converts a port to network byte order, and back.
func network(v uint16) uint16 {
	var b [2]byte
	binary.BigEndian.PutUint16(b[:], v)
	return binary.NativeEndian.Uint16(b[:])
}

func numberOf(p Protocol) uint8 {
	if p == UDP {
		return unix.IPPROTO_UDP
	}
	return unix.IPPROTO_TCP
}

func protocolOf(number uint8) Protocol {
	if number == unix.IPPROTO_UDP {
		return UDP
	}
	return TCP
}

// endpoint returns the service's address, port and protocol in the program's format.
func (k serviceKey) endpoint() forwardEndpoint {
	return forwardEndpoint{Address: addressOf(k.address.Addr()), Port: network(k.address.Port()), Protocol: numberOf(k.protocol)}
}

// key returns the key of the server to which the entry belongs.
func (s forwardServer) key() serverKey {
	mode := Mode(s.Mode)
	if forwardMode(s.Mode) >= forwardModeMODE_SHARED {
		mode = ModeDSR
	}
	return serverKey{
		service: serviceKey{netip.AddrPortFrom(s.Vip.addr(), network(s.VipPort)), protocolOf(s.Protocol)},
		mode:    mode, address: netip.AddrPortFrom(s.Address.addr(), network(s.Port)),
	}
}

// recall reads the services and servers, with their indexes, that an earlier process has
// written.
func (p *program) recall() (ledger, map[serverKey]forwardServer, error) {
	l, known := newLedger(), map[serverKey]forwardServer{}
	for at := range uint32(MaxServers) {
		var s forwardServer
		if err := p.objects.Servers.Lookup(at*p.row, &s); err != nil {
			return l, nil, fmt.Errorf("read the servers of the previous process: %w", err)
		}
		if s.Used == 0 {
			continue
		}
		l.servers.restore(s.key(), at)
		l.services.restore(s.key().service, s.Service)
		known[s.key()] = s
	}
	return l, known, nil
}

// open reads the services that accept new flows, by their indexes.
func (p *program) open() (map[uint32]forwardService, error) {
	out := map[uint32]forwardService{}
	for at := range uint32(MaxServices) {
		var s forwardService
		if err := p.objects.Services.Lookup(at, &s); err != nil {
			return nil, fmt.Errorf("read the services of the previous process: %w", err)
		}
		if s.Endpoint != (forwardEndpoint{}) {
			out[at] = s
		}
	}
	return out, nil
}

// setSettings writes the settings that do not belong to a single service.
func (p *program) setSettings(t Table) error {
	s := forwardSettings{
		Cells: p.cells, Owner: p.owner, Steering: network(t.SteeringPort), Tunnel: network(t.TunnelPort), Hz: p.hz, Layout: layout,
	}
	for _, source := range t.Sources {
		a := addressOf(source.Address)
		entry := &s.Source6[s.Sources6%MaxSources]
		if source.Address.Is4() {
			entry = &s.Source4[s.Sources4%MaxSources]
			s.Sources4++
		} else {
			s.Sources6++
		}
		entry.Word, entry.First, entry.Count = a.Word, uint32(source.FirstPort), uint32(source.LastPort-source.FirstPort)+1
	}
	// The settings name the owner. If each tick wrote them, one could take the maps back from a new process.
	if s != p.written {
		if err := p.objects.Settings.Put(uint32(0), &s); err != nil {
			return fmt.Errorf("write the settings: %w", err)
		}
		p.written = s
	}
	if err := p.objects.Detours.Put(uint32(0), t.Detour); err != nil {
		return fmt.Errorf("write the detour: %w", err)
	}
	members := map[forwardAddress]uint32{}
	for _, a := range t.Members {
		members[addressOf(a)] = 1
	}
	return follow(p.objects.Members, members)
}

// setMoves writes the time until which routers may have moved UDP flows, and the idle
// timeout of such flows.
func (p *program) setMoves(until, idle time.Duration) error {
	if err := p.objects.Moves.Put(uint32(0), &forwardMoves{Until: uint64(until), Idle: uint64(idle)}); err != nil {
		return fmt.Errorf("write the time at which flows were moved: %w", err)
	}
	return nil
}

// setAllUp says whether the drivers leave all packets to the ingress.
func (p *program) setAllUp(on bool) error { return setFlag(p.objects.AllUp, on) }

// setIsolated says whether packets of unknown connections wait for their replicas.
func (p *program) setIsolated(on bool) error { return setFlag(p.objects.Isolated, on) }

func setFlag(m *ebpf.Map, on bool) error {
	value := uint32(0)
	if on {
		value = 1
	}
	if err := m.Put(uint32(0), value); err != nil {
		return fmt.Errorf("write %s: %w", m, err)
	}
	return nil
}

// follow makes the contents of a map in the kernel equal to want.
func follow[K comparable](m *ebpf.Map, want map[K]uint32) error {
	var key K
	var value uint32
	has := map[K]uint32{}
	for i := m.Iterate(); i.Next(&key, &value); {
		has[key] = value
	}
	for k, v := range want {
		if old, ok := has[k]; !ok || old != v {
			if err := m.Put(&k, v); err != nil {
				return fmt.Errorf("write %s: %w", m, err)
			}
		}
	}
	for k := range maps.Keys(has) {
		if _, ok := want[k]; ok {
			continue
		}
		if err := m.Delete(&k); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
			return fmt.Errorf("delete from %s: %w", m, err)
		}
	}
	return nil
}

// setServer writes the server with this index.
func (p *program) setServer(at uint32, s forwardServer) error {
	return p.objects.Servers.Put(at*p.row, &s)
}

// traffic yields the map indexes of a server's counts, one for each CPU.
func (p *program) traffic(server uint32) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for at := server*p.row + 1; at < (server+1)*p.row && yield(at); at++ {
		}
	}
}

// active returns the number of a server's flows.
func (p *program) active(server uint32) (uint32, error) {
	var u forwardUsage
	if err := p.objects.Usages.Lookup(server, &u); err != nil {
		return 0, fmt.Errorf("read the flow counts of a server: %w", err)
	}
	return u.Active, nil
}
