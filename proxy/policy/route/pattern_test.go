package route

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestTheIndexFindsTheFirstRegexThatMatches(t *testing.T) {
	letters := []string{"a", "A", "k", "K", "\u212a", "s", "ſ", "é", "É", "š", "/", "\ufffd", strings.Repeat("a", longestKey)}
	pieces := append([]string{".*", "(.*)", ".+", "(?i)", "(?i)", "(?-s)", "(a)", "a?", "[aA]", "|", "^", "$", `\x{d800}`}, letters...)
	text := func(t *rapid.T, from ...string) string {
		return strings.Join(rapid.SliceOfN(rapid.SampledFrom(from), 0, 3).Draw(t, "text"), "")
	}
	rapid.Check(t, func(t *rapid.T) {
		var rules []Rule
		var regexes []*regexp.Regexp
		for range 20 {
			regex := text(t, "", "(?i)", "^") + "/" + text(t, letters...) + text(t, pieces...)
			if !slices.ContainsFunc(rules, func(r Rule) bool { return r.Path == regex }) {
				rules, regexes = append(rules, Rule{Path: regex, PathKind: Regex}), append(regexes, regexp.MustCompile(Whole(regex)))
			}
		}
		specific, err := Compile(rules)
		listed, errListed := CompileListed(rules)
		if err != nil || errListed != nil {
			t.Fatal(err, errListed)
		}
		for range 100 {
			path := []byte("/" + text(t, append(letters, "\n", "\xff", "\xc3")...))
			want := slices.IndexFunc(regexes, func(r *regexp.Regexp) bool { return r.Match(path) })
			if a, b := specific.find(specific.any, path, nil), listed.findListed(listed.any, path, nil); a != want || b != want {
				t.Fatalf("%q gets the rules %d and %d, want %d of %v", path, a, b, want, regexes)
			}
		}
	})
}

func manyRegexes(t testing.TB, format string, n int) *Table {
	t.Helper()
	rules := make([]Rule, n)
	for i := range rules {
		rules[i] = Rule{Path: fmt.Sprintf(format, i), PathKind: Regex}
	}
	table, err := CompileListed(rules)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func TestOneOfManyRegexesIsFoundWithoutAllocations(t *testing.T) {
	table, path := manyRegexes(t, "(?i)/departments/of/a/large/company/%d/.*", 1000), []byte("/departments/of/a/Large/company/77/a")
	if n := testing.AllocsPerRun(10, func() {
		if g := table.patterns[1].candidates(path); len(g.patterns) != 1 || g.patterns[0].order != 77 || g.up != nil {
			t.Fatalf("the candidates are %+v", g)
		}
	}); n > 0 {
		t.Errorf("the search allocates %v times", n)
	}
}

func BenchmarkManyRegexes(b *testing.B) {
	for _, c := range [][2]string{{"prefix", "/shop%d/.*"}, {"any case", "(?i)/shop%d/.*"}, {"ending", `.*\.e%d`}} {
		for _, n := range []int{3, 100, 10_000} {
			b.Run(fmt.Sprint(c[0], "/", n), func(b *testing.B) {
				table, path := manyRegexes(b, c[1], n), fmt.Appendf(nil, "/shop%d/items/7.e%[1]d", n-1)
				b.ReportAllocs()
				for b.Loop() {
					if table.findListed(table.any, path, nil) != n-1 {
						b.Fatal("the last rule was not found")
					}
				}
			})
		}
	}
}
