package report

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// History is the output of "pharos drill history -o json".
type History struct {
	// Schema is the version of this format, which is 1.
	Schema int `json:"schema"`
	// Drills are the stored drills, the newest first.
	Drills []Entry `json:"drills"`
	// Skipped are files that could not be read.
	Skipped []Skipped `json:"skipped,omitempty"`
}

// Skipped is a file of the history that could not be read.
type Skipped struct {
	// File is the file's path.
	File string `json:"file"`
	// Why is the reason why it could not be read.
	Why string `json:"why"`
}

// Entry is a short description of a Document.
type Entry struct {
	// ID is the document's name in the history.
	ID string `json:"id,omitempty"`
	// Started is when its first run started, in UTC.
	Started time.Time `json:"started"`
	// Drill is the drill's name.
	Drill string `json:"drill"`
	// HTTP3 reports whether the drill probed with HTTP/3.
	HTTP3 bool `json:"http3,omitempty"`
	// Node is the broken nodes of all runs, as human-readable text.
	Node string `json:"node,omitempty"`
	// Site is the lab or the VIP that the drill tested.
	Site string `json:"site"`
	// By says who ran the drill.
	By *Operator `json:"by,omitempty"`
	// Version is the version of Pharos that ran the drill.
	Version string `json:"version,omitempty"`
	// Runs is the number of runs.
	Runs int `json:"runs"`
	// Valid reports whether every run is valid.
	Valid bool `json:"valid"`
	// Passed reports whether every run is valid and stays within all limits.
	Passed bool `json:"passed"`
	// Verdict is the result in one sentence.
	Verdict string `json:"verdict"`
	// LongestGapMS is the longest outage of any valid run.
	LongestGapMS float64 `json:"longest_gap_ms"`
	// Failed is the highest number of failed new connections in any valid run.
	Failed int `json:"failed"`
}

// Entry returns a short description of the document.
func (d Document) Entry() Entry {
	s := summarize(d.Runs)
	e := Entry{
		ID: d.ID, Started: d.Started, Drill: d.first().Drill, HTTP3: d.first().HTTP3, Site: d.first().Site, By: d.By, Version: d.Version,
		Runs: len(d.Runs), Valid: d.Valid, Passed: d.Passed, Verdict: d.Verdict, LongestGapMS: s.Gap.Worst, Failed: int(s.Failed.Worst),
	}
	var nodes []string
	for _, r := range d.Runs {
		if r.Node != "" && !slices.Contains(nodes, r.Node) {
			nodes = append(nodes, r.Node)
		}
	}
	e.Node = strings.Join(nodes, ", ")
	return e
}

// Word returns PASSED, FAILED or INVALID.
func (e Entry) Word() string { return word(e.Valid, e.Passed) }

// ParseEntry reads an Entry. The error wraps ErrDocument.
func ParseEntry(text []byte) (Entry, error) {
	var e Entry
	if err := json.Unmarshal(text, &e); err != nil {
		return Entry{}, fmt.Errorf("%w: %w", ErrDocument, err)
	}
	return e, nil
}

// JSON writes the history.
func (h History) JSON(w io.Writer) error { return writeJSON(w, h) }

// Table writes the history for people.
func (h History) Table(w io.Writer) error {
	var out strings.Builder
	t := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "ID\tWHEN\tDRILL\tNODE\tSITE\tRUNS\tVERDICT\tGAP\tFAILED")
	for _, e := range h.Drills {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%d\t%s\t%s\t%d\n", e.ID, e.Started.UTC().Format("2006-01-02 15:04:05 UTC"), plain(e.Drill), plain(e.Node), plain(e.Site),
			e.Runs, word(e.Valid, e.Passed), span(e.LongestGapMS), e.Failed)
	}
	_ = t.Flush() // to a strings.Builder
	if len(h.Drills) == 0 {
		out.Reset()
		out.WriteString("The history has no drills.\n")
	}
	for _, s := range h.Skipped {
		fmt.Fprintf(&out, "\nskipped: %s: %s (remove the file to get rid of this message)\n", s.File, plain(s.Why))
	}
	return writeText(w, out.String())
}
