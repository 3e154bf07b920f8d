package l4

import (
	"net/netip"
	"sync"
	"sync/atomic"
)

// After an upgrade, a UDP client that sends again has a flow in both processes: the old one still relays late answers.
// The new process names these clients to the old one, which then leaves their flows out of its counts.

// succession has the flows that exist in two processes.
type succession struct {
	mu        sync.Mutex
	continued []Flow // inherited flows that have begun again here, of which the old process does not know yet

	superseded atomic.Bool // The next process has continued a flow of this one.
}

// Destination is what a flow is counted for.
type Destination struct{ Listener, Pool, Server string }

func (s *succession) add(f Flow) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.continued = append(s.continued, f)
}

// TakeContinued returns the inherited flows whose clients have sent again since the last call.
func (d *Datagrams) TakeContinued() []Flow {
	s := &d.succession
	s.mu.Lock()
	defer s.mu.Unlock()
	flows := s.continued
	s.continued = nil
	return flows
}

// Supersede notes that a later process has continued some flows. It counts the open flows of this and all earlier calls.
func (d *Datagrams) Supersede(flows []Flow) map[Destination]int {
	if len(flows) == 0 && !d.succession.superseded.Load() {
		return nil
	}
	d.succession.superseded.Store(true)
	continued := make(map[[2]netip.AddrPort]bool, len(flows))
	for _, f := range flows {
		continued[[2]netip.AddrPort{f.Listener, f.Client}] = true
	}
	var mu sync.Mutex
	counts := map[Destination]int{}
	d.visit(func(p *packets) (_, _ int) {
		mu.Lock()
		defer mu.Unlock()
		for _, f := range p.table {
			f.superseded = f.superseded || continued[[2]netip.AddrPort{p.address, f.client}]
			if f.superseded {
				counts[Destination{f.l.Name, f.pool.Name(), f.serverName}]++
			}
		}
		return 0, 0
	})
	return counts
}
