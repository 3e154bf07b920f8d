package tally

import (
	"net/netip"
	"testing"
	"time"
)

func TestTheClientsOfABusyOwnerLeaveThoseOfAnother(t *testing.T) {
	c := NewClients()
	crowd := func() {
		for i := range 20000 {
			c.Note(0, "shop", netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), time.Second, Load{Requests: 1})
		}
	}
	crowd()
	for i := range byte(3) {
		c.Note(0, "blog", netip.AddrFrom4([4]byte{192, 0, 2, i}), time.Second, Load{Requests: 1})
	}
	crowd()
	if top := c.Top(time.Second, "blog", 10); len(top) != 3 {
		t.Errorf("the clients of the quiet owner are %v", top)
	}
}
