package labcmd

import (
	"debug/elf"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/images"
	"github.com/pharos-lb/pharos/lab/topo"
)

func newExportCommand(name *string) *cobra.Command {
	var export topo.Export
	cmd := &cobra.Command{
		Use:   "export DIR",
		Short: "Write a topology with its files, to edit it or to deploy it with containerlab",
		Long: `Export writes a built-in topology, its router configuration and its cluster
configuration into a new directory. You need not build an image: all machines use
the official FRR image, and run this pharos binary from the host.`,
		Example: "  pharos lab export mylab\n  containerlab deploy -t mylab/anycast.clab.yml",
		Args:    cli.Args(1, 1, "a DIR"),
	}
	cmd.Flags().StringVar(&export.Topology, "topology", topo.DefaultName, "built-in topology: "+strings.Join(topo.Names(), ", "))
	cmd.Flags().StringVar(&export.Image, "image", images.FRR, "container image for all machines, with FRR, a shell and ip")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if named(cmd) {
			export.Name = *name
		}
		if export.Program, err = os.Executable(); err != nil {
			return fmt.Errorf("find this program: %w", err)
		}
		file, err := export.Write(args[0])
		if err != nil {
			return fmt.Errorf("export the topology: %w", err)
		}
		if linkedDynamically(export.Program) {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s is linked dynamically, and may not start in the containers: build it with CGO_ENABLED=0\n", export.Program)
		}
		fmt.Fprintf(cmd.OutOrStdout(), "Wrote %[1]s and its files. Start the lab with one of:\n  containerlab deploy -t %[1]s\n  pharos lab up --topology %[1]s\n", file)
		return nil
	}
	return cmd
}

// linkedDynamically reports whether a program needs the host's C library, which the image of
// FRR does not have.
func linkedDynamically(program string) bool {
	f, err := elf.Open(program)
	if err != nil {
		return false
	}
	defer f.Close()
	return slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
}
