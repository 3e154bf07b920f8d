package bgp

import (
	"net/netip"
	"testing"
)

// GoBGP sends nothing for a route that is withdrawn between the start of a session and its first UPDATE. Nobody may wait for it.
func TestAWithdrawalIsConfirmedWhenTheRouterDoesNotHaveTheRoute(t *testing.T) {
	prefix := netip.MustParsePrefix(vip4)
	o := newObserver(params{})
	o.peer.IPv4 = true
	s := &session{state: stateEstablished, link: &link{observer: o}}
	r, due := s.receiptFor(step{action: withdraw, route: Route{Prefix: prefix}})
	if !due || !s.settled(r) {
		t.Errorf("before the announcement: the receipt is due: %v, and settled: %v", due, s.settled(r))
	}
	o.told[prefix] = true
	if s.settled(r) {
		t.Error("the receipt is settled, although the announcement has gone out, and its withdrawal has not")
	}
}

// This is the same with GoBGP. Only some of the withdrawals come before its first UPDATE.
func TestAWithdrawalRightAfterTheStartOfASessionIsConfirmed(t *testing.T) {
	for range 20 {
		r, s := newFakeRouter(t, openMessage(65000, 0)), startSpeaker(t) // With a hold time, its end would end the wait.
		reconcile(t, s, state(r.neighbor("one", route(vip4, "10.0.1.2"))))
		p := r.accept()
		awaitStatus(t, s, "one", "established", established)
		reconcile(t, s, state(r.neighbor("one")))
		_ = p.conn.Close()
		reconcile(t, s, state())
	}
}
