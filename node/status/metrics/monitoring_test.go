package metrics

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// promtool runs Debian's promtool, of the package prometheus.
func promtool(t *testing.T, input string, args ...string) {
	t.Helper()
	c := exec.Command(proxytest.Program(t, "promtool", "prometheus"), args...)
	c.Stdin = strings.NewReader(input)
	if out, err := c.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func TestPromtoolAcceptsTheMetrics(t *testing.T) {
	promtool(t, string(textOf(sample())), "check", "metrics")
}

// The file of tests has a cluster that is healthy, where nothing fires, and one for each alert.
func TestAlertRules(t *testing.T) {
	promtool(t, "", "test", "rules", "prometheus/alerts_test.yml")
	rules, tests := read(t, "prometheus/alerts.yml"), read(t, "prometheus/alerts_test.yml")
	names := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(rules, -1)
	for _, name := range names {
		if !strings.Contains(tests, `alertname="`+name[1]+`"`) {
			t.Errorf("no test has %s fire", name[1])
		}
	}
	if lines := strings.Count(rules, "          runbook: "); lines != len(names) || lines == 0 {
		t.Errorf("%d alerts have %d runbook lines", len(names), lines)
	}
	known(t, rules)
}

// TestDashboard has promtool read each query of the dashboard.
func TestDashboard(t *testing.T) {
	var board struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	text := read(t, "grafana/pharos.json")
	if err := json.Unmarshal([]byte(text), &board); err != nil {
		t.Fatal(err)
	}
	rules := "groups:\n- name: dashboard\n  rules:\n"
	queries := 0
	for _, p := range board.Panels {
		for _, target := range p.Targets {
			queries++
			expr := strings.ReplaceAll(target.Expr, "$__rate_interval", "1m")
			rules += fmt.Sprintf("  - record: panel:%d\n    expr: %q\n", queries, expr)
		}
	}
	if queries < 30 {
		t.Errorf("found only %d queries", queries)
	}
	file := filepath.Join(t.TempDir(), "queries.yml")
	if err := os.WriteFile(file, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "", "check", "rules", file)
	known(t, text)
}

// known fails the test if a text names a metric that does not exist.
func known(t *testing.T, text string) {
	t.Helper()
	for _, name := range regexp.MustCompile(`pharos_\w+`).FindAllString(text, -1) {
		base := regexp.MustCompile(`_(bucket|sum|count)$`).ReplaceAllString(name, "")
		if !slices.ContainsFunc(catalogue, func(m *metric) bool { return m.name == base }) {
			t.Errorf("there is no metric %s", name)
		}
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
