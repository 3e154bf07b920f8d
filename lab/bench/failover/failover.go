// Package failover measures the failover of Pharos, and compares it with other programs that
// share a virtual IP: keepalived on a segment without a router, and FRR's BGP with and without BFD
// behind a router. All get the same faults in the same labs, with the same probes. The same
// oracle judges them, only by the results of the clients. They take turns in one run, so that
// other work on the machine affects all of them alike.
//
// Each turn has a new lab, which is removed after it. So no addresses, neighbor entries or
// programs are left from an earlier turn.
//
// RunIdle measures what it costs to be ready for a failover, and RunSoak counts failovers that no fault has caused.
package failover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// interval is the time between two probes, each a new connection.
const interval = 2 * time.Millisecond

// Options are the settings of a run.
type Options struct {
	Contenders []Contender // some of Contenders; see Select
	Faults     []Fault
	Rounds     int           // turns of each contender with each fault; 0: only summarize Earlier
	Earlier    []*Report     // reports of other runs, whose turns are included
	Binary     string        // absolute path of pharos
	Lab        string        // name of the lab in each turn
	MaxLate    time.Duration // The prober may send this late. 0 means oracle.DefaultMaxLate.
	Progress   func(string)  // called with each step; may be nil
}

// Validate reports every fault at once.
func (o Options) Validate() error {
	var errs []error
	if o.Rounds < 0 || o.Rounds > 100 {
		errs = append(errs, fmt.Errorf("rounds: %d is not between 0 and 100", o.Rounds))
	}
	if o.Rounds == 0 && len(o.Earlier) == 0 {
		errs = append(errs, errors.New("rounds: 0 requires an earlier run to summarize"))
	}
	if o.MaxLate < 0 || o.MaxLate > time.Minute {
		errs = append(errs, fmt.Errorf("max_late: %v is not between 0 and 1m", o.MaxLate))
	}
	return errors.Join(errs...)
}

// attempts is how often a turn is tried until it is valid, since a shared machine may be too
// busy for a moment.
const attempts = 3

// Run gives each contender its turns. In each round, the faults follow one after the other.
// If an error occurs, Run also returns the results so far.
func Run(ctx context.Context, o Options) (*Report, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	if o.MaxLate == 0 {
		o.MaxLate = oracle.DefaultMaxLate
	}
	if o.Rounds > 0 {
		if err := checkPrograms(o.Contenders); err != nil {
			return nil, err
		}
	}
	defer sessionAhead()()
	r := newReport(o.Earlier)
	begun, load := time.Now(), loadAverage()
	err := o.run(ctx, r)
	if o.Rounds > 0 {
		r.add(Report{Started: begun, Took: time.Since(begun).Round(time.Second).String(), Cores: runtime.NumCPU(), Load: load + " to " + loadAverage()})
	}
	r.sum()
	return r, err
}

func (o Options) run(ctx context.Context, r *Report) error {
	for i := range o.Rounds {
		for _, f := range o.Faults {
			for _, c := range o.Contenders {
				if !f.hits(c) {
					continue
				}
				t, err := o.measure(ctx, c, f, r.turnsOf(c, f)+1)
				if err != nil {
					return fmt.Errorf("round %d, %s of %s: %w", i+1, f, c.Name, err)
				}
				r.Turns = append(r.Turns, t)
			}
		}
	}
	return nil
}

// measure repeats a turn until it is valid, or until there were enough attempts.
func (o Options) measure(ctx context.Context, c Contender, f Fault, round int) (t Turn, err error) {
	for range attempts {
		if t, err = o.turn(ctx, c, f, round); err != nil {
			return t, err
		}
		o.Progress(fmt.Sprintf("round %d, %s, %s: %s", round, f, c.Name, t.words()))
		if len(t.Invalid) == 0 {
			break
		}
	}
	return t, nil
}

func (t Turn) words() string {
	if len(t.Invalid) > 0 {
		return "invalid: " + strings.Join(t.Invalid, "; ")
	}
	text := fmt.Sprintf("gap %s, %d failed; after the repair: gap %s, %d failed", millis(t.During.Gap), t.During.Failed, millis(t.After.Gap), t.After.Failed)
	if !t.Returned {
		text += ", and " + t.Victim + " did not recover"
	}
	return text
}

// turnsOf returns the number of turns that a contender has had with a fault.
func (r *Report) turnsOf(c Contender, f Fault) (n int) {
	for _, t := range r.Turns {
		if t.Contender == c.Name && t.Fault == f {
			n++
		}
	}
	return n
}

// checkPrograms returns an error if programs are missing that the contenders need in addition
// to those of the lab.
func checkPrograms(contenders []Contender) error {
	needed := map[string]string{} // Debian's package by program
	for _, c := range contenders {
		switch {
		case c.Ours:
			continue
		case c.names:
			needed["knotd"], needed["unbound"] = "knot", "unbound"
		case c.Segment:
			needed["keepalived"] = "keepalived"
		default:
			needed[filepath.Join(frrDaemons, "bgpd")] = "frr"
		}
		needed["haproxy"] = "haproxy"
	}
	return missing(needed)
}

// missing returns an error if some of these programs are not installed. needed has Debian's package for each.
func missing(needed map[string]string) error {
	var missing []string
	for program, debian := range needed {
		if _, err := exec.LookPath(program); err != nil {
			missing = append(missing, debian)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return fmt.Errorf("the programs to compare with are not installed: as root, run apt-get install %s", strings.Join(missing, " "))
}

// loadAverage returns the machine's load average of one minute.
func loadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	first, _, _ := strings.Cut(string(text), " ")
	return first
}
