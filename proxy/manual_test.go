package proxy

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The manual has a table of the access log's fields. This compares it with the source.
func TestTheManualHasAllFields(t *testing.T) {
	read := func(file string) string {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	find := func(pattern, text string) (words []string) {
		for _, found := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			words = append(words, found[1])
		}
		return words
	}
	manual := func(heading string) []string {
		_, section, _ := strings.Cut(read("../cmd/pharos/docs/logs.md"), "\n## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		return find("(?m)^\\| `([a-z_-]+)` \\|", section)
	}
	sorted := func(words []string) []string { slices.Sort(words); return slices.Compact(words) }

	fields := find(`[{,]"([a-z_]+)":`, read("observe/accesslog/record.go"))
	if diff := cmp.Diff(sorted(fields), sorted(manual("Access log fields"))); diff != "" {
		t.Errorf("fields (-code +manual):\n%s", diff)
	}
}
