package route

import (
	"fmt"
	"strings"
	"testing"
)

// withFields returns a request that has a header field several times.
func withFields(name, first string, more ...string) *request {
	r := get("x/").with(header(name, first))
	r.repeated = map[string][][]byte{}
	for _, value := range more {
		r.repeated[name] = append(r.repeated[name], []byte(value))
	}
	return r
}

func onHeader(f Field) Rule    { return Rule{Headers: []Field{f}} }
func onCookie(f Field) Rule    { return Rule{Cookies: []Field{f}} }
func onParameter(f Field) Rule { return Rule{Query: []Field{f}} }

func TestCompareChoosesAmongSeveralValues(t *testing.T) {
	fields := withFields("n", "a , b", `"c,\",d",e`, "f,g")
	cookies := withFields("cookie", "N=x; n=a;m=d; n=b ", "n; n=c")
	parameters := get("x/?m=d&n=a&&%6e=%62&n=c&N=x")
	candidates := []string{"a", "b", "c", "d", "e", "f", "g", "x", "a , b", `"c,\",d"`, "f,g"}
	for _, tt := range []struct {
		on      func(Field) Rule
		request *request
		compare Compare
		want    string
	}{
		{onHeader, fields, "", "a , b"},
		{onHeader, fields, First, "a , b"},
		{onHeader, fields, Last, "f,g"},
		{onHeader, fields, Any, "a , b|f,g"},
		{onHeader, fields, FirstItem, "a"},
		{onHeader, fields, LastItem, "g"},
		{onHeader, fields, AnyItem, `a|b|e|f|g|"c,\",d"`},
		{onHeader, withFields("n", "a,"), LastItem, ""},
		{onHeader, get("x/"), LastItem, ""},
		{onCookie, cookies, Last, "c"},
		{onCookie, cookies, Any, "a|b|c"},
		{onParameter, parameters, First, "a"},
		{onParameter, parameters, Last, "c"},
		{onParameter, parameters, Any, "a|b|c"},
	} {
		for _, others := range []int{0, 2 * longList} { // A long list has a prefilter.
			var got []string
			for _, value := range candidates {
				var rules []Rule
				for i := range others {
					rules = append(rules, tt.on(Field{Name: "n", Value: fmt.Sprint("other", i), Compare: tt.compare}))
				}
				table := mustCompileListed(t, append(rules, tt.on(Field{Name: "n", Value: value, Compare: tt.compare})))
				if rule, _ := table.Find(tt.request); rule == others {
					got = append(got, value)
				}
				if n := testing.AllocsPerRun(10, func() { table.Find(tt.request) }); n > 0 && !raced {
					t.Errorf("%s allocates %v times", tt.compare, n)
				}
			}
			if strings.Join(got, "|") != tt.want {
				t.Errorf("%+v after %d other rules matches %q, want %s", tt.on(Field{Compare: tt.compare}), others, got, tt.want)
			}
		}
	}
}

func TestTwoValuesContradictOnlyIfTheSameOneIsCompared(t *testing.T) {
	for pair, valid := range map[[2]Compare]bool{{"", First}: false, {Last, Last}: false, {First, Last}: true, {AnyItem, AnyItem}: true} {
		_, err := Compile([]Rule{{Headers: []Field{{Name: "n", Value: "a", Compare: pair[0]}, {Name: "n", Value: "b", Compare: pair[1]}}}})
		if (err == nil) != valid {
			t.Errorf("%q gives the error %v", pair, err)
		}
	}
}

func TestRawConditionsSeeTheSpellingOfTheClient(t *testing.T) {
	rules := []Rule{
		{Raw: []Raw{{PathRegex: `.*/\.\./.*`}}},
		{Raw: []Raw{{PathRegex: `.*%00`}, {TargetRegex: `.*\?a=%41`}}},
		{Path: "/b"},
	}
	table := mustCompileListed(t, rules)
	for target, want := range map[string]int{"/a/../b": 0, "/a/%2e%2e/b": 2, "/b?/../": 2, "/%00?a=%41": 1, "/%00?a=A": None, "/?a=%41": None} {
		if got, why := table.Find(get("x" + target)); got != want {
			t.Errorf("%s has rule %d (%v), want %d", target, got, why, want)
		}
	}
	if why := Why(rules[1], Strict, get("x/%00")); !strings.Contains(why, `\?a=%41`) {
		t.Errorf("the explanation is %q", why)
	}
}

func TestPaddingDoesNotGetAParameterPastARule(t *testing.T) {
	table := mustCompileListed(t, []Rule{onParameter(Field{Name: "q", Regex: ".*union select.*"})})
	if got, _ := table.Find(get("x/?q=" + strings.Repeat("+", maxNormal) + "union+select")); got != 0 {
		t.Error("the rule does not match")
	}
}

func BenchmarkCompare(b *testing.B) {
	r := withFields("accept", "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8")
	for _, compare := range []Compare{First, Any, AnyItem} {
		table := mustCompileListed(b, []Rule{onHeader(Field{Name: "Accept", Value: "application/json", Compare: compare})})
		b.Run(string(compare), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				table.Find(r)
			}
		})
	}
}
