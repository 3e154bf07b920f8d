package drillcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/drill/schedule"
	"github.com/pharos-lb/pharos/lab/report/history"
)

// These apply to drills of the schedule, unless they are given. A drill that an operator watches has no such limits.
const (
	scheduledHealthy = 3
	scheduledLost    = 100
)

var scheduledName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)

// unscheduledFlags are the flags of "drill run" that make no sense without somebody who reads the output.
var unscheduledFlags = []string{"output", "out", "dry-run", "history", "help"}

func newScheduleAddCommand(o *cli.Options) *cobra.Command {
	var (
		d      schedule.Drill
		window time.Duration
		kept   string
	)
	run := newRunCommand()
	cmd := &cobra.Command{
		Use:   "add NAME --drill DRILL --weekly \"Tue 03:00\" --cluster ADDRESS",
		Short: "Add a drill to the schedule",
		Long: `Run a drill each week. It takes the flags of "pharos drill run", too.

If a guard refuses the drill, it is tried again every five minutes until the window
is over. Then it is skipped, and the report says why.`,
		Example: `  pharos drill schedule add tuesday --drill node-kill --weekly "Tue 03:00" --zone Europe/Berlin --cluster 10.0.1.2 \
    --max-lost 50 --webhook https://hooks.example.com/drills`,
		Args: drillArgs(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			d.Name, d.WindowSeconds, d.Settled = args[0], int(window/time.Second), time.Now().Truncate(time.Second)
			if err := checkScheduled(d, window); err != nil {
				return err
			}
			if !slices.ContainsFunc([]string{"cluster", "target", "lab"}, cmd.Flags().Changed) {
				return usagef("name the cluster by --cluster ADDRESS, with the address of any node")
			}
			if d.SecretFile != "" {
				var err error
				if d.SecretFile, err = filepath.Abs(d.SecretFile); err != nil {
					return err
				}
			}
			d.Arguments = scheduledArguments(cmd.Flags(), run.Flags())
			if err := keepScheduled(&d, kept); err != nil {
				return err
			}
			if !cmd.Flags().Changed("lab") {
				if err := tryScheduled(cmd, o, d); err != nil {
					return err
				}
			}
			err := scheduleBook(o).Change(func(drills []schedule.Drill) ([]schedule.Drill, error) {
				if _, err := findScheduled(drills, d.Name); err == nil {
					return nil, usagef("the schedule has %q already: remove it first, or choose another name", d.Name)
				}
				return append(drills, d), nil
			})
			if err != nil {
				return err
			}
			view := viewScheduled(d)
			return o.Show(cmd, view, func(w io.Writer) {
				fmt.Fprintf(w, "%s runs %s each week, next at %s. To try it now: pharos drill schedule run %s\n", d.Name, d.Drill, view.Next.Format("2006-01-02 15:04 MST"), d.Name)
				if !scheduleBook(o).Served() {
					fmt.Fprintln(w, nobodyServes)
				}
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&d.Drill, "drill", "", "the drill to run, from \"pharos drill list\"")
	f.StringVar(&d.Weekly, "weekly", "", "day and time, such as \"Tue 03:00\"")
	f.StringVar(&d.Zone, "zone", "UTC", "time zone of --weekly, such as Europe/Berlin")
	f.DurationVar(&window, "window", time.Hour, "how long after its scheduled time the drill may still start")
	f.StringVar(&d.Webhook, "webhook", "", "URL that gets a report of each drill, in JSON")
	f.StringVar(&d.SecretFile, "webhook-secret-file", "", "file with a key that signs the reports")
	f.StringVar(&kept, "history", "", "directory to keep the reports in, or off (default: the same as for \"pharos drill history\")")
	run.Flags().VisitAll(func(shared *pflag.Flag) {
		if slices.Contains(unscheduledFlags, shared.Name) {
			return
		}
		own := *shared
		switch own.Name {
		case "node":
			own.Usage = "the node to break (default any: a random node each time)"
		case "max-lost":
			own.Usage, own.DefValue = "revert the fault as soon as more than this many requests are lost (negative: no limit)", strconv.Itoa(scheduledLost)
		case "min-healthy":
			own.Usage, own.DefValue = "with --cluster: start only if this many nodes are healthy and no rollout is running", strconv.Itoa(scheduledHealthy)
		}
		f.AddFlag(&own)
	})
	return cmd
}

// checkScheduled returns an error if a drill could never be carried out.
func checkScheduled(d schedule.Drill, window time.Duration) error {
	if !scheduledName.MatchString(d.Name) {
		return usagef("%q cannot be a name in the schedule: use up to 63 of a-z, 0-9 and \"-\"", d.Name)
	}
	if d.Drill == "" || d.Weekly == "" {
		return usagef("--drill and --weekly are required, such as --drill node-kill --weekly \"Tue 03:00\"")
	}
	if _, err := drill.Find(d.Drill); err != nil {
		return usagef("--drill %w", err)
	}
	if _, err := schedule.ParseWeekly(d.Weekly, d.Zone); err != nil {
		return usagef("--weekly or --zone: %w", err)
	}
	if window < time.Minute || window > 24*time.Hour {
		return usagef("--window %v: must be 1m to 24h", window)
	}
	if d.Webhook == "" && d.SecretFile != "" {
		return usagef("--webhook-secret-file can only be used with --webhook")
	}
	if d.Webhook != "" {
		if hook, err := url.Parse(d.Webhook); err != nil || hook.Host == "" || hook.Scheme != "https" && hook.Scheme != "http" {
			return usagef("--webhook: must be a URL that begins with https:// or http://")
		}
	}
	if _, err := webhookSecret(d); err != nil {
		return usagef("--webhook-secret-file: %w", err)
	}
	return nil
}

// scheduledArguments returns those flags as arguments that belong to "drill run", and adds the limits for drills
// that nobody watches.
func scheduledArguments(given, run *pflag.FlagSet) (arguments []string) {
	add := func(name, value string) { arguments = append(arguments, "--"+name+"="+value) }
	given.Visit(func(f *pflag.Flag) {
		if run.Lookup(f.Name) == nil || slices.Contains(unscheduledFlags, f.Name) {
			return
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			for _, value := range list.GetSlice() {
				add(f.Name, value)
			}
			return
		}
		add(f.Name, f.Value.String())
	})
	for name, value := range map[string]string{"node": "any", "max-lost": strconv.Itoa(scheduledLost), "min-healthy": strconv.Itoa(scheduledHealthy)} {
		if !given.Changed(name) && (name != "min-healthy" || given.Changed("cluster")) {
			add(name, value)
		}
	}
	slices.Sort(arguments)
	return arguments
}

// keepScheduled finds the directory for the reports now, since a service may have another home and work elsewhere.
func keepScheduled(d *schedule.Drill, kept string) (err error) {
	switch kept {
	case historyOff:
		return nil
	case "":
		kept, err = history.DefaultDir(os.Getenv)
	}
	if err == nil {
		kept, err = filepath.Abs(kept)
	}
	if err == nil {
		err = history.Open(kept).Prepare()
	}
	if err != nil {
		return usagef("--history: %w", err)
	}
	d.History = kept
	return nil
}

// tryScheduled returns an error if the drill is impossible. If a safety check refuses it only at present, the user is told.
func tryScheduled(cmd *cobra.Command, o *cli.Options, d schedule.Drill) error {
	run := newRunCommand()
	run.SilenceErrors, run.SilenceUsage = true, true
	run.Flags().String("dir", o.Dir, "")
	var says bytes.Buffer
	run.SetOut(&says)
	run.SetErr(io.Discard)
	run.SetArgs(append([]string{d.Drill, "--dry-run", "--history=off"}, d.Arguments...))
	err := run.ExecuteContext(cmd.Context())
	if errors.Is(err, errWouldRefuse) {
		for line := range strings.Lines(says.String()) {
			if strings.Contains(line, "REFUSED") {
				fmt.Fprint(cmd.ErrOrStderr(), "At present, the drill would be refused: ", strings.TrimSpace(line), "\n")
			}
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("nothing was added: %w", err)
	}
	return nil
}
