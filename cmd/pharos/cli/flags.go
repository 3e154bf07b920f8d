package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// ReadDocument reads a configuration from a file, or from standard input for "-". Errors in the
// document should refer to it by the returned name.
func ReadDocument(cmd *cobra.Command, file string) (name string, document []byte, err error) {
	switch file {
	case "":
		return "", nil, Usage(cmd, "-f FILE is required; \"-f -\" reads standard input")
	case "-":
		name = "stdin"
		document, err = boundedfile.ReadAll(name, cmd.InOrStdin(), yamldoc.MaxDocument)
	default:
		name = file
		document, err = boundedfile.ReadFile(file, yamldoc.MaxDocument)
	}
	if err != nil {
		return "", nil, fmt.Errorf("read the configuration: %w", err)
	}
	return name, document, nil
}

// AddForceFlag adds the flag of commands that refuse to take a service away.
func AddForceFlag(cmd *cobra.Command, force *bool) {
	cmd.Flags().BoolVar(force, "force", false, "continue even if a VIP loses its last node, or a pool its last usable server")
}

// AddCommentFlag adds the flag of all commands that change something.
func AddCommentFlag(cmd *cobra.Command, comment *string) {
	cmd.Flags().StringVarP(comment, "comment", "m", "", "why this change is made, for \"pharos history\"")
}
