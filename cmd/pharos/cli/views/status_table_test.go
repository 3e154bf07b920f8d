package views

import (
	"strings"
	"testing"
)

func TestOneFaultOfTwoAddressesCountsOnce(t *testing.T) {
	down := []Reason{{Code: "session_down", Message: "to uplink1: interface eth1 is down"}}
	if got := firstReason(VIP{Announcing: true, AddressStatus: []addressStatus{{Reasons: down}, {Reasons: down}}}); got != down[0].Message {
		t.Errorf("got %q", got)
	}
}

func TestAnUnknownASNIsNotShownAsZero(t *testing.T) {
	var out strings.Builder
	sessionTable(&out, []Session{{Neighbor: "uplink1", State: "active", Flaps: 1}})
	if strings.Contains(out.String(), "0") {
		t.Errorf("got\n%s", out.String())
	}
}
