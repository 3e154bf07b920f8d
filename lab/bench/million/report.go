package million

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// Report is the result of a run. In JSON, durations are in nanoseconds.
type Report struct {
	Kinds      []Kind `json:"kinds"`
	Held       []Held `json:"held"`       // with few connections, and with all
	Closes     []int  `json:"closes"`     // idle connections that were closed in each second after the start of an upgrade
	NotClosed  int    `json:"not_closed"` // those that the old process has kept
	FirstError string `json:"first_error,omitempty"`
}

// Kind has the figures for one kind of connection.
type Kind struct {
	Name        string `json:"name"`
	Connections int    `json:"connections"`
	Failed      int    `json:"failed"` // could not be opened
	Lost        int    `json:"lost"`   // did not answer later
	// Bytes is how much the node's process has grown for each connection. It includes garbage, which dominates below
	// some ten thousand connections.
	Bytes int64 `json:"bytes"`
}

// Held has the figures for a number of idle connections.
type Held struct {
	Connections int           `json:"connections"`
	Memory      int64         `json:"memory"`   // bytes of the node's process
	RestCPU     time.Duration `json:"rest_cpu"` // in each second
	Median      time.Duration `json:"median"`   // the latency of another client
	P99         time.Duration `json:"p99"`
	Apply       Cost          `json:"apply"`
	Status      Cost          `json:"status"`
	Scrape      Cost          `json:"scrape"`
}

// Cost is the cost of one operation.
type Cost struct {
	Took time.Duration `json:"took"`
	CPU  time.Duration `json:"cpu"` // of the node
}

// Complete reports whether all connections were opened and kept, and the upgrade has closed the idle ones.
func (r *Report) Complete() bool {
	return r.NotClosed == 0 && !slices.ContainsFunc(r.Kinds, func(k Kind) bool { return k.Failed+k.Lost > 0 })
}

// JSON writes the report as JSON.
func (r *Report) JSON(w io.Writer) error { return json.NewEncoder(w).Encode(r) }

// Table writes the report as text.
func (r *Report) Table(w io.Writer) error {
	var s strings.Builder
	s.WriteString("kind\tconnections\tfailed\tlost\tmemory of each\n")
	for _, k := range r.Kinds {
		fmt.Fprintf(&s, "%s\t%d\t%d\t%d\t%.1f kB\n", k.Name, k.Connections, k.Failed, k.Lost, float64(k.Bytes)/1e3)
	}
	few, all := r.Held[0], r.Held[1]
	fmt.Fprintf(&s, "\nconnections\t%d\t%d\tratio\n", few.Connections, all.Connections)
	row := func(name, unit string, scale float64, a, b int64) {
		ratio := "-" // Some kernels count CPU time only in steps of 10 ms.
		if a > 0 && b > 0 {
			ratio = fmt.Sprintf("%.1f", float64(b)/float64(a))
		}
		fmt.Fprintf(&s, "%s\t%.2f %s\t%.2f %s\t%s\n", name, float64(a)/scale, unit, float64(b)/scale, unit, ratio)
	}
	times := func(name string, a, b time.Duration) { row(name, "ms", 1e6, int64(a), int64(b)) }
	costs := func(name string, a, b Cost) {
		times(name+", node's CPU time", a.CPU, b.CPU)
		times(name+", duration", a.Took, b.Took)
	}
	row("memory", "MB", 1e6, few.Memory, all.Memory)
	times("CPU time in a second at rest", few.RestCPU, all.RestCPU)
	times("another client's latency, median", few.Median, all.Median)
	times("another client's latency, p99", few.P99, all.P99)
	costs("apply", few.Apply, all.Apply)
	costs("status", few.Status, all.Status)
	costs("scrape", few.Scrape, all.Scrape)
	if first := slices.IndexFunc(r.Closes, func(n int) bool { return n > 0 }); first >= 0 {
		fmt.Fprintf(&s, "\nThe upgrade closed idle connections from %d s to %d s after its start, at most %d in a second.\n", first, len(r.Closes), slices.Max(r.Closes))
	}
	if r.NotClosed > 0 {
		fmt.Fprintf(&s, "The old process has not closed %d idle connections.\n", r.NotClosed)
	}
	if r.FirstError != "" {
		fmt.Fprintf(&s, "The first error of a connection: %s\n", r.FirstError)
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if _, err := io.WriteString(table, s.String()); err != nil {
		return err
	}
	return table.Flush()
}
