package change

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

func TestOnlyAGivenTimeoutLimitsTheWait(t *testing.T) {
	for _, tt := range []struct {
		args            string
		add             func(*Flags, *cobra.Command)
		wait, allowance time.Duration // wait 0: the node's default
	}{
		{"", (*Flags).AddLong, 0, 0},
		{"--wait", (*Flags).AddLong, 0, maxWait},
		{"--wait", (*Flags).Add, 0, maxWait},
		{"--wait --wait-timeout 3s", (*Flags).AddLong, 3 * time.Second, 3 * time.Second},
		{"--wait --timeout 2s", (*Flags).AddLong, leastLongWait, leastLongWait},
		{"--wait --timeout 1m", (*Flags).Add, time.Minute - cli.AnswerMargin, 0},
	} {
		var f Flags
		o, cmd := new(cli.Options), new(cobra.Command)
		cmd.Flags().DurationVar(&o.Timeout, "timeout", 30*time.Second, "")
		tt.add(&f, cmd)
		if err := cmd.ParseFlags(strings.Fields(tt.args)); err != nil {
			t.Fatal(err)
		}
		if err := f.Check(cmd); err != nil {
			t.Fatal(err)
		}
		if wait := f.waitLimit(o).AsDuration(); wait != tt.wait || f.Allowance() != tt.allowance {
			t.Errorf("%q: the wait is %v and the allowance %v, want %v and %v", tt.args, wait, f.Allowance(), tt.wait, tt.allowance)
		}
	}
}
