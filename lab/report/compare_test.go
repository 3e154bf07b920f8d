package report

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/html"

	"github.com/pharos-lb/pharos/lab/drill"
)

func TestComparisons(t *testing.T) {
	a := document(killed(80*milli, "n2"))
	for _, tc := range []struct {
		name string
		b    Document
		says string
	}{
		{"compare-once", document(killed(20*milli, "n2")), "A passed, B passed. The longest gap was 80.0 ms in A and 20.0 ms in B. At worst, 8 new connections failed in A and 2 in B."},
		{"compare-repeat", document(killed(80*milli, "n1"), killed(130*milli, "n2"), invalid()), "A passed, B has invalid runs. The longest gap was 80.0 ms in A and 130.0 ms in B. At worst, 8 new connections failed in A and 13 in B."},
		{"compare-failed", document(killed(130*milli, "n2")), "A passed, B failed. The longest gap was 80.0 ms in A and 130.0 ms in B. At worst, 8 new connections failed in A and 13 in B."},
		{"compare-invalid", document(invalid()), "A passed, B is invalid: there is nothing to compare."},
		{"compare-none", document(), "A passed, B is invalid: there is nothing to compare."},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tc.b.ID, tc.b.Version = "1nq8m00", "v0.2.0"
			c := Compare(a, tc.b)
			if c.Verdict != tc.says {
				t.Errorf("it says %q, want %q", c.Verdict, tc.says)
			}
			var table, doc, page strings.Builder
			if err := errors.Join(c.Table(&table), c.JSON(&doc), c.HTML(&page)); err != nil {
				t.Fatal(err)
			}
			golden(t, tc.name+".txt", table.String())
			if tc.name == "compare-once" {
				golden(t, tc.name+".json", doc.String())
			}
			if strings.Contains(doc.String(), "null") {
				t.Error("the comparison has a null in it")
			}
			for _, want := range append(append([]string{c.Verdict, "1nq8k2f", "1nq8m00", "pharos v0.2.0"}, c.Notes...), tc.b.Verdict) {
				if !strings.Contains(html.UnescapeString(page.String()), want) && len(tc.b.Runs) == 1 {
					t.Errorf("the page does not say %q", want)
				}
			}
		})
	}
}

func TestWhatMakesDrillsHardToCompareIsSaid(t *testing.T) {
	a := document(killed(80*milli, "n2"))
	if notes := Compare(a, document(killed(20*milli, "n2"))).Notes; notes != nil {
		t.Errorf("of two alike: %q", notes)
	}
	other := killed(80*milli, "n3")
	other.Scenario, other.Site, other.Target = "silent-loss", "lab other", "[2001:db8:100::1]:80"
	other.Verdict.Interval, other.Verdict.Limits.MaxGap = 2*milli, nil
	want := []string{
		"drill: node-kill vs. silent-loss", "broken: n2 vs. n3", "site: lab anycast vs. lab other",
		"target: 198.51.100.1:80 vs. [2001:db8:100::1]:80", "probe interval: 10.0 ms vs. 2.00 ms",
		"limits: at most: gap 120.0 ms, failed on return 0 vs. at most: failed on return 0", "valid runs: 1 vs. 2",
	}
	if diff := cmp.Diff(want, Compare(a, document(other, other)).Notes); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestHostileNamesAreTextInAComparison(t *testing.T) {
	pageOf := func(around string) (string, []string) {
		a, b := document(killed(80*milli, "n2")), document(killed(20*milli, "n1"), invalid())
		for _, d := range []*Document{&a, &b} {
			renamed(reflect.ValueOf(d).Elem(), around)
		}
		var out strings.Builder
		if err := Compare(a, b).HTML(&out); err != nil {
			t.Fatal(err)
		}
		root, err := html.Parse(strings.NewReader(out.String()))
		if err != nil {
			t.Fatal(err)
		}
		return out.String(), skeleton(root)
	}
	_, want := pageOf("!")
	for _, hostile := range []string{`<script>alert(1)</script>`, `"><img src=x onerror=alert(1)>`, `</svg></style></title><script>`, `{{.}}`} {
		text, got := pageOf(hostile)
		if !slices.Equal(got, want) || strings.Contains(text, hostile) && strings.HasPrefix(hostile, "<") {
			t.Errorf("%q changed the page's elements: %d are now %d", hostile, len(want), len(got))
		}
	}
}

func TestChanged(t *testing.T) {
	for _, tc := range []struct {
		from, by float64
		unit     string
		want     string
	}{
		{76, -72, "ms", "-72.0 ms (-95 %)"},
		{76, 0, "ms", "same"},
		{0, 4, "ms", "+4.00 ms"},
		{0.66, -0.004, "ms", "same"},
		{10, 5, "connections", "+5 (+50 %)"},
		{0, 1, "connections", "+1"},
		{10, -2.5, "percent", "-2.5 %"},
	} {
		if got := changed(tc.from, tc.by, tc.unit); got != tc.want {
			t.Errorf("%g by %g: %q, want %q", tc.from, tc.by, got, tc.want)
		}
	}
}

func TestEntries(t *testing.T) {
	one := document(killed(80*milli, "n1"), killed(130*milli, "n2"), invalid()).Entry()
	want := Entry{
		ID: "1nq8k2f", Started: began, Drill: "node-kill", Node: "n1, n2, n3", Site: "lab anycast", By: &Operator{User: "ada", Host: "jump1"}, Version: "v0.1.0",
		Runs: 3, Verdict: document(killed(80*milli, "n1"), killed(130*milli, "n2"), invalid()).Verdict, LongestGapMS: 130, Failed: 13,
	}
	if diff := cmp.Diff(want, one); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	hostile := document(drill.Result{Scenario: "a\x1b[2J\nb", Node: "n\t1", Site: "lab", Started: began}).Entry()
	h := History{Drills: []Entry{one, hostile}, Skipped: []Skipped{{File: "/x/1nq8k2g.json.gz", Why: "unexpected EOF"}}}
	var out strings.Builder
	if err := h.Table(&out); err != nil {
		t.Fatal(err)
	}
	golden(t, "history.txt", out.String())
	out.Reset()
	if err := (History{}).Table(&out); err != nil || out.String() != "The history has no drills.\n" {
		t.Errorf("%q, %v", out.String(), err)
	}
}
