package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// event is a line of "go test -json".
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
	Key, Value                    string // They are set if Action is "attr".
}

func (e event) name() string { return e.Package + " " + e.Test }

// progress reports each package as it ends, or each test if there is only one package.
type progress struct {
	w     io.Writer
	now   func() time.Time
	began time.Time
	units []string // These packages or tests are to be run.

	done    int
	counts  map[string]int // It counts the tests by result.
	wrote   map[string]*strings.Builder
	said    reasons
	waited  map[string]time.Duration // It says how long each test has waited for its turn, from its attribute "waited".
	paused  map[string]bool          // tests that wait in t.Parallel
	failed  []event
	skipped []event
}

func newProgress(w io.Writer, now func() time.Time, units []string) *progress {
	return &progress{
		w: w, now: now, began: now(), units: units,
		counts: map[string]int{}, wrote: map[string]*strings.Builder{}, said: newReasons(), waited: map[string]time.Duration{},
		paused: map[string]bool{},
	}
}

// read follows the events to their end, and then says why tests failed.
func (p *progress) read(events io.Reader) error {
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		if err == io.EOF {
			p.end()
			return nil
		}
		var e event
		if err == nil {
			err = json.Unmarshal(line, &e)
		}
		if err != nil {
			return fmt.Errorf("read the tests' events: %w", err)
		}
		p.add(e)
	}
}

func (p *progress) add(e event) {
	switch e.Action {
	case "build-output":
		fmt.Fprint(p.w, e.Output)
	case "output":
		out := p.wrote[e.name()]
		if out == nil {
			out = &strings.Builder{}
			p.wrote[e.name()] = out
		}
		out.WriteString(e.Output)
		p.said.add(e.name(), e.Output)
	case "pause", "cont":
		p.paused[e.name()] = e.Action == "pause"
	case "attr":
		if e.Key == "waited" {
			p.waited[e.name()], _ = time.ParseDuration(e.Value) // A text that is not a duration counts as no wait.
		}
	case "pass", "skip", "fail":
		e.Elapsed = max(0, e.Elapsed-p.waited[e.name()].Seconds())
		p.ended(e)
		delete(p.wrote, e.name())
	}
}

// ended reports the result of a package or a test. After a failure, it also prints the whole output.
func (p *progress) ended(e event) {
	if e.Test != "" {
		p.counts[e.Action]++
	}
	if e.Action == "skip" && e.Test != "" {
		p.skipped = append(p.skipped, e)
	}
	if e.Action == "fail" && e.Test == "" {
		p.unfinished(e.Package)
	}
	if out := p.wrote[e.name()]; e.Action == "fail" && out != nil {
		fmt.Fprint(p.w, out)
		p.failed = append(p.failed, e)
	}
	name, place := e.Test, ""
	if name == "" {
		name = strings.TrimPrefix(e.Package, module)
	}
	switch {
	case slices.Contains(p.units, e.Package) && e.Test == "", slices.Contains(p.units, e.Test):
		p.done++
		place = fmt.Sprintf("%d of %d", p.done, len(p.units))
	case e.Test == "" || !slices.Contains(p.units, strings.SplitN(e.Test, "/", 2)[0]):
		return // a package without tests, or a test of one of many packages
	}
	fmt.Fprintf(p.w, "%6s %12s  %-4s %s (%.1fs)%s\n", p.now().Sub(p.began).Round(time.Second), place, e.Action, name, e.Elapsed, p.verdict(e))
}

// verdict matches the one line of a subtest that is shown even if the subtest passes.
func (p *progress) verdict(e event) string {
	said := p.said.said[e.name()]
	if e.Action == "fail" || len(said) != 1 || !strings.Contains(e.Test, "/") {
		return ""
	}
	return ": " + strings.TrimSpace(message.ReplaceAllString(said[0], ""))
}

// end names the tests that were skipped or have run a drill again, repeats why tests failed, and gives the totals.
func (p *progress) end() {
	for _, e := range p.skipped {
		fmt.Fprintf(p.w, "skipped: %s\n", strings.TrimPrefix(e.name(), module))
	}
	for _, name := range slices.Sorted(maps.Keys(p.said.said)) {
		for _, line := range p.said.said[name] {
			if why, again := strings.CutPrefix(message.ReplaceAllString(line, ""), "AGAIN "); again {
				fmt.Fprintf(p.w, "again: %s: %s\n", strings.TrimPrefix(name, module), strings.TrimSpace(why))
			}
		}
	}
	for _, e := range p.failed {
		p.said.print(p.w, e.Package, e.Test)
	}
	fmt.Fprintf(p.w, "%d of %d in %s: %d tests passed, %d failed, %d skipped\n",
		p.done, len(p.units), p.now().Sub(p.began).Round(time.Second), p.counts["pass"], p.counts["fail"], p.counts["skip"])
}

// unfinished writes the output of a package's tests that have not ended. After a timeout, it has the stack of the test that hangs.
// Those that were running count as failed.
func (p *progress) unfinished(of string) {
	var running []string
	for _, name := range slices.Sorted(maps.Keys(p.wrote)) {
		if test, ok := strings.CutPrefix(name, of+" "); ok && test != "" {
			fmt.Fprint(p.w, p.wrote[name])
			if !p.paused[name] {
				running = append(running, test)
			}
			delete(p.wrote, name)
		}
	}
	for _, test := range running {
		// A test that only waits for one of its parts is not the cause.
		if !slices.ContainsFunc(running, func(other string) bool { return strings.HasPrefix(other, test+"/") }) {
			p.counts["fail"]++
			p.said.said[of+" "+test] = append(p.said.said[of+" "+test], "    it was running when its process crashed or timed out\n")
			p.failed = append(p.failed, event{Package: of, Test: test})
		}
	}
}
