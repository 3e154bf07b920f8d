package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/contexts"
	"github.com/pharos-lb/pharos/cmd/pharos/top"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// The environment variables that say which cluster a command is for. PHAROS_ADDRESS is taken: it is a new node's own address.
const (
	contextVariable   = "PHAROS_CONTEXT"
	addressesVariable = "PHAROS_ADDRESSES"
	tokenVariable     = "PHAROS_TOKEN"
	dirVariable       = "PHAROS_DIR"
)

// LocalCommands act on this machine's data directory, so no context applies to them or to their subcommands.
var LocalCommands = []string{"init", "join", "serve", "upgrade", "backup", "restore", "recover", "operator create", "drill run", "drill schedule"}

// target is what the flags, the environment and the user's contexts add to Options.
type target struct {
	fromContext bool // Address, Dir and token are those of a context
	token       string
	// notice says which context a change goes to, or why the current one is not used. It may be empty.
	notice string
	// err is returned once the command needs a cluster. Other commands must work in spite of it.
	err error
}

// under reports whether cmd is one of the named commands, or a subcommand of one.
func under(cmd *cobra.Command, names ...string) bool {
	path := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ") + " "
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(path, name+" ") })
}

// aim decides which cluster a command is for. Addresses and credentials come from one context, or from none.
func (o *Options) aim(cmd *cobra.Command) error {
	o.target = target{}
	given := cmd.Flags().Changed
	credentials := given("dir") || given("token-file")
	local := under(cmd, LocalCommands...)
	switch {
	case given("context") && (local || under(cmd, "context")):
		return Usage(cmd, "%q acts on this machine, so it takes no --context", cmd.CommandPath())
	case given("context") && credentials:
		return Usage(cmd, "--context cannot be used with --dir or --token-file: a context has its own credentials")
	case given("context") && o.context == "":
		return Usage(cmd, "--context needs a name")
	case local:
		if name := firstSet(contextVariable, addressesVariable); name != "" && !given("dir") && !under(cmd, "serve") {
			return Usage(cmd, "%s is set, but %q acts on this machine: unset it, or name the data directory with --dir", name, cmd.CommandPath())
		}
		return nil
	case under(cmd, "context", cobra.ShellCompRequestCmd):
		return nil
	case given("context"):
		return o.use(cmd, o.context)
	case os.Getenv(contextVariable) != "" && !credentials:
		if name := firstSet(tokenVariable, addressesVariable); name != "" {
			o.err = Usage(cmd, "both %s and %s are set: unset one of them, or choose with --context", contextVariable, name)
			return nil
		}
		return o.use(cmd, os.Getenv(contextVariable))
	}
	overruled := firstSet(tokenVariable, addressesVariable, dirVariable)
	if credentials {
		overruled = "--dir or --token-file"
	}
	o.Address = cmp.Or(o.Address, os.Getenv(addressesVariable))
	file, err := contexts.Load()
	switch current := top.Printable(cmp.Or(os.Getenv(contextVariable), file.Current), ""); {
	case overruled == "" && !HasCredentials(o.Dir):
		if o.err = err; current != "" {
			return o.use(cmd, file.Current)
		}
	case current == "":
	case overruled != "":
		o.notice = fmt.Sprintf("context %s is not used, because %s is set", current, overruled)
	default:
		o.notice = fmt.Sprintf("context %s is not used, because this machine has credentials in %s: choose it with --context", current, o.Dir)
	}
	return nil
}

// use takes the addresses, the credentials and the default owner from a context. --address may still choose among its nodes.
func (o *Options) use(cmd *cobra.Command, name string) error {
	file, err := contexts.Load()
	c, missing := file.Get(name)
	if o.err = cmp.Or(err, missing); o.err != nil {
		if cmd.Flags().Changed("context") {
			return o.err
		}
		return nil
	}
	o.Address, o.Dir, o.token = cmp.Or(o.Address, strings.Join(c.Addresses, ",")), cmp.Or(c.Dir, o.Dir), c.Token
	o.fromContext, o.notice = true, "context "+top.Printable(name, "")
	// What a token may do must not depend on a default.
	if !cmd.Flags().Changed("owner") && c.Owner != "" && !under(cmd, "token") {
		o.Owner, o.notice = c.Owner, o.notice+", owner "+top.Printable(c.Owner, "")
	}
	return nil
}

func firstSet(variables ...string) string {
	for _, name := range variables {
		if os.Getenv(name) != "" {
			return name
		}
	}
	return ""
}

// HasCredentials reports whether a data directory may belong to a node or an operator. Commands and scripts on such a
// machine are for its own cluster, whichever context is the current one.
func HasCredentials(dir string) bool {
	identity, _ := setup.HasIdentity(dir) // An unreadable directory counts below.
	return identity || slices.ContainsFunc([]string{nodefile.FileName, setup.OperatorFile}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// Addresses returns the control addresses in a list with commas, each once and with a port.
func Addresses(list string) (all []string, _ error) {
	for address := range strings.SplitSeq(list, ",") {
		if address = WithPort(strings.TrimSpace(address)); address == "" || strings.ContainsAny(address, " /") {
			return nil, fmt.Errorf("the addresses %q are invalid: write HOST or HOST:PORT, and separate several by commas", list)
		}
		if !slices.Contains(all, address) {
			all = append(all, address)
		}
		if len(all) > client.MaxAddresses {
			return nil, fmt.Errorf("there are too many addresses: at most %d are allowed", client.MaxAddresses)
		}
	}
	return all, nil
}
