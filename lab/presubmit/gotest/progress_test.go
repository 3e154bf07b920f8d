package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

// told gives what is written of these events, each an action, a package, a test and its output.
func told(t *testing.T, units []string, events ...[4]string) string {
	t.Helper()
	var in, out strings.Builder
	for _, e := range events {
		line, err := json.Marshal(event{Action: e[0], Package: e[1], Test: e[2], Output: e[3], Elapsed: 1.5})
		if err != nil {
			t.Fatal(err)
		}
		in.Write(append(line, '\n'))
	}
	now := time.Now()
	clock := func() time.Time { defer func() { now = now.Add(time.Minute) }(); return now }
	if err := newProgress(&out, clock, units).read(strings.NewReader(in.String())); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestPackagesAreCounted(t *testing.T) {
	got := told(t, []string{module + "vip", module + "bgp"},
		[4]string{"output", module + "vip", "TestA", "--- PASS: TestA (1.50s)\n"},
		[4]string{"pass", module + "vip", "TestA", ""},
		[4]string{"skip", module + "vip", "TestB", ""},
		[4]string{"pass", module + "vip", "", ""},
		[4]string{"skip", module + "cmd", "", ""}, // it has no tests
		[4]string{"build-output", "", "", "bgp/a.go:1: syntax error\n"},
		[4]string{"fail", module + "bgp", "", ""},
	)
	if want := `  1m0s       1 of 2  pass vip (1.5s)
bgp/a.go:1: syntax error
  2m0s       2 of 2  fail bgp (1.5s)
skipped: vip TestB
2 of 2 in 3m0s: 1 tests passed, 0 failed, 1 skipped
`; got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}

func TestReasonsAreRepeatedAtTheEnd(t *testing.T) {
	const lab = module + "lab"
	got := told(t, []string{"TestLab"},
		[4]string{"output", lab, "TestLab/drain", "    lab_test.go:7: 3 connections broke:\n"},
		[4]string{"output", lab, "TestLab/drain", "        n2: reset\n"},
		[4]string{"output", lab, "TestLab/drain", "the end of n2's log\n"},
		[4]string{"fail", lab, "TestLab/drain", ""},
		[4]string{"output", lab, "TestLab/join", "    lab_test.go:9: joined\n"},
		[4]string{"pass", lab, "TestLab/join", ""},
		[4]string{"output", lab, "TestLab", "    the log of n1:\n"},
		[4]string{"fail", lab, "TestLab", ""},
	)
	if want := `    lab_test.go:7: 3 connections broke:
        n2: reset
the end of n2's log
  1m0s               fail TestLab/drain (1.5s)
  2m0s               pass TestLab/join (1.5s): joined
    the log of n1:
  3m0s       1 of 1  fail TestLab (1.5s)
` + lab + ` TestLab/drain:
    lab_test.go:7: 3 connections broke:
        n2: reset
    to run it alone: go test ./lab -count 1 -run '^TestLab$/^drain$'
1 of 1 in 4m0s: 1 tests passed, 2 failed, 0 skipped
`; got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}

// A test that has needed a second try must not look like any other one that has passed.
func TestADrillThatWasRunAgainIsNamed(t *testing.T) {
	const lab = module + "lab"
	got := told(t, []string{"TestLab"},
		[4]string{"output", lab, "TestLab/drain", "    lab_test.go:7: AGAIN  the run was invalid\n"},
		[4]string{"output", lab, "TestLab/drain", "    lab_test.go:9: drain passed\n"},
		[4]string{"pass", lab, "TestLab/drain", ""},
	)
	if want := "\nagain: lab TestLab/drain: the run was invalid\n0 of 1"; !strings.Contains(got, want) {
		t.Errorf("%s\nlacks %q", got, want)
	}
}

func TestATestThatHangsIsShown(t *testing.T) {
	got := told(t, []string{module + "bgp", module + "vip"},
		[4]string{"output", module + "vip", "TestOther", "=== RUN   TestOther\n"},
		[4]string{"output", module + "bgp", "TestHangs", "panic: test timed out after 15m0s\n"},
		[4]string{"fail", module + "bgp", "", ""},
	)
	if !strings.HasPrefix(got, "panic: test timed out") || strings.Contains(got, "TestOther") {
		t.Errorf("the output is\n%s", got)
	}
}

func TestATestThatHangsIsNamedAtTheEnd(t *testing.T) {
	const bgp = module + "bgp"
	got := told(t, []string{bgp},
		[4]string{"output", bgp, "TestLater", "=== PAUSE TestLater\n"},
		[4]string{"pause", bgp, "TestLater", ""},
		[4]string{"output", bgp, "TestA", "=== RUN   TestA\n"},
		[4]string{"output", bgp, "TestA/b", "    suite.go:7: connected\n"},
		[4]string{"output", bgp, "TestA/b", "SIGQUIT: quit\n"},
		[4]string{"fail", bgp, "", ""},
	)
	if want := "fail bgp (1.5s)\n" + bgp + ` TestA/b:
    suite.go:7: connected
    it was running when its process crashed or timed out
    to run it alone: go test ./bgp -count 1 -run '^TestA$/^b$'
1 of 1 in 2m0s: 0 tests passed, 1 failed, 0 skipped
`; !strings.HasSuffix(got, want) {
		t.Errorf("%s\nwant at its end\n%s", got, want)
	}
}

func TestTheWaitForATurnIsNoPartOfATestsTime(t *testing.T) {
	const events = `{"Action":"attr","Package":"lab","Test":"TestLab","Key":"waited","Value":"1m30s"}
{"Action":"pass","Package":"lab","Test":"TestLab","Elapsed":100}
`
	var out strings.Builder
	if err := newProgress(&out, time.Now, []string{"TestLab"}).read(strings.NewReader(events)); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "pass TestLab (10.0s)") {
		t.Errorf("the output is\n%s", &out)
	}
}
