package forward

import (
	"slices"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

func TestFlowsAreListedUntilTheyEnd(t *testing.T) {
	r := newRig(t, natTable(100))
	f := &Forwarding{state: state{program: r.program, plan: newPlan(r.table, rigWay), places: r.writer.ledger.servers.at}}
	are := func(want ...Flow) {
		t.Helper()
		var got []Flow
		if err := f.Flows(func(one Flow) { got = append(got, one) }); err != nil || !slices.Equal(got, want) {
			t.Fatalf("got %+v (%v), want %+v", got, err, want)
		}
	}
	are()
	syn := packet{from: client4, to: vip4, flags: xdptest.SYN}
	sent := r.forwarded(syn)
	are(Flow{Client: client4, Protocol: TCP, Service: "v4", Server: "a", Opening: true})
	r.forwarded(sent.reply(synACK))
	r.forwarded(syn.with(xdptest.ACK))
	are(Flow{Client: client4, Protocol: TCP, Service: "v4", Server: "a"})
	r.forwarded(syn.with(xdptest.FIN | xdptest.ACK))
	are(Flow{Client: client4, Protocol: TCP, Service: "v4", Server: "a", Closing: true})
	r.forwarded(sent.reply(xdptest.FIN | xdptest.ACK))
	are()

	r.forwarded(packet{from: client6, to: vip6, udp: true})
	are(Flow{Client: client6, Protocol: UDP, Service: "v6", Server: "a"})
	r.pass(2 * time.Minute)
	are()
}
