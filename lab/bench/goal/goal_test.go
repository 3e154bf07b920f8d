package goal

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestOnlyMoreThanTheNoiseIsARegression(t *testing.T) {
	for _, tt := range []struct {
		name              string
		row               Row
		now               Ratio
		missed, regressed bool
	}{
		{"at the goal", Row{Goal: 0.5}, Ratio{Value: 0.5}, false, false},
		{"nothing is recorded", Row{Goal: 0.5}, Ratio{Value: 9}, true, false},
		{"within a tenth", Row{0.5, &Ratio{Value: 0.8}}, Ratio{Value: 0.87}, true, false},
		{"worse, though at the goal", Row{0.5, &Ratio{Value: 0.3}}, Ratio{Value: 0.34}, false, true},
		{"within the errors of both runs", Row{0.5, &Ratio{Value: 0.8, Error: 0.03}}, Ratio{Value: 0.94, Error: 0.04}, true, false},
		{"beyond them", Row{0.5, &Ratio{Value: 0.8, Error: 0.03}}, Ratio{Value: 0.96, Error: 0.04}, true, true},
		{"no goal", Row{0, &Ratio{Value: 1.2}}, Ratio{Value: 1.5}, false, true},
		{"cheaper than routing", Row{0.5, &Ratio{Value: -0.1}}, Ratio{Value: -0.1}, false, false},
	} {
		if missed, regressed := tt.row.Missed(tt.now), tt.row.Regressed(tt.now); (missed != "") != tt.missed || (regressed != "") != tt.regressed {
			t.Errorf("%s: missed %q, regressed %q", tt.name, missed, regressed)
		}
	}
}

func TestRecordingKeepsGoalsAndOtherCases(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ratios.txt")
	if err := os.WriteFile(file, []byte("a 0.7 0.9 0.01 nginx\nb - 1.2 0 plain\nc 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	now := Ratio{0.6, 0.02, "haproxy"}
	if err := Record(file, map[string]Ratio{"a": now, "d": now}); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(file)
	got, err := Parse(string(text))
	want := Table{"a": {0.7, &now}, "b": {0, &Ratio{1.2, 0, "plain"}}, "c": {Goal: 1}, "d": {Default, &now}}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v, (-want +got):\n%s", err, diff)
	}
}

func TestInvalidTables(t *testing.T) {
	for _, text := range []string{"a", "a 1.1", "idle-a 2.1", "a 0", "a x", "a 1 0.5", "a 1 NaN 0 nginx", "a 1\na 1"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
