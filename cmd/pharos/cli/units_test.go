package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/config/unit"
)

func TestFlagsTakeTheSpellingsOfDocuments(t *testing.T) {
	var ttl time.Duration
	var disk int64
	var options *Options
	sub := &cobra.Command{Use: "create", Run: func(*cobra.Command, []string) {}}
	sub.Flags().DurationVar(&ttl, "ttl", 0, "")
	node := sub.Flags().String("node", "", "")
	sub.Flags().Var(Size{&disk, unit.MiB}, "disk", "")
	root := NewRoot("dev", func(o *Options) []*cobra.Command {
		options = o
		return []*cobra.Command{Group(&cobra.Command{Use: "token"}, sub)}
	})
	root.SetArgs([]string{"token", "create", "--ttl", "1d12h", "--timeout", "1w", "--disk", "1.5G", "--node", "LB1"})
	if err := root.Execute(); err != nil || ttl != 36*time.Hour || options.Timeout != 168*time.Hour || disk != 1536 {
		t.Errorf("got --ttl %v, --timeout %v, --disk %d, %v", ttl, options.Timeout, disk, err)
	}
	if *node != "lb1" {
		t.Errorf("got --node %s", *node)
	}
	if help := sub.LocalFlags().FlagUsages(); strings.Contains(help, "default") {
		t.Errorf("the help shows a zero default:\n%s", help)
	}
}
