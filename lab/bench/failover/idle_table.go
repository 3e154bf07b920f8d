package failover

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
)

// IdleReport is the result of RunIdle.
type IdleReport struct {
	Schema int       `json:"schema"` // version of this JSON: 1
	Rounds int       `json:"rounds"`
	Load   string    `json:"load"` // load average of one minute, at the start
	Rows   []IdleRow `json:"rows"`
	Faults []string  `json:"faults"` // where Pharos misses its goals
}

// IdleRow is what a node with some VIPs takes.
type IdleRow struct {
	VIPs   int     `json:"vips"`
	Pharos Share   `json:"pharos"`
	Peers  Share   `json:"peers"` // HAProxy, keepalived and BIRD together
	Goal   float64 `json:"goal"`  // for Pharos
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
func (r *IdleReport) add(row IdleRow) {
	for _, s := range []*Share{&row.Pharos, &row.Peers} {
		sorted := slices.Sorted(slices.Values(s.Turns))
		s.Median = (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
	}
	r.Rows = append(r.Rows, row)
	if row.Pharos.Median > row.Goal {
		r.Faults = append(r.Faults, fmt.Sprintf("with %s, Pharos takes %.2f %% of a core, and the goal is %g %%", row.name(), row.Pharos.Median, row.Goal))
	}
}

// JSON writes the report for programs.
func (r *IdleReport) JSON(w io.Writer) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(r)
}

// Table writes the report for people.
func (r *IdleReport) Table(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "An idle node's CPU time in %% of a core: the median of %d turns, and their range. The load average was %s.\n\n", r.Rounds, r.Load)
	fmt.Fprintln(w, "CASE\tPHAROS\tHAPROXY+KEEPALIVED+BIRD\tRATIO\tGOAL")
	for _, row := range r.Rows {
		fmt.Fprintf(w, "%s\t%v\t%v\t%.1f\t%g %%\n", row.name(), row.Pharos, row.Peers, row.Pharos.Median/row.Peers.Median, row.Goal)
	}
	for _, fault := range r.Faults {
		fmt.Fprintf(w, "\nmisses the goal: %s\n", fault)
	}
	return w.Flush()
}
