// Package contextcmd is the family of commands that manages a user's named clusters.
package contextcmd

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/contexts"
)

// Commands is the [cli.Family] of this package.
func Commands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{cli.Group(&cobra.Command{
		Use:   "context",
		Short: "Name the clusters that you manage from this machine",
		Long: `A context has the addresses of a cluster's nodes, your credentials, and optionally a default
for --owner. Choose one with --context, with PHAROS_CONTEXT, or with "pharos context use".
"add", "list" and "remove" manage them.
They are stored in ~/.config/pharos/contexts.yaml, which only you can read.`,
	}, newAddCommand(o), newListCommand(o), newUseCommand(o), newRemoveCommand(o))}
}

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

func newAddCommand(o *cli.Options) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "add NAME --address ADDRESSES --token-file FILE",
		Short: "Add a context, or replace one",
		Long: `Add a context. It stores a copy of the token in --token-file or PHAROS_TOKEN, or else the
path of the --dir that has your operator certificate. --owner becomes the default of that
flag in this context. No node is contacted.`,
		Example: "  pharos context add prod --address 10.0.1.2,10.0.2.2,10.0.3.2 --token-file token",
		Args:    cli.Args(1, 1, "the context's NAME"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			name, byDir, c := args[0], cmd.Flags().Changed("dir"), contexts.Context{Owner: o.Owner}
			for _, n := range []string{name, cmp.Or(c.Owner, name)} {
				if !validName.MatchString(n) {
					return cli.Usage(cmd, "the name %q is invalid: use up to 63 letters, digits, dots, hyphens and underscores", n)
				}
			}
			if byDir {
				c.Dir, err = filepath.Abs(o.Dir)
			} else {
				c.Token, err = o.Token()
				c.Token = strings.TrimSpace(c.Token)
			}
			if err != nil {
				return err
			}
			if o.Address == "" || c.Token+c.Dir == "" || byDir && cmd.Flags().Changed("token-file") {
				return cli.Usage(cmd, "a context needs --address, and either --token-file or --dir")
			}
			if c.Addresses, err = cli.Addresses(o.Address); err != nil {
				return err
			}
			client, err := cli.DialWith(c.Token, c.Dir, strings.Join(c.Addresses, ",")) // checks them, and does not connect
			if err != nil {
				return err
			}
			_ = client.Close()
			return update(o, cmd, "Added context %s. Choose it with --context, or with \"pharos context use\".", name, func(f *contexts.File) error {
				if _, exists := f.Contexts[name]; exists && !yes {
					return fmt.Errorf("context %s exists already: add --yes to replace it", name)
				}
				f.Contexts[name] = c
				return nil
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "replace a context of this name")
	return cmd
}

type contextView struct {
	Name        string   `json:"name"`
	Current     bool     `json:"current"`
	Addresses   []string `json:"addresses"`
	Credentials string   `json:"credentials"` // "token", or a directory
	Owner       string   `json:"owner,omitempty"`
}

func newListCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the contexts, without their tokens",
		Args:  cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			f, err := contexts.Load()
			if err != nil {
				return err
			}
			views := []contextView{}
			for _, name := range f.Names() {
				c := f.Contexts[name]
				views = append(views, contextView{name, name == f.Current, c.Addresses, cmp.Or(c.Dir, "token"), c.Owner})
			}
			return o.Show(cmd, views, func(w io.Writer) {
				if len(views) == 0 {
					fmt.Fprintln(w, `There are no contexts: "pharos context add" adds one.`)
					return
				}
				cli.Row(w, "NAME", "CURRENT", "OWNER", "CREDENTIALS", "ADDRESSES")
				for _, v := range views {
					cli.Row(w, v.Name, map[bool]string{true: "yes"}[v.Current], v.Owner, v.Credentials, strings.Join(v.Addresses, ", "))
				}
			})
		},
	}
}

func newUseCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "use NAME",
		Short: "Choose the context for commands that name none",
		Long: `Make a context the current one. It applies to commands that get no other context or
credentials from a flag or the environment. On a node, commands are for its own cluster,
so only --context and PHAROS_CONTEXT work there.`,
		Args:              cli.Args(1, 1, "the context's NAME"),
		ValidArgsFunction: cli.CompleteContext,
		RunE: func(cmd *cobra.Command, args []string) error {
			return update(o, cmd, "The current context is %s.", args[0], func(f *contexts.File) error {
				if _, err := f.Get(args[0]); err != nil {
					return err
				}
				if cli.HasCredentials(o.Dir) {
					return fmt.Errorf("commands on this machine use the credentials in %s, and scripts rely on that: use --context %s, or set PHAROS_CONTEXT", o.Dir, args[0])
				}
				f.Current = args[0]
				return nil
			})
		},
	}
}

func newRemoveCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:               "remove NAME",
		Short:             "Remove a context; its token stays valid until it is revoked",
		Args:              cli.Args(1, 1, "the context's NAME"),
		ValidArgsFunction: cli.CompleteContext,
		RunE: func(cmd *cobra.Command, args []string) error {
			return update(o, cmd, "Removed context %s.", args[0], func(f *contexts.File) error {
				if _, exists := f.Contexts[args[0]]; !exists {
					_, err := f.Get(args[0])
					return err
				}
				if delete(f.Contexts, args[0]); f.Current == args[0] {
					f.Current = ""
				}
				return nil
			})
		},
	}
}

// update changes the file, and reports it. done is a format for the name.
func update(o *cli.Options, cmd *cobra.Command, done, name string, change func(*contexts.File) error) error {
	if err := contexts.Update(change); err != nil {
		return err
	}
	return o.Show(cmd, map[string]string{"name": name}, func(w io.Writer) { fmt.Fprintf(w, done+"\n", name) })
}
