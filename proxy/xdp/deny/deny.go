// Package deny drops the packets of denied clients in the kernel, at the ingress of the node's
// interfaces, before any other program or socket sees them (bpf/deny.c). Only packets for VIPs are
// dropped. A denial ends by the kernel's clock, also if the process was killed.
package deny

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/rlimit"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/filter"
	"github.com/pharos-lb/pharos/proxy/xdp/trial"
)

// Denial is a network of clients whose packets are dropped until a certain time.
type Denial struct {
	Network netip.Prefix
	Until   time.Time
}

// place is the program's filter on an interface. It comes before those of decapsulation, forwarding
// and steering.
var place = filter.Filter{Name: "pharos_deny", Priority: 7476}

// Dropper has the program in the kernel. It is for one goroutine.
type Dropper struct {
	place   filter.Filter // with its own socket
	objects denyObjects
	id      int
	on      []string // the interfaces that the program is on
	vips    map[denyAddress]bool
	denied  map[denyNetwork]time.Duration // until when, by the monotonic clock
}

// New loads the program into the kernel and tries it out. It is on no interface yet. The error says
// why this kernel or process cannot drop packets.
func New() (*Dropper, error) {
	_ = rlimit.RemoveMemlock() // if this fails and matters, loading the program reports the problem
	d := &Dropper{vips: map[denyAddress]bool{}, denied: map[denyNetwork]time.Duration{}}
	if err := loadDenyObjects(&d.objects, nil); err != nil {
		return nil, filter.Refusal(err)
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
	for client, vip := range map[netip.Addr]string{trial.Client4: "192.0.2.1", trial.Client6: "2001:db8::1"} {
		to := netip.MustParseAddr(vip)
		for _, want := range []uint32{trial.Unspec, dropped} {
			if want == dropped {
				if err := d.Set([]netip.Addr{to}, []Denial{{netip.PrefixFrom(client, client.BitLen()), time.Now().Add(time.Hour)}}); err != nil {
					return err
				}
			}
			frame := trial.Segment(netip.AddrPortFrom(to, 9))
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
	wantVIPs, want := map[denyAddress]bool{}, map[denyNetwork]time.Duration{}
	for _, a := range vips {
		a = a.Unmap()
		family, word := wordsOf(a)
		wantVIPs[denyAddress{Family: family, Word: word}] = true
	}
	wall, monotonic := time.Now(), filter.Monotonic()
	for _, one := range longest(denials) {
		family, word := wordsOf(one.Network.Addr())
		want[denyNetwork{Bits: uint32(32 + one.Network.Bits()), Family: family, Word: word}] = max(0, monotonic+one.Until.Sub(wall))
	}
	// Old entries are removed first, since the maps may not have room for both old and new ones.
	gone := errors.Join(purge(d.objects.Denied, d.denied, want), purge(d.objects.Vips, d.vips, wantVIPs))
	for key, until := range want {
		if old, ok := d.denied[key]; ok && (old-until).Abs() < maxDrift {
			continue
		}
		if err := d.objects.Denied.Put(&key, uint64(until)); err != nil {
			return errors.Join(gone, fmt.Errorf("write a denied network into the kernel: %w", err))
		}
		d.denied[key] = until
	}
	for key := range wantVIPs {
		if d.vips[key] {
			continue
		}
		if err := d.objects.Vips.Put(&key, uint32(1)); err != nil {
			return errors.Join(gone, fmt.Errorf("write a VIP into the kernel: %w", err))
		}
		d.vips[key] = true
	}
	return gone
}

// purge removes the keys from a map that are not wanted any more.
func purge[K comparable, V any](m *ebpf.Map, has, want map[K]V) error {
	for key := range has {
		if _, ok := want[key]; ok {
			continue
		}
		if err := m.Delete(&key); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
			return fmt.Errorf("delete from %s: %w", m, err)
		}
		delete(has, key)
	}
	return nil
}

// longest returns the denials with the time until which each network is denied by any of them. The
// program looks at the smallest network that has a client, and a larger one may be denied for longer.
func longest(denials []Denial) []Denial {
	out := slices.Clone(denials)
	for i := range out {
		out[i].Network = out[i].Network.Masked()
	}
	slices.SortFunc(out, func(a, b Denial) int {
		return cmp.Or(a.Network.Addr().Compare(b.Network.Addr()), cmp.Compare(a.Network.Bits(), b.Network.Bits()))
	})
	var around []Denial // the networks that have the present one, the largest first
	for i := range out {
		for len(around) > 0 && !around[len(around)-1].Network.Contains(out[i].Network.Addr()) {
			around = around[:len(around)-1]
		}
		if n := len(around); n > 0 && around[n-1].Until.After(out[i].Until) {
			out[i].Until = around[n-1].Until
		}
		around = append(around, out[i])
	}
	return out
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
