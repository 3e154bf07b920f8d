package l4

import (
	"encoding/json"
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// Table writes the report for people, and below it the missed goals and the failures.
func (r *Report) Table(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "CONTENDER\tCONNECTION\tBEYOND DIRECT\tQUARTILES\tVS NFTABLES\tVS HAPROXY\tBPF CYCLES (MEDIAN)\tPER PACKET\tTURNS")
	for _, one := range r.Results {
		cost, beyond, spread := "-", "-", "-"
		if one.Failure == "" {
			cost = micros(one.Cost)
		}
		if one.Failure == "" && one.Contender != direct {
			beyond, spread = micros(one.Beyond), micros(one.BeyondLow)+" to "+micros(one.BeyondHigh)
		}
		cycles, packet := "-", "-"
		if one.Programs != nil {
			p := one.Programs
			cycles, packet = fmt.Sprintf("%.0f (%.0f)", p.Cycles, p.MedianCycles), fmt.Sprintf("%v (%v)", p.Packet, p.MedianPacket)
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%d\n",
			one.Contender, cost, beyond, spread, ratio(one.ToNftables), ratio(one.ToHAProxy), cycles, packet, one.Turns)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, m := range r.Missed {
		if _, err := fmt.Fprintf(out, "misses the goal: %s\n", m); err != nil {
			return err
		}
	}
	for _, f := range r.Faults {
		if _, err := fmt.Fprintf(out, "fails: %s\n", f); err != nil {
			return err
		}
	}
	return nil
}

// JSON writes the report for programs.
func (r *Report) JSON(out io.Writer) error { return json.NewEncoder(out).Encode(r) }

func micros(d time.Duration) string {
	return fmt.Sprintf("%.1f µs", float64(d)/float64(time.Microsecond))
}

func ratio(r *float64) string {
	if r == nil {
		return "-"
	}
	return fmt.Sprintf("%.2f", *r)
}
