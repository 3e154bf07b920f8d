package health

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestWhatAnAgentSays(t *testing.T) {
	for _, tt := range []struct {
		name  string
		lines []string
		want  Advice
	}{
		{"a share of the weight", []string{"75%"}, Advice{Percent: 75}},
		{"a fraction", []string{"50%", "75.9%"}, Advice{Percent: 50}},
		{"a number alone", []string{"50"}, Advice{}},
		{"no weight", []string{"75%", "0%"}, Advice{Weightless: true}},
		{"a weight", []string{"0%", "weight:3"}, Advice{Weight: 3}},
		{"a share with its name", []string{"weight:3", "weight:50%"}, Advice{Percent: 50}},
		{"several words in any case", []string{"UP,Drain\t50%  MaxConn:30"}, Advice{Admin: Draining, Percent: 50, MaxInFlight: 30}},
		{"what a line does not name stays", []string{"drain down", "50%", ""}, Advice{Admin: Draining, Down: "down", Percent: 50}},
		{"up does not end a drain", []string{"drain stopped", "up"}, Advice{Admin: Draining}},
		{"ready does not end a failure", []string{"maint fail", "ready"}, Advice{Down: "fail"}},
		{"a description has no words", []string{"down#disk\x1b is 99% full, drain "}, Advice{Down: "down (disk is 99% full, drain)"}},
		{"other texts", []string{"HTTP/1.1 400 Bad Request", "257 -5% x% % maxconn: maxconn:-1 99999999999%"}, Advice{}},
	} {
		var got Advice
		for _, line := range tt.lines {
			got = got.With(line)
		}
		if got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestNoLineOfAnAgentLeadsOutOfBounds(t *testing.T) {
	word := rapid.OneOf(rapid.String(), rapid.StringMatching(`(weight:|maxconn:)?-?[0-9]{0,12}(\.5)?%?`), rapid.SampledFrom([]string{"down", "#"}))
	rapid.Check(t, func(t *rapid.T) {
		a := Advice{}.With(strings.Join(rapid.SliceOf(word).Draw(t, "words"), " "))
		weight := rapid.IntRange(1, maxWeight).Draw(t, "weight")
		if w := a.Factor(weight) * float64(weight); w <= 0 || w > maxWeight+0.001 || a.MaxInFlight < 0 || a.MaxInFlight > maxLimit || len(a.Out()) > 2*maxDescription {
			t.Fatalf("%+v makes the weight %v", a, w)
		}
	})
}

func TestNoAdviceLeavesTheLargeWeightOfAServiceAlone(t *testing.T) {
	if got := (Advice{}).Factor(600); got != 1 {
		t.Errorf("the factor is %v, want 1", got)
	}
}
