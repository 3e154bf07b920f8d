package probe

import (
	"errors"
	"fmt"
	"time"

	"github.com/pharos-lb/pharos/vip/firewall"
)

// Outcome is the result of one probe.
type Outcome struct {
	Err error // nil: the probe has passed
	// Late means that this process did not get enough CPU time, file descriptors or ports for
	// a valid result. The outcome then does not count, because otherwise a busy machine would
	// withdraw VIPs that it serves.
	Late bool
}

// Verdict is the conclusion about an address of a listener from all its probes. It is a
// value. The zero Verdict means that nothing is known yet.
type Verdict struct {
	Proven bool   // a probe has passed, and the address has not fallen since
	Fallen bool   // too many probes in a row have failed
	Why    string // error of the last probe, if that has failed
	row    int    // number of failures in a row
}

// Step returns the verdict after another outcome. A single success makes the address proven.
// It falls after as many failures in a row as fall says.
func (v Verdict) Step(o Outcome, fall int) Verdict {
	switch {
	case o.Err == nil:
		return Verdict{Proven: true}
	case o.Late:
		return v
	}
	v.row++
	v.Why = o.Err.Error()
	if v.row >= fall {
		v.Proven, v.Fallen = false, true
	}
	return v
}

// Doubted reports whether the last probes have failed, but not often enough for the address
// to fall.
func (v Verdict) Doubted() bool { return v.row > 0 && !v.Fallen }

// State is the result of all checks of a self-check. A State that was returned does not change any
// more.
type State struct {
	// Targets has the verdict on each address that is probed.
	Targets map[Key]Verdict
	// Refused has the ports that the machine's firewall refuses, and Unchecked those for which that is not known yet.
	Refused   map[firewall.Port]firewall.Refusal
	Unchecked map[firewall.Port]bool
	// Owed is how long an event loop has not answered. It is 0 unless that is too long.
	Owed time.Duration
	// Disk and Descriptors say what is used up. They are empty if nothing is.
	Disk, Descriptors string
}

// errAnswer means that another program listens at the address, or that the proxy has a bug.
var errAnswer = errors.New("the answer did not come from this node's proxy")

func wrongAnswer(got []byte) error { return fmt.Errorf("%w: %.40q", errAnswer, got) }
