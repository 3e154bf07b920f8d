package waf

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/corazawaf/coraza/v3/experimental/plugins"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"

	"github.com/pharos-lb/pharos/lab/bubble"
	"github.com/pharos-lb/pharos/proxy/step"
)

// timeIsOver is an operator that ends the time of a request at a known rule, which no clock could.
type timeIsOver struct{}

func (timeIsOver) Evaluate(tx plugintypes.TransactionState, _ string) bool {
	if one, known := running.Load(tx); known {
		one.(*inspection).over.Store(true)
	}
	return false
}

// The rule set adds up its scores last. A request that was slow to read passed, whatever was found in it before.
func TestWhatWasFoundInTimeCounts(t *testing.T) {
	plugins.RegisterOperator("timeIsOver", func(plugintypes.OperatorOptions) (plugintypes.Operator, error) { return timeIsOver{}, nil })
	c := ordinary()
	c.Own = `SecRule REQUEST_METHOD "@timeIsOver" "id:1,phase:2,pass,nolog"`
	s := stepOf(t, c)
	for _, tt := range []struct {
		name   string
		q      *request
		status int
		rules  []int
	}{
		{"an ordinary form", sent("/", "q=shoes"), 0, nil},
		{"an attack that the rules do not get to", sent("/", "q=%3C%3Fphp+echo"), 0, nil},
		{"too little for a refusal", sent("/", "q=shoes", field{"Connection", "close, close"}), 0, nil},
		{"a scanner, which its head shows", sent("/", "q=shoes", field{"User-Agent", "sqlmap/1.0"}), 403, []int{913100}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := s.firewall.judge(t.Context(), s, tt.q)
			event, _ := s.firewall.Event(tt.q.id)
			var rules []int
			for _, h := range event.Hits {
				rules = append(rules, h.Rule)
			}
			if v.status != tt.status || !slices.Equal(rules, tt.rules) {
				t.Errorf("status %d by the rules %v, want %d by %v", v.status, rules, tt.status, tt.rules)
			}
		})
	}
}

func TestTheBeginningOfALongBodyIsLookedAt(t *testing.T) {
	const attack = "1' or '1'='1' union select password from users--"
	long := strings.Repeat("a", 2000)
	c := ordinary()
	c.MaxBody = 1000
	s := stepOf(t, c)
	for kind, body := range map[string]string{
		"application/json":                 `{"q":"` + attack + `","a":"` + long + `"}`,
		"text/xml":                         "<a><q>" + attack + "</q><r>" + long + "</r></a>",
		"multipart/form-data; boundary=xx": strings.NewReplacer("hello", attack, "\x89PNG", long).Replace(fmt.Sprintf(upload, "a.png")),
	} {
		q := sent("/", body, field{"Content-Type", kind})
		q.body, q.whole = q.body[:c.MaxBody], false
		if v := s.firewall.judge(t.Context(), s, q); v.status != 403 {
			t.Errorf("%s: status %d, want 403", kind, v.status)
		}
	}
}

// All routes share the processors. Behind the backlog of a busy route that only detects, the requests of one that
// blocks reached max_time, and passed unseen.
func TestABacklogOfDetectDoesNotHoldUpBlock(t *testing.T) {
	c := ordinary()
	c.Block = false
	s := stepOf(t, c)
	bubble.Test(t, func(t *testing.T) {
		const backlog = 20
		f := newFirewall(1)
		s.firewall = f
		checked := func() uint64 { return f.Usage()[Route{"web", "app"}].Checked }
		f.slots <- struct{}{}
		for range backlog {
			(&watch{step: s, q: sent("/", "")}).End(step.Outcome{})
		}
		synctest.Wait()
		var before uint64
		go func() { // it asks for a processor as judge does
			f.slots <- struct{}{}
			before = checked()
			<-f.slots
		}()
		synctest.Wait()
		<-f.slots
		synctest.Wait()
		if before > 1 || checked() != backlog {
			t.Errorf("a client has waited for %d requests that had ended, want 1 at most; %d of %d were looked at", before, checked(), backlog)
		}
	})
}
