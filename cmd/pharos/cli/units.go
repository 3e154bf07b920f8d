package cli

import (
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/config/unit"
)

// acceptSpellings makes the flags for durations and node names accept the same forms as a document, in a command and
// its subcommands.
func acceptSpellings(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if f.Value.Type() == "string" && (f.Name == "node" || f.Name == "canary-node") {
			f.Value = nodeFlag{f.Value}
		}
		if f.Value.Type() != "duration" {
			return
		}
		f.Value = durationFlag{f.Value}
		if f.DefValue == "0s" {
			f.DefValue = "0" // The help leaves out a zero default, but recognizes 0s only in pflag's own type.
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, sub := range cmd.Commands() {
		acceptSpellings(sub)
	}
}

// nodeFlag passes a node's name on to a flag in lower case.
type nodeFlag struct{ pflag.Value }

// Set implements pflag.Value.
func (f nodeFlag) Set(text string) error { return f.Value.Set(strings.ToLower(text)) }

// durationFlag passes a duration on to a flag in the form that Go reads.
type durationFlag struct{ pflag.Value }

// Set implements pflag.Value.
func (f durationFlag) Set(text string) error {
	d, err := unit.ParseDuration(text)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}

// Lifetime is a duration flag whose default the help shows in days.
type Lifetime time.Duration

// Set implements pflag.Value.
func (l *Lifetime) Set(text string) error {
	d, err := unit.ParseDuration(text)
	*l = Lifetime(d)
	return err
}

// String implements pflag.Value.
func (l *Lifetime) String() string {
	if d := time.Duration(*l); d%(24*time.Hour) != 0 {
		return d.String()
	}
	return strconv.FormatInt(int64(time.Duration(*l)/(24*time.Hour)), 10) + "d"
}

// Type implements pflag.Value.
func (*Lifetime) Type() string { return "duration" }

// Size is a flag for a size such as 10MB. It stores a multiple of Unit bytes, which is also what a plain number means.
type Size struct {
	Value *int64
	Unit  int64
}

// Set implements pflag.Value.
func (s Size) Set(text string) (err error) {
	if *s.Value, err = strconv.ParseInt(text, 0, 64); err != nil || *s.Value < 0 { // as in any integer flag
		*s.Value, err = unit.ParseSize(text, s.Unit)
	}
	return err
}

// String implements pflag.Value.
func (s Size) String() string { return strconv.FormatInt(*s.Value, 10) }

// Type implements pflag.Value.
func (Size) Type() string { return "size" }

// TimeFlag reads the value of a flag as a time, or as how long ago that was. It returns nil for an empty value.
func TimeFlag(cmd *cobra.Command, flag, text string, now time.Time) (*timestamppb.Timestamp, error) {
	if text == "" {
		return nil, nil
	}
	if ago, err := unit.ParseDuration(strings.TrimSuffix(text, " ago")); err == nil && ago >= 0 {
		return timestamppb.New(now.Add(-ago)), nil
	}
	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return timestamppb.New(t), nil
		}
	}
	return nil, Usage(cmd, "--%s %q: must be a time such as 24h, 7d, 2026-12-24 or 2026-12-24T18:00:00Z", flag, text)
}
