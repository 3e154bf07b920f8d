package oracle

import (
	"fmt"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// Unbroken demands that no established connection breaks, not even one of the victim. A probe that only times out is
// part of the gap instead: it gives up long before TCP does.
type Unbroken struct{}

func (Unbroken) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	held, probes, wrong := 0, 0, ""
	for _, l := range j.h.Held {
		if broke(l) {
			held++
		}
	}
	for _, p := range j.probes {
		if p.Stage == record.Established && (p.Outcome == record.Reset || p.Outcome == record.Closed) {
			probes++
		}
	}
	if held+probes > 0 {
		wrong = fmt.Sprintf("%d held connections and %d probes broke", held, probes)
	}
	return "no established connection breaks", f.from, wrong, nil
}

// KeptByOthers demands that the victim stays a next hop of all routers except the first.
type KeptByOthers struct{}

func (KeptByOthers) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	what := "the other routers keep " + j.h.Victim + " as a next hop"
	// To change an IPv6 route, FRR deletes it first, so an empty route shows nothing.
	without := func(c NextHops) bool { return len(c.Nodes) > 0 && !slices.Contains(c.Nodes, j.h.Victim) }
	for _, r := range j.h.Others {
		if i := slices.IndexFunc(r.Changes, without); i > 0 { // a spine never has it
			return what, r.Changes[i].At.Sub(j.v.Zero), r.Name + " dropped it", nil
		}
	}
	return what, f.from, "", nil
}
