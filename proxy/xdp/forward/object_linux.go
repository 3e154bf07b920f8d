package forward

import (
	"errors"
	"fmt"
	"math/bits"
	"os"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
	"github.com/pharos-lb/pharos/proxy/xdp/forward/replica"
	"github.com/pharos-lb/pharos/proxy/xdp/kerneltypes"
	"github.com/pharos-lb/pharos/proxy/xdp/loader"
)

// Object returns the programs for package loader. If there is already a compatible program on the
// interfaces of the options, the new ones use its maps with all flows.
func Object() loader.Object {
	return loader.Object{Name: "forward", ELF: _ForwardBytes, Create: create}
}

// flowsLimit is the size of the largest table, which takes 20 GB.
const flowsLimit = 1 << 26

func create(o loader.Options) (*ebpf.Collection, error) {
	if o.Flows < 1 || o.Flows > flowsLimit {
		return nil, fmt.Errorf("a table has room for 1 to %d flows, not %d", flowsLimit, o.Flows)
	}
	before, err := inherit(o.Interfaces)
	if err != nil {
		return nil, err
	}
	defer closeAll(before)
	c, err := createWith(before, o.Flows)
	if errors.Is(err, ebpf.ErrMapIncompatible) { // another version's
		c, err = createWith(nil, o.Flows)
	}
	if err != nil {
		return nil, attach.Refusal(err)
	}
	return c, nil
}

func createWith(before map[string]*ebpf.Map, maxFlows int) (*ebpf.Collection, error) {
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
	return ebpf.NewCollectionWithOptions(spec, ebpf.CollectionOptions{MapReplacements: before, Cache: kerneltypes.Cache()})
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
			return nil, fmt.Errorf("take over the flows of the previous process: %w", err)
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
