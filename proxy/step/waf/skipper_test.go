package waf

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	examples "github.com/corazawaf/coraza-coreruleset/v4/tests"
	"github.com/corazawaf/coraza/v3"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step/waf/prefilter"
)

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// ordinaryValue returns a value such as applications send.
func ordinaryValue(r *rand.Rand) string {
	word := func() string {
		return pick(r, "red", "Garden", "table", "order", "delivery", "München", "please", "from", "the", "London", "time", "and", "O'Brien")
	}
	switch r.IntN(7) {
	case 0:
		return fmt.Sprint(r.IntN(100000))
	case 1:
		return fmt.Sprintf("%08x-%04x-%012x", r.Uint32(), r.IntN(1<<16), r.Int64N(1<<48))
	case 2:
		return fmt.Sprintf("user%d@example.com", r.IntN(1000))
	case 3:
		return fmt.Sprintf("2027-01-%02dT10:%02d:00Z", 1+r.IntN(28), r.IntN(60))
	case 4:
		return fmt.Sprintf("https://example.com/%s/%d.png", word(), r.IntN(1000))
	case 5:
		return word() + " " + word() + ", " + word() + " " + word() + "."
	}
	return word()
}

// orderOf returns a JSON document with n values.
func orderOf(r *rand.Rand, n int) string {
	var items []map[string]string
	for range n / 5 {
		items = append(items, map[string]string{
			"id": ordinaryValue(r), "name": ordinaryValue(r), "unitPrice": ordinaryValue(r), "note": ordinaryValue(r), "created_at": ordinaryValue(r),
		})
	}
	text, _ := json.Marshal(map[string]any{"items": items})
	return string(text)
}

// regressionRequests returns the requests of the core rule set's own tests, and the values in them.
func regressionRequests(t *testing.T) (all []*request, values []string) {
	files, _ := fs.Glob(examples.FS, "REQUEST-*/*.yaml")
	for _, name := range files {
		var file struct {
			Tests []struct {
				Stages []struct {
					Input struct {
						Headers           map[string]string
						Method, URI, Data string
					}
				}
			}
		}
		text, _ := fs.ReadFile(examples.FS, name)
		if err := yaml.Unmarshal(text, &file); err != nil {
			t.Fatal(name, err)
		}
		for _, test := range file.Tests {
			in := test.Stages[0].Input
			var fields []field
			for _, name := range slices.Sorted(maps.Keys(in.Headers)) {
				if !strings.EqualFold(name, "Content-Length") {
					fields = append(fields, field{name, in.Headers[name]})
				}
				if strings.Contains(in.Headers[name], "multipart/") && !strings.Contains(in.Data, "\r\n") {
					in.Data = strings.ReplaceAll(in.Data, "\n", "\r\n")
				}
			}
			q := sent("/"+strings.TrimPrefix(in.URI, "/"), in.Data, fields...)
			q.fields = q.fields[4:] // The example has its own.
			all = append(all, q)
			if _, value, is := strings.Cut(in.URI+in.Data, "="); is && len(value) < 200 {
				values = append(values, decodedURI(value))
			}
		}
	}
	if len(all) < 4000 {
		t.Fatalf("found only %d examples", len(all))
	}
	return all, values
}

// generated returns a request with ordinary values. Most also have a changed attack in some place.
func generated(r *rand.Rand, attacks []string) *request {
	v := pick(r, attacks...)
	for range r.IntN(3) {
		at := r.IntN(len(v) + 1)
		switch r.IntN(5) {
		case 0:
			v = strings.ToUpper(v)
		case 1:
			v = url.QueryEscape(v)
		case 2:
			v = strings.NewReplacer("k", "\u212a", "s", "\u017f").Replace(v)
		default:
			v = v[:at] + pick(r, "\x00", " ", "/**/", `\`, "^", "'", "&#x61;", `\x61`, "%u0061", "\xff", "é", "\u00a0", "\n", "/./", "--") + v[at:]
		}
	}
	name, escaped := pick(r, "q", "Text", "a.b"), url.QueryEscape(v)
	form := fmt.Sprintf("a=%s&b=%s", url.QueryEscape(ordinaryValue(r)), url.QueryEscape(ordinaryValue(r)))
	quoted, _ := json.Marshal(v)
	return pick(r,
		sent("/shop?"+form, ""),
		sent("/api", orderOf(r, 10), field{"Content-Type", "application/json"}),
		sent("/shop?"+form+"&"+name+"="+escaped, ""),
		sent("/shop/"+url.PathEscape(v), ""),
		sent("/post", name+"="+escaped+"&"+form),
		sent("/post", form+"&"+escaped+"=1"),
		sent("/post", v, field{"Content-Type", "text/plain"}),
		sent("/api", fmt.Sprintf(`{"o":%s,%q:[%s]}`, orderOf(r, 5), name, quoted), field{"Content-Type", "application/json"}),
		sent("/api", "<a b='c'><![CDATA["+v+"]]></a>", field{"Content-Type", "text/xml"}),
		sent("/up", fmt.Sprintf(upload, v), field{"Content-Type", "multipart/form-data; boundary=xx"}),
		sent("/", "", field{"Cookie", "theme=dark; " + name + "=" + v}),
		sent("/", "", field{pick(r, "Referer", "User-Agent", "X-Filename", "X-Other"), v}),
		sent("/", "", field{"Referer", v[:len(v)/2]}, field{"referer", v[len(v)/2:]}),
	)
}

// outcome returns the verdict, the scores and each match of a request.
func outcome(w coraza.WAF, q *request) []string {
	tx := w.NewTransaction()
	defer func() { _ = tx.Close() }()
	stop, err := examine(tx, q)
	all := []string{fmt.Sprint(stop, err)}
	for _, v := range tx.(plugintypes.TransactionState).Variables().TX().FindAll() {
		if strings.Contains(v.Key(), "score") {
			all = append(all, v.Key()+"="+v.Value())
		}
	}
	for _, m := range tx.MatchedRules() {
		for _, d := range m.MatchedDatas() {
			all = append(all, fmt.Sprintf("%d %s:%s %q", m.Rule().ID(), d.Variable().Name(), d.Key(), d.Value()))
		}
	}
	slices.Sort(all) // Some collections have no order.
	return all
}

// With PHAROS_WAF_EXAMPLES=all, each configuration gets all examples, and ten times as many generated requests.
//
//test:norace
func TestSkippingRulesChangesNoResult(t *testing.T) {
	regression, attacks := regressionRequests(t)
	for seed, tt := range []struct {
		name string
		waf  config.WAF
	}{
		{"level 1", config.WAF{Paranoia: 1}},
		{"level 2 with exclusions", config.WAF{Paranoia: 2, Applications: []string{"wordpress"}, Exclude: []config.WAFExclusion{
			{Tags: []string{"attack-sqli"}, Parameter: "q"}, {Rules: []string{"941000-941999"}, Path: "/post", Parameter: "text"}, {Rules: []string{"932160"}},
		}}},
		{"level 3 with changed rules", config.WAF{Paranoia: 3, Rules: `
			SecRule ARGS "@rx (?i)select" "id:1,phase:2,pass,skip:2,setvar:tx.inbound_anomaly_score_pl1=+1"
			SecRule REQUEST_URI "@beginsWith /api" "id:2,phase:2,pass,setvar:tx.detection_paranoia_level=4"
			SecRuleUpdateTargetById 942100 REQUEST_HEADERS:X-Other
			SecRuleUpdateTargetById 932160 "!ARGS:q|REQUEST_BODY"
			SecRuleUpdateActionById 932235 "t:urlDecodeUni,t:removeNulls"
			SecRuleUpdateTargetByTag attack-xss "!ARGS:q"
			SecRuleRemoveById 930120`}},
		{"level 4", config.WAF{Paranoia: 4}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.waf.MaxBody = 128 << 10
			o, own := optionsOf(tt.waf), statements(tt.waf.Rules)
			text := o.text(own, false)
			without := regexp.MustCompile(`.*@skipIdleRules.*\n`).ReplaceAllString(text, "")
			fast, err := compile(text)
			if err != nil || without == text {
				t.Fatalf("no rules with the skipper: %v", err)
			}
			defer release(fast)
			plain, err := compile(without)
			if err != nil {
				t.Fatal(err)
			}
			defer release(plain)

			r, share := rand.New(rand.NewPCG(uint64(seed), 0)), 10
			if os.Getenv("PHAROS_WAF_EXAMPLES") == "all" {
				share = 1
			}
			all := slices.DeleteFunc(slices.Clone(regression), func(*request) bool { return r.IntN(share) > 0 })
			for range 3000 / share {
				all = append(all, generated(r, attacks))
			}
			for _, q := range all {
				got, want := outcome(fast, q), outcome(plain, q)
				if diff := cmp.Diff(want, got); diff != "" {
					t.Fatalf("%q %q %q (-all rules +with the skipper):\n%s", q.target, q.fields, q.body, diff)
				}
			}
		})
	}
}

// Another version of the core rule set may be written in a way that filteredRules cannot read. All would work, but slowly.
func TestAnOrdinaryRequestSkipsMostRules(t *testing.T) {
	filter, err := prefilter.New(filteredRules(nil))
	if err != nil {
		t.Fatal(err)
	}
	tx := stepOf(t, ordinary()).rules.engine.Load().waf.NewTransaction()
	defer func() { _ = tx.Close() }()
	if stop, err := examine(tx, sent("/api", orderOf(rand.New(rand.NewPCG(1, 1)), 50), field{"Content-Type", "application/json"})); stop != nil || err != nil {
		t.Fatal(stop, err)
	}
	if _, can := tx.(ruleRemover); !can {
		t.Error("coraza cannot remove a rule from a transaction")
	}
	for late, enough := range map[bool]func(idle int) bool{false: func(n int) bool { return n > 100 }, true: func(n int) bool { return n == 0 }} {
		idle := 0
		filter.Idle(tx.(plugintypes.TransactionState), 1, func(int) bool { return late }, func(int) { idle++ })
		if !enough(idle) {
			t.Errorf("%d rules are skipped; the time is over: %t", idle, late)
		}
	}
}

func TestUpdatesThatTheSkipperMustHeed(t *testing.T) {
	const off = "off"
	for text, want := range map[string]string{
		`SecRuleRemoveById 942100`:                           "",
		`SecRuleUpdateTargetByTag "attack-xss" "!ARGS:a"`:    "",
		`SecRuleUpdateTargetById 942100 !ARGS:a|!ARGS:b`:     "",
		`SecRuleUpdateTargetById 942100 "!ARGS:a|FILES"`:     " 942100",
		`SecRuleUpdateActionById 942100 "t:hexDecode"`:       " 942100",
		`SecRuleUpdateTargetById 942100 942140 FILES`:        off,
		`SecRuleUpdateTargetById 942100-942999 FILES`:        off,
		`SecRuleUpdateTargetByTag attack-xss REQUEST_BODY`:   off,
		`SecDefaultAction "phase:2,log,pass,t:urlDecodeUni"`: off,
	} {
		got := off
		if _, rest, is := strings.Cut(skipperRule(statements(text)), "@skipIdleRules"); is {
			got, _, _ = strings.Cut(rest, `"`)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
