package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/pharos-lb/pharos/lab/bench"
	"github.com/pharos-lb/pharos/lab/bench/goal"
	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// IdleOptions are the settings of RunIdle.
type IdleOptions struct {
	Rounds   int          // turns of a second each
	Binary   string       // absolute path of pharos
	Lab      string       // the names of the two labs begin with it
	Progress func(string) // called with each step
}

// Validate returns an error if the options cannot be used.
func (o IdleOptions) Validate() error {
	if o.Rounds < 1 || o.Rounds > 100 {
		return fmt.Errorf("rounds: %d is not between 1 and 100", o.Rounds)
	}
	return nil
}

// idleCases are the sizes that are measured.
var idleCases = []IdleRow{{Case: goal.Idle + "1-vip", VIPs: 1}, {Case: goal.Idle + "200-vips", VIPs: 200}}

const (
	idleTurn   = time.Second
	idleSettle = 3 * time.Second // programs finish the work of their start in this time
)

// RunIdle measures what a node costs that has no traffic, and only stays ready for a failover. Pharos runs in one lab,
// and HAProxy, keepalived and BIRD in another one, at the same time.
func RunIdle(ctx context.Context, o IdleOptions) (*IdleReport, error) {
	if err := errors.Join(o.Validate(), missing(map[string]string{"haproxy": "haproxy", "keepalived": "keepalived", birdDaemon: "bird2"})); err != nil {
		return nil, err
	}
	table, err := goal.CheckedIn()
	if err != nil {
		return nil, err
	}
	r := &IdleReport{Schema: schema, Rounds: o.Rounds, Load: loadAverage()}
	for _, row := range idleCases {
		if err := o.measure(ctx, &row); err != nil {
			return nil, fmt.Errorf("measure %s: %w", row.name(), err)
		}
		r.add(row, table.Of(row.Case))
	}
	return r, nil
}

func (o IdleOptions) measure(ctx context.Context, row *IdleRow) error {
	return inLab(ctx, o.Lab+"-pharos", "anycast", o.Binary, func(ours *netns.Lab) error {
		return inLab(ctx, o.Lab+"-peers", "anycast", o.Binary, func(theirs *netns.Lab) error {
			o.Progress("starting both labs with " + row.name())
			vips := following(ours.VIPs()[0], row.VIPs)
			if err := idlePharos(ctx, ours, vips); err != nil {
				return fmt.Errorf("bring Pharos up: %w", err)
			}
			if err := idlePeers(ctx, theirs, vips); err != nil {
				return fmt.Errorf("bring HAProxy, keepalived and BIRD up: %w", err)
			}
			// Whoever has not announced the last VIP does not do the job, before the turns or after them.
			last := vips[len(vips)-1]
			announced := func() error { return errors.Join(awaitAllNodes(ctx, ours, last), awaitAllNodes(ctx, theirs, last)) }
			if err := announced(); err != nil {
				return err
			}
			if _, err := shares(ctx, idleSettle, ours, theirs); err != nil {
				return err
			}
			for range o.Rounds {
				both, err := shares(ctx, idleTurn, ours, theirs)
				if err != nil {
					return err
				}
				row.Pharos.Turns, row.Peers.Turns = append(row.Pharos.Turns, both[0]), append(row.Peers.Turns, both[1])
			}
			return announced()
		})
	})
}

// following returns n addresses in a row.
func following(first netip.Addr, n int) []netip.Addr {
	all := []netip.Addr{first}
	for len(all) < n {
		all = append(all, all[len(all)-1].Next())
	}
	return all
}

// idlePharos deploys the lab's cluster, and adds each further VIP with a listener.
func idlePharos(ctx context.Context, lab *netns.Lab, vips []netip.Addr) error {
	if err := deploy.Cluster(ctx, lab, nil); err != nil || len(vips) == 1 {
		return err
	}
	document, err := os.ReadFile(lab.ClusterFile())
	if err != nil {
		return err
	}
	first := lab.NodesOf(topo.RoleNode)[0].Name
	file, err := write(lab.NodeDir(first), "idle.yaml", withVIPs(string(document), vips[1:]))
	if err != nil {
		return err
	}
	if out, err := lab.Command(ctx, first, "pharos", "apply", "--wait", "-f", file).CombinedOutput(); err != nil {
		return fmt.Errorf("apply the VIPs: %w: %s", err, out)
	}
	return nil
}

// shares returns how much of a core the processes of a node take in each lab during a time, in percent. It is the mean
// of the lab's nodes.
func shares(ctx context.Context, during time.Duration, labs ...*netns.Lab) ([]float64, error) {
	type reading struct {
		lab, pid int
		at       time.Time
		cpu      time.Duration
	}
	var before []reading
	for i, lab := range labs {
		for _, n := range lab.NodesOf(topo.RoleNode) {
			pids, err := lab.Pids(n.Name)
			if err != nil {
				return nil, err
			}
			for _, pid := range pids {
				if cpu, err := bench.CPUOf(pid); err == nil { // otherwise it was a command, which has ended
					before = append(before, reading{i, pid, time.Now(), cpu})
				}
			}
		}
	}
	if err := pause(ctx, during); err != nil {
		return nil, err
	}
	all := make([]float64, len(labs))
	for _, r := range before {
		cpu, err := bench.CPUOf(r.pid)
		if err != nil {
			return nil, fmt.Errorf("process %d of lab %s ended during a turn", r.pid, labs[r.lab].Name())
		}
		all[r.lab] += 100 * (cpu - r.cpu).Seconds() / time.Since(r.at).Seconds() / float64(len(labs[r.lab].NodesOf(topo.RoleNode)))
	}
	return all, nil
}

// IdleReport is the result of RunIdle.
type IdleReport struct {
	Schema int       `json:"schema"` // version of this JSON: 1
	Rounds int       `json:"rounds"`
	Load   string    `json:"load"` // load average of one minute, at the start
	Rows   []IdleRow `json:"rows"`
	Faults []string  `json:"faults"` // regressions, and failed measurements
	Missed []string  `json:"missed_goals,omitempty"`
}

// IdleRow is what a node with some VIPs takes.
type IdleRow struct {
	Case   string      `json:"case"` // its name in the table of goals
	VIPs   int         `json:"vips"`
	Pharos Share       `json:"pharos"`
	Peers  Share       `json:"peers"`           // HAProxy, keepalived and BIRD together
	Ratio  *goal.Ratio `json:"ratio,omitempty"` // nil: the measurement failed
	Goal   float64     `json:"ratio_goal"`
}

// Share is CPU time, in percent of a core.
type Share struct {
	Median float64   `json:"median"`
	Turns  []float64 `json:"turns"`
}

func (row IdleRow) name() string {
	if row.VIPs == 1 {
		return "1 VIP"
	}
	return fmt.Sprintf("%d VIPs", row.VIPs)
}

func (s Share) String() string {
	return fmt.Sprintf("%.2f (%.2f to %.2f)", s.Median, slices.Min(s.Turns), slices.Max(s.Turns))
}

// add adds a row that has its turns, and judges it.
func (r *IdleReport) add(row IdleRow, want goal.Row) {
	for _, s := range []*Share{&row.Pharos, &row.Peers} {
		sorted := slices.Sorted(slices.Values(s.Turns))
		s.Median = (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
	}
	row.Goal = want.Goal
	if min(slices.Min(row.Pharos.Turns), slices.Min(row.Peers.Turns)) <= 0 {
		r.Rows, r.Faults = append(r.Rows, row), append(r.Faults, row.Case+": one side took no CPU time in a round")
		return
	}
	ratios := make([]float64, len(row.Pharos.Turns))
	for i, ours := range row.Pharos.Turns {
		ratios[i] = ours / row.Peers.Turns[i]
	}
	row.Ratio = &goal.Ratio{Peer: "haproxy+keepalived+bird"}
	row.Ratio.Value, row.Ratio.Error = goal.Mean(ratios)
	r.Rows = append(r.Rows, row)
	if missed := want.Missed(*row.Ratio); missed != "" {
		r.Missed = append(r.Missed, row.Case+": "+missed)
	}
	if worse := want.Regressed(*row.Ratio); worse != "" {
		r.Faults = append(r.Faults, row.Case+": "+worse)
	}
}

// Ratios returns the valid ratios, by case.
func (r *IdleReport) Ratios() map[string]goal.Ratio {
	ratios := map[string]goal.Ratio{}
	for _, row := range r.Rows {
		if row.Ratio != nil {
			ratios[row.Case] = *row.Ratio
		}
	}
	return ratios
}

// JSON writes the report for programs.
func (r *IdleReport) JSON(w io.Writer) error { return writeJSON(w, r) }

// Table writes the report for people.
func (r *IdleReport) Table(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "An idle node's CPU time in %% of a core: the median of %d turns, and their range. The load average was %s.\n\n", r.Rounds, r.Load)
	fmt.Fprintln(w, "CASE\tPHAROS\tHAPROXY+KEEPALIVED+BIRD\tRATIO\tGOAL")
	for _, row := range r.Rows {
		ratio := "-"
		if row.Ratio != nil {
			ratio = fmt.Sprintf("%.2f ± %.2f", row.Ratio.Value, row.Ratio.Error)
		}
		fmt.Fprintf(w, "%s\t%v\t%v\t%s\t%g\n", row.Case, row.Pharos, row.Peers, ratio, row.Goal)
	}
	for _, missed := range r.Missed {
		fmt.Fprintf(w, "misses the goal: %s\n", missed)
	}
	for _, fault := range r.Faults {
		fmt.Fprintf(w, "fails: %s\n", fault)
	}
	return w.Flush()
}
