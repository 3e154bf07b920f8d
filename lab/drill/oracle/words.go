package oracle

import (
	"fmt"
	"strings"
	"time"
)

// These functions return the words for where the traffic went: to a router's next hops or, on
// a segment without a router, to the holder of the VIP.

func (j *judge) unrecorded() string {
	if j.h.Segment {
		return "the client's neighbor entry for the VIP was not recorded"
	}
	return "the router's next hops were not recorded"
}

// unseen returns the text for a step whose effect has never occurred.
func (j *judge) unseen(s Step) string {
	victim := j.victimOf(s)
	switch {
	case s.Effect == Vanish:
		return fmt.Sprintf("after %s, the router never lost its next hops", s.Name)
	case s.Effect == Refill:
		return fmt.Sprintf("after %s, the router did not regain all its next hops", s.Name)
	case j.h.Segment && s.Effect == Returns:
		return fmt.Sprintf("after %s, %s did not get the VIP back", s.Name, victim)
	case j.h.Segment:
		return fmt.Sprintf("after %s, the VIP never left %s", s.Name, victim)
	case s.Effect == Returns:
		return fmt.Sprintf("after %s, %s never came back among the router's next hops", s.Name, victim)
	}
	return fmt.Sprintf("after %s, %s never left the router's next hops", s.Name, victim)
}

// moved returns the text for next hops that have changed, but had to stay.
func (j *judge) moved(s Step, at time.Duration, hops []string) string {
	to := strings.Join(hops, ", ")
	switch {
	case j.h.Segment && to == "":
		return fmt.Sprintf("after %s, at %v, the client did not know which machine has the VIP", s.Name, round(at))
	case j.h.Segment:
		return fmt.Sprintf("after %s, at %v, the VIP moved to %s", s.Name, round(at), to)
	case to == "":
		to = "none"
	}
	return fmt.Sprintf("after %s, at %v, the router's next hops became %s", s.Name, round(at), to)
}

// cutter returns the name of what cuts established connections without a fault of their node.
func (j *judge) cutter() string {
	if j.h.Segment {
		return "the VIP's move"
	}
	return "the router's re-hash"
}
