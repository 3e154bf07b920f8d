package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// commandGroups returns the sections of "pharos --help", with their commands in the order in which people need them.
func commandGroups() []struct{ title, commands string } {
	return []struct{ title, commands string }{
		{"Basic", "init apply status"},
		{"Configuration", "get edit set unset check diff history rollback trial confirm import"},
		{"Server and Traffic", "server deny allow cache waf registry export decap"},
		{"Monitoring", "top logs connections watch explain audit"},
		{"Cluster", "context serve join member drain undrain upgrade backup restore recover"},
		{"Security", "certificate token operator ca secrets gossip-key"},
		{"Testing", "lab drill"},
		{"Help", "docs help version"},
	}
}

// groupCommands makes the help of root list its commands in groups. Cobra's own groups are sorted by name,
// unless a global variable turns that off for all commands.
func groupCommands(root *cobra.Command) {
	standard := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		if cmd != root {
			return standard(cmd)
		}
		var text strings.Builder
		text.WriteString("Usage:\n  pharos [command]\n")
		left := slices.DeleteFunc(slices.Clone(root.Commands()), func(c *cobra.Command) bool { return c.Hidden })
		list := func(title string, commands []*cobra.Command) {
			if len(commands) > 0 {
				fmt.Fprintf(&text, "\n%s Commands:\n", title)
			}
			for _, c := range commands {
				fmt.Fprintf(&text, "  %-*s %s\n", c.NamePadding(), c.Name(), c.Short)
			}
		}
		for _, group := range commandGroups() {
			var commands []*cobra.Command
			for name := range strings.FieldsSeq(group.commands) {
				if i := slices.IndexFunc(left, func(c *cobra.Command) bool { return c.Name() == name }); i >= 0 {
					commands = append(commands, left[i])
					left = slices.Delete(left, i, i+1)
				}
			}
			list(group.title, commands)
		}
		list("Other", left)
		_, err := fmt.Fprintf(root.OutOrStderr(), `%s
Flags:
%s
Commands that contact a node use the credentials in the data directory of the
node on this machine, or those of a context. Exit codes: 0 done, 1 refused or
failed, 2 wrong usage, 4 not known whether the change was made.

Use "pharos [command] --help" for more information about a command.
`, text.String(), root.LocalFlags().FlagUsages())
		return err
	})
}
