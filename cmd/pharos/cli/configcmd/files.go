package configcmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/document"
)

// documentFlags holds the flags of each command that reads a configuration.
type documentFlags struct {
	files      []string
	allowEmpty bool
	noSecrets  bool // only for check
}

func (d *documentFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringArrayVarP(&d.files, "file", "f", nil, "a file of the document, a directory of such files, or - for standard input (required; can be repeated)")
	cmd.Flags().BoolVar(&d.allowEmpty, "allow-empty", false, "accept a document without any object, which removes everything")
}

// join makes one document of the files. If their content is wrong, the error is diag.FieldErrors.
func (d *documentFlags) join(o *cli.Options, cmd *cobra.Command) (*document.Document, error) {
	if len(d.files) == 0 || slices.Contains(d.files, "") {
		return nil, cli.Usage(cmd, "-f FILE is required; \"-f -\" reads standard input")
	}
	return document.Read(d.files, document.Options{Stdin: cmd.InOrStdin(), AllowEmpty: d.allowEmpty, NoSecrets: d.noSecrets, Private: o.Dir})
}

// read returns the document for a node.
func (d *documentFlags) read(o *cli.Options, cmd *cobra.Command) (*document.Document, error) {
	doc, err := d.join(o, cmd)
	if fieldErrs, ok := errors.AsType[diag.FieldErrors](err); ok {
		return nil, &client.Error{Message: fmt.Sprintf("the configuration has %d error(s); nothing was changed", len(fieldErrs)), FieldErrors: fieldErrs}
	}
	if err == nil && !d.allowEmpty {
		err = configdoc.CheckNotEmpty(doc.Name, doc.Text)
	}
	return doc, err
}
