package report

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// Comparison is the output of "pharos drill show A B -o json". It compares the second drill with the first.
type Comparison struct {
	// Schema is the version of this format, which is 1.
	Schema int `json:"schema"`
	// A is the first drill.
	A Entry `json:"a"`
	// B is the second drill.
	B Entry `json:"b"`
	// Verdict is the difference in one sentence.
	Verdict string `json:"verdict"`
	// Notes are the circumstances that make the two drills hard to compare.
	Notes []string `json:"notes,omitempty"`
	// Figures are the figures of both drills. For each figure, less is better.
	Figures []Compared `json:"figures"`

	a, b Document // for the drawings on the page
}

// Compared is one figure of two drills. It covers the valid runs of each.
type Compared struct {
	// Figure is the figure's name in Summary.
	Figure string `json:"figure"`
	// What is the human-readable name of the figure.
	What string `json:"what"`
	// Unit is ms, connections or percent.
	Unit string `json:"unit"`
	// A is the value of the first drill.
	A Row `json:"a"`
	// B is the value of the second drill.
	B Row `json:"b"`
	// Change is B minus A.
	Change Row `json:"change"`
}

// Compare compares two drills. If one of them has no valid run, the result has no figures.
func Compare(a, b Document) Comparison {
	x, y := summarize(a.Runs), summarize(b.Runs)
	c := Comparison{a: a, b: b, Schema: Schema, A: a.Entry(), B: b.Entry(), Notes: differences(a, b), Figures: []Compared{}}
	if x.Valid > 0 && y.Valid > 0 {
		ours := y.list(b.first())
		for i, f := range x.list(a.first()) {
			to := ours[i].row
			c.Figures = append(c.Figures, Compared{
				Figure: f.code, What: f.what, Unit: f.unit, A: f.row, B: to,
				Change: Row{Median: digits(to.Median-f.row.Median, 3), Worst: digits(to.Worst-f.row.Worst, 3)},
			})
		}
	}
	c.Verdict = c.sentence()
	return c
}

// differences returns the settings in which the two drills differ.
func differences(a, b Document) (notes []string) {
	x, y := a.first(), b.first()
	differ := func(what, of, other string) {
		if of != other {
			notes = append(notes, fmt.Sprintf("%s: %s vs. %s", what, cmp.Or(of, "none"), cmp.Or(other, "none")))
		}
	}
	differ("drill", x.Drill, y.Drill)
	differ("broken", a.Entry().Node, b.Entry().Node)
	differ("site", x.Site, y.Site)
	differ("target", x.Target, y.Target)
	differ("HTTP/3", fmt.Sprint(x.HTTP3), fmt.Sprint(y.HTTP3))
	differ("probe interval", span(x.Prober.IntervalMS), span(y.Prober.IntervalMS))
	differ("limits", x.Limits.String(), y.Limits.String())
	differ("valid runs", fmt.Sprint(summarize(a.Runs).Valid), fmt.Sprint(summarize(b.Runs).Valid))
	return notes
}

// sentence returns the verdicts of both drills, and their two most important figures.
func (c Comparison) sentence() string {
	came := func(e Entry) string {
		switch {
		case e.Valid:
			return strings.ToLower(e.Word())
		case len(c.Figures) > 0 && e.Runs > 1:
			return "has invalid runs"
		}
		return "is invalid"
	}
	text := fmt.Sprintf("A %s, B %s", came(c.A), came(c.B))
	if len(c.Figures) == 0 {
		return text + ": there is nothing to compare."
	}
	gap, failed := c.Figures[0], c.Figures[1]
	return fmt.Sprintf("%s. The longest gap was %s in A and %s in B. At worst, %g new connections failed in A and %g in B.", text, span(gap.A.Worst), span(gap.B.Worst), failed.A.Worst, failed.B.Worst)
}

// JSON writes the comparison.
func (c Comparison) JSON(w io.Writer) error { return writeJSON(w, c) }

// ComparedRow is a figure of two drills, as text.
type ComparedRow struct {
	What                        string
	MedianA, MedianB, MedianNow string
	WorstA, WorstB, WorstNow    string
}

// Rows returns the figures as text.
func (c Comparison) Rows() (out []ComparedRow) {
	for _, f := range c.Figures {
		out = append(out, ComparedRow{
			f.What, say(f.A.Median, f.Unit), say(f.B.Median, f.Unit), changed(f.A.Median, f.Change.Median, f.Unit),
			say(f.A.Worst, f.Unit), say(f.B.Worst, f.Unit), changed(f.A.Worst, f.Change.Worst, f.Unit),
		})
	}
	return out
}

// Once reports whether both drills were run only once. Then the median and the worst value
// are the same.
func (c Comparison) Once() bool { return c.A.Runs < 2 && c.B.Runs < 2 }

// changed returns the text for the change of a figure.
func changed(from, by float64, unit string) string {
	sign := "+"
	switch {
	case by == 0 || unit == "ms" && max(by, -by) < 0.005: // the text would show no difference
		return "same"
	case by < 0:
		sign = "-"
	}
	text := sign + say(max(by, -by), unit)
	if from > 0 && unit != "percent" {
		text += fmt.Sprintf(" (%+.0f %%)", 100*by/from)
	}
	return text
}

// title returns an entry as one line.
func (e Entry) title() string {
	text := e.Drill
	if e.Node != "" {
		text += " of " + e.Node
	}
	if e.Runs > 1 {
		text += fmt.Sprintf(", %d runs", e.Runs)
	}
	text += fmt.Sprintf(", %s, %s", e.Site, e.Started.UTC().Format("2006-01-02 15:04:05 UTC"))
	if e.Version != "" {
		text += ", pharos " + e.Version
	}
	return text
}

// Table writes the comparison for people.
func (c Comparison) Table(w io.Writer) error {
	var out strings.Builder
	t := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	for _, e := range []struct {
		name  string
		entry Entry
	}{{"A", c.A}, {"B", c.B}} {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", e.name, cmp.Or(plain(e.entry.ID), "-"), word(e.entry.Valid, e.entry.Passed), plain(e.entry.title()))
	}
	_ = t.Flush() // a strings.Builder returns no errors
	for _, n := range c.Notes {
		fmt.Fprintf(&out, "\n  they differ in: %s", plain(n))
	}
	if len(c.Notes) > 0 {
		out.WriteByte('\n')
	}
	if len(c.Figures) == 0 {
		out.WriteString("\nOne of them is invalid, so they cannot be compared.\n")
		return writeText(w, out.String())
	}
	out.WriteByte('\n')
	t = tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	head := []string{"FIGURE", "A", "B", "CHANGE"}
	if !c.Once() {
		head = []string{"FIGURE", "A MEDIAN", "B MEDIAN", "CHANGE", "A WORST", "B WORST", "CHANGE"}
	}
	fmt.Fprintln(t, strings.Join(head, "\t"))
	for _, r := range c.Rows() {
		cells := []string{r.What, r.MedianA, r.MedianB, r.MedianNow, r.WorstA, r.WorstB, r.WorstNow}
		fmt.Fprintln(t, strings.Join(slices.Clip(cells[:len(head)]), "\t"))
	}
	_ = t.Flush()
	return writeText(w, out.String())
}
