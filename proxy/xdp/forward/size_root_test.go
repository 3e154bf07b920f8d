package forward

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/cilium/ebpf"
)

// A million flows fit into 300 MiB of the kernel's memory, including all other
// maps. It runs alone, since a kernel may clear that memory
// without letting any other thread have the CPU.
//
//test:alone
func TestMemoryOfAMillionFlows(t *testing.T) {
	table := natTable(20000)
	table.MaxFlows = 1_000_000
	r := newRig(t, table)
	o := &r.objects
	var sum uint64
	for _, m := range []*ebpf.Map{
		o.Cells, o.Slots, o.Keys, o.Servers, o.Services, o.Endpoints, o.Doors, o.Rings, o.Usages, o.Openings, o.Refusals, o.Pieces, o.Members, o.Settings, o.Hand,
	} {
		info, err := m.Info()
		if err != nil {
			t.Fatal(err)
		}
		bytes, ok := info.Memlock()
		if !ok {
			t.Fatalf("the kernel does not tell how large %s is", m)
		}
		sum += bytes
	}
	t.Logf("%d MiB", sum>>20)
	if sum > 300<<20 {
		t.Errorf("the maps take %d MiB, want at most 300", sum>>20)
	}
}

// BenchmarkTableChange measures a change in which one of 100 servers goes down
// or comes back.
func BenchmarkTableChange(b *testing.B) {
	table := natTable(20000)
	table.Services = table.Services[:1]
	for i := range 99 {
		table.Services[0].Servers = append(table.Services[0].Servers, Server{
			Name: fmt.Sprint(i), Address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 9, 22, byte(i)}), 80), Weight: 1, State: Serving,
		})
	}
	r := newRig(b, table)
	for i := 0; b.Loop(); i++ {
		table.Services[0].Servers[7].State = Serving + State(i%2)*(Down-Serving)
		r.apply(table)
	}
}
