package report

import "fmt"

// figure is a value that is compared, over the valid runs of a drill.
type figure struct {
	code string // its name in Summary's JSON
	what string // name for people
	unit string // ms, percent, connections
	row  Row
}

// list returns the figures of a summary. r is one of its runs.
func (s Summary) list(r Run) []figure {
	return []figure{
		{"longest_gap_ms", "longest gap", "ms", s.Gap},
		{"failed", "failed", "connections", s.Failed},
		{"failed_return", "failed on return", "connections", s.Return},
		{"cut", r.CutBy(), "connections", s.Cut},
		{"broken_alive", "broken on a live node", "connections", s.Alive},
		{"p50_during_ms", "p50 of new connections, during", "ms", s.P50},
		{"p99_during_ms", "p99 of new connections, during", "ms", s.P99},
		{"p999_during_ms", "p99.9 of new connections, during", "ms", s.P999},
		{"converged_ms", r.either("router converged", "VIP moved"), "ms", s.Leave},
		{"deviation_before_percent", "deviation from even, before", "percent", s.Uneven},
	}
}

// say formats a value with its unit.
func say(v float64, unit string) string {
	switch unit {
	case "ms":
		return span(v)
	case "percent":
		return fmt.Sprintf("%g %%", v)
	}
	return fmt.Sprintf("%g", v)
}

// FigureRow is a figure over several runs, as text.
type FigureRow struct{ What, Median, Worst string }

// Figures returns the figures of the summary. It returns none if there is no summary.
func (d Document) Figures() (out []FigureRow) {
	if d.Summary == nil {
		return nil
	}
	for _, f := range d.Summary.list(d.first()) {
		out = append(out, FigureRow{f.what, say(f.row.Median, f.unit), say(f.row.Worst, f.unit)})
	}
	return out
}
