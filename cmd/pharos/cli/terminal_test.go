package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v4"

	"github.com/pharos-lb/pharos/cluster/api/printable"
)

func TestNoOutputControlsTheTerminal(t *testing.T) {
	for _, text := range []string{"a\x1b[2J\r\x7f\u009b\u0085b\nforged", "a\u202eb", "a\u2066b", "a\u2028b", "a\\\u009b"} {
		family := func(o *Options) []*cobra.Command {
			return []*cobra.Command{{Use: "show", RunE: func(cmd *cobra.Command, _ []string) error {
				fmt.Fprint(cmd.ErrOrStderr(), text)
				return errors.Join(errors.New(text),
					o.Show(cmd, map[string]string{text: text}, func(w io.Writer) { Printf(w, "%s\n", text) }))
			}}}
		}
		for _, format := range []string{FormatTable, FormatWide, FormatJSON, FormatYAML} {
			var out, errs bytes.Buffer
			root := NewRoot("", family)
			root.SetOut(&out)
			root.SetErr(&errs)
			root.SetArgs([]string{"show", "-o", format})
			Execute(t.Context(), root)
			if all := out.String() + errs.String(); strings.ContainsFunc(all, printable.Controls) ||
				strings.Contains(out.String(), "\nforged") {
				t.Errorf("%s: the output is %q", format, all)
			}
			if format == FormatTable || format == FormatWide {
				continue
			}
			var decoded map[string]string
			if err := yaml.Unmarshal(out.Bytes(), &decoded); err != nil || decoded[text] != text { // JSON is YAML too.
				t.Errorf("%s: %q is decoded as %q, %v", format, &out, decoded, err)
			}
		}
	}
}
