package metrics

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestTheManualHasAllMetrics compares the table at the end of the manual's page with the code.
func TestTheManualHasAllMetrics(t *testing.T) {
	const file, head = "../../../cmd/pharos/docs/monitoring.md", "| metric | type | labels | what it is |\n|---|---|---|---|\n"
	types := map[string]string{}
	for _, found := range regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)$`).FindAllStringSubmatch(string(textOf(sample())), -1) {
		types[found[1]] = found[2]
	}
	var table strings.Builder
	for _, m := range catalogue {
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
		t.Fatalf("%s differs from the code: UPDATE_GOLDEN=1 writes it anew", file)
	}
	if err := os.WriteFile(file, []byte(before+head+table.String()+rest[len(old):]), 0o644); err != nil {
		t.Fatal(err)
	}
}
