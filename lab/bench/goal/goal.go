// Package goal judges the ratio of Pharos's cost to that of the best peer. Each case of the benchmarks has a goal, and a
// ratio that an earlier run has recorded in ratios.txt. A missed goal is only reported. A ratio that is worse than the
// recorded one is a regression.
package goal

import (
	"bytes"
	_ "embed"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// Default is the goal of a case that the table does not list.
const Default = 0.5

// Idle starts the names of the cases without traffic. Their goals may be above 1, up to 2, since the peers have no
// replicated configuration and no self-check to keep running.
const Idle = "idle-"

// HTTP3 starts the names of the cases with HTTP/3. Their goals may be up to 2 as well, since QUIC runs in a library's goroutines.
const HTTP3 = "http3-"

// Ratio is the cost of Pharos divided by that of a peer.
type Ratio struct {
	Value float64 `json:"value"`
	Error float64 `json:"standard_error,omitempty"` // 0: unknown
	Peer  string  `json:"peer"`
}

// Mean returns the geometric mean of the ratios of some rounds, and its standard error. The error is 0 after one round.
func Mean(ratios []float64) (mean, standardError float64) {
	n := float64(len(ratios))
	var sum, squares float64
	for _, r := range ratios {
		x := math.Log(r)
		sum, squares = sum+x, squares+x*x
	}
	mean = math.Exp(sum / n)
	if n < 2 {
		return mean, 0
	}
	return mean, mean * math.Sqrt(max(0, squares-sum*sum/n)/(n-1)/n)
}

// Row is what the table has for a case.
type Row struct {
	Goal     float64 // above 0, and at most 1 (but see Idle and HTTP3); 0: the case has no goal
	Recorded *Ratio  // nil: no run was recorded
}

// Table has the rows by the name of their case.
type Table map[string]Row

//go:embed ratios.txt
var checkedIn string

// CheckedIn returns the table that this program was built with.
func CheckedIn() (Table, error) { return Parse(checkedIn) }

// Of returns the row of a case.
func (t Table) Of(name string) Row {
	if row, ok := t[name]; ok {
		return row
	}
	return Row{Goal: Default}
}

// Missed describes how a ratio misses the goal. It returns "" if it does not.
func (r Row) Missed(now Ratio) string {
	if r.Goal == 0 || now.Value <= r.Goal {
		return ""
	}
	return fmt.Sprintf("it costs %.2f times as much as %s, and the goal is at most %.2f", now.Value, now.Peer, r.Goal)
}

// Regressed describes how a ratio is worse than the recorded one by more than the noise. It returns "" if it is not.
//
// The noise is three standard errors of the difference. It is at least a tenth of the ratio, since the rounds of one run
// agree better than two runs do.
func (r Row) Regressed(now Ratio) string {
	if r.Recorded == nil {
		return ""
	}
	noise := max(3*math.Hypot(now.Error, r.Recorded.Error), math.Abs(r.Recorded.Value)/10)
	if now.Value <= r.Recorded.Value+noise {
		return ""
	}
	return fmt.Sprintf("it costs %.2f times as much as %s, but %.2f is recorded, and the noise is %.2f", now.Value, now.Peer, r.Recorded.Value, noise)
}

const heading = `# The cost of Pharos divided by that of the best peer: CPU time or, for held connections, memory.
# Edit the goals here. RECORD=1 makes "make bench", "make bench-idle" and "make bench-l4" rewrite the other columns.
`

// Parse reads a table. Each line has a case and its goal or "-". It may continue with a ratio, its error and the peer.
func Parse(text string) (Table, error) {
	t := Table{}
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) == 0 || strings.HasPrefix(f[0], "#") {
			continue
		}
		most := 1.0
		if strings.HasPrefix(f[0], Idle) || strings.HasPrefix(f[0], HTTP3) {
			most = 2
		}
		row, ok := parseRow(f[1:], most)
		if _, twice := t[f[0]]; !ok || twice {
			return nil, fmt.Errorf("invalid line %q in the table of ratios: want a new case, a goal of at most %g or -, and optionally a ratio, its error and the peer", strings.TrimSpace(line), most)
		}
		t[f[0]] = row
	}
	return t, nil
}

func parseRow(f []string, most float64) (row Row, ok bool) {
	ok = len(f) == 1 || len(f) == 4
	number := func(text string) float64 {
		n, err := strconv.ParseFloat(text, 64)
		ok = ok && err == nil && !math.IsNaN(n) && !math.IsInf(n, 0)
		return n
	}
	if ok && f[0] != "-" {
		row.Goal = number(f[0])
		ok = ok && row.Goal > 0 && row.Goal <= most
	}
	if len(f) == 4 {
		row.Recorded = &Ratio{Value: number(f[1]), Error: number(f[2]), Peer: f[3]}
	}
	return row, ok
}

// Record replaces the recorded ratios of some cases in a file. The goals and all other cases stay.
func Record(file string, ratios map[string]Ratio) error {
	text, err := os.ReadFile(file) // #nosec G304 -- The developer names the file.
	if err != nil {
		return fmt.Errorf("record the ratios: %w", err)
	}
	t, err := Parse(string(text))
	if err != nil {
		return fmt.Errorf("record the ratios in %s: %w", file, err)
	}
	for name, r := range ratios {
		t[name] = Row{Goal: t.Of(name).Goal, Recorded: &r}
	}
	return os.WriteFile(file, t.text(), 0o600)
}

func (t Table) text() []byte {
	out := bytes.NewBufferString(heading)
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "# case\tgoal\tratio\terror\tpeer")
	for _, name := range slices.Sorted(maps.Keys(t)) {
		goal, recorded := "-", ""
		if g := t[name].Goal; g > 0 {
			goal = strconv.FormatFloat(g, 'f', -1, 64)
		}
		if r := t[name].Recorded; r != nil {
			recorded = fmt.Sprintf("\t%.3f\t%.3f\t%s", r.Value, r.Error, r.Peer)
		}
		_, _ = fmt.Fprintf(w, "%s\t%s%s\n", name, goal, recorded)
	}
	_ = w.Flush() // A buffer does not fail.
	return out.Bytes()
}
