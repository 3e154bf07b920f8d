// Package deny drops the packets of denied clients in the kernel, at the ingress of the node's
// interfaces, before any other program or socket sees them (bpf/deny.c). Only packets for VIPs are
// dropped. A denial ends by the kernel's clock, also if the process was killed.
package deny

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
	"github.com/pharos-lb/pharos/proxy/xdp/loader"
	"github.com/pharos-lb/pharos/proxy/xdp/testpacket"
)

// Denial is a network of clients whose packets are dropped until a certain time.
type Denial struct {
	Network netip.Prefix
	Until   time.Time
}

// place is the program's filter on an interface. It comes before those of decapsulation, forwarding
// and steering.
var place = attach.Filter{Name: "pharos_deny", Priority: 7476}

// Dropper has the program in the kernel. It is for one goroutine.
type Dropper struct {
	place   attach.Filter // with its own socket
	objects denyObjects
	id      int
	on      []string // the interfaces that the program is on
	vips    map[denyAddress]bool
	denied  table
	boot    time.Time // The kernel's entries assume that the monotonic clock began at this time of the wall clock.
}

// Object returns the program for package loader.
func Object() loader.Object { return loader.Object{Name: "deny", ELF: _DenyBytes, Create: create} }

func create(loader.Options) (*ebpf.Collection, error) {
	spec, err := loadDeny()
	if err != nil {
		return nil, err
	}
	c, err := ebpf.NewCollection(spec)
	if err != nil {
		return nil, attach.Refusal(err)
	}
	return c, nil
}

// New loads the program into the kernel and tries it out. It is on no interface yet. The error says
// why this kernel or process cannot drop packets.
func New() (*Dropper, error) {
	d := &Dropper{vips: map[denyAddress]bool{}, denied: newTable()}
	if err := Object().Load(loader.Options{}, &d.objects.denyPrograms, &d.objects.denyMaps); err != nil {
		return nil, err
	}
	info, err := d.objects.PharosDeny.Info()
	if err == nil {
		id, _ := info.ID()
		d.id = int(id)
		err = d.try()
	}
	if err != nil {
		_ = d.objects.Close()
		return nil, fmt.Errorf("the program does not work on this kernel: %w", err)
	}
	d.place = place.Held()
	return d, nil
}

// try runs the program with packets of each address family: a kernel may refuse what a program does
// only when a packet comes.
func (d *Dropper) try() error {
	const dropped = 2 // TC_ACT_SHOT
	for client, vip := range map[netip.Addr]string{testpacket.Client4: "192.0.2.1", testpacket.Client6: "2001:db8::1"} {
		to := netip.MustParseAddr(vip)
		for _, want := range []uint32{testpacket.Unspec, dropped} {
			if want == dropped {
				if err := d.Set([]netip.Addr{to}, []Denial{{netip.PrefixFrom(client, client.BitLen()), time.Now().Add(time.Hour)}}); err != nil {
					return err
				}
			}
			frame := testpacket.Segment(netip.AddrPortFrom(to, 9))
			action, err := d.objects.PharosDeny.Run(&ebpf.RunOptions{Data: frame, DataOut: make([]byte, len(frame)+64)})
			if err != nil {
				return fmt.Errorf("run the program: %w", err)
			}
			if action != want {
				return fmt.Errorf("a packet from %s has the action %d, not %d", client, int32(action), int32(want))
			}
		}
	}
	if err := d.objects.Dropped.Put(uint32(0), make([]uint64, ebpf.MustPossibleCPU())); err != nil {
		return fmt.Errorf("set the count to 0: %w", err)
	}
	return d.Set(nil, nil)
}

// maxDrift is how far the end of a denial may be from what was configured, after the machine's clock
// was set.
const maxDrift = time.Second

// Set has packets dropped that these clients send to these VIPs, and no others.
func (d *Dropper) Set(vips []netip.Addr, denials []Denial) error {
	return d.Change(vips, denials, slices.Collect(maps.Keys(d.denied.until)))
}

// Change is like Set, but keeps the denials that are neither replaced nor gone. It writes only the entries that change. After an error,
// the next call writes the rest.
func (d *Dropper) Change(vips []netip.Addr, set []Denial, gone []netip.Prefix) error {
	d.denied.change(set, gone)
	if boot := time.Now().Round(0).Add(-attach.Monotonic()); boot.Sub(d.boot).Abs() >= maxDrift {
		d.boot = boot
		for p := range d.denied.until {
			d.denied.outdated[p] = true
		}
	}
	return errors.Join(d.writeDenials(), d.writeVIPs(vips))
}

func (d *Dropper) writeDenials() error {
	// Old entries are removed first, since the map may not have room for both old and new ones.
	for _, puts := range []bool{false, true} {
		for p := range d.denied.outdated {
			until, denied := d.denied.longest(p)
			if denied != puts {
				continue
			}
			family, word := wordsOf(p.Addr())
			key := denyNetwork{Bits: uint32(32 + p.Bits()), Family: family, Word: word}
			if denied {
				if err := d.objects.Denied.Put(&key, uint64(max(0, until.Sub(d.boot)))); err != nil {
					return fmt.Errorf("write a denied network into the kernel: %w", err)
				}
			} else if err := remove(d.objects.Denied, &key); err != nil {
				return err
			}
			delete(d.denied.outdated, p)
		}
	}
	d.denied.outdated = map[netip.Prefix]bool{} // A map that was large stays slow to iterate.
	return nil
}

func (d *Dropper) writeVIPs(vips []netip.Addr) error {
	wantVIPs := map[denyAddress]bool{}
	for _, a := range vips {
		family, word := wordsOf(a.Unmap())
		wantVIPs[denyAddress{Family: family, Word: word}] = true
	}
	for key := range d.vips {
		if wantVIPs[key] {
			continue
		}
		if err := remove(d.objects.Vips, &key); err != nil {
			return err
		}
		delete(d.vips, key)
	}
	for key := range wantVIPs {
		if d.vips[key] {
			continue
		}
		if err := d.objects.Vips.Put(&key, uint32(1)); err != nil {
			return fmt.Errorf("write a VIP into the kernel: %w", err)
		}
		d.vips[key] = true
	}
	return nil
}

// remove deletes a key from a map, if it is there.
func remove(m *ebpf.Map, key any) error {
	if err := m.Delete(key); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
		return fmt.Errorf("delete from %s: %w", m, err)
	}
	return nil
}

// Attach has the program on exactly these interfaces. If some of them do not take it, it is on the
// others.
func (d *Dropper) Attach(interfaces []string) (err error) {
	d.on, err = d.place.Keep(d.on, interfaces, d.objects.PharosDeny.FD(), d.id)
	return err
}

// Dropped returns how many packets the program has dropped.
func (d *Dropper) Dropped() uint64 {
	var each []uint64
	if d.objects.Dropped.Lookup(uint32(0), &each) != nil {
		return 0
	}
	sum := uint64(0)
	for _, n := range each {
		sum += n
	}
	return sum
}

// Close removes the program from the interfaces, unless another process has replaced it there.
func (d *Dropper) Close() error {
	err := d.Attach(nil)
	d.place.Kernel.Close()
	return errors.Join(err, d.objects.Close())
}

// CleanUp removes the program that a killed process has left on any interface.
func CleanUp() error { return place.CleanUp() }

// wordsOf converts an address to the program's form.
func wordsOf(a netip.Addr) (family uint32, word [4]uint32) {
	if a.Is4() {
		b := a.As4()
		word[0] = binary.NativeEndian.Uint32(b[:])
		return unix.AF_INET, word
	}
	b := a.As16()
	for i := range word {
		word[i] = binary.NativeEndian.Uint32(b[4*i:])
	}
	return unix.AF_INET6, word
}
