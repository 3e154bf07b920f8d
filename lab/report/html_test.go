package report

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"
)

func pageOf(t testing.TB, d Document) (string, *html.Node) {
	t.Helper()
	var out strings.Builder
	if err := d.HTML(&out); err != nil {
		t.Fatal(err)
	}
	root, err := html.Parse(strings.NewReader(out.String()))
	if err != nil {
		t.Fatal(err)
	}
	return out.String(), root
}

// skeleton is a page's elements and their attributes' names, without any text.
func skeleton(n *html.Node) []string {
	var out []string
	for n := range n.Descendants() {
		if n.Type == html.ElementNode {
			var names []string
			for _, a := range n.Attr {
				names = append(names, a.Key)
			}
			out = append(out, fmt.Sprint(n.Data, names))
		}
	}
	return out
}

// renamed puts something before and after every text in a document.
func renamed(v reflect.Value, around string) {
	switch v.Kind() {
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[Probes]() {
			for i := range v.FieldByName("Nodes").Len() - 1 { // the letters stay: others are refused
				renamed(v.FieldByName("Nodes").Index(i+1), around)
			}
			return
		}
		for i := range v.NumField() {
			if v.Field(i).CanSet() && !(v.Type() == reflect.TypeFor[Phase]() && i == 0) { // what is "during" decides what is drawn
				renamed(v.Field(i), around)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			renamed(v.Index(i), around)
		}
	case reflect.Pointer:
		if !v.IsNil() {
			renamed(v.Elem(), around)
		}
	case reflect.String:
		if v.String() != "" {
			v.SetString(v.String() + around)
		}
	}
}

// A name is text on the page whatever it holds: the page with hostile names has
// the very elements and attributes of the one with plain ones.
func TestHostileNamesAreTextOnThePage(t *testing.T) {
	makers := map[string]func() Document{
		"one":     func() Document { return document(killed(80*milli, "n2")) },
		"checked": func() Document { return document(checked()) },
		"several": func() Document { return document(killed(80*milli, "n1"), killed(130*milli, "n2"), invalid()) },
	}
	for name, make := range makers {
		_, plain := pageOf(t, make())
		want := skeleton(plain)
		for _, hostile := range []string{
			`<script>alert(1)</script>`, `"><img src=x onerror=alert(1)>`, `' onload='alert(1)`, `</svg></style></title><script>`,
			`</text><foreignObject><iframe src="http://x">`, `{{.}}`, `<!--`, `]]>`, `&lt;script&gt;`, "\x00\u2028\u202e",
			`javascript:alert(1)`, `}*{background:url(http://x)}`, strings.Repeat("<b>", 50),
		} {
			d := make()
			renamed(reflect.ValueOf(&d).Elem(), hostile)
			text, root := pageOf(t, d)
			if got := skeleton(root); !slices.Equal(got, want) {
				t.Errorf("%s: %q changed the page's elements: %d are now %d", name, hostile, len(want), len(got))
			}
			if strings.HasPrefix(hostile, "<script") && strings.Contains(text, hostile) {
				t.Errorf("%s: %q is on the page as it is", name, hostile)
			}
		}
	}
}

func TestThePageNeedsNothingElse(t *testing.T) {
	text, root := pageOf(t, document(killed(80*milli, "n1"), killed(130*milli, "n2")))
	for _, name := range []string{"script", "link", "iframe", "object", "embed", "img", "image", "use", "base", "form"} {
		if slices.ContainsFunc(skeleton(root), func(s string) bool { return strings.HasPrefix(s, name+"[") }) {
			t.Errorf("the page has a %s", name)
		}
	}
	for n := range root.Descendants() {
		for _, a := range n.Attr {
			if a.Key == "src" || a.Key == "href" || a.Key == "style" || strings.HasPrefix(a.Key, "on") {
				t.Errorf("%s has %s=%q", n.Data, a.Key, a.Val)
			}
		}
	}
	for _, bad := range []string{"http:", "https:", "url(", "@import", "ZgotmplZ", "NaN", "Inf"} {
		if strings.Contains(text, bad) {
			t.Errorf("%q is on the page", bad)
		}
	}
	for _, want := range []string{"default-src 'none'", "prefers-color-scheme: dark", "@media print"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not on the page", want)
		}
	}
}

func TestThePageSaysWhatTheTableSays(t *testing.T) {
	for _, tc := range []struct {
		name string
		d    Document
		says []string
	}{
		{"passed", document(killed(80*milli, "n2")), []string{
			"PASSED", "node-kill of n2 passed: 8 of 600 new connections failed, and the longest gap was 80.0 ms.",
			"run by ada on jump1", "pharos v0.1.0", "1nq8k2f", "allowed 120.0 ms", "first connection carried by n2 again",
			"The clock of the router was +1.5 ms off, measured to within 0.40 ms",
		}},
		{"failed", document(killed(130*milli, "n2")), []string{"FAILED", "the longest gap is 130ms, more than 120ms", "NO"}},
		{"invalid", document(invalid()), []string{"INVALID", "Why the run is invalid", "n3 never left the router's next hops", "fault_not_seen"}},
		{"checked", document(checked()), []string{"a change on n3 is refused, since there is no majority: NO: it was accepted", "The router has the same clock."}},
		{"several", document(killed(80*milli, "n1"), killed(130*milli, "n2"), killed(70*milli, "n1")), []string{
			"3 runs of node-kill: 1 of them failed; at worst 13 new connections failed in a run (median 8), and the longest gap was 130.0 ms (median 80.0 ms).",
			"2 of 3", "<details open><summary>Run 2: ", "<details><summary>Run 1: ", "limit 120.0 ms",
		}},
		{"without a router", document(onSegment()), []string{"2 established connections were cut by the VIP's move, more than 0", "the VIP is at n1", "has the VIP", "cut by the move", "The client has the same clock."}},
		{"none", document(), []string{"INVALID", "No run was completed."}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			text, _ := pageOf(t, tc.d)
			if tc.name == "without a router" && strings.Contains(strings.ToLower(text), "router") {
				t.Error("the page speaks of a router")
			}
			for _, want := range tc.says {
				if !strings.Contains(html.UnescapeString(text), want) {
					t.Errorf("the page does not say %q", want)
				}
			}
		})
	}
}

func TestAPageOfManyRunsShowsTheWorst(t *testing.T) {
	var d Document
	run := NewRun(killed(80*milli, "n2"))
	for range 30 {
		d.Runs = append(d.Runs, run)
	}
	d.Runs[28] = NewRun(killed(130*milli, "n3"))
	d = New(d.Runs, Meta{})
	text, _ := pageOf(t, d)
	if n := strings.Count(text, "<details"); n != maxDrawn || !strings.Contains(text, "<details open><summary>Run 29: ") || !strings.Contains(text, "10 more are in the JSON") {
		t.Errorf("%d runs are shown", n)
	}
}
