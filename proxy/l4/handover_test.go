package l4

import (
	"maps"
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/proxy/proxytest"
)

func TestAUDPClientKeepsItsServerInTheNextProcess(t *testing.T) {
	first, _ := proxytest.UDP(t, "127.0.0.1:0", "first")
	second, _ := proxytest.UDP(t, "127.0.0.1:0", "second")
	b := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows, first, second)
	c := b.client("127.0.0.1")
	before := exchange(t, c, "")
	flows := b.d.Flows()
	b.d.visit(func(p *packets) (_, _ int) { // The next process has no flow, and its next choice is the other server.
		p.end(p.oldest.next, noReason)
		return 0, 0
	})
	b.d.Inherit(flows)
	if again := b.d.Flows(); len(flows) != 1 || len(again) != 1 || again[0] != flows[0] {
		t.Errorf("flows %v, and for a second upgrade %v", flows, again)
	}
	if after := exchange(t, c, ""); after != before {
		t.Errorf("the client has moved from the %s server to the %s", before, after)
	}
}

func TestAContinuedFlowIsKnownToBothProcesses(t *testing.T) {
	server, _ := proxytest.UDP(t, "127.0.0.1:0", "a")
	b := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows, server)
	c := b.client("127.0.0.1")
	exchange(t, c, "")
	b.d.Inherit(b.d.Flows())
	b.d.visit(func(p *packets) (_, _ int) { // The next process has no flow.
		p.end(p.oldest.next, noReason)
		return 0, 0
	})
	exchange(t, b.client("127.0.0.1"), "")
	exchange(t, c, "")
	continued := b.d.TakeContinued()
	if len(continued) != 1 || continued[0].Client.String() != c.LocalAddr().String() || len(b.d.TakeContinued()) > 0 {
		t.Fatalf("continued: %v", continued)
	}
	b.d.Supersede(continued)
	if counts := b.d.Supersede(nil); !slices.Equal(slices.Collect(maps.Values(counts)), []int{1}) || b.d.Open() != 2 {
		t.Errorf("of %d flows, %v are superseded", b.d.Open(), counts)
	}
}
