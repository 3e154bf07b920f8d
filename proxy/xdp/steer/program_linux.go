package steer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"
	"unsafe"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
	"github.com/pharos-lb/pharos/proxy/xdp/kerneltypes"
	"github.com/pharos-lb/pharos/proxy/xdp/loader"
)

// ErrUnsupported means that the kernel or the process does not support steering. The
// text says what is missing.
var ErrUnsupported = errors.New("this node cannot steer packets")

// place is the program's filter on an interface. Packets that package forward
// handles do not reach it.
var place = attach.Filter{Name: "pharos_steer", Priority: 7479}

// CleanUp removes the programs that a killed process has left on any interface.
func CleanUp() error { return place.CleanUp() }

// program is the loaded program and its maps.
type program struct {
	objects steerObjects
	id      int
	active  uint32 // index of the table that the program reads
	vips    map[netip.Addr]bool
	members map[netip.Addr]uint32
	quic    map[netip.AddrPort]bool
	blind   error // This says why the program cannot read sockets in TIME-WAIT. See bpf/timewait.h.
}

// load loads the program into the kernel. The error wraps ErrUnsupported.
func load() (*program, error) {
	p := &program{vips: map[netip.Addr]bool{}, members: map[netip.Addr]uint32{}, quic: map[netip.AddrPort]bool{}}
	err := p.load(Object())
	if err != nil && !errors.Is(err, loader.ErrUnavailable) {
		p.blind = err
		err = p.load(BlindObject())
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	info, err := p.objects.Steer.Info()
	if err == nil {
		if id, ok := info.ID(); ok {
			p.id = int(id)
		}
	}
	if p.id == 0 {
		p.close()
		return nil, fmt.Errorf("%w: the kernel does not report the program's id: %v", ErrUnsupported, err)
	}
	if err := p.try(); err != nil {
		p.close()
		return nil, fmt.Errorf("%w: the program does not work on this kernel: %w", ErrUnsupported, err)
	}
	return p, nil
}

func (p *program) load(o loader.Object) error {
	return o.Load(loader.Options{}, &p.objects.steerPrograms, &p.objects.steerMaps)
}

// Object returns the program for package loader.
func Object() loader.Object { return object("steer", true) }

// BlindObject returns the program without the part that reads the kernel's sockets.
func BlindObject() loader.Object { return object("steer-blind", false) }

func object(name string, readsSockets bool) loader.Object {
	return loader.Object{Name: name, ELF: _SteerBytes, Create: func(loader.Options) (*ebpf.Collection, error) {
		return create(readsSockets)
	}}
}

func create(readsSockets bool) (*ebpf.Collection, error) {
	spec, err := loadSteer()
	if err != nil {
		return nil, err
	}
	cpus, err := ebpf.PossibleCPU()
	if err != nil {
		return nil, err
	}
	spec.Maps["counts"].MaxEntries = uint32(cpus)
	options := ebpf.CollectionOptions{Cache: kerneltypes.Cache()}
	if !readsSockets {
		if err := spec.Variables["reads_sockets"].Set(uint32(0)); err != nil {
			return nil, err
		}
		// The kernel may have no BTF. The program's own types are enough for code that never runs.
		options = ebpf.CollectionOptions{Programs: ebpf.ProgramOptions{KernelTypes: spec.Types}}
	}
	c, err := ebpf.NewCollectionWithOptions(spec, options)
	if err != nil {
		return nil, attach.Refusal(err)
	}
	return c, nil
}

func (p *program) fd() int { return p.objects.Steer.FD() }

func (p *program) close() { _ = p.objects.Close() }

// addressOf converts an address to the programs' format.
func addressOf(a netip.Addr) steerAddress {
	out := steerAddress{Family: unix.AF_INET6}
	if a = a.Unmap(); a.Is4() {
		b := a.As4()
		out.Word[0], out.Family = binary.NativeEndian.Uint32(b[:]), unix.AF_INET
		return out
	}
	b := a.As16()
	for i := range out.Word {
		out.Word[i] = binary.NativeEndian.Uint32(b[4*i:])
	}
	return out
}

// network converts a number to network byte order.
func network(v uint16) uint32 {
	var b [2]byte
	binary.BigEndian.PutUint16(b[:], v)
	return uint32(binary.NativeEndian.Uint16(b[:]))
}

// asked says to which nodes packets of unknown connections are steered, and how.
type asked struct {
	order   []int       // slots
	ways    map[int]way // by slot; nodes without a way are not asked
	awaited []int       // slots of nodes that have not been probed yet
	// unrest is the end of the time in which routers may have moved flows, by the
	// monotonic clock.
	unrest time.Duration
}

// encode converts the table to the program's format.
func encode(t Table, a asked) steerTable {
	self := t.slot()
	out := steerTable{Self: uint32(self), Port: network(t.Port), Generation: network(t.generation()), Idle: uint64(t.FlowIdle), Unrest: uint64(a.unrest)}
	out.Quic = uint64(min(len(t.QUIC), 1))
	if t.Nodes[self].Leaving {
		out.Leaving = 1
	}
	for _, slot := range a.awaited {
		out.Awaited.Word[slot/32] |= 1 << (slot % 32)
	}
	for _, slot := range a.order {
		w, ok := a.ways[slot]
		if !ok {
			continue
		}
		out.Order[out.Count] = uint8(slot)
		out.Count++
		out.Peers[slot] = steerPeer{
			Address: addressOf(t.Nodes[slot].Address), Source: addressOf(t.Nodes[self].Address),
			Ifindex: uint32(w.ifindex), Mtu: uint32(w.mtu),
		}
	}
	return out
}

// setTable makes the program use another table, starting with the next packet.
func (p *program) setTable(t steerTable) error {
	other := p.active ^ 1
	if err := p.objects.Tables.Put(other, unsafe.Pointer(&t)); err != nil {
		return fmt.Errorf("write the table: %w", err)
	}
	if err := p.objects.Active.Put(uint32(0), other); err != nil {
		return fmt.Errorf("switch to the table: %w", err)
	}
	p.active = other
	return nil
}

// setSets writes the table's VIPs, members and ports to the program's maps.
func (p *program) setSets(t Table) error {
	vips := make(map[netip.Addr]bool, len(t.VIPs))
	for _, a := range t.VIPs {
		vips[a.Unmap()] = true
	}
	var endings steerEndings
	for a := range vips {
		bytes := a.AsSlice()
		endings.ByByte[bytes[len(bytes)-1]] = steerEnding{Vip: addressOf(a), Any: 1}
	}
	members := make(map[netip.Addr]uint32, len(t.Nodes))
	for i, n := range t.Nodes {
		members[n.Address.Unmap()] = uint32(i)
	}
	if err := p.objects.Endings.Put(uint32(0), &endings); err != nil {
		return fmt.Errorf("write the table of the VIPs' last bits: %w", err)
	}
	quic := make(map[netip.AddrPort]bool, len(t.QUIC))
	for _, a := range t.QUIC {
		quic[a] = true
	}
	portOf := func(a netip.AddrPort) steerPort {
		return steerPort{Address: addressOf(a.Addr()), Number: network(a.Port())}
	}
	return errors.Join(
		follow(p.objects.Members, p.members, members, addressOf), follow(p.objects.Vips, p.vips, vips, addressOf),
		follow(p.objects.QuicPorts, p.quic, quic, portOf),
	)
}

// follow changes a map in the kernel from its present contents, has, to want.
func follow[A, V comparable, K any](m *ebpf.Map, has, want map[A]V, keyOf func(A) K) error {
	for a := range has {
		if _, ok := want[a]; ok {
			continue
		}
		key := keyOf(a)
		if err := m.Delete(unsafe.Pointer(&key)); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
			return fmt.Errorf("take %v out of the kernel's map: %w", a, err)
		}
		delete(has, a)
	}
	for a, v := range want {
		if old, ok := has[a]; ok && old == v {
			continue
		}
		key, value := keyOf(a), uint32(1)
		if slot, ok := any(v).(uint32); ok {
			value = slot
		}
		if err := m.Put(unsafe.Pointer(&key), value); err != nil {
			return fmt.Errorf("put %v into the kernel's map: %w", a, err)
		}
		has[a] = v
	}
	return nil
}

// counts returns the sums of the counts of all CPUs.
func (p *program) counts() (Counts, error) {
	var sums [steerCountCOUNT_MAX]uint64
	for processor := range p.objects.Counts.MaxEntries() {
		var each steerCounts
		if err := p.objects.Counts.Lookup(processor, &each); err != nil {
			return Counts{}, fmt.Errorf("read the program's counters: %w", err)
		}
		for i, n := range each.Of {
			sums[i] += n
		}
	}
	return Counts{
		Handed: sums[steerCountCOUNT_HANDED], Received: sums[steerCountCOUNT_RECEIVED], Taken: sums[steerCountCOUNT_TAKEN],
		Unknown: sums[steerCountCOUNT_UNKNOWN], Strangers: sums[steerCountCOUNT_STRANGERS],
		Awaited: sums[steerCountCOUNT_AWAITED], Excess: sums[steerCountCOUNT_EXCESS], TooBig: sums[steerCountCOUNT_TOO_BIG], Failed: sums[steerCountCOUNT_FAILED],
	}, nil
}
