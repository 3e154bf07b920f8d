package forward

import (
	"encoding/binary"
	"fmt"

	"github.com/cilium/ebpf"

	"github.com/pharos-lb/pharos/proxy/xdp/testpacket"
)

// sweeper removes flows that have ended. This keeps counts and limits up to date, and provides
// free entries and slots for new flows. Starting a flow takes longer if an entry must be freed
// first, or if its slot is used by another flow.
type sweeper struct {
	next  uint32   // index at which the next part of the table begins
	hands []uint32 // positions at which new flows were stored, one for each second, the latest last
}

// Most connections are short. Entries are therefore checked again at two times after the start
// of their flow, in seconds: soonAfter, when a short flow has ended, and longAfter, when the
// server's TIME-WAIT has also passed if the server closed first (flows.h).
const (
	soonAfter = 4
	longAfter = 64
)

// In addition, one in sweepBatch entries of the flow table is checked each second, to find all
// other flows that have ended.
const sweepBatch = 16

// sweep is called each second.
func (s *sweeper) sweep(p *program) error {
	var hand uint32
	if err := p.objects.Hand.Lookup(uint32(0), &hand); err != nil {
		return fmt.Errorf("read the position for new flows in the flow table: %w", err)
	}
	s.hands = append(s.hands, hand%p.cells)
	for _, ago := range []int{soonAfter, longAfter} {
		if at := len(s.hands) - 1 - ago; at >= 0 {
			from, to := s.hands[at], s.hands[at+1]
			if err := p.sweep(from, (to+p.cells-from)%p.cells); err != nil {
				return err
			}
		}
	}
	s.hands = s.hands[max(0, len(s.hands)-longAfter):]
	part := (p.cells + sweepBatch - 1) / sweepBatch
	from := s.next
	s.next = (from + part) % p.cells
	return p.sweep(from, part)
}

// sweepAtOnce is the maximum number of entries that are checked in one call. The CPU
// handles no packets during a call.
const sweepAtOnce = 4096

// sweep removes the flows that have ended among count entries.
func (p *program) sweep(from, count uint32) error {
	for n := uint32(0); count > 0; from, count = (from+n)%p.cells, count-n {
		n = min(count, sweepAtOnce)
		frame := make([]byte, testpacket.EthernetSize+2, 32)
		frame = binary.NativeEndian.AppendUint32(frame, from)
		frame = binary.NativeEndian.AppendUint32(frame, n)
		result, err := p.objects.Sweep.Run(&ebpf.RunOptions{Data: frame})
		if err != nil {
			return err
		}
		if result != 0 {
			return fmt.Errorf("the program returned %d", result)
		}
	}
	return nil
}
