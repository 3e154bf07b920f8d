package bench

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// Print writes the outcomes as a table, and below it the missed goals and the failures.
func Print(out io.Writer, all []Outcome) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "CASE\tPROXY\tCPU\tQUARTILES\tPHAROS/PROXY\tGOAL\tRATE\tP50\tP99\tMEMORY\tRESPONSE\tFAILED")
	for _, o := range all {
		for _, r := range o.Results {
			goal := ""
			if o.Limit > 0 && r.Proxy == "pharos" {
				goal = fmt.Sprintf("%.2f", o.Limit)
			}
			ours := ""
			if r.Error > 0 {
				ours = fmt.Sprintf("%.3f ± %.3f", r.Ours, r.Error)
			} else if r.Ours > 0 {
				ours = fmt.Sprintf("%.2f", r.Ours)
			}
			_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%d\n",
				o.Case, r.Proxy, orDash(r.CPU > 0, "%.1f µs", float64(r.CPU)/1000), orDash(r.CPU > 0, "%.1f to %.1f", float64(r.Low)/1000, float64(r.High)/1000),
				ours, goal, rate(o, r), millis(r.P50), millis(r.P99), orDash(r.Memory > 0, "%d B", r.Memory), orDash(r.Size > 0, "%d B", r.Size), r.Failed)
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, o := range all {
		if o.Missed != "" {
			if _, err := fmt.Fprintf(out, "misses the goal: %s: %s\n", o.Case, o.Missed); err != nil {
				return err
			}
		}
	}
	for _, o := range all {
		for _, f := range o.Faults {
			if _, err := fmt.Fprintf(out, "fails: %s: %s\n", o.Case, f); err != nil {
				return err
			}
		}
	}
	return nil
}

// rate returns the number of units per second or, for idle connections, only their number.
func rate(o Outcome, r Result) string {
	if r.Rate > 0 {
		return fmt.Sprintf("%.0f %s/s", r.Rate, o.Unit)
	}
	return fmt.Sprintf("%d %s", r.Units, o.Unit)
}

func millis(d time.Duration) string {
	return orDash(d > 0, "%.2f ms", float64(d)/float64(time.Millisecond))
}

func orDash(measured bool, format string, args ...any) string {
	if !measured {
		return "-"
	}
	return fmt.Sprintf(format, args...)
}
