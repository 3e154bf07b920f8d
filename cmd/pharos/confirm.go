package main

import (
	"bufio"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/top"
)

// confirm says what a command will do, and asks whether to go on. It returns an error if the answer is not yes.
func confirm(cmd *cobra.Command, what string) error {
	fmt.Fprint(cmd.ErrOrStderr(), top.Printable(what, "\n"), "Continue? [y/N] ")
	answer, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n') // without an answer, it is no
	if answer = strings.ToLower(strings.TrimSpace(answer)); answer != "y" && answer != "yes" {
		return errors.New("nothing was changed: answer \"y\", or add --yes")
	}
	return nil
}
