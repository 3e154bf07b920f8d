package oracle

import (
	"fmt"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// Shed demands that the cluster handles an overload well. From Settled after the fault until
// its end, at least Served percent of the connections must be served. The others must be
// refused, and none may wait longer than Within, or than [Limits].MaxSlow if that is longer. If
// none was refused, there was no overload, and the run proves nothing.
type Shed struct {
	Settled time.Duration
	Served  int // at least this many percent
	Within  time.Duration
}

func (d Shed) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	if slow := j.v.Limits.MaxSlow; slow != nil {
		d.Within = max(d.Within, *slow)
	}
	from := f.from + d.Settled
	served, refused, silent, slowest := 0, 0, 0, time.Duration(0)
	for _, p := range j.v.Probes {
		if p.Due < from || p.Due >= f.to || p.Outcome == record.NotSent {
			continue
		}
		switch p.Outcome {
		case record.OK:
			served++
		case record.WrongAnswer:
			refused++
		default:
			silent++
		}
		slowest = max(slowest, p.Took)
	}
	all := served + refused + silent
	switch {
	case all == 0:
		return "", 0, "", &Reason{Code: WindowEmpty, Message: fmt.Sprintf("no probe was scheduled later than %v after the fault", d.Settled)}
	case refused+silent == 0:
		return "", 0, "", &Reason{Code: FaultNotSeen, Message: "no request was refused: the remaining servers were not overloaded"}
	}
	var wrong []string
	if share := 100 * served / all; share < d.Served {
		wrong = append(wrong, fmt.Sprintf("%d %% were served", share))
	}
	if silent > 0 {
		wrong = append(wrong, fmt.Sprintf("%d were not answered at all", silent))
	}
	if slowest > d.Within {
		wrong = append(wrong, fmt.Sprintf("one waited for %v", round(slowest)))
	}
	return fmt.Sprintf("under overload, %d %% of the requests are served, the others are refused, and each gets its answer within %v", d.Served, d.Within), from, strings.Join(wrong, ", "), nil
}
