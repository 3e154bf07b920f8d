package route

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// onSubjects has a way to make a rule for each subject. Those without names take only regexes.
func onSubjects() map[string]func(Field) Rule {
	regex := func(f Field) string { return cmp.Or(f.Regex, regexp.QuoteMeta(f.Value)) }
	return map[string]func(Field) Rule{
		"path":      func(f Field) Rule { return Rule{Path: ".*" + regex(f), PathKind: Regex} },
		"host":      func(f Field) Rule { return Rule{HostRegex: regex(f)} },
		"query":     func(f Field) Rule { return Rule{QueryRegex: "x=" + regex(f)} },
		"header":    func(f Field) Rule { return Rule{Headers: []Field{f}} },
		"cookie":    func(f Field) Rule { return Rule{Cookies: []Field{f}} },
		"parameter": func(f Field) Rule { return Rule{Query: []Field{f}} },
	}
}

// everywhere returns a request that has a text in each subject.
func everywhere(text string) *request {
	r := get("a/?x=" + url.QueryEscape(text)).with(header("x", text)).with(cookie("x", text))
	r.host, r.path = []byte(text), []byte("/"+url.PathEscape(text))
	return r
}

func TestLongListsAgreeWithTheReference(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	subjects, found := onSubjects(), 0
	names := slices.Sorted(maps.Keys(subjects))
	for round := range 24 {
		var rules []Rule
		var words []string
		for taken := map[ruleKey]bool{}; len(rules) < 3*longList; {
			word := ""
			for range 1 + random.IntN(5) {
				word += pick("a", "B", "k", "S", "ks", "\u212a", "é", " ", "1", "23", strings.Repeat("long", 13))
			}
			f := Field{Name: "x", Value: word}
			if len(word) > 2 && random.IntN(3) > 0 {
				f = Field{Name: "x", Regex: pick("", "(?i)") + pick("", ".*", "(xyz)?", "xyz|") + word + pick("", ".*", "(xyz)*")}
			}
			if r := subjects[names[(round/2+random.IntN(2))%len(names)]](f); !taken[r.key()] {
				rules, words, taken[r.key()] = append(rules, r), append(words, word), true
			}
		}
		table, err := compile(rules, round%2 == 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, word := range words {
			text := pick("", "", "a") + pick(word, strings.ToUpper(word), strings.NewReplacer("k", "\u212a", "S", "ſ").Replace(word)) + pick("", "", word)
			want, _ := referenceFind(rules, table.listed, everywhere(text))
			if got := table.Match(everywhere(text)); got != want {
				t.Fatalf("%q gets rule %d, want %d of %+v", text, got, want, rules)
			} else if got != None {
				found++
			}
		}
	}
	if found < 300 {
		t.Errorf("only %d requests have a rule", found)
	}
}

func tenants(t testing.TB, n int, rule func(Field) Rule) *Table {
	rules := make([]Rule, n)
	for i := range rules {
		rules[i] = rule(Field{Name: "x", Regex: fmt.Sprintf("(?i).*tenant-%d-.*", i)})
	}
	return mustCompileListed(t, rules)
}

// countedRequest counts how often a table asks for a header field.
type countedRequest struct {
	*request
	asked int
}

func (r *countedRequest) Header(name string) ([]byte, bool) {
	r.asked++
	return r.request.Header(name)
}

func TestFewRulesOfALongListAreTried(t *testing.T) {
	const n = 2*blockSize + 3 // The last block is too short for an index.
	table := tenants(t, n, onSubjects()["header"])
	for i := range n {
		r := &countedRequest{request: everywhere(fmt.Sprintf("a Tenant-%d-b", i))}
		if got := table.Match(r); got != i || r.asked > n/100 {
			t.Fatalf("tenant %d gets rule %d after %d look-ups", i, got, r.asked)
		}
	}
	other := everywhere("no tenant")
	if n := testing.AllocsPerRun(10, func() { table.Match(other) }); n > 0 {
		t.Errorf("the search allocates %v times", n)
	}
}

func BenchmarkLongLists(b *testing.B) {
	for _, name := range []string{"path", "host", "header", "parameter"} {
		for _, n := range []int{3, longList, 100, 1000, 10_000} {
			b.Run(fmt.Sprint(name, "/", n), func(b *testing.B) {
				table, r := tenants(b, n, onSubjects()[name]), everywhere(fmt.Sprintf("www.tenant-%d-shop.example.com", n-1))
				b.ReportAllocs()
				for b.Loop() {
					if table.Match(r) != n-1 {
						b.Fatal("the last rule was not found")
					}
				}
			})
		}
	}
}
