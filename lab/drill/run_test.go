package drill

import (
	"context"
	"errors"
	"log/slog"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// judging has these limits judged, on a machine that may be busy: that is not what
// is tested.
func judging(l oracle.Limits) func(oracle.Limits) oracle.Limits {
	l.MaxLate = 10 * time.Second
	return func(oracle.Limits) oracle.Limits { return l }
}

func quick() Options {
	o := DefaultOptions()
	o.Node = "n2"
	o.Before, o.Settle, o.After = 200*time.Millisecond, 200*time.Millisecond, 200*time.Millisecond
	o.Timeout = 10 * time.Second // A dead node resets its connections. The others may answer late on a busy machine.
	o.Limits = judging(oracle.Limits{})
	return o
}

func runDrill(t *testing.T, ctx context.Context, s *fakeEnvironment, o Options) (Result, []string, error) {
	t.Helper()
	var told []string
	result, err := Run(ctx, s, nodeKill(), o, slog.New(slog.DiscardHandler), func(what string) { told = append(told, what) })
	return result, told, err
}

func TestRunMeasuresTheOutage(t *testing.T) {
	s := newFakeEnvironment(t)
	result, told, err := runDrill(t, t.Context(), s, quick())
	if err != nil {
		t.Fatal(err)
	}
	v := result.Verdict
	if len(v.Invalid) > 0 {
		t.Fatalf("invalid: %v", v.Invalid)
	}
	if v.Failed == 0 || v.Windows[0].Failed != 0 || v.Windows[1].Failed != v.Failed || v.LongestGap <= 0 || v.LongestGap > v.Windows[1].Length {
		t.Errorf("%d failed, %d before, %d after the kill, gap %v: want some, all after the kill", v.Failed, v.Windows[0].Failed, v.Windows[1].Failed, v.LongestGap)
	}
	if !v.Back || !v.Windows[1].Observed || v.Windows[1].Converged < s.fault.detects {
		t.Errorf("back %v; converged %v after %v, want at least %v", v.Back, v.Windows[1].Observed, v.Windows[1].Converged, s.fault.detects)
	}
	want := []string{"traffic started: a new connection every 2ms", "kill n2", "the router dropped n2", "start n2", "the router took n2 back"}
	if diff := cmp.Diff(want, told); diff != "" {
		t.Errorf("told (-want +got):\n%s", diff)
	}
	if s.fault.injected != 1 || s.fault.reverted != 1 {
		t.Errorf("injected %d times, reverted %d times", s.fault.injected, s.fault.reverted)
	}
}

// With a short --settle, listener-hang once reported a gap of 28 ms, although the node served nobody for 320 ms.
func TestAPausedNodeStaysPausedUntilItsProbesHaveFailed(t *testing.T) {
	o := quick()
	o.Timeout = time.Second
	result, err := Run(t.Context(), newFakeEnvironment(t), listenerHang(), o, slog.New(slog.DiscardHandler), func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	if w := result.Verdict.Windows[1]; w.Length < o.Timeout {
		t.Errorf("the fault lasted %v, and probes wait for %v", w.Length, o.Timeout)
	}
}

// If a fault need not take the node out, it may still do so in the end. Then the run lasts
// until the node is back.
func TestRunLeavesAWholeSite(t *testing.T) {
	s := newFakeEnvironment(t)
	s.fault.harmless = true
	o := quick()
	o.Hold = 200 * time.Millisecond
	log, awaitRead := s.readMarks()
	var told []string
	_, err := Run(t.Context(), s, cpuStarve(), o, log, func(what string) {
		told = append(told, what)
		switch what {
		case "feed n2":
			s.route("n1", "n3")
			awaitRead()
		case "the router's next hops are n1, n3; waiting until they are n1, n2, n3":
			s.route("n1", "n2", "n3")
		}
	})
	if want := "the router has the next hops n1, n2, n3 again"; err != nil || told[len(told)-1] != want {
		t.Errorf("err = %v; told %q, want %q at the end", err, told, want)
	}
}

func TestRunSeesANodeThatDrawsTrafficBeforeItServes(t *testing.T) {
	s := newFakeEnvironment(t)
	s.fault.startsDead = true
	o := quick()
	o.Limits = judging(oracle.Limits{MaxReturnFailed: new(0)})
	result, _, err := runDrill(t, t.Context(), s, o)
	if err != nil {
		t.Fatal(err)
	}
	var codes []oracle.Code
	for _, r := range result.Verdict.Broken {
		codes = append(codes, r.Code)
	}
	if diff := cmp.Diff([]oracle.Code{oracle.TooManyFailedBack, oracle.NotBack}, codes); diff != "" {
		t.Errorf("broken (-want +got):\n%s\ninvalid: %v", diff, result.Verdict.Invalid)
	}
}

func TestRunDoubtsARouterRecordThatMissedSomething(t *testing.T) {
	s := newFakeEnvironment(t)
	router := newWatcher(s, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	wait, err := router.start(ctx)
	if err != nil {
		t.Fatal(err)
	}
	s.fault.deafIp = true
	s.route("n1", "n3")
	if _, doubts := router.finish(ctx); len(doubts) != 1 || doubts[0].Code != oracle.RouterMismatch {
		t.Errorf("doubts %v", doubts)
	}
	cancel()
	wait()
	if _, doubts := router.finish(t.Context()); len(doubts) != 1 || !strings.Contains(doubts[0].Message, "monitoring of the router's routes stopped") {
		t.Errorf("doubts after the monitor ended: %v", doubts)
	}
}

// brokenProber is an environment whose prober cannot run.
type brokenProber struct{ *fakeEnvironment }

func (b brokenProber) Prober(ctx context.Context, _ ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", "echo no such container >&2; exit 7")
}

// brokenRouter is an environment whose router cannot be asked.
type brokenRouter struct{ *fakeEnvironment }

func (b brokenRouter) Sender(ctx context.Context, _ ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", "echo connection refused >&2; exit 255")
}

func TestRunThatCannotEndLeavesNothingBroken(t *testing.T) {
	errInject := errors.New("permission denied")
	for _, tc := range []struct {
		name     string
		options  func(o *Options)
		fault    func(f *fakeFault)
		env      func(s *fakeEnvironment) Environment
		hops     []string
		is       error
		says     string
		injected int
	}{
		{name: "unknown node", options: func(o *Options) { o.Node = "n9" }, is: ErrNoNode, says: "fake has n1, n2, n3"},
		{name: "bad options", options: func(o *Options) { o.Interval = 0 }, says: "interval: 0s is not between"},
		{name: "the node is away already", hops: []string{"n1", "n3"}, says: "needs at least two, including n2"},
		{name: "the node is the only one", hops: []string{"n2"}, says: "needs at least two, including n2"},
		{name: "the prober cannot run", env: func(s *fakeEnvironment) Environment { return brokenProber{s} }, says: "no such container"},
		{name: "the router cannot be asked", env: func(s *fakeEnvironment) Environment { return brokenRouter{s} }, says: "connection refused"},
		{name: "inject fails", fault: func(f *fakeFault) { f.injectErr = errInject }, is: errInject, injected: 1},
		{name: "the router never drops the node", options: func(o *Options) { o.Leave = time.Second }, fault: func(f *fakeFault) { f.neverDrops = true }, says: "waited for the router to drop n2 (it has n1, n2, n3): timed out after 1s", injected: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			fake := newFakeEnvironment(t)
			var s Environment = fake
			if tc.env != nil {
				s = tc.env(fake)
			}
			if tc.fault != nil {
				tc.fault(&fake.fault)
			}
			if tc.hops != nil {
				fake.route(tc.hops...)
			}
			o := quick()
			if tc.options != nil {
				tc.options(&o)
			}
			_, err := Run(t.Context(), s, nodeKill(), o, slog.New(slog.DiscardHandler), func(string) {})
			if err == nil || !strings.Contains(err.Error(), tc.says) || (tc.is != nil && !errors.Is(err, tc.is)) {
				t.Errorf("err = %v, want %v %q", err, tc.is, tc.says)
			}
			if fake.fault.injected != tc.injected || fake.fault.reverted != tc.injected {
				t.Errorf("injected %d times, reverted %d times; want %d each", fake.fault.injected, fake.fault.reverted, tc.injected)
			}
		})
	}
}

func TestAnInterruptReverts(t *testing.T) {
	s := newFakeEnvironment(t)
	ctx, cancel := context.WithCancel(t.Context())
	_, err := Run(ctx, s, nodeKill(), quick(), slog.New(slog.DiscardHandler), func(what string) {
		if what == "the router dropped n2" {
			cancel()
		}
	})
	if !errors.Is(err, context.Canceled) || s.fault.reverted != 1 {
		t.Errorf("reverted %d times, err = %v", s.fault.reverted, err)
	}
}

func TestSpreadSendsSoManyAndJudges(t *testing.T) {
	s := newFakeEnvironment(t)
	o := quick()
	o.Limits = judging(oracle.Limits{MaxDeviation: new(20.0), MaxFailed: new(0)})
	result, err := Spread(t.Context(), s, 100, o, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if v := result.Verdict; !v.Passed() || v.Sent != 100 || len(v.Windows) != 1 || len(v.Windows[0].Spread.Shares) != fakeNodes {
		t.Errorf("sent %d, %+v, invalid %v, broken %v", v.Sent, v.Windows, v.Invalid, v.Broken)
	}

	s.route("n1", "n2", "n3") // n3 carries nothing from here on
	s.mu.Lock()
	s.hops = []string{"n1", "n2"}
	s.mu.Unlock()
	result, err = Spread(t.Context(), s, 100, o, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if v := result.Verdict; len(v.Broken) != 1 || v.Broken[0].Code != oracle.Uneven {
		t.Errorf("with a next hop that carries nothing: invalid %v, broken %v", v.Invalid, v.Broken)
	}
}

func TestFind(t *testing.T) {
	for _, s := range Scenarios() {
		if got, err := Find(s.Name); err != nil || got.Name != s.Name || s.Summary == "" || s.Story == "" || s.Inject == "" || (s.Revert == "") != slices.Contains([]string{"bgp-reset", "rolling-upgrade", "migrate"}, s.Name) {
			t.Errorf("%s: %+v, %v", s.Name, got, err)
		}
	}
	for _, s := range Scenarios() {
		if (s.Segment.Story == "") != (s.Sites || slices.Contains([]string{"bgp-reset", "bfd-cut", "router-restart", "uplink-loss", "leaf-loss", "migrate"}, s.Name)) || strings.Contains(s.Segment.Story, "router") || s.Segment.Story != "" && !strings.Contains(s.Segment.Story+s.Story, "Judged: ") {
			t.Errorf("%s, without a router: %q", s.Name, s.Segment.Story)
		}
	}
	if _, err := Find("earthquake"); !errors.Is(err, ErrNoScenario) || !strings.Contains(err.Error(), "node-kill, drain, node-restart, listener-hang") {
		t.Errorf("err = %v", err)
	}
}

func TestClockOffset(t *testing.T) {
	s := newFakeEnvironment(t)
	before := time.Now()
	clock, err := clockOffset(t.Context(), aheadRouter{s})
	if err != nil {
		t.Fatal(err)
	}
	// The router says whole seconds.
	if d := clock.Offset - time.Hour; clock.Shared || d > clock.Within || d < -clock.Within-time.Second {
		t.Errorf("%+v, want an hour", clock)
	}
	if clock.Within <= 0 || clock.Within > time.Since(before) {
		t.Errorf("right to %v, and it took %v to ask", clock.Within, time.Since(before))
	}
}

// aheadRouter is an environment whose router's clock is an hour ahead.
type aheadRouter struct{ *fakeEnvironment }

func (a aheadRouter) Sender(ctx context.Context, _ ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", "echo $(( $(date +%s) + 3600 ))000000000")
}
