package follow

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// script makes a command that prints the record of probes with these fates, and then
// does what the script says.
func script(t *testing.T, fates, then string) *exec.Cmd {
	t.Helper()
	lines, err := record.Append(nil, record.Line{Begin: &record.Begin{Interval: int64(time.Millisecond)}})
	if err != nil {
		t.Fatal(err)
	}
	for i, f := range fates {
		p := record.Probe{Sequence: i, Scheduled: int64(i + 1), Outcome: record.OK, Stage: record.Established}
		if f == 'f' {
			p.Outcome, p.Detail = record.Reset, "by peer"
		}
		if lines, err = record.Append(lines, record.Line{Probe: &p}); err != nil {
			t.Fatal(err)
		}
	}
	file := t.TempDir() + "/record"
	if err := os.WriteFile(file, lines, 0o600); err != nil {
		t.Fatal(err)
	}
	return exec.Command("sh", "-c", fmt.Sprintf("cat %s; %s", file, then))
}

func TestFollow(t *testing.T) {
	for _, tt := range []struct {
		name        string
		fates, then string
		length      int
		says        string // the error of the wait; empty: none
	}{
		{"answered", "ffa", "cat", 1, ""},
		{"a row", "faaaa", "cat", 4, ""},
		{"it ends", "faaaa", "true", 5, "the prober stopped while waiting for 5 probes in a row"},
		{"it fails", "f", "echo no such machine >&2; exit 3", 1, "no such machine"},
		{"it writes something else", "f", "echo hello", 1, "line 3: not a line of a probe record"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p, err := Start(t.Context(), script(t, tt.fates, tt.then))
			if err != nil {
				t.Fatal(err)
			}
			err = p.AwaitRun(t.Context(), time.Time{}, tt.length, Answered)
			switch {
			case tt.says == "" && err != nil:
				t.Error(err)
			case tt.says != "" && (err == nil || !strings.Contains(err.Error(), tt.says)):
				t.Errorf("%v, want %q in it", err, tt.says)
			}
			if stop := p.Stop(t.Context()); tt.says == "" && stop != nil {
				t.Error(stop)
			}
			if got := p.Record(); len(got.Probes) != len(tt.fates) || got.Begin == nil {
				t.Errorf("%d probes, want %d; begin %v", len(got.Probes), len(tt.fates), got.Begin)
			}
		})
	}
}

func TestAWaitThatEndsSaysWhatIsMissing(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	p, err := Start(ctx, script(t, "af", "cat"))
	if err != nil {
		t.Fatal(err)
	}
	if err := p.AwaitFirst(ctx); err != nil {
		t.Fatal(err)
	}
	late := errors.New("not within a second")
	cancel(late)
	err = p.AwaitRun(ctx, time.Time{}, 3, Answered)
	if !errors.Is(err, late) || !strings.Contains(err.Error(), "3 probes in a row") {
		t.Errorf("%v", err)
	}
	_ = p.Stop(t.Context()) // its output was cut off with ctx
}

func TestWhatCannotBeStarted(t *testing.T) {
	if _, err := Start(t.Context(), exec.Command("/no/such/prober")); err == nil || !strings.Contains(err.Error(), "/no/such/prober") {
		t.Errorf("%v, want an error that names the program", err)
	}
}
