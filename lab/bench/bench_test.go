package bench

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/lab/bench/goal"
)

func TestParseWrk(t *testing.T) {
	const out = `Running 2s test @ http://198.51.100.1:8080/small
  2 threads and 64 connections
  Thread Stats   Avg      Stdev     Max   +/- Stdev
    Latency   617.00us  300.00us   5.00ms   80.00%
  Latency Distribution
     50%  610.00us
     75%    0.80ms
     90%    1.00ms
     99%    2.36ms
  186000 requests in 2.00s, 50.00MB read
  Socket errors: connect 1, read 7, write 2, timeout 3
  Non-2xx or 3xx responses: 4
Requests/sec:  93000.00
`
	want := Sample{Units: 186000, Failed: 17, Took: 2 * time.Second, P50: 610 * time.Microsecond, P99: 2360 * time.Microsecond, Size: 281}
	got, err := parseWrk(out, false)
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v, (-want +got):\n%s", err, diff)
	}
	if got, _ := parseWrk(out, true); got.Failed != 10 {
		t.Errorf("%d failed with a connection each, want 10: the server's closing is no failure", got.Failed)
	}
	if _, err := parseWrk("unable to connect", false); err == nil {
		t.Error("a run that failed was read")
	}
}

func TestParseH2load(t *testing.T) {
	const out = `starting benchmark...
Main benchmark duration is started for thread #0.

finished in 2.00s, 45804.00 req/s, 8.00MB/s
requests: 91608 total, 91700 started, 91608 done, 91605 succeeded, 1 failed, 1 errored, 1 timeout
status codes: 91605 2xx, 0 3xx, 0 4xx, 3 5xx
`
	want := Sample{Units: 91608, Failed: 3, Took: 2 * time.Second}
	got, err := parseH2load(out)
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v, (-want +got):\n%s", err, diff)
	}
	if _, err := parseH2load("finished in 1s, 0 req/s"); err == nil {
		t.Error("a run that counted nothing was read")
	}
}

func TestPercentiles(t *testing.T) {
	var log strings.Builder
	for i := range 101 {
		log.WriteString("1700000000000000\t200\t" + strings.Repeat("1", i/100) + "10\n")
	}
	p50, p99, err := percentiles([]byte(log.String() + "17000"))
	if p50 != 10*time.Microsecond || p99 != 10*time.Microsecond || err != nil {
		t.Errorf("%v, %v, %v", p50, p99, err)
	}
	if _, _, err := percentiles(nil); err == nil {
		t.Error("an empty log was read")
	}
	if _, _, err := percentiles([]byte("1 200 x\n")); err == nil {
		t.Error("no number was read")
	}
}

func TestJudge(t *testing.T) {
	haproxy, nginx := Result{Proxy: "haproxy", CPU: 100, Memory: 2000}, Result{Proxy: "nginx", CPU: 200, Memory: 500}
	row := goal.Row{Goal: 0.5, Recorded: &goal.Ratio{Value: 0.8}}
	tests := []struct {
		name   string
		ours   Result
		ratio  *goal.Ratio
		missed bool
		faults []string
	}{
		{"at the goal", Result{CPU: 50, Memory: 9000}, &goal.Ratio{Value: 0.5, Peer: "haproxy"}, false, nil},
		{"a missed goal is no failure", Result{CPU: 85}, &goal.Ratio{Value: 0.85, Peer: "haproxy"}, true, nil},
		{"a regression", Result{CPU: 91}, &goal.Ratio{Value: 0.91, Peer: "haproxy"}, true, []string{"it costs 0.91 times as much as haproxy, but 0.80 is recorded, and the noise is 0.08"}},
		{"held connections compare memory", Result{Memory: 400}, &goal.Ratio{Value: 0.8, Peer: "nginx"}, true, nil},
		{"errors give no ratio", Result{CPU: 1, Failed: 2, Why: "reset"}, nil, false, []string{"2 calls failed: reset"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			tt.ours.Proxy = "pharos"
			o := Outcome{Results: []Result{tt.ours, haproxy, nginx}}
			o.judge(benchCase{unit: "calls"}, row)
			if diff := cmp.Diff(tt.faults, o.Faults) + cmp.Diff(tt.ratio, o.Ratio); diff != "" || tt.missed != (o.Missed != "") {
				t.Errorf("missed %q, (-want +got):\n%s", o.Missed, diff)
			}
		})
	}
}

// A row that outlives its case would guard nothing.
func TestEachRecordedRatioHasItsCase(t *testing.T) {
	goals, err := goal.CheckedIn()
	if err != nil || len(goals) == 0 {
		t.Fatalf("%d rows: %v", len(goals), err)
	}
	names := Names()
	for name := range goals {
		if !slices.Contains(names, name) && !strings.HasPrefix(name, "l4-") && !strings.HasPrefix(name, goal.Idle) {
			t.Errorf("there is no case %s", name)
		}
	}
}

// nginx once answered 502 for whole turns, and the table showed the cost of these errors as that of calls.
func TestAPeerThatFailsIsNoMeasure(t *testing.T) {
	for failed, want := range map[int][]string{
		20: nil,
		21: {"the comparison with nginx is not valid, since 21 of its 2000 calls failed: status 502"},
	} {
		o := Outcome{Results: []Result{
			middle("pharos", []Sample{{Units: 1000, CPU: time.Second}}),
			middle("nginx", []Sample{{Units: 1000, CPU: time.Second}, {Units: 1000, CPU: time.Second, Failed: failed, Why: "status 502"}}),
		}}
		o.judge(benchCase{unit: "calls"}, goal.Row{})
		if diff := cmp.Diff(want, o.Faults); diff != "" {
			t.Errorf("%d failures (-want +got):\n%s", failed, diff)
		}
	}
}

// The goals are ratios to peers, so another build of Pharos is held to none.
func TestAnotherBuildIsCompared(t *testing.T) {
	o := Outcome{Results: []Result{{Proxy: "pharos", CPU: 102}, {Proxy: beside, CPU: 100}}}
	o.judge(benchCase{}, goal.Row{Goal: 0.5, Recorded: &goal.Ratio{Value: 0.5}})
	if got := o.Results[0]; got.Beside != 1.02 || got.Ratio != 0 || len(o.Faults) > 0 || o.Ratio != nil {
		t.Errorf("%+v, faults %q", got, o.Faults)
	}
}

func TestTheMiddleTurnCounts(t *testing.T) {
	got := middle("x", []Sample{
		{Units: 1, CPU: 9, P50: 2, P99: 10},
		{Units: 2, CPU: 2, P50: 3, P99: 20, Failed: 1, Why: "a"},
		{Units: 1, CPU: 5, P50: 1, P99: 90, Took: time.Second, Failed: 2},
	})
	want := Result{Proxy: "x", P50: 2, P99: 20, CPU: 5, Low: 1, High: 9, Rate: 1, Failed: 3, Why: "a", Units: 1, allUnits: 4}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(Result{})); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
