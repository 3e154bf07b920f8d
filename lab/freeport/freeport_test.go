package freeport

import (
	"net"
	"net/netip"
	"testing"
)

func TestPortsAreFreeAndNobodyElses(t *testing.T) {
	seen := map[netip.AddrPort]bool{}
	for range size / 2 {
		at := Local(t)
		if seen[at] || int(at.Port()) < block || int(at.Port()) >= block+size {
			t.Fatalf("%s, with ports from %d; given before: %v", at, block, seen[at])
		}
		seen[at] = true
	}
	other, itsLock := claim() // as another process does
	if itsLock == nil || other == block {
		t.Fatalf("another process has the ports from %d as well", other)
	}
	_ = itsLock.Close()
}

func TestATakenPortIsPassedOver(t *testing.T) {
	next := netip.AddrPortFrom(Local(t).Addr(), uint16(block+(last+1)%size))
	for name, take := range map[string]func() (interface{ Close() error }, error){
		"TCP": func() (interface{ Close() error }, error) { return net.Listen("tcp", next.String()) },
		"UDP": func() (interface{ Close() error }, error) { return net.ListenPacket("udp", next.String()) },
	} {
		taken, err := take()
		if err != nil {
			t.Fatal(err)
		}
		if got := Local(t); got == next {
			t.Errorf("%s is given, and somebody has it for %s", got, name)
		}
		_ = taken.Close()
		last = int(next.Port()) - block - 1
	}
}

func TestADialerGetsAPortThatAServerHasJustLeft(t *testing.T) {
	serve := func(at netip.AddrPort) net.Listener {
		l, err := net.Listen("tcp", at.String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	target, left := serve(Local(t)), Local(t)
	server := serve(left)
	client, err := net.Dial("tcp", left.String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_, _, _ = accepted.Close(), client.Close(), server.Close() // the side that closes first goes into TIME-WAIT
	last = int(left.Port()) - block - 1
	dialer, port := Dialer(t)
	c, err := dialer.Dial("tcp", target.Addr().String())
	if err != nil || port != left.Port() {
		t.Fatalf("a connection from port %d, want %d: %v", port, left.Port(), err)
	}
	_ = c.Close()
}
