package privilegecmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/node/privileges"
)

// RespectOwner makes the commands of a tree safe for root in a data directory that belongs to the node's user. It returns the tree.
func RespectOwner(root *cobra.Command) *cobra.Command {
	chooseDir := root.PersistentPreRunE
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		if err := chooseDir(cmd, args); err != nil {
			return err
		}
		return prepare(strings.TrimPrefix(cmd.CommandPath(), root.Name()+" "), root.PersistentFlags().Lookup("dir").Value.String())
	}
	return root
}

func prepare(command, dir string) error {
	switch {
	case command == "init", command == "join", command == "recover", command == "restore":
		_, err := privileges.ActAsOwner(dir) // until the process ends
		return err
	case command == "serve":
		if err := privileges.RefuseRoot(dir); err != nil {
			return fmt.Errorf(`%w: run "systemctl start pharos"`, err)
		}
	case strings.HasPrefix(command, "drill schedule "):
		if err := privileges.RefuseRoot(dir); err != nil {
			return fmt.Errorf(`%w: begin the command with "runuser -u %s --", or use another --dir`, err, privileges.User)
		}
	}
	return nil
}
