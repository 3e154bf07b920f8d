//test:external
package steer

import (
	"fmt"
	"io"
	"net/netip"
	"testing"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// BenchmarkSteering reports the time that the program takes for a packet, without that of an
// empty program. There are 32 connections, each with a request in flight. It measures packets
// at the node that has the connections, at a node that does not know them and steers them,
// and packets that arrive by the tunnel.
func BenchmarkSteering(b *testing.B) {
	f := newFabric(b, 2)
	f.serve("n1", vip4)
	all, idle := f.steer(false), map[string]*ebpf.Program{}
	for _, node := range f.names {
		idle[node] = xdptest.Idle(b)
		f.In(node, func() {
			if err := (attach.Filter{Name: "idle", Priority: 1}).Attach("eth1", idle[node].FD()); err != nil {
				b.Fatal(err)
			}
		})
	}
	var connections []xdptest.Connection
	for range 32 {
		connections = append(connections, f.dial(vip4))
	}
	buffer := make([]byte, 100)
	exchange := func(n int) {
		for ; n > 0; n -= len(connections) {
			for _, c := range connections {
				if _, err := c.Write(buffer); err != nil {
					b.Fatal(err)
				}
			}
			for _, c := range connections {
				if _, err := io.ReadFull(c, buffer); err != nil {
					b.Fatal(err)
				}
			}
		}
	}
	enabled, err := ebpf.EnableStats(unix.BPF_STATS_RUN_TIME)
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = enabled.Close() }()
	stats := func(p *ebpf.Program) *ebpf.ProgramStats {
		s, err := p.Stats()
		if err != nil {
			b.Fatal(err)
		}
		return s
	}
	for _, row := range []struct {
		by    string // the node to which the router sends the packets
		units map[string]string
	}{{"n1", map[string]string{"n1": "ns/known"}}, {"n2", map[string]string{"n2": "ns/handed-on", "n1": "ns/taken-in"}}} {
		f.bring(row.by)
		exchange(1000)
		before := map[*ebpf.Program]*ebpf.ProgramStats{}
		for node := range row.units {
			for _, p := range []*ebpf.Program{all[node].state.program.objects.Steer, idle[node]} {
				before[p] = stats(p)
			}
		}
		exchange(b.N)
		each := func(p *ebpf.Program) float64 {
			after := stats(p)
			return float64(after.Runtime-before[p].Runtime) / float64(after.RunCount-before[p].RunCount)
		}
		for node, unit := range row.units {
			b.ReportMetric(each(all[node].state.program.objects.Steer)-each(idle[node]), unit)
		}
	}
}

// BenchmarkTableChange uses the largest possible number of nodes, of which one comes and goes.
// It measures the time until packets follow the change and a new node has answered. All nodes
// but the first are one machine with many addresses, whose program answers for them.
func BenchmarkTableChange(b *testing.B) {
	f := newFabric(b, 2)
	var nodes []Node
	for i := range MaxNodes {
		n := Node{Name: fmt.Sprintf("n%d", i+1), Address: f.address("n1"), Alive: true}
		if i > 0 {
			n.Address = netip.AddrFrom4([4]byte{10, 9, 2, byte(i + 1)})
		}
		if i > 1 {
			f.In("n2", func() { f.Command("ip", "addr", "add", n.Address.String()+"/24", "dev", "eth1") })
		}
		nodes = append(nodes, n)
	}
	all := map[string]*Steering{}
	apply := func(node string, nodes []Node) {
		table := f.table(node, false)
		table.Nodes = nodes
		if err := all[node].Apply(&table); err != nil {
			b.Fatal(err)
		}
	}
	for _, node := range f.names {
		all[node] = New(Config{})
		f.Start(node, all[node].Run)
		apply(node, nodes)
	}
	f.await(all["n1"], "all nodes work", (*Steering).Whole)
	for i := 0; b.Loop(); i++ {
		members := MaxNodes - 1 + i%2
		apply("n1", nodes[:members])
		f.await(all["n1"], "the change is carried out", func(s *Steering) bool { return len(s.Status().Nodes) == members-1 && s.Whole() })
	}
}
