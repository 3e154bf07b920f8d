package forward

import (
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"net/netip"
	"os"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/rlimit"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
	"github.com/pharos-lb/pharos/proxy/xdp/forward/replica"
	"github.com/pharos-lb/pharos/proxy/xdp/kerneltypes"
	"github.com/pharos-lb/pharos/proxy/xdp/testpacket"
)

// place is the program's filter on an interface. It comes before that of steering, which hands
// on packets that no socket of this node knows.
var place = attach.Filter{Name: "pharos_forward", Priority: 7478}

// driver is the name of the program for native XDP.
const driver = "pharos_native"

// refusal is an error with the Reason for Status.
type refusal struct {
	reason Reason
	err    error
}

func (r refusal) Error() string { return r.err.Error() }
func (r refusal) Unwrap() error { return r.err }

// program is the loaded program and its maps.
type program struct {
	objects forwardObjects
	id      int
	native  int // the id of the program for native XDP
	cells   uint32
	owner   uint32 // identifies this process as the owner of the maps, which a later process may take over
	// written has the settings that this process has written last.
	written forwardSettings
	// inherited is true if the maps have the flows of an earlier process.
	inherited bool
	hz        uint32 // ticks per second of the program's clock
	row       uint32 // number of map entries for each server: one for itself, and one for its traffic on each CPU
}

// load loads the program into the kernel. If there is already a compatible program on these
// interfaces, the new one uses its maps with all flows. Otherwise, the maps have room for
// maxFlows.
func load(interfaces []string, maxFlows int) (*program, error) {
	if err := rlimit.RemoveMemlock(); err != nil && !errors.Is(err, os.ErrPermission) {
		return nil, refusal{ReasonPermission, fmt.Errorf("lift the limit of locked memory: %w", err)}
	}
	before, err := inherit(interfaces)
	if err != nil {
		return nil, err
	}
	defer closeAll(before)
	p, err := loadWith(before, maxFlows)
	if errors.Is(err, ebpf.ErrMapIncompatible) { // another version's
		p, err = loadWith(nil, maxFlows)
	}
	if err == nil {
		return p, nil
	}
	if err = attach.Refusal(err); errors.Is(err, attach.ErrForbidden) {
		return nil, refusal{ReasonPermission, err}
	}
	return nil, refusal{ReasonKernel, err}
}

func loadWith(before map[string]*ebpf.Map, maxFlows int) (*program, error) {
	spec, err := loadForward()
	if err != nil {
		return nil, err
	}
	cells := uint32(maxFlows)
	if old := before["cells"]; old != nil {
		cells = old.MaxEntries()
	}
	slots := uint32(1) << bits.Len32(8*cells-1)
	cpus, err := ebpf.PossibleCPU()
	if err != nil {
		return nil, err
	}
	row := 1 + uint32(cpus)
	spec.Maps["servers"].MaxEntries = MaxServers * row
	spec.Maps["cells"].MaxEntries, spec.Maps["slots"].MaxEntries, spec.Maps["keys"].MaxEntries = cells, slots, cells+cells/4+1
	spec.Maps["replicas"].MaxEntries = cells + uint32(replica.Capacity(maxFlows))
	for _, p := range spec.Programs {
		setConstants(p.Instructions, map[int64]uint32{slotsMark: slots - 1, rowMark: row})
	}
	// Another version may have other maps, and the map of members was larger before. Replicas come from the other nodes again.
	for name, m := range before {
		if spec.Maps[name] == nil || name == ".bss" || name == "members" || name == "replicas" {
			_ = m.Close()
			delete(before, name)
		}
	}
	p := &program{cells: cells, owner: rand.Uint32(), inherited: before != nil, row: row}
	if err := spec.LoadAndAssign(&p.objects, &ebpf.CollectionOptions{MapReplacements: before, Cache: kerneltypes.Cache()}); err != nil {
		return nil, err
	}
	if p.id, err = idOf(p.objects.Forward); err == nil {
		p.native, err = idOf(p.objects.PharosNative)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	if p.hz, err = measureClock(p.objects.Ticks); err == nil {
		err = try(p.objects.Bare)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func idOf(p *ebpf.Program) (int, error) {
	info, err := p.Info()
	if err == nil {
		if id, ok := info.ID(); ok {
			return int(id), nil
		}
	}
	return 0, fmt.Errorf("the kernel does not report the program's id: %w", err)
}

// Placeholders in the program for numbers that are known only when it is loaded.
const (
	slotsMark = 0x510f510f // SLOTS of bpf/keys.h
	rowMark   = 0x0520052f // ROW of bpf/tables.h
)

// setConstants replaces the placeholders in a program by the numbers.
func setConstants(program asm.Instructions, numbers map[int64]uint32) {
	for i := range program {
		if n, ok := numbers[program[i].Constant]; ok {
			program[i].Constant = int64(n)
		}
	}
}

// layout must be increased whenever the meaning of a map changes, because the flows of an
// earlier version can then not be taken over.
const layout = 1

// inherit opens the maps of the program that an earlier process has left on one of the
// interfaces. It returns nil if there is none, or if it has another layout. This requires
// CAP_SYS_ADMIN.
func inherit(interfaces []string) (map[string]*ebpf.Map, error) {
	for _, device := range interfaces {
		id, err := place.Attached(device)
		if err != nil || id == 0 {
			continue // attaching the program reports problems with the interface
		}
		old, err := ebpf.NewProgramFromID(ebpf.ProgramID(id))
		if errors.Is(err, os.ErrPermission) {
			return nil, nil // the flows are lost, as documented
		}
		if err != nil {
			continue
		}
		maps, err := mapsOf(old)
		_ = old.Close()
		if err != nil {
			return nil, refusal{ReasonKernel, fmt.Errorf("take over the flows of the previous process: %w", err)}
		}
		var s forwardSettings
		if m := maps["settings"]; m == nil || m.Lookup(uint32(0), &s) != nil || s.Layout != layout { // another version's
			closeAll(maps)
			return nil, nil
		}
		return maps, nil
	}
	return nil, nil
}

func mapsOf(p *ebpf.Program) (map[string]*ebpf.Map, error) {
	info, err := p.Info()
	if err != nil {
		return nil, err
	}
	ids, _ := info.MapIDs()
	out := map[string]*ebpf.Map{}
	for _, id := range ids {
		m, err := ebpf.NewMapFromID(id)
		if err != nil {
			closeAll(out)
			return nil, err
		}
		about, err := m.Info()
		if err != nil {
			_ = m.Close()
			closeAll(out)
			return nil, err
		}
		out[about.Name] = m
	}
	return out, nil
}

func closeAll(maps map[string]*ebpf.Map) {
	for _, m := range maps {
		_ = m.Close()
	}
}

func (p *program) fd() int { return p.objects.Forward.FD() }

func (p *program) close() { _ = p.objects.Close() }

// isOurs reports whether this process still owns the maps, and no other process has taken them
// over.
func (p *program) isOurs() bool {
	var s forwardSettings
	return p.objects.Settings.Lookup(uint32(0), &s) == nil && s.Owner == p.owner
}

// atLimit is the action for a probe of a service that has no room for another flow: AT_LIMIT of bpf/forward.c.
const atLimit = 4

// probe runs the program with a packet that begins a flow. The packet has the reserved client
// address of package testpacket, for which the program stores no state.
func (p *program) probe(to netip.AddrPort, protocol Protocol) error {
	frame := testpacket.Segment(to)
	if protocol == UDP {
		frame = testpacket.Datagram(to)
	}
	action, err := p.objects.Forward.Run(&ebpf.RunOptions{Data: frame, DataOut: make([]byte, len(frame)+256)})
	if err != nil {
		return fmt.Errorf("run the program: %w", err)
	}
	if action != testpacket.Redirect && action != atLimit {
		return fmt.Errorf("the program does not send a new flow to a server: action %d", int32(action))
	}
	return nil
}
