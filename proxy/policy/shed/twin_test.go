package shed

import (
	"net/netip"
	"testing"
	"time"
)

// A twin answers as its limiter would, and using it up leaves the limiter as it was.
func TestATwinAnswersLikeItsLimiter(t *testing.T) {
	l := NewClientLimiter(ClientConfig{Key: ByAddress, Rate: 1, Burst: 5, Connections: 2, PrefixV6: 64}, NewSeed())
	key, now := l.AddressKey(netip.MustParseAddr("192.0.2.1")), time.Hour
	if u := l.Use(key, now); u != (Use{Left: 5, Burst: 5, Rate: 1, Most: 2}) {
		t.Errorf("a client that has done nothing: %+v", u)
	}
	for range 3 {
		l.Allow(key, now)
	}
	slot, _ := l.AcquireKey(key)
	before := l.Use(key, now)
	if before != (Use{Left: 2, Burst: 5, Rate: 1, Open: 1, Most: 2}) {
		t.Errorf("after three requests and a connection: %+v", before)
	}
	twin := l.Twin(key, now)
	for i, want := range []bool{true, true, false} {
		if ok, _ := twin.Allow(key, now); ok != want {
			t.Errorf("request %d at the twin: %v, want %v", i+1, ok, want)
		}
	}
	for i, want := range []bool{true, false} {
		if _, ok := twin.AcquireKey(key); ok != want {
			t.Errorf("connection %d at the twin: %v, want %v", i+1, ok, want)
		}
	}
	if after := l.Use(key, now); after != before {
		t.Errorf("asking the twin changed the limiter: %+v", after)
	}
	l.Release(slot)
}
