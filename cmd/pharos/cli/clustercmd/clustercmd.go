// Package clustercmd is the family of commands that creates a cluster, and runs, drains, upgrades, backs
// up and recovers its nodes.
package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Commands is the [cli.Family] of this package.
func Commands(o *cli.Options) []*cobra.Command { return nodeFiles().commands(o) }

func (h nodeHome) commands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{
		newInitCommand(o, h), newJoinCommand(o, h), newMemberCommand(o), newRecoverCommand(o), newBackupCommand(o, h), newRestoreCommand(o, h),
		newServeCommand(&o.Dir), newUpgradeCommand(o), newDrainCommand(o), newUndrainCommand(o), newDecapCommand(),
		newLoadBPFCommand(),
	}
}
