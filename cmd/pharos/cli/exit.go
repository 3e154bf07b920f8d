package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/printable"
	"github.com/pharos-lb/pharos/cmd/pharos/top"
)

// These are the exit codes of commands that do not succeed.
const (
	ExitFailed    = 1
	ExitUsage     = 2
	ExitNoResult  = 3 // It is for commands whose 1 is a result, such as "diff --exit-code".
	ExitUncertain = 4 // It is unknown whether the change was made.
)

// Execute runs the command that root's arguments name. It prints the error, if there is one,
// and returns the exit code. No output of a command can control the terminal, unless it uses [printable.Raw].
func Execute(ctx context.Context, root *cobra.Command) int {
	root.SetOut(printable.NewWriter(root.OutOrStdout()))
	root.SetErr(printable.NewWriter(root.ErrOrStderr()))
	err := root.ExecuteContext(ctx)
	if err != nil {
		PrintError(root, err)
	}
	return exitCode(err)
}

// exitCode returns the exit code for the error of a command.
func exitCode(err error) int {
	var coded interface{ ExitCode() int }
	switch {
	case err == nil:
		return 0
	case errors.As(err, &coded) && coded.ExitCode() > 0:
		return coded.ExitCode()
	case errors.Is(err, apierr.ErrUncertain):
		return ExitUncertain
	}
	return ExitFailed
}

// PrintError prints an error: first the field errors of a document, one per line, then the message. Both may quote what
// others have sent, which must not change the terminal.
func PrintError(cmd *cobra.Command, err error) {
	w := cmd.ErrOrStderr()
	if answer, ok := errors.AsType[*client.Error](err); ok {
		for _, field := range answer.FieldErrors {
			Printf(w, "%s\n", field.Error())
		}
	}
	if text := err.Error(); text != "" {
		fmt.Fprintf(w, "%s: %s\n", cmd.Root().Name(), top.Printable(text, "\n\t"))
	}
}

// ExitError is an error with an exit code of its own.
type ExitError struct {
	Code int
	Err  error // nil: the reason has already been printed
}

// Error implements error.
func (e *ExitError) Error() string {
	if e.Err == nil {
		return ""
	}
	return e.Err.Error()
}

// Unwrap returns the reason.
func (e *ExitError) Unwrap() error { return e.Err }

// ExitCode returns the exit code of the process.
func (e *ExitError) ExitCode() int { return e.Code }

// Usage returns the error for a wrong command line.
func Usage(cmd *cobra.Command, format string, args ...any) error {
	return &ExitError{ExitUsage, fmt.Errorf("%s: see \"%s --help\"", fmt.Sprintf(format, args...), cmd.CommandPath())}
}
