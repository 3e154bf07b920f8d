package report

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode"
)

// Table writes the document for people. A single run is written in full. Of several runs,
// each has a line, with medians and worst values below.
func (d Document) Table(w io.Writer) error {
	var out strings.Builder
	if len(d.Runs) == 1 {
		d.Runs[0].table(&out)
	} else {
		d.lines(&out)
	}
	return writeText(w, out.String())
}

// padding matches the spaces that fill the last column of a line.
var padding = regexp.MustCompile(` +\n`)

// writeText writes lines for a terminal. It makes sure that names in them cannot control the
// terminal.
func writeText(w io.Writer, text string) error {
	var lines []string
	for line := range strings.SplitSeq(padding.ReplaceAllString(text, "\n"), "\n") {
		lines = append(lines, plain(line))
	}
	if _, err := io.WriteString(w, strings.Join(lines, "\n")); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return nil
}

// plain replaces the characters in a text that would control a terminal or break a line.
func plain(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

func (r Run) table(out *strings.Builder) {
	fmt.Fprintf(out, "%s  %s, %s, VIP %s, %s\n\n", r.word(), r.name(), r.Site, r.Target, r.Started.Format("2006-01-02 15:04:05 UTC"))
	if r.Probe != "" || r.HTTP3 {
		fmt.Fprintf(out, "Probed with %s.\n\n", cmp.Or(r.Probe, "HTTP/3"))
	}
	for _, why := range r.Invalid {
		fmt.Fprintf(out, "  invalid: %s\n", why.Message)
	}
	for _, why := range r.Broken {
		fmt.Fprintf(out, "  failed: %s\n", why.Message)
	}
	if len(r.Invalid)+len(r.Broken) > 0 {
		out.WriteByte('\n')
	}

	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "new connections\t%d sent, %d answered, %d failed, %d cut by %s\n", r.Sent, r.Answered, r.Failed, r.Cut, r.cutter())
	if r.Failed > 0 {
		fmt.Fprintf(t, "failed\t%s\n", r.kinds())
		if r.FirstFailureMS != nil && r.LastFailureMS != nil {
			fmt.Fprintf(t, "\tfirst at %s, last at %s", at(*r.FirstFailureMS), at(*r.LastFailureMS))
			if r.Node != "" {
				fmt.Fprintf(t, ", %d while %s came back", r.FailedReturn, r.victim())
			}
			fmt.Fprintln(t)
		}
	}
	fmt.Fprintf(t, "longest gap\t%s%s\n", span(r.LongestGapMS), of(len(r.Outages), "outage"))
	if b := r.BrokenAlive; b != (BrokenAlive{}) {
		fmt.Fprintf(t, "broken on a live node\t%d new connections, %d held ones", b.Probes, b.Held)
		if b.Unknown > 0 {
			fmt.Fprintf(t, "; %d more broke, and it is unknown which node carried them", b.Unknown)
		}
		fmt.Fprintln(t)
	}
	for _, h := range r.Held {
		node := cmp.Or(h.Node, "unknown node")
		fmt.Fprintf(t, "held by %s\t%d alive at the end, %d finished, %d %s, %d broken otherwise, %d not opened\n", node, h.Alive, h.Finished, h.Cut, r.CutBy(), h.Broken, h.Refused)
	}
	fmt.Fprintf(t, "limits\t%s\n", r.Limits)
	fmt.Fprintf(t, "prober\tevery %s, at most %s late, %.0f µs of CPU each\n", span(r.Prober.IntervalMS), span(r.Prober.MaxLateMS), r.Prober.CPUPerProbeUS)
	_ = t.Flush() // to a strings.Builder

	if len(r.Events) > 0 {
		out.WriteString("\nEVENTS\n")
		t = tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
		for _, e := range r.Events {
			fmt.Fprintf(t, "%s\t  %s\n", at(e.AtMS), e.line())
		}
		_ = t.Flush()
	}

	out.WriteByte('\n')
	t = tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "WINDOW\tFROM\tSENT\tANSWERED\tFAILED\tCUT\tGAP\tP50\tP99\tP99.9\tMAX\tSPREAD")
	for _, w := range r.Windows {
		fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%d\t%d\t%s\t%s\t%s\t%s\t%s\t%s\n",
			w.Name, at(w.StartMS), w.Sent, w.Answered, w.Failed, w.Cut, span(w.LongestGapMS), span(w.P50MS), span(w.P99MS), span(w.P999MS), span(w.MaxMS), w.spread())
	}
	_ = t.Flush()
}

func (r Run) kinds() string {
	var words []string
	for _, k := range r.FailedBy {
		words = append(words, fmt.Sprintf("%d %s (%s)", k.Count, k.Outcome, k.Stage))
	}
	return strings.Join(words, ", ")
}

// String returns the limits that were judged, as text.
func (l Limits) String() string {
	var words []string
	if l.MaxGapMS != nil {
		words = append(words, "gap "+span(*l.MaxGapMS))
	}
	if l.MaxFailed != nil {
		words = append(words, fmt.Sprintf("failed %d", *l.MaxFailed))
	}
	if l.MaxReturnFailed != nil {
		words = append(words, fmt.Sprintf("failed on return %d", *l.MaxReturnFailed))
	}
	if l.MaxCut != nil {
		words = append(words, fmt.Sprintf("cut %d", *l.MaxCut))
	}
	if l.MaxDeviation != nil {
		words = append(words, fmt.Sprintf("deviation %g %%", *l.MaxDeviation))
	}
	if len(words) == 0 {
		return "none"
	}
	return "at most: " + strings.Join(words, ", ")
}

func (w Window) spread() string {
	if !slices.ContainsFunc(w.Spread, func(s Share) bool { return s.Node != "" && s.Percent > 0 }) {
		return "-" // No answer has named its node.
	}
	var words []string
	for _, s := range w.Spread {
		words = append(words, fmt.Sprintf("%s %.1f %%", cmp.Or(s.Node, "unknown"), s.Percent))
	}
	return fmt.Sprintf("%s (%.1f %% from even)", strings.Join(words, ", "), w.DeviationPercent)
}

// lines writes a line for each of several runs, and a summary.
func (d Document) lines(out *strings.Builder) {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "RUN\tDRILL\tNODE\tVERDICT\tSENT\tFAILED\tON RETURN\tCUT\tHELD CUT\tGAP\tMOVED AFTER\tWHY")
	for i, r := range d.Runs {
		converged := "-"
		if len(r.Windows) > 1 && r.Windows[1].ConvergedMS != nil {
			converged = span(*r.Windows[1].ConvergedMS)
		}
		var why []string
		for _, reason := range slices.Concat(r.Invalid, r.Broken) {
			why = append(why, reason.Message)
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%d\t%d\t%d\t%d\t%d\t%s\t%s\t%s\n",
			i+1, r.Drill, r.Node, r.word(), r.Sent, r.Failed, r.FailedReturn, r.Cut, r.HeldCut, span(r.LongestGapMS), converged, strings.Join(why, "; "))
	}
	_ = t.Flush() // to a strings.Builder
	s := d.Summary
	if s == nil {
		return
	}
	fmt.Fprintf(out, "\n%d runs, %d valid, %d passed, %d new connections\n\n", s.Runs, s.Valid, s.Passed, s.Sent)
	t = tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "FIGURE\tMEDIAN\tWORST")
	for _, f := range d.Figures() {
		fmt.Fprintf(t, "%s\t%s\t%s\n", f.What, f.Median, f.Worst)
	}
	_ = t.Flush()
}

// at formats a time relative to the injection.
func at(ms float64) string { return fmt.Sprintf("%+.1f ms", ms) }

// span formats a duration.
func span(ms float64) string {
	switch {
	case ms == 0:
		return "0"
	case ms < 10:
		return fmt.Sprintf("%.2f ms", ms)
	case ms >= 1000:
		return fmt.Sprintf("%.2f s", ms/1000)
	}
	return fmt.Sprintf("%.1f ms", ms)
}

func of(n int, what string) string {
	switch n {
	case 0:
		return ""
	case 1:
		return " (1 " + what + ")"
	}
	return fmt.Sprintf(" (the longest of %d %ss)", n, what)
}
