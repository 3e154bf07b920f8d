package doccmd

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

func newSchemaCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of the configuration, for editors",
		Long: `Print the JSON Schema (draft 7) of the document for "pharos apply". Editors that
use yaml-language-server complete and check keys if the document starts with:

  # yaml-language-server: $schema=pharos.schema.json

The deb and rpm packages install it as /usr/share/pharos/pharos.schema.json.`,
		Example: "  pharos docs schema > pharos.schema.json",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := io.WriteString(cmd.OutOrStdout(), config.JSONSchema)
			return err
		},
	}
}
