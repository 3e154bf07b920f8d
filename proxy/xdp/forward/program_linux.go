package forward

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"

	"github.com/cilium/ebpf"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
	"github.com/pharos-lb/pharos/proxy/xdp/loader"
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
	p := &program{owner: rand.Uint32()}
	err := Object().Load(loader.Options{Interfaces: interfaces, Flows: maxFlows}, &p.objects.forwardPrograms, &p.objects.forwardMaps)
	if errors.Is(err, attach.ErrForbidden) || errors.Is(err, loader.ErrUnavailable) {
		return nil, refusal{ReasonPermission, err}
	}
	if err == nil {
		err = p.inspect()
	}
	if err != nil {
		p.close()
		return nil, refusal{ReasonKernel, err}
	}
	return p, nil
}

// inspect reads the properties of a program that was just loaded, and tests it.
func (p *program) inspect() (err error) {
	p.cells = p.objects.Cells.MaxEntries()
	p.row = p.objects.Servers.MaxEntries() / MaxServers
	var s forwardSettings
	if err := p.objects.Settings.Lookup(uint32(0), &s); err != nil {
		return fmt.Errorf("read the settings: %w", err)
	}
	p.inherited = s.Layout == layout
	if p.id, err = idOf(p.objects.Forward); err != nil {
		return err
	}
	if p.native, err = idOf(p.objects.PharosNative); err != nil {
		return err
	}
	if p.hz, err = measureClock(p.objects.Ticks); err != nil {
		return err
	}
	if err := try(p.objects.Bare); err != nil {
		return fmt.Errorf("the program does not work on this kernel: %w", err)
	}
	return nil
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
