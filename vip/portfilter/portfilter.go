// Package portfilter makes a VIP answer only on the ports of its listeners. A VIP is an address of the machine, so
// without the filter every program that listens on all addresses, such as sshd, would answer on it.
//
// The filter is a table of nftables (rules.go, nat.go). Unlike a socket lookup program in eBPF, a table stays when the process is
// killed, as the VIPs do, and works on older kernels.
package portfilter

import (
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Protocol is a transport protocol, by its IANA number.
type Protocol uint8

// These are the protocols of listeners.
const (
	TCP Protocol = unix.IPPROTO_TCP
	UDP Protocol = unix.IPPROTO_UDP
)

// Port is a port of a VIP.
type Port struct {
	Address  netip.Addr
	Protocol Protocol
	Number   uint16 // 0: all ports of the protocol
}

// Open says what clients may reach.
type Open struct {
	Ports map[Port]bool
	// Shared has the stand-in port for each port that a listener shares with another program: see shared.go.
	Shared map[Port]uint16
	// Addresses are the VIPs for other services, which are not filtered.
	Addresses map[netip.Addr]bool
}

// retryEvery is the time between attempts to write a table that the kernel has refused.
const retryEvery = 5 * time.Second

// tablePrefix is followed by the node's name.
const tablePrefix = "pharos_"

// Filter keeps the table of one node. All methods are safe for concurrent use. They act in the network namespace of
// the calling thread. They return no errors, since a node serves its VIPs even if it cannot filter: see Trouble.
type Filter struct {
	table string
	log   *slog.Logger

	mu      sync.Mutex
	vips    []netip.Addr
	open    Open
	paused  bool
	written *content // what the kernel has; nil: not known
	changes *changes // nil while there is no table
	trouble error
	tried   time.Time // when trouble was set
}

// New returns the Filter of a node. It does not change the kernel.
func New(node string, log *slog.Logger) *Filter {
	return &Filter{table: tablePrefix + node, log: log}
}

// Cover sets the addresses that are filtered. Without any, the table is removed.
func (f *Filter) Cover(vips []netip.Addr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.vips = vips
	f.update()
}

// Allow replaces what is open. The caller must not change the maps afterwards.
func (f *Filter) Allow(open Open) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open = open
	f.update()
}

// Ignore drops the SYNs and QUIC Initial packets for some VIPs, so that clients send them again later. The kernel ends that after the time d, even
// if the process dies. It does nothing while there is no table.
func (f *Filter) Ignore(vips []netip.Addr, d time.Duration) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.written == nil || len(f.written.vips) == 0 {
		return nil
	}
	if err := ignore(f.table, vips, d); err != nil {
		return fmt.Errorf("change the nftables table inet %s: %w", f.table, err)
	}
	return nil
}

// Pause leaves the table to another process until Resume. The Filter still records what it is told.
func (f *Filter) Pause() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.paused, f.written = true, nil
}

// Resume takes the table over, in one transaction.
func (f *Filter) Resume() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.paused = false
	f.update()
}

// Retire removes the table and pauses the Filter. It is for a successor that would not keep the table up to date.
func (f *Filter) Retire() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.vips = nil
	f.update()
	f.paused = true
}

// Keep restores the table if another program has changed it, as "nft flush ruleset" does whenever a firewall is reloaded.
// It also repeats a write that has failed, and notices when another program starts to use NAT. It costs a few system calls,
// and should be called about once a second.
func (f *Filter) Keep() {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.trouble != nil:
		if time.Since(f.tried) >= retryEvery {
			f.update()
		}
	case f.changes != nil && f.changes.concern(f.table), f.startedNAT():
		f.written = nil
		f.update()
	}
}

// startedNAT reports whether another program has started to use NAT since the table was written.
func (f *Filter) startedNAT() bool {
	if f.changes == nil || f.written == nil || f.written.nat == natPin {
		return false
	}
	if hasLegacyNAT() {
		return true
	}
	if !f.changes.natChain {
		return false
	}
	found, err := hasNATChains()
	f.changes.natChain = err != nil
	return found
}

// Trouble says why the table is not as it should be, or returns nil.
func (f *Filter) Trouble() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.trouble
}

// content is what the table has.
type content struct {
	vips   map[netip.Addr]bool
	ports  map[Port]bool
	shared map[Port]uint16
	nat    natMode // write chooses it
}

func (c *content) empty() bool { return len(c.vips)+len(c.shared) == 0 }

func (f *Filter) wanted() *content {
	c := &content{vips: map[netip.Addr]bool{}, ports: map[Port]bool{}, shared: map[Port]uint16{}}
	for _, a := range f.vips {
		if !f.open.Addresses[a] {
			c.vips[a] = true
		}
	}
	for p := range f.open.Ports {
		if c.vips[p.Address] {
			c.ports[p] = true
		}
	}
	if len(f.open.Shared) == 0 {
		return c
	}
	covered := make(map[netip.Addr]bool, len(f.vips)) // includes the VIPs for other services
	for _, a := range f.vips {
		covered[a] = true
	}
	for p, standIn := range f.open.Shared {
		if covered[p.Address] {
			c.shared[p] = standIn
		}
	}
	return c
}

func (f *Filter) update() {
	if f.paused {
		return
	}
	want := f.wanted()
	if w := f.written; w != nil && maps.Equal(w.vips, want.vips) && maps.Equal(w.ports, want.ports) && maps.Equal(w.shared, want.shared) {
		return
	}
	err := f.write(want)
	// A process without privileges cannot even look for a table, and needs none while it has no VIPs.
	if unneeded := want.empty() && f.changes == nil; err == nil || unneeded {
		f.written, f.trouble = want, nil
		return
	}
	err = fmt.Errorf("write the nftables table inet %s: %w", f.table, err)
	if f.trouble == nil {
		f.log.Error("could not limit the VIPs to the ports of their listeners", "error", err)
	}
	f.written, f.trouble, f.tried = nil, err, time.Now()
}

func (f *Filter) write(want *content) (err error) {
	if want.empty() {
		if err = removeTable(f.table); err == nil {
			f.changes.close()
			f.changes = nil
		}
		return err
	}
	if f.changes == nil {
		if f.changes, err = followChanges(); err != nil {
			return err
		}
	}
	found, err := hasNATChains()
	if err != nil {
		return fmt.Errorf("list the chains: %w", err)
	}
	want.nat = natRefuse
	if found || hasLegacyNAT() {
		want.nat = natPin
	}
	defer f.changes.concern(f.table) // discards the notifications of this write
	return writeTable(f.table, want)
}
