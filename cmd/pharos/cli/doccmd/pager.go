package doccmd

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/pharos-lb/pharos/cluster/api/printable"
)

const (
	defaultWidth = 80
	maxWidth     = 120 // Longer lines are hard to read.
)

// screen is where a command's output goes.
type screen struct {
	cmd           *cobra.Command
	terminal      bool
	width, height int
}

func screenOf(cmd *cobra.Command) screen {
	s := screen{cmd: cmd, width: defaultWidth}
	if file, ok := printable.Raw(cmd.OutOrStdout()).(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		s.terminal = true
		// A serial console reports no size.
		if width, height, err := term.GetSize(int(file.Fd())); err == nil && width > 0 {
			s.width, s.height = min(width, maxWidth), height
		}
	}
	return s
}

// show prints text, through a pager if it is too long for the terminal.
func (s screen) show(text string) error {
	if s.terminal && strings.Count(text, "\n") >= s.height && s.page(text) {
		return nil
	}
	_, err := io.WriteString(s.cmd.OutOrStdout(), text)
	return err
}

// page runs the pager, and reports whether there was one to take the text.
func (s screen) page(text string) bool {
	var pager *exec.Cmd
	switch command, set := os.LookupEnv("PAGER"); {
	case !set:
		pager = exec.CommandContext(s.cmd.Context(), "less")
	case strings.TrimSpace(command) == "":
		return false
	default:
		pager = exec.CommandContext(s.cmd.Context(), "/bin/sh", "-c", command)
	}
	pager.Stdin = strings.NewReader(text)
	pager.Stdout, pager.Stderr = printable.Raw(s.cmd.OutOrStdout()), printable.Raw(s.cmd.ErrOrStderr())
	// Ctrl-C is for the pager. If it ended this process, the shell and the pager would both read the terminal.
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	defer signal.Stop(interrupts)
	err := pager.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		const notExecutable, notFound = 126, 127 // exit codes of the shell
		return exit.ExitCode() != notExecutable && exit.ExitCode() != notFound
	}
	return err == nil
}
