package forward

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
	"unique"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/forward/replica"
)

// These constants are those of bpf/cells.h.
const (
	flowOpen   = 0x02
	flowFins   = 0x04 | 0x08
	flowReset  = 0x20
	flowMidway = 0x40
	cellUsed   = 1
	cellStates = 3
)

// sawEnded is set in a stamp of scanner.stamps if the flow had ended. The stamp of a used cell never has this bit.
const sawEnded = 2

// closeMargin is added to the time of a FIN, so that it is later than the packet before it on another node. The nodes'
// ticks and clocks differ by some milliseconds.
const closeMargin = 50 * time.Millisecond

// mappedCell is a cell in the kernel's array, whose elements are aligned to 8 bytes.
type mappedCell struct {
	_ [0]uint64
	forwardCell
}

// scanner reads the program's flow table through shared memory, which costs the packets nothing.
type scanner struct {
	program *program
	memory  []byte
	cells   []mappedCell
	stamps  []uint32 // of the cells at the last scan
	last    uint32   // the time of that scan, in ticks
	hand    uint32   // where new flows were stored then
	young   bool     // it found flows for the first time
	scanned bool
}

// scannedServer is a server whose flows are replicated.
type scannedServer struct {
	key    serverKey
	family uint32
	vip    [16]byte
	target unique.Handle[replica.Target]
	idle   time.Duration
}

func newScannedServer(k serverKey, idle time.Duration) scannedServer {
	vip := k.service.address.Addr()
	return scannedServer{key: k, family: addressOf(vip).Family, vip: vip.As16(), target: unique.Make(k.target()), idle: idle}
}

func newScanner(p *program) (*scanner, error) {
	memory, cells, err := p.mapCells()
	if err != nil {
		return nil, err
	}
	return &scanner{program: p, memory: memory, cells: cells, stamps: make([]uint32, p.cells)}, nil
}

// mapCells maps the flow table into memory, which the caller must unmap.
func (p *program) mapCells() (memory []byte, cells []mappedCell, err error) {
	memory, err = unix.Mmap(p.objects.Cells.FD(), 0, int(p.cells)*int(unsafe.Sizeof(mappedCell{})), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, nil, fmt.Errorf("map the flow table into memory: %w", err)
	}
	return memory, unsafe.Slice((*mappedCell)(unsafe.Pointer(&memory[0])), p.cells), nil
}

func (s *scanner) close() { _ = unix.Munmap(s.memory) } // fails only for an invalid range

// scan shows the flows of these servers to the table, and frees the cells of those that have moved to another node.
// Unless all is set, a flow is worth reporting from its second scan on.
func (s *scanner) scan(table *replica.Table, servers map[uint16]scannedServer, all bool) error {
	p := s.program
	ticks, now, err := p.ticksNow()
	var hand uint32
	if err = errors.Join(err, p.objects.Hand.Lookup(uint32(0), &hand)); err != nil {
		return fmt.Errorf("scan the flow table: %w", err)
	}
	if !all && s.scanned && !s.young && hand == s.hand && ticks-s.last < p.hz {
		return nil // No flow has started, and the ends can wait for a second.
	}
	s.young = false
	var at int
	var cell forwardCell
	var moved []int
	table.Observe(func(yield func(replica.Sighting) bool) {
		for at = range s.cells {
			stamp := atomic.LoadUint32(&s.cells[at].Stamp)
			if stamp&cellStates != cellUsed {
				continue
			}
			cell = s.cells[at].forwardCell
			server, ok := servers[cell.Server]
			if !ok || cell.State&flowOpen == 0 || atomic.LoadUint32(&s.cells[at].Stamp) != stamp {
				continue
			}
			one := server.sighting(cell, now.Add(-time.Duration(int32(ticks-cell.Seen))*time.Second/time.Duration(p.hz)))
			if one.State == replica.Ended {
				// A half-closed connection still has packets. At the first scan, the others may not know of the end yet.
				stamp |= sawEnded
				one.Lasting = s.stamps[at] == stamp && int32(cell.Seen-s.last) > 0 || !s.scanned
			} else {
				one.Lasting = all || s.stamps[at] == stamp
				s.young = s.young || !one.Lasting
			}
			// A flow that came from another node before its first report must not stay open there.
			one.Lasting = one.Lasting || cell.State&flowMidway != 0 && s.stamps[at] != stamp
			if s.stamps[at] = stamp; !yield(one) {
				return
			}
		}
	}, func() {
		// The sweep frees a cell that has been idle for long enough. If a packet comes first, the flow stays.
		if atomic.CompareAndSwapUint32(&s.cells[at].Seen, cell.Seen, ticks-p.ticks(servers[cell.Server].idle)-p.hz) {
			moved = append(moved, at)
		}
	}, replica.At(now))
	s.last, s.hand, s.scanned = ticks, hand, true
	for _, at := range moved {
		if err := p.sweep(uint32(at), 1); err != nil {
			return fmt.Errorf("remove a flow that has moved to another node: %w", err)
		}
	}
	return nil
}

func (s scannedServer) sighting(c forwardCell, seen time.Time) replica.Sighting {
	key := replica.Key{
		Client: forwardAddress{Word: c.Client, Family: s.family}.addr().As16(), VIP: s.vip,
		ClientPort: network(c.ClientPort), VIPPort: s.key.service.address.Port(), UDP: s.key.service.protocol == UDP,
	}
	if key.VIPPort == 0 {
		key.VIPPort = network(c.SourcePort)
	}
	state := replica.Open
	if c.State&flowReset != 0 || c.State&flowFins == flowFins {
		state, seen = replica.Ended, seen.Add(closeMargin)
	}
	return replica.Sighting{Flow: replica.Flow{Key: key, State: state, Closed: state == replica.Ended, Target: s.target, Seen: replica.At(seen), Idle: s.idle}}
}
