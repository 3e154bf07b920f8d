package drillcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/lab/report"
	"github.com/pharos-lb/pharos/lab/report/history"
)

// historyFlags is the directory in which the reports of drills are saved. The zero value saves
// nothing.
type historyFlags struct {
	dir   string // as in the flag; empty: the user's default directory; off: save nothing
	asked bool   // the command has the flag
	store *history.Store
}

const historyOff = "off"

func (h *historyFlags) register(cmd *cobra.Command) {
	h.asked = true
	cmd.Flags().StringVar(&h.dir, "history", "", "directory to keep the report in, or off (default ~/.local/state/pharos/drills, or under $XDG_STATE_HOME)")
}

// check finds the directory before the drill breaks anything. A directory that was named must be
// usable; if only the default directory is missing, the drill runs and its report is not kept.
func (h *historyFlags) check() error {
	if !h.asked || h.dir == historyOff {
		return nil
	}
	if h.dir != "" {
		h.store = history.Open(h.dir)
		if err := h.store.Prepare(); err != nil {
			return fmt.Errorf("--history: %w", err)
		}
		return nil
	}
	if dir, err := history.DefaultDir(os.Getenv); err == nil {
		h.store = history.Open(dir)
	}
	return nil
}

// keep saves a report and prints its id. A failure to save it is no failure of the drill.
func (h *historyFlags) keep(d report.Document, stderr io.Writer) report.Document {
	if !h.asked || h.dir == historyOff {
		return d
	}
	if h.store == nil {
		fmt.Fprintln(stderr, "the report was not kept: there is no home directory. Name a directory with --history, or use --history off")
		return d
	}
	kept, err := h.store.Add(d)
	switch {
	case kept.ID == "" || err != nil && !errors.Is(err, history.ErrNotPruned):
		fmt.Fprintf(stderr, "the report was not kept: %v. Name another directory with --history, or use --history off\n", err)
		return d
	case err != nil:
		fmt.Fprintf(stderr, "the report was kept as %s, but %v\n", kept.ID, err)
	default:
		fmt.Fprintf(stderr, "report saved: pharos drill show %s -o html\n", kept.ID)
	}
	return kept
}

// open returns the store of past drills.
func (h *historyFlags) open() (*history.Store, error) {
	switch h.dir {
	case historyOff:
		return nil, errors.New("--history off: this command needs the history")
	case "":
		dir, err := history.DefaultDir(os.Getenv)
		if err != nil {
			return nil, err
		}
		return history.Open(dir), nil
	}
	return history.Open(h.dir), nil
}

func newHistoryCommand() *cobra.Command {
	var where historyFlags
	var output string
	cmd := &cobra.Command{
		Use:   "history",
		Short: "List past runs of drills",
		Long: fmt.Sprintf(`List the drills that were run, the newest first. The last %d are kept. Files that
cannot be read are reported and skipped.`, history.Keep),
		Args: drillArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output != "table" && output != "json" {
				return usagef("--output %q: must be table or json", output)
			}
			store, err := where.open()
			if err != nil {
				return usage(err)
			}
			list, err := store.List()
			if err != nil {
				return err
			}
			if output == "json" {
				return list.JSON(cmd.OutOrStdout())
			}
			return list.Table(cmd.OutOrStdout())
		},
	}
	where.register(cmd)
	cmd.Flags().StringVarP(&output, "output", "o", "table", "table or json")
	return cmd
}

func newShowCommand() *cobra.Command {
	var where historyFlags
	var output outputFlags
	cmd := &cobra.Command{
		Use:   "show ID [ID]",
		Short: "Show a past run of a drill, or compare two",
		Long: `Show the report of a past run, or compare the second of two runs with the first.
Name a run by its ID in 'pharos drill history', or as last, last~1 (the one before
it), and so on.

The exit code is 0 whatever the verdict was.`,
		Example: `  pharos drill show last -o html
  pharos drill show last~1 last`,
		Args: drillArgs(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := output.check(); err != nil {
				return usage(err)
			}
			store, err := where.open()
			if err != nil {
				return usage(err)
			}
			var documents []report.Document
			for _, name := range args {
				d, err := store.Get(name)
				if errors.Is(err, history.ErrNoDrill) {
					return usage(err)
				}
				if err != nil {
					return err
				}
				documents = append(documents, d)
			}
			if len(documents) == 1 {
				return output.write(cmd.OutOrStdout(), documents[0])
			}
			return output.writeComparison(cmd.OutOrStdout(), report.Compare(documents[0], documents[1]))
		},
	}
	where.register(cmd)
	output.register(cmd)
	return cmd
}

// drillOperator returns the user who runs this program, as far as this machine knows.
func drillOperator() *report.Operator {
	var o report.Operator
	if current, err := user.Current(); err == nil {
		o.User = current.Username
	}
	o.User = cmp.Or(operatorName(o.User, os.Getenv), strconv.Itoa(os.Geteuid()))
	o.Host, _ = os.Hostname() // an error: the host stays empty
	return &o
}

// operatorName returns the name of the user. If that is root, it looks for the person who has
// called sudo, or who owns the user namespace of the labs, in which everybody is root.
func operatorName(current string, env func(string) string) string {
	if current != "root" {
		return current
	}
	return cmp.Or(env("SUDO_USER"), env("LOGNAME"), env("USER"), current)
}
