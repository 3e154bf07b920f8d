// Package trafficcmd is the family of commands that inspects and controls live traffic: top, logs, cache, waf,
// deny and allow.
package trafficcmd

import (
	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Commands is the [cli.Family] of this package.
func Commands(o *cli.Options) []*cobra.Command {
	return o.CompleteFlags(newTopCommand(o), newConnectionsCommand(o), newLogsCommand(o), newCacheCommand(o), newWAFCommand(o), newDenyCommand(o), newAllowCommand(o))
}
