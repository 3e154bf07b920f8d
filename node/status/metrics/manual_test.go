package metrics

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestTheManualHasAllMetrics compares the manual's table with the code.
func TestTheManualHasAllMetrics(t *testing.T) {
	const file, head = "../../../cmd/pharos/docs/metrics.md", "| metric | type | labels | meaning |\n|---|---|---|---|\n"
	types := map[string]string{}
	for _, found := range regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)$`).FindAllStringSubmatch(string(textOf(sample())), -1) {
		types[found[1]] = found[2]
	}
	var table strings.Builder
	byName := func(a, b *metric) int { return strings.Compare(a.name, b.name) }
	for _, m := range slices.SortedFunc(slices.Values(catalogue), byName) {
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s |\n", m.name, types[m.name], strings.Join(m.labels, ", "), strings.ReplaceAll(m.help, "|", `\|`))
	}
	page := read(t, file)
	before, rest, found := strings.Cut(page, head)
	if !found {
		t.Fatalf("%s has no table of metrics", file)
	}
	old := regexp.MustCompile(`^(\|.*\n)*`).FindString(rest)
	if old == table.String() {
		return
	}
	if os.Getenv("UPDATE_GOLDEN") == "" {
		t.Fatalf("%s differs from the code: UPDATE_GOLDEN=1 rewrites it", file)
	}
	if err := os.WriteFile(file, []byte(before+head+table.String()+rest[len(old):]), 0o644); err != nil {
		t.Fatal(err)
	}
}
