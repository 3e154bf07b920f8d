// Command pharos-bench compares a build of Pharos with other load balancers, on this machine. It is
// not shipped. The benchmarks themselves are in lab/bench.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/labcmd"
	"github.com/pharos-lb/pharos/lab/bench"
	"github.com/pharos-lb/pharos/node/memory"
)

func main() {
	memory.Spare() // Some load generators run in this process, and should rarely collect garbage.
	os.Exit(cli.Execute(context.Background(), newRoot()))
}

func newRoot() *cobra.Command {
	var pharos string
	root := &cobra.Command{
		Use:               "pharos-bench",
		Short:             "Compare Pharos with other load balancers on this machine",
		SilenceUsage:      true,
		SilenceErrors:     true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	cli.Group(root)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return cli.Usage(cmd, "%v", err) })
	root.PersistentFlags().StringVar(&pharos, "pharos", "", "the `FILE` of the binary under test (default: pharos next to this program)")
	for _, cmd := range []*cobra.Command{newProxyCommand(&pharos), newFailoverCommand(&pharos), newIdleCommand(&pharos), newL4Command(&pharos), newMillionCommand(&pharos)} {
		cmd.PersistentPreRunE = func(cmd *cobra.Command, _ []string) (err error) {
			if cmd.Flags().Changed("list") {
				return nil
			}
			if pharos, err = findPharos(pharos); err != nil {
				return cli.Usage(cmd, "find the binary under test: %v: name it with --pharos", err)
			}
			return nil
		}
		root.AddCommand(cmd)
	}
	root.AddCommand(labcmd.NewHolderCommand(), newKubernetesCommand())
	return root
}

// findPharos returns the absolute path of the binary under test. If file is empty, that is pharos
// next to this program.
func findPharos(file string) (string, error) {
	if file == "" {
		self, err := os.Executable()
		if err != nil {
			return "", err
		}
		file = filepath.Join(filepath.Dir(self), "pharos")
	}
	file, err := filepath.Abs(file)
	if err != nil {
		return "", err
	}
	return exec.LookPath(file)
}

// runInside runs this command line again, with --inside, in namespaces of its own.
func runInside(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	code, err := bench.Enter(ctx, self, slices.Concat(os.Args[1:], []string{"--inside"}))
	if err != nil || code == 0 {
		return err
	}
	return &cli.ExitError{Code: code}
}

// errFallsShort is the error of a benchmark with --check if a result misses its goal.
var errFallsShort = errors.New("a result misses its goal")

// format is the flag -o.
type format struct{ json bool }

func (f *format) add(cmd *cobra.Command) { cmd.Flags().VarP(f, "output", "o", "table or json") }

// Set implements pflag.Value.
func (f *format) Set(text string) error {
	if f.json = text == "json"; !f.json && text != "table" {
		return errors.New("must be table or json")
	}
	return nil
}

// String implements pflag.Value.
func (f *format) String() string {
	if f.json {
		return "json"
	}
	return "table"
}

// Type implements pflag.Value.
func (*format) Type() string { return "string" }

// report is the result of a benchmark.
type report interface {
	Table(io.Writer) error
	JSON(io.Writer) error
}

// show writes a report. If missed is true, it then returns errFallsShort.
func (f *format) show(w io.Writer, r report, missed bool) error {
	write := r.Table
	if f.json {
		write = r.JSON
	}
	if err := write(w); err != nil || !missed {
		return err
	}
	return errFallsShort
}
