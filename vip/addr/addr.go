// Package addr adds VIPs to the loopback interface by netlink, and removes those that
// were left there after a crash. It never removes an address that it did not add.
package addr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/pharos-lb/pharos/vip/link"
)

// Config has the settings of a Manager.
type Config struct {
	// Link is the interface that has the VIPs. Empty means lo.
	Link string
	// StateFile is the path of the file that records the added addresses. It must be
	// on persistent storage, and its directory must exist. Required.
	StateFile string
	// ProcSys is the root of the kernel's settings. Empty means /proc/sys.
	ProcSys string
	// Cover is called with all addresses that this program has on the interface, before it adds one and after it has
	// removed one. So a filter for them leaves no gap, and never applies to a foreign address. It may be nil.
	Cover func([]netip.Addr)
	// Logger logs added and removed addresses; nil means no logging.
	Logger *slog.Logger
}

// Manager manages the VIPs of one interface. All methods are safe for concurrent use.
// They act in the network namespace of the calling thread.
type Manager struct {
	link    string
	record  record
	procSys string
	log     *slog.Logger
	cover   func([]netip.Addr)

	mu sync.Mutex
	// ours has the addresses in the record: all that this Manager has added or was
	// about to add. The record is written before an address is added and after one is
	// removed, so it includes all VIPs of this node on the interface, except marked ones.
	ours    map[netip.Addr]bool
	wanted  map[netip.Addr]bool
	changed []setting  // settings that Prepare has changed, in order
	late    chan error // It gets the result of a write that prune has not waited for. Mostly it is nil.

	unwritable bool // The last write of the record has failed.

	changes  atomic.Uint64 // Watch counts the kernel's notifications here. It is 0 while Watch does not run.
	complete uint64        // No address was missing at this count. It is 0 if that is not known.
}

// ErrForeign means that an address is already on this machine, but was not added by
// this program.
var ErrForeign = errors.New("address already in use")

// ForeignError says on which interface such an address is. It matches ErrForeign.
type ForeignError struct {
	Addr netip.Addr
	Link string
}

func (e *ForeignError) Error() string {
	return fmt.Sprintf("%v on %s: %s: remove it there, or choose another VIP", ErrForeign, e.Link, e.Addr)
}

// Unwrap makes a ForeignError an ErrForeign.
func (e *ForeignError) Unwrap() error { return ErrForeign }

// AddressError says why one address could not be added or removed.
type AddressError struct {
	Addr netip.Addr
	Err  error
}

func (e *AddressError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *AddressError) Unwrap() error { return e.Err }

// Trouble returns the part of an error of Reconcile that concerns an address. If
// there is no such part, it returns the whole error.
func Trouble(err error, a netip.Addr) error {
	all := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		all = joined.Unwrap()
	}
	for _, one := range all {
		if e, ok := errors.AsType[*AddressError](one); ok && e.Addr == a {
			return one
		}
	}
	return err
}

// New returns a Manager. It does not change the interface. Call CleanUp before the
// first Reconcile.
func New(c Config) *Manager {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Cover == nil {
		c.Cover = func([]netip.Addr) {}
	}
	procSys := cmp.Or(c.ProcSys, "/proc/sys")
	return &Manager{
		link:    cmp.Or(c.Link, "lo"),
		record:  record{path: c.StateFile, procSys: procSys},
		procSys: procSys,
		log:     c.Logger,
		cover:   c.Cover,
		ours:    map[netip.Addr]bool{},
		wanted:  map[netip.Addr]bool{},
	}
}

// CleanUp removes the addresses that a crashed process has left on the interface,
// according to the record, and returns them. If the record cannot be read, CleanUp
// returns an error and removes nothing, since it might otherwise remove addresses of
// other programs.
func (m *Manager) CleanUp() (removed []netip.Addr, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.inherit(); err != nil {
		return nil, err
	}
	return m.reconcile(nil)
}

// inherit makes the addresses of earlier processes this one's.
func (m *Manager) inherit() error {
	recorded, err := m.record.read()
	if err != nil {
		return err
	}
	unrecorded, err := link.Whole(marked)
	if err != nil {
		return err
	}
	for _, a := range slices.Concat(recorded, unrecorded) {
		m.ours[a] = true
	}
	return nil
}

// Reconcile makes want the set of VIPs on the interface. It adds missing addresses,
// including those that another program has removed. They are added as /32 or /128,
// for IPv6 without duplicate address detection, since every node has them. It removes
// VIPs that are no longer wanted. If an address is already on this machine but was
// not added by this program, it is refused with a *ForeignError. The other addresses
// are still processed, and all errors are returned together.
func (m *Manager) Reconcile(want []netip.Addr) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, err := m.reconcile(want)
	return err
}

// RemoveAll removes all VIPs. Call it as the last step of a planned stop, since
// established connections need the addresses until then.
func (m *Manager) RemoveAll() error { return m.Reconcile(nil) }

// Watch follows the kernel's notifications until ctx ends. Meanwhile, Missing reads the addresses only after a change, which
// saves much time with hundreds of VIPs.
func (m *Manager) Watch(ctx context.Context) error {
	defer m.changes.Store(0)
	return link.Watch(ctx, func(int) { m.changes.Add(1) }, m.log)
}

// Missing returns the wanted addresses that are not on the interface, in order.
// Another program has removed them, or Reconcile could not add them.
func (m *Manager) Missing() ([]netip.Addr, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	changes := m.changes.Load()
	if changes != 0 && changes == m.complete {
		return nil, nil
	}
	have, err := present()
	if err != nil {
		return nil, err
	}
	var missing []netip.Addr
	for a := range m.wanted {
		if !slices.Contains(have[a], m.link) {
			missing = append(missing, a)
		}
	}
	if len(missing) == 0 {
		m.complete = changes
	}
	slices.SortFunc(missing, netip.Addr.Compare)
	return missing, nil
}

func (m *Manager) reconcile(want []netip.Addr) (removed []netip.Addr, err error) {
	link, err := netlink.LinkByName(m.link)
	if err != nil {
		return nil, fmt.Errorf("find the VIP interface %s: %w", m.link, err)
	}
	have, err := present()
	if err != nil {
		return nil, err
	}
	d := decide(m.link, have, want, m.ours, m.noIPv6())
	errs := d.refuse

	m.wanted, m.complete = map[netip.Addr]bool{}, 0
	for _, a := range want {
		m.wanted[a] = true
	}

	// Record all new addresses before the first one is added.
	for _, a := range d.add {
		m.ours[a] = true
	}
	add := func(a netip.Addr) error { return netlink.AddrAdd(link, hostAddr(a)) }
	if len(d.add) > 0 {
		m.awaitLate()
		if m.record.write(m.ours) != nil {
			add = func(a netip.Addr) error { return addMarked(link.Attrs().Index, a) }
		}
	}
	cover := func() {
		m.cover(slices.DeleteFunc(slices.Collect(maps.Keys(m.ours)), func(a netip.Addr) bool {
			return slices.ContainsFunc(have[a], func(on string) bool { return on != m.link })
		}))
	}
	if len(d.add) > 0 {
		cover()
	}
	for _, a := range d.remove {
		if err := netlink.AddrDel(link, hostAddr(a)); err != nil && !isNotThere(err) {
			errs = append(errs, &AddressError{a, fmt.Errorf("remove VIP %s from %s: %w", a, m.link, err)})
			continue
		}
		delete(m.ours, a)
		removed = append(removed, a)
		m.log.Info("VIP removed", "address", a.String(), "link", m.link)
	}
	for _, a := range d.add {
		if err := add(a); err != nil {
			// This may also mean that another program has just added the address.
			delete(m.ours, a)
			if errors.Is(err, fs.ErrExist) {
				err = &ForeignError{Addr: a, Link: m.link}
			}
			errs = append(errs, &AddressError{a, fmt.Errorf("add VIP %s to %s: %w", a, m.link, err)})
			continue
		}
		m.log.Info("VIP added", "address", a.String(), "link", m.link)
	}
	for _, a := range d.forget {
		delete(m.ours, a)
	}
	cover()
	failure := m.prune(m.record.write)
	if failure != nil && !m.unwritable {
		m.log.Warn("the VIPs cannot be recorded, so new ones are marked in the kernel", "error", failure)
	}
	m.unwritable = failure != nil
	return removed, errors.Join(errs...)
}

// pruneLimit is how long prune waits for the disk.
const pruneLimit = 2 * time.Second

// prune takes removed addresses out of the record. It is safe if the record lists too many addresses, so a drain need not
// wait for a disk that hangs.
func (m *Manager) prune(write func(map[netip.Addr]bool) error) error {
	if m.late != nil && len(m.late) == 0 {
		return nil
	}
	done, ours := make(chan error, 1), maps.Clone(m.ours)
	go func() { done <- write(ours) }()
	select {
	case err := <-done:
		m.late = nil
		return err
	case <-time.After(pruneLimit):
		m.late = done
		return nil
	}
}

// awaitLate waits for the write of prune, which must not replace a record with more addresses.
func (m *Manager) awaitLate() {
	if m.late != nil {
		<-m.late
		m.late = nil
	}
}

// present lists the unicast addresses of this network namespace, each with the
// names of the interfaces that have it.
func present() (map[netip.Addr][]string, error) {
	links, err := link.Links()
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	names := map[int]string{}
	for _, l := range links {
		names[l.Attrs().Index] = l.Attrs().Name
	}
	list, err := link.Addresses()
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	have := map[netip.Addr][]string{}
	for _, a := range list {
		if addr, ok := netip.AddrFromSlice(a.IP); ok {
			have[addr.Unmap()] = append(have[addr.Unmap()], names[a.LinkIndex])
		}
	}
	return have, nil
}
