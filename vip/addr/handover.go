package addr

import (
	"maps"
	"net/netip"
	"slices"
)

// Raised is a kernel setting that Prepare has raised. Each process hands it over
// to the next, and the last one restores it.
type Raised struct {
	Key    string // such as net.ipv4.conf.all.arp_ignore
	Before int
}

// HandOver returns the information that the next process needs in addition to
// the record on disk. After this call, this process must not use the Manager or
// change its addresses any more.
func (m *Manager) HandOver() []Raised {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.awaitLate()
	var out []Raised
	for _, s := range m.changed {
		out = append(out, Raised{s.key, s.before})
	}
	return out
}

// Adopt takes over the recorded addresses and raised settings of another
// process, which continues to serve meanwhile. Call it instead of CleanUp. It
// removes nothing; the next Reconcile removes addresses that are no longer
// wanted. Adopt returns the addresses.
func (m *Manager) Adopt(raised []Raised) ([]netip.Addr, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.inherit(); err != nil {
		return nil, err
	}
	m.changed = nil
	for _, r := range raised {
		m.changed = append(m.changed, setting{r.Key, r.Before})
	}
	return slices.SortedFunc(maps.Keys(m.ours), netip.Addr.Compare), nil
}
