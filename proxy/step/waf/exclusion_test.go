package waf

import (
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
)

// The rules compare a path after its percent signs are decoded, and the report wrote it as it was sent, or shortened.
func TestTheExclusionsOfTheReportLetTheRequestPass(t *testing.T) {
	paths := []string{"/search", "/caf%C3%A9/my%20page", "/latin%E9", "/" + strings.Repeat("long/", 50)}
	plain, c := stepOf(t, ordinary()), ordinary()
	for _, path := range paths {
		q := sent(path+"?q="+injection, "")
		plain.firewall.judge(t.Context(), plain, q)
		event, _ := plain.firewall.Event(q.id)
		if len(event.Hits) == 0 {
			t.Fatalf("%s is not in the report", q.target)
		}
		for _, h := range event.Hits {
			var e struct{ Rule, Parameter, Path string }
			if err := yaml.Unmarshal([]byte(h.Exclusion), &e); err != nil {
				t.Fatalf("%s: %v", h.Exclusion, err)
			}
			c.Exclusions = append(c.Exclusions, Exclusion{Rules: []string{e.Rule}, Parameter: e.Parameter, Path: e.Path})
		}
	}
	s := stepOf(t, c)
	for _, path := range paths {
		if v := s.firewall.judge(t.Context(), s, sent(path+"?q="+injection, "")); v.refuses() {
			t.Errorf("%s is still refused, with %+v", path, c.Exclusions)
		}
	}
	if v := s.firewall.judge(t.Context(), s, sent("/other?q="+injection, "")); !v.refuses() {
		t.Error("the exclusions hold for another path, too")
	}
}

// A request to which an exclusion for a parameter applies must not share its rules, however its path is written.
func TestAnEncodedPathIsLookedAtAlone(t *testing.T) {
	c := ordinary()
	c.Exclusions = []Exclusion{{Tags: []string{"attack-sqli"}, Parameter: "p", Path: "/café"}}
	e := stepOf(t, c).Rules.engine.Load()
	w, giveBack, err := e.take(t.Context(), sent("/%63af%C3%A9?p=1", "").decodedPath())
	if err != nil {
		t.Fatal(err)
	}
	defer giveBack()
	if w == e.waf {
		t.Error("it has the rules that all requests share")
	}
}
