package steer

import (
	"fmt"
	"time"
)

// Settings for monitoring the other nodes. The program of the other node sends each
// probe back, and this node's program marks it on arrival. This proves that both
// programs work, which counters could not.
const (
	probeInterval = 100 * time.Millisecond
	// probeFall is the number of consecutive lost probes after which a node gets no
	// more packets. After the first lost probe, it is asked last. Clients send the
	// packets that were lost before again.
	probeFall = 6
	// bigEvery is the interval of big probes: one in bigEvery probes has the maximum
	// size for the route to the node.
	bigEvery = 8
	// bigFall is the number of consecutive lost big probes after which the MTU of the
	// route is considered too small. Connections are reset if this is wrong, so a few
	// chance losses must not be enough.
	bigFall = 5
	// provenFall replaces bigFall once a big probe has come back. The likelier cause of
	// losses is then a full queue, which still has room for small packets.
	provenFall = 25
)

// echo is the answer to a probe.
type echo struct {
	number uint32
	big    bool
	// seen is true if this node's program has marked the answer on arrival.
	seen bool
}

// reach has the results of the probes to one node. It is an immutable value: its
// methods return the next value. The zero value means that nothing is known yet.
type reach struct {
	works   bool
	why     string // This says why the node does not work. It is empty if the node works, or if nothing is known yet.
	decided bool   // it is known whether the node works

	number        uint32 // number of the last probe; the first is 1
	big           bool   // the last probe was a big one
	answered      bool   // the last probe was answered
	lost, bigLost int    // consecutive lost probes
	proven        bool   // a big probe has come back
	unseen        bool
}

// next returns the number of the next probe, and whether it must be a big one. If
// the previous probe has no answer yet, it counts as lost.
func (r reach) next() (reach, uint32, bool) {
	if r.number > 0 && !r.answered {
		if r.big {
			r.bigLost++
		} else {
			r.lost++
		}
		r = r.judge()
	}
	r.number++
	// The second probe is big, so that a wrong MTU is found at the start. A lost one is
	// repeated as soon as a small one has shown that the node is there.
	r.big = r.number%bigEvery == 2 || r.bigLost > 0 && r.answered && !r.big
	r.answered = false
	return r, r.number, r.big
}

// heard processes an answer. A late one also proves that the node works.
func (r reach) heard(e echo) reach {
	age := r.number - e.number
	if age >= probeFall-1 {
		return r // the next lost probe would undo its effect
	}
	r.answered = r.answered || age == 0
	r.unseen = !e.seen
	if e.big {
		r.bigLost, r.proven = 0, true
	}
	r.lost = min(r.lost, int(age))
	r.works, r.decided, r.why = true, true, ""
	return r.judge()
}

// failed records that a probe could not be sent.
func (r reach) failed(why error) reach {
	if r.works && r.lost < probeFall-1 {
		return r // The error may pass, so the probe only counts as lost.
	}
	r.works, r.decided, r.why = false, true, why.Error()
	r.answered = true // so that it does not also count as lost
	return r
}

// doubtful reports whether the node works but has not answered the last probes.
func (r reach) doubtful() bool { return r.works && r.lost > 0 }

// fellSilent reports whether the node has answered probes before, but none of the last four.
func (r reach) fellSilent() bool { return r.proven && r.lost >= 4 }

// missed is like fellSilent, but two lost probes are enough.
func (r reach) missed() bool { return r.proven && r.lost >= 2 }

// calm reports whether the node works, and has answered each probe but perhaps the last.
func (r reach) calm() bool { return r.works && r.lost == 0 && r.bigLost == 0 && !r.unseen }

// judge gives up the node if the probes show a reason for that.
func (r reach) judge() reach {
	switch {
	case r.lost >= probeFall:
		r.bigLost = 0 // big probes could not be answered either
		// The text must stay the same, since each new one makes the node check all its VIPs.
		r.why = fmt.Sprintf("it has answered none of the last %d probes: it is down, does not steer, or UDP to the tunnel's port is blocked", probeFall)
	case r.unseen:
		r.why = "its answers arrive on an interface where this node does not steer"
	case r.bigLost >= provenFall, r.bigLost >= bigFall && !r.proven:
		r.why = "small probes come back, but full-size ones do not: set the MTU of the path on the route to that node"
	default:
		return r
	}
	r.works, r.decided = false, true
	return r
}
