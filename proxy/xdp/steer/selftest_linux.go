package steer

import (
	"bytes"
	"fmt"
	"net/netip"

	"github.com/cilium/ebpf"

	"github.com/pharos-lb/pharos/proxy/xdp/testpacket"
)

// selfTestPort is the tunnel's port in the self-test. Any port works, since no packet reaches a network.
const selfTestPort = 7000

// try tests the program with packets. It steers them and receives them again, as two nodes
// would, for each address family. This is necessary because the kernel refuses some unsupported
// operations only when it processes a packet. try restores the program's maps.
func (p *program) try() error {
	for _, nodes := range [][2]netip.Addr{
		{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")},
		{netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::2")},
	} {
		t := Table{
			Port: selfTestPort, Nodes: []Node{{Name: "sender", Address: nodes[0]}, {Name: "receiver", Address: nodes[1]}},
			VIPs: []netip.Addr{netip.MustParseAddr("192.0.2.3"), netip.MustParseAddr("2001:db8::3")},
		}
		if err := p.setSets(t); err != nil {
			return err
		}
		for _, vip := range t.VIPs {
			if err := p.carry(t, testpacket.Segment(netip.AddrPortFrom(vip, 0))); err != nil { // no program can listen on port 0
				return fmt.Errorf("a packet for %s through the tunnel from %s: %w", vip, nodes[0], err)
			}
		}
	}
	if err := p.setSets(Table{}); err != nil {
		return err
	}
	for processor := range p.objects.Counts.MaxEntries() {
		if err := p.objects.Counts.Put(processor, &steerCounts{}); err != nil {
			return fmt.Errorf("set the counts to 0: %w", err)
		}
	}
	return nil
}

// carry sends a frame from the first node to the second, and checks that it arrives there
// unchanged.
func (p *program) carry(t Table, frame []byte) error {
	at := frame
	for slot, step := range []struct {
		name   string
		asks   []int
		action uint32
	}{{"forward it", []int{1}, testpacket.Redirect}, {"decapsulate it", nil, testpacket.OK}} {
		t.Self = t.Nodes[slot].Name
		a := asked{order: step.asks, ways: map[int]way{1: {ifindex: 1, mtu: 1500}}}
		if err := p.setTable(encode(t, a)); err != nil {
			return err
		}
		o := &ebpf.RunOptions{Data: at, DataOut: make([]byte, len(at)+128)}
		action, err := p.objects.Steer.Run(o)
		if err != nil {
			return fmt.Errorf("run the program: %w", err)
		}
		if action != step.action {
			return fmt.Errorf("the kernel does not %s: action %d", step.name, action)
		}
		at = o.DataOut
	}
	if !bytes.Equal(at, frame) {
		return fmt.Errorf("the packet has changed: % x", at)
	}
	return nil
}
