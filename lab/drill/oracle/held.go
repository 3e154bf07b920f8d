package oracle

import (
	"fmt"
	"time"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// HeldWhole demands that at most [Limits].MaxFailed held connections break or cannot be opened. After an abrupt step,
// that applies only to those of the other nodes, and none of them may break.
type HeldWhole struct{}

func (HeldWhole) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	abrupt, limit, whose := j.h.Steps[0].Abrupt, j.v.Limits.MaxFailed, ""
	if abrupt {
		limit, whose = new(0), " of the other nodes"
	}
	if limit == nil || len(j.h.Held) == 0 {
		return "", 0, "", nil
	}
	var answered, lost int
	var slowest int64
	wrong := ""
	for _, l := range j.h.Held {
		if abrupt && j.ofVictim(l) {
			continue
		}
		answered, slowest = answered+l.Exchanges, max(slowest, l.Slowest)
		if l.Outcome == record.OK || l.Outcome == record.Finished {
			continue
		}
		if lost++; lost > *limit {
			wrong = fmt.Sprintf("%d failed, such as one after %v (%s: %s)", lost, round(j.relative(l.Ended)), l.Outcome, l.Detail)
		}
	}
	what := "no request fails"
	if *limit > 0 {
		what = fmt.Sprintf("at most %d requests fail", *limit)
	}
	return fmt.Sprintf("%s on the held connections%s (%d answered, the slowest in %v)", what, whose, answered, round(time.Duration(slowest))), f.from, wrong, nil
}

// ofVictim reports whether the victim may have had a connection.
func (j *judge) ofVictim(l record.Held) bool {
	node := j.nodeOf(l.Peer, l.Node)
	return node == "" || node == j.h.Victim
}

// ServedAgain demands that each client that held a connection to the victim gets an answer within this time of the
// end of the first step, or within [Limits].MaxSlow if that is longer. If its connection survives, its slowest request counts.
type ServedAgain struct{ Within time.Duration }

func (d ServedAgain) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	if slow := j.v.Limits.MaxSlow; slow != nil {
		d.Within = max(d.Within, *slow)
	}
	fault := j.starts[1]
	next := map[int]int64{} // by slot: the first answer on a connection that was opened after the fault
	for _, l := range j.h.Held {
		if l.Opened >= fault && l.Answered > 0 && (next[l.Slot] == 0 || l.Answered < next[l.Slot]) {
			next[l.Slot] = l.Answered
		}
	}
	var took []time.Duration
	never := 0
	for _, l := range j.h.Held {
		switch {
		case l.Opened >= fault || l.Ended < fault || !j.ofVictim(l):
		case !broke(l) && l.Asked > fault:
			took = append(took, time.Duration(l.Slowest))
		case next[l.Slot] == 0:
			never++
		default:
			took = append(took, max(0, j.relative(next[l.Slot])-f.from))
		}
	}
	if len(took)+never == 0 {
		if len(j.h.Held) == 0 {
			return "", 0, "", nil
		}
		return "", 0, "", &Reason{Code: VictimIdle, Message: j.h.Victim + " had none of the held connections: raise --held"}
	}
	what, all := fmt.Sprintf("the %d held clients of %s are served again within %v", len(took)+never, j.h.Victim, d.Within), latencyOf(took)
	times := fmt.Sprintf("half after %v, the last after %v", round(all.P50), round(all.Max))
	switch {
	case never > 0:
		return what, f.from, fmt.Sprintf("%d were not served until the drill ended", never), nil
	case all.Max > d.Within:
		return what, f.from, times, nil
	}
	return what + " (" + times + ")", f.from + all.Max, "", nil
}

// Migrated requires that every held connection has moved to a port that the router sends to another node, and was
// answered there or broke. Otherwise the run proves nothing.
type Migrated struct{}

func (Migrated) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	moved, newID, lost := 0, 0, 0
	for _, l := range j.h.Held {
		if l.Moved == 0 || l.Asked < l.Moved && !broke(l) {
			continue
		}
		moved++
		if l.NewID {
			newID++
		}
		if broke(l) {
			lost++
		}
	}
	if j.h.Begin == nil || moved == 0 || moved < j.h.Begin.Held && lost == 0 {
		return "", 0, "", &Reason{Code: FaultNotSeen, Message: fmt.Sprintf("only %d held connections moved to a port that the router sends to another node: "+
			"the router must hash ports, the responses must name the node (--node-header), and --hold must leave enough time", moved)}
	}
	wrong := ""
	if lost > 0 {
		wrong = fmt.Sprintf("%d broke", lost)
	}
	return fmt.Sprintf("%d connections continue through another node (%d after a NAT rebinding, %d after a migration)", moved, moved-newID, newID), f.from, wrong, nil
}
