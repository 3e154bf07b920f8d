package l7

import (
	"net/netip"
	"testing"
	"time"
)

func TestStrikes(t *testing.T) {
	s := strikes{}
	a, b := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	if n := s.of(a, 0); n != 0 {
		t.Errorf("a client that has done nothing has %d strikes", n)
	}
	for range 3 {
		s.add(netip.MustParseAddr("::ffff:192.0.2.1"), time.Second)
	}
	s.add(b, time.Second)
	for _, tt := range []struct {
		client string
		now    time.Duration
		want   int
	}{
		{"192.0.2.1", time.Second + strikeTime - 1, 3},
		{"192.0.2.1", time.Second + strikeTime, 0},
		{"192.0.2.2", time.Second, 0},
		{"2001:db8::ffff", time.Second, 1}, // of the same network
		{"2001:db8:0:1::1", time.Second, 0},
	} {
		if n := s.of(netip.MustParseAddr(tt.client), tt.now); n != tt.want {
			t.Errorf("%s has %d strikes at %v, want %d", tt.client, n, tt.now, tt.want)
		}
	}
	for i := range 2 * mostStruck {
		s.add(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), time.Second)
	}
	if len(s) > mostStruck {
		t.Errorf("%d clients are remembered", len(s))
	}
	if s.add(a, time.Hour); s.of(a, time.Hour) != 1 {
		t.Error("no room was made for a new client")
	}
}
