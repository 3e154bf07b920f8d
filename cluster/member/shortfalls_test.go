package member

import (
	"fmt"
	"testing"
	"time"
)

// Nodes of different releases compare their filters.
func TestTheBitsOfANeedNeverChange(t *testing.T) {
	if got := fmt.Sprint(Need{Pool: "app"}.bits(), Need{Pool: "app", MinHealthy: 2}.bits()); got != "[393 416 998] [292 222 67]" {
		t.Error(got)
	}
}

func TestShortfallsHaveWhatWasAddedAndLittleElse(t *testing.T) {
	var s Shortfalls
	for i := range 100 {
		if s.Add(Need{Pool: fmt.Sprint("down", i)}); !s.Has(Need{Pool: fmt.Sprint("down", i)}) {
			t.Fatalf("pool %d is missing", i)
		}
	}
	wrong := 0
	for i := range 6000 {
		if s.Has(Need{Pool: fmt.Sprint("up", i)}) {
			wrong++
		}
	}
	if wrong > 150 {
		t.Errorf("%d false positives in 6,000", wrong)
	}
}

func TestAChangeOfShortfallsIsSentAtOnce(t *testing.T) {
	sent, want := Meta{Shortfalls: new(Shortfalls)}, Meta{Shortfalls: new(Shortfalls)}
	if _, tell := due(sent, want, time.Second); tell {
		t.Error("equal sets are sent again")
	}
	want.Shortfalls.Add(Need{Pool: "app"})
	if wait, tell := due(sent, want, time.Second); !tell || wait > 0 {
		t.Errorf("sent: %v, after %v", tell, wait)
	}
}

// The others must look for the owners of UDP flows before the routers move them.
func TestANoticeOfANewBandwidthIsSentAtOnce(t *testing.T) {
	if wait, tell := due(Meta{}, Meta{Shifts: 1}, time.Second); !tell || wait > 0 {
		t.Errorf("sent: %v, after %v", tell, wait)
	}
}
