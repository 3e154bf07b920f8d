package rest

import (
	"net/netip"
	"strconv"
	"testing"
	"time"
)

func TestSessionsEnd(t *testing.T) {
	begin := time.Unix(1_000_000, 0)
	var s sessions
	idle, busy := s.begin("idle", begin), s.begin("busy", begin)
	for at := time.Duration(0); at < sessionLife; at += sessionIdle / 2 {
		if got := s.token(busy, begin.Add(at)); got != "busy" {
			t.Fatalf("after %v, the session in use has the token %q", at, got)
		}
	}
	if s.token(busy, begin.Add(sessionLife)) != "" {
		t.Error("a session in use goes on for ever")
	}
	if s.token(idle, begin.Add(sessionIdle)) != "" {
		t.Error("a session goes on without being used")
	}
	if s.token("", begin) != "" || s.token("guess", begin) != "" {
		t.Error("a secret that nobody has got is taken")
	}
}

func TestSessionsAreLimited(t *testing.T) {
	begin := time.Unix(1_000_000, 0)
	var s sessions
	first, second := s.begin("first", begin), s.begin("second", begin.Add(time.Second))
	s.token(first, begin.Add(2*time.Second))
	for i := range maxSessions - 1 {
		s.begin(strconv.Itoa(i), begin.Add(3*time.Second))
	}
	if len(s.open) != maxSessions {
		t.Errorf("there are %d sessions", len(s.open))
	}
	if s.token(first, begin.Add(4*time.Second)) == "" || s.token(second, begin.Add(4*time.Second)) != "" {
		t.Error("it was not the session that was used longest ago that made room")
	}
}

func TestFailuresCountByClient(t *testing.T) {
	begin := time.Unix(1_000_000, 0)
	var f failures
	one, neighbor, other := netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::2"), netip.MustParseAddr("2001:db8:0:1::1")
	for range maxFailures {
		if !f.allow(one, begin) {
			t.Fatal("refused too early")
		}
		f.add(one)
	}
	if f.allow(neighbor, begin) {
		t.Error("another address of the same network begins anew")
	}
	if !f.allow(other, begin) {
		t.Error("another client is refused")
	}
	if !f.allow(one, begin.Add(failuresTime)) {
		t.Error("a client is refused for ever")
	}
	for range maxFailures {
		f.add(one)
	}
	for i := range maxFailing + 10 {
		client := netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)})
		if !f.allow(client, begin.Add(failuresTime)) {
			t.Fatalf("a client is refused because %d others have failed", i+1)
		}
		f.add(client)
	}
	if len(f.from) > maxFailing {
		t.Errorf("%d clients are counted", len(f.from))
	}
	if f.allow(one, begin.Add(failuresTime)) {
		t.Error("a client begins anew because others have failed")
	}
}
