package waf

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/policy"
	"github.com/pharos-lb/pharos/proxy/reload"
)

func ordinary() config.WAF {
	return config.WAF{Paranoia: 1, MaxBody: 128 << 10, Mode: config.WAFBlock, MaxTime: time.Minute}
}

func stepOf(t testing.TB, c config.WAF) *Step {
	t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	s := New(c, "waf")
	if err := s.Load(reload.NewReloader(quiet, ""), quiet); err != nil {
		t.Fatal(err)
	}
	return s
}

// requests numbers the requests of all tests. They share one report, in which a request is found by its id.
var requests atomic.Uint64

// sent is a request as a browser sends it. A body makes it a POST of a form.
func sent(target, body string, more ...field) *request {
	q := &request{
		at: time.Now(), id: fmt.Sprint("id", requests.Add(1)), listener: "web", route: "app", client: "192.0.2.1", port: 4000,
		method: "GET", target: target, protocol: "HTTP/1.1", host: "www.example.com", whole: true,
		fields: []field{
			{"Host", "www.example.com"},
			{"Accept", "text/html,*/*;q=0.8"},
			{"Accept-Language", "en-US,en;q=0.9"},
			{"User-Agent", "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/139.0.0.0 Safari/537.36"},
		},
	}
	q.fields = append(q.fields, more...)
	if body != "" {
		q.method, q.body = "POST", []byte(body)
		q.fields = append(q.fields, field{"Content-Length", fmt.Sprint(len(body))})
		if q.header("Content-Type") == "" {
			q.fields = append(q.fields, field{"Content-Type", "application/x-www-form-urlencoded"})
		}
	}
	return q
}

const (
	injection = "1'+or+'1'%3D'1'+union+select+password+from+users--"
	upload    = "--xx\r\nContent-Disposition: form-data; name=\"title\"\r\n\r\nhello\r\n" +
		"--xx\r\nContent-Disposition: form-data; name=\"photo\"; filename=\"%s\"\r\nContent-Type: image/png\r\n\r\n\x89PNG<script>\r\n--xx--\r\n"
)

//test:norace
func TestVerdictsOfTheRules(t *testing.T) {
	own := func(text string) config.WAF {
		c := ordinary()
		c.Rules = text
		return c
	}
	without := func(e ...config.WAFExclusion) config.WAF {
		c := ordinary()
		c.Exclude = e
		return c
	}
	excused := without(config.WAFExclusion{Rules: []string{"1"}, Parameter: "a"})
	excused.Rules = `SecRule ARGS "@streq b" "id:1,phase:2,deny,status:403"`
	hostless := sent("/", "")
	hostless.fields = hostless.fields[1:]
	multipart, json := field{"Content-Type", "multipart/form-data; boundary=xx"}, field{"Content-Type", "application/json"}
	xml, sql := field{"Content-Type", "text/xml"}, "1' or '1'='1' union select password from users--"
	part := func(disposition, content string) *request {
		return sent("/up", "--xx\r\nContent-Disposition: form-data; "+disposition+"\r\n\r\n"+content+"\r\n--xx--\r\n", multipart)
	}
	for _, tt := range []struct {
		name   string
		waf    config.WAF
		q      *request
		status int // 0: it passes
	}{
		{"an ordinary request", ordinary(), sent("/shop?q=red+shoes", ""), 0},
		{"an ordinary form", ordinary(), sent("/login", "user=alice&password=correct+horse"), 0},
		{"an injection in the query", ordinary(), sent("/shop?q="+injection, ""), 403},
		{"in a form", ordinary(), sent("/shop", "q="+injection), 403},
		{"beside a field whose name differs in case", ordinary(), sent("/shop", "abc="+injection+"&Abc=1&aBc=1&abC=1&ABc=1&AbC=1&aBC=1&ABC=1"), 403},
		{"in JSON", ordinary(), sent("/shop", `{"a":{"q":"1' or '1'='1' union select password from users--"}}`, json), 403},
		{"in XML", ordinary(), sent("/shop", `<a><q>1' or '1'='1' union select password from users--</q></a>`, field{"Content-Type", "text/xml"}), 403},
		{"in a part of a form", ordinary(), sent("/up", strings.ReplaceAll(fmt.Sprintf(upload, "a.png"), "hello", "1' or '1'='1' union select password from users--"), multipart), 403},
		{"in an attribute", ordinary(), sent("/shop", `<a q="`+sql+`"/>`, xml), 403},
		{"in XML with comments", ordinary(), sent("/shop", "<a>"+strings.Join(strings.Split(sql, ""), "<!---->")+"</a>", xml), 403},
		{"in an entity", ordinary(), sent("/shop", `<!DOCTYPE a [<!ENTITY e "`+sql+`">]><a>&e;</a>`, xml), 400},
		{"ordinary XML", ordinary(), sent("/shop", `<!DOCTYPE a><s:a xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" s:lang="en-US"><b n="1">red</b></s:a>`, xml), 0},
		{"in a part that PHP takes for a field", ordinary(), part(`name="q"; filename ="a.txt"`, sql), 403},
		{"in a part with apostrophes", ordinary(), part(`name=q; x='; filename=a.txt; y='`, sql), 403},
		{"in a part whose name ends with a backslash", ordinary(), part(`name="q\\"; filename="a.txt"`, sql), 403},
		{"an upload of .NET", ordinary(), part(`name=f; filename="=?utf-8?B?w6kudHh0?="; filename*=utf-8''%C3%A9.txt`, sql), 0},
		{"an upload with two names", ordinary(), part(`name=f; filename=a.php; filename*=utf-8''a.txt`, "a"), 400},
		{"an ordinary upload", ordinary(), sent("/up", fmt.Sprintf(upload, "été 1.png"), multipart), 0},
		{"an upload of a program", ordinary(), sent("/up", fmt.Sprintf(upload, "a.php"), multipart), 403},
		{"JSON with a byte order mark", ordinary(), sent("/shop", "\ufeff"+`{"a":1}`, json), 0},
		{"an injection in that", ordinary(), sent("/shop", "\ufeff"+`{"a":"`+sql+`"}`, json), 403},
		{"broken JSON", ordinary(), sent("/shop", `{"a":`, json), 400},
		{"a broken form", ordinary(), sent("/up", upload[:60], multipart), 400},
		{"excluded by number", without(config.WAFExclusion{Rules: []string{"942000-942999"}}), sent("/shop?q="+injection, ""), 0},
		{"excluded by tag", without(config.WAFExclusion{Tags: []string{"attack-sqli"}, Path: "/shop*"}), sent("/shop?q="+injection, ""), 0},
		{"excluded elsewhere", without(config.WAFExclusion{Tags: []string{"attack-sqli"}, Path: "/shop/*"}), sent("/shop?q="+injection, ""), 403},
		{"an excluded parameter", without(config.WAFExclusion{Tags: []string{"attack-sqli"}, Parameter: "q"}), sent("/shop?q="+injection, ""), 0},
		{"another parameter", without(config.WAFExclusion{Tags: []string{"attack-sqli"}, Parameter: "q"}), sent("/shop?r="+injection, ""), 403},
		{"an excluded parameter at a path", without(config.WAFExclusion{Rules: []string{"942000-942999"}, Parameter: "f[*]", Path: "/shop"}), sent("/shop", "F[1]="+injection), 0},
		{"and elsewhere", without(config.WAFExclusion{Rules: []string{"942000-942999"}, Parameter: "f[*]", Path: "/shop"}), sent("/shops", "f[1]="+injection), 403},
		{"an excluded cookie", without(config.WAFExclusion{Tags: []string{"attack-sqli"}, Cookie: "prefs"}), sent("/", "", field{"Cookie", "a=b; prefs=" + strings.ReplaceAll(injection, "+", "%20")}), 0},
		{"another cookie", without(config.WAFExclusion{Tags: []string{"attack-sqli"}, Cookie: "pref"}), sent("/", "", field{"Cookie", "a=b; prefs=" + strings.ReplaceAll(injection, "+", "%20")}), 403},
		{"an excluded header", without(config.WAFExclusion{Rules: []string{"913100"}, Header: "User-Agent"}, config.WAFExclusion{Rules: []string{"913100"}}), sent("/", "", field{"User-Agent", "sqlmap/1.0"}), 0},
		{"a parameter that is not ASCII", without(config.WAFExclusion{Tags: []string{"attack-sqli"}, Parameter: "Größe"}), sent("/shop?gr%C3%B6%C3%9Fe="+injection, ""), 0},
		{"the same at a path", without(config.WAFExclusion{Tags: []string{"attack-sqli"}, Parameter: "größe", Path: "/shop"}), sent("/shop?gr%C3%B6%C3%9Fe="+injection, ""), 0},
		{"broken JSON that is excluded", without(config.WAFExclusion{Rules: []string{"200002"}, Path: "/shop"}), sent("/shop", `{"a":`, json), 0},
		{"no host", ordinary(), hostless, 403},
		{"no host, which is excluded", without(config.WAFExclusion{Rules: []string{"920280"}, Header: "host", Path: "/"}), hostless, 0},
		{"a host that is excluded", without(config.WAFExclusion{Rules: []string{"920280"}, Header: "host", Path: "/"}), sent("/", ""), 0},
		{"the same for a tag and all paths", without(config.WAFExclusion{Tags: []string{"attack-protocol"}, Header: "Ho*"}), sent("/", ""), 0},
		{"two exclusions for that rule", without(config.WAFExclusion{Rules: []string{"920280"}, Header: "Host"}, config.WAFExclusion{Rules: []string{"920280"}, Cookie: "a"}), hostless, 0},
		{"another header does not excuse it", without(config.WAFExclusion{Tags: []string{"attack-protocol"}, Header: "Accept"}), hostless, 403},
		{"a parameter that is excluded from a rule of the operator", excused, sent("/?a=b", ""), 0},
		{"and another one", excused, sent("/?c=b", ""), 403},
		{"a rule of the operator", own(`SecRule REQUEST_FILENAME "@beginsWith /old" "id:1,phase:1,deny,status:410,msg:'gone'"`), sent("/old/x", ""), 410},
		{"which leads elsewhere", own(`SecRule ARGS:a "@streq b" "id:1,phase:2,redirect:/sorry,status:302"`), sent("/?a=b", ""), 302},
		{"a higher threshold", own(`SecAction "id:2,phase:1,pass,nolog,setvar:tx.inbound_anomaly_score_threshold=100"`), sent("/shop?q="+injection, ""), 0},
		{"rules of the set that the operator removes by their message", own(`SecRuleRemoveByMsg "Request Missing a Host Header"`), hostless, 0},
		{"a message that no rule has", own(`SecRuleRemoveByMsg "Host"`), hostless, 403},
		{"a rule of the set that the operator removes", own("SecRuleRemoveById \\\n  942000-942999"), sent("/shop?q="+injection, ""), 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := stepOf(t, tt.waf)
			if v := s.firewall.judge(t.Context(), s, tt.q); v.status != tt.status {
				event, _ := s.firewall.Event(tt.q.id)
				t.Errorf("status %d, want %d: %+v", v.status, tt.status, event.Hits)
			}
		})
	}
}

func TestBadTermsAreRefusedWithTheirCause(t *testing.T) {
	for _, tt := range []struct {
		name string
		waf  config.WAF
		want []string
	}{
		{"an expression", config.WAF{Rules: "# mine\nSecRule ARGS \"@rx a\" \"id:1,phase:1,pass\"\n\nSecRule ARGS \"@rx (\" \\\n  \"id:2,phase:1,deny\""}, []string{"rules: line 4: error parsing regexp: missing closing ): `(?s)(`"}},
		{"a number twice", config.WAF{Rules: "SecAction \"id:7,pass\"\nSecAction \"id:7,pass\""}, []string{"rules: line 2: duplicated rule id 7"}},
		{"a chain without an end", config.WAF{Rules: `SecRule ARGS "a" "id:1,phase:2,deny,chain"`}, []string{"rules: line 1: the action chain needs a SecRule after it"}},
		{"a setting", config.WAF{Rules: "SecRuleEngine On\nSecFoo 1"}, []string{"rules: line 1: SecRuleEngine is not allowed here: write mode\nline 2: SecFoo is not a directive that rules can use, such as SecRule and SecAction"}},
		{"a file", config.WAF{Rules: `SecRule ARGS "@pmFromFile /etc/words" "id:1,deny"`}, []string{"rules: line 1: the operator @pmFromFile needs files or other servers, which rules cannot use: put the values into the rule, with @pm or @ipMatch"}},
		{"exclusions", config.WAF{Exclude: []config.WAFExclusion{{Rules: []string{"942100"}}, {Rules: []string{"942999"}, Tags: []string{"sql"}}}}, []string{
			"exclude[1]: names the rule 942999, which does not exist: the report of blocked requests has the numbers",
			`exclude[1]: names the tag "sql", which no rule has: attack-sqli and attack-xss are examples`,
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.waf.Paranoia, tt.waf.MaxBody = 1, 1<<17
			err := New(tt.waf, "waf").Validate()
			var got []string
			if all, joined := err.(interface{ Unwrap() []error }); joined {
				for _, one := range all.Unwrap() {
					got = append(got, one.Error())
				}
			} else if fault := (*policy.FieldError)(nil); errors.As(err, &fault) {
				got = append(got, fault.Error())
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// Only the engine finds this mistake, after the file was read.
func TestAFileWithAWrongRegexKeepsNoNodeFromStarting(t *testing.T) {
	dir, quiet, c := t.TempDir(), slog.New(slog.DiscardHandler), ordinary()
	c.RulesFiles = []string{filepath.Join(t.TempDir(), "own.conf")}
	for _, regex := range []string{"old", "(new"} {
		if err := os.WriteFile(c.RulesFiles[0], []byte(`SecRule ARGS:a "`+regex+`" "id:1,deny"`), 0o600); err != nil {
			t.Fatal(err)
		}
		s := New(c, "waf")
		if err := s.Load(reload.NewReloader(quiet, dir), quiet); err != nil {
			t.Fatal(err)
		}
		if v := s.firewall.judge(t.Context(), s, sent("/?a=old", "")); !v.refuses() {
			t.Errorf("with %q in the file, the last good rule does not apply", regex)
		}
	}
}

func TestEqualTermsShareTheirRules(t *testing.T) {
	a, b := stepOf(t, ordinary()), stepOf(t, ordinary())
	if a.rules.engine.Load() != b.rules.engine.Load() {
		t.Error("the rules were compiled twice")
	}
}

// Requests that are looked at side by side, with an exclusion for one parameter by path, get the verdict that
// they get alone.
func TestRequestsSideBySideKeepTheirOwnVerdicts(t *testing.T) {
	c := ordinary()
	for i := range 4 {
		c.Exclude = append(c.Exclude, config.WAFExclusion{Tags: []string{"attack-sqli"}, Parameter: fmt.Sprint("p", i), Path: fmt.Sprint("/", i)})
	}
	s := stepOf(t, c)
	var all sync.WaitGroup
	for i := range 4 {
		all.Go(func() {
			for n := range 24 {
				q := sent(fmt.Sprintf("/%d?p%d=%s", i, n%4, injection), "")
				found, err := s.rules.engine.Load().inspect(t.Context(), q, inspectionLimits{})
				if err != nil || (found.stop == nil) != (n%4 == i) {
					t.Errorf("%s: %+v, %v", q.target[:6], found.stop, err)
				}
			}
		})
	}
	all.Wait()
}

// To compile takes longer than a request may.
func TestTheFirstRequestThatMustBeAloneNeedNotWait(t *testing.T) {
	c := ordinary()
	c.Exclude = []config.WAFExclusion{{Tags: []string{"attack-sqli"}, Parameter: "p", Path: "/a"}}
	stepOf(t, c).rules.engine.Load().take("/a").Unlock() // It would panic without a spare.
}

// cpuTime returns the CPU time of this process.
func cpuTime() time.Duration {
	var r syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &r)
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// formOf returns a form with this many short fields.
func formOf(fields int) string {
	all := make([]string, fields)
	for i := range all {
		all[i] = fmt.Sprintf("k%d=word+%d+and+more", i, i)
	}
	return strings.Join(all, "&")
}

func BenchmarkInspect(b *testing.B) {
	for _, one := range []struct {
		name string
		q    *request
	}{
		{"page", sent("/shop/shoes?page=2&sort=price", "", field{"Cookie", "session=0123456789; theme=dark"})},
		{"JSON of 300 values", sent("/api/orders", orderOf(rand.New(rand.NewPCG(1, 1)), 300), field{"Content-Type", "application/json"})},
		{"form of 4 KiB", sent("/post", "title=hello&text="+strings.Repeat("ordinary+text%2C+and+more+of+it.+", 124))},
		{"form of 128 KiB", sent("/post", "title=hello&text="+strings.Repeat("ordinary+text%2C+and+more+of+it.+", 3970))},
		{"form of 100 fields", sent("/post", formOf(100))},
		{"form of 1000 fields", sent("/post", formOf(1000))},
		{"form of 3000 fields", sent("/post", formOf(3000))},
		{"XML of 2000 texts", sent("/post", "<a>"+strings.Repeat("<b>word and more</b>", 2000)+"</a>", field{"Content-Type", "text/xml"})},
	} {
		b.Run(one.name, func(b *testing.B) {
			s := stepOf(b, ordinary())
			b.ReportAllocs()
			began := cpuTime()
			defer func() { b.ReportMetric(float64(cpuTime()-began)/float64(b.N)/1e6, "cpu-ms/op") }()
			for b.Loop() {
				if v := s.firewall.judge(b.Context(), s, one.q); v.reason == refusedByRules {
					b.Fatal(v)
				}
			}
		})
	}
}
