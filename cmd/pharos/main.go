// Command pharos is the whole product in one binary: the node, and the command line to
// create, configure and monitor a cluster of nodes.
//
// Exit codes: 0 done; 1 refused or failed; 2 wrong usage; 3 a drill was invalid, or
// "diff --exit-code" could not compare; 4 it is unknown whether a requested change was made.
package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/clustercmd"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/configcmd"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/contextcmd"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/doccmd"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/drillcmd"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/importcmd"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/labcmd"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/privilegecmd"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/securitycmd"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/servercmd"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/statuscmd"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/trafficcmd"
	"github.com/pharos-lb/pharos/node/cpus"
	"github.com/pharos-lb/pharos/node/memory"
	_ "github.com/pharos-lb/pharos/node/memory/startup" // It works before main begins.
)

func main() {
	memory.Keep()
	cpus.Fit()
	memory.Spare()
	root := newRoot()
	os.Exit(profiled(os.Getenv(profileVariable), os.Stderr, func() int { return cli.Execute(context.Background(), root) }))
}

// newRoot builds the command tree.
func newRoot() *cobra.Command {
	return privilegecmd.RespectOwner(cli.NewRoot(version,
		clustercmd.Commands, configcmd.Commands, servercmd.Commands, statuscmd.Commands, trafficcmd.Commands,
		securitycmd.Commands, contextcmd.Commands, importcmd.Commands, drillcmd.Commands, labcmd.Commands, doccmd.Commands,
		privilegecmd.Commands,
	))
}
