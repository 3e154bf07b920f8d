// Package cli has what all commands share: the root command and its flags, the connection to a
// node, output formats, shell completion and exit codes. The packages below it whose names end
// in "cmd" each have one family of commands.
package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/node/nodefile"
)

// A Family returns related top-level commands. They must read the options only when they run,
// since the flags are parsed later.
type Family func(*Options) []*cobra.Command

// NewRoot builds the command "pharos", with the shared flags and the commands of the families.
// Commands find the program's version in cmd.Root().Version.
func NewRoot(version string, families ...Family) *cobra.Command {
	o := new(Options)
	root := &cobra.Command{
		Use:   "pharos",
		Short: "A load balancer for nodes that share a virtual IP",
		Long: `Pharos is a load balancer for HTTP, TCP and UDP. Its nodes share virtual IPs
(VIPs), and announce them by BGP or ARP.

To get started, read "pharos docs install". "pharos docs WORD" explains a
configuration key, or searches the manual.`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	Group(root)
	root.Version = version
	root.SetVersionTemplate("pharos {{.Version}}\n")
	root.SetFlagErrorFunc(flagError)
	groupCommands(root)
	root.CompletionOptions.HiddenDefaultCmd = true

	dir := cmp.Or(os.Getenv(dirVariable), DefaultDir)
	flags := root.PersistentFlags()
	flags.StringVar(&o.Dir, "dir", dir, "data directory of this machine's node (environment: PHAROS_DIR)")
	flags.Lookup("dir").DefValue = DefaultDir // help must not depend on the environment
	flags.StringVar(&o.Address, "address", "", "nodes to ask, HOST or HOST:PORT, separated by commas (environment: PHAROS_ADDRESSES; default: this machine's node)")
	flags.StringVar(&o.context, "context", "", "named cluster to ask: see \"pharos context\" (environment: PHAROS_CONTEXT)")
	_ = root.RegisterFlagCompletionFunc("context", CompleteContext) // It fails only if the flag has a function already.
	flags.StringVar(&o.tokenFile, "token-file", "", "file with an API token to use instead of the credentials in --dir (or put the token in PHAROS_TOKEN)")
	flags.StringVar(&o.Owner, "owner", "", "act only on the objects of this owner: see \"pharos docs owners\"")
	flags.StringVarP(&o.Output, "output", "o", FormatTable, "table, wide (with every column), json or yaml")
	flags.DurationVar(&o.Timeout, "timeout", 30*time.Second, "how long to wait for an answer")
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if o.Timeout <= 0 {
			return Usage(cmd, "--timeout %v: must be more than 0", o.Timeout)
		}
		return cmp.Or(validFormat(cmd, o.Output), o.aim(cmd))
	}

	for _, family := range families {
		root.AddCommand(family(o)...)
	}
	acceptSpellings(root)
	return root
}

// Args checks the number of a command's arguments. The error describes the expected
// ones by names, such as "the NODE's name".
func Args(least, most int, names string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) >= least && len(args) <= most {
			return nil
		}
		if names == "" {
			return Usage(cmd, "%q takes no arguments, and was given %q", cmd.CommandPath(), args)
		}
		return Usage(cmd, "%q takes %s, and was given %d argument(s)", cmd.CommandPath(), names, len(args))
	}
}

// groupAnnotation marks the commands that Group has made.
const groupAnnotation = "group"

// Group makes a command that only has subcommands. Without one it prints its help, and an
// unknown subcommand is wrong usage.
func Group(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(subcommands...)
	cmd.Args = cobra.ArbitraryArgs
	cmd.Annotations = map[string]string{groupAnnotation: "true"}
	cmd.SuggestionsMinimumDistance = 2
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return unknownCommand(cmd, args[0])
	}
	return cmd
}

// Interruptible returns a context that ends at SIGINT or SIGTERM, so that the command can clean up.
func Interruptible(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	return signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
}

// CancelAtEOF calls cancel when standard input ends. Its goroutine may last as long as the process, since nothing can
// interrupt that read.
func CancelAtEOF(cmd *cobra.Command, cancel context.CancelFunc) {
	go func() {
		_, _ = io.Copy(io.Discard, cmd.InOrStdin())
		cancel()
	}()
}

// DefaultDir is the data directory of a node, unless --dir or PHAROS_DIR names another one.
const DefaultDir = "/var/lib/pharos"

// Options holds the flags that all commands share.
type Options struct {
	Dir       string        // data directory of the node on this machine
	Address   string        // control addresses of the nodes to ask, separated by commas; empty: the node on this machine
	tokenFile string        // file with a token for the API; empty: PHAROS_TOKEN may have one
	Owner     string        // the owner on whose objects commands act; empty: none
	Output    string        // table, json or yaml
	Timeout   time.Duration // time limit of one call to a node
	// stale returns why the last answer may be out of date: see api.Client.Stale. It is nil until there is an answer.
	stale func() string

	context string // the flag
	target
}

// ControlAddress returns the control addresses of the nodes to ask, separated by commas: those that were given, or
// that of the node on this machine.
func (o *Options) ControlAddress() (string, error) {
	if o.err != nil {
		return "", o.err
	}
	if o.Address != "" {
		all, err := Addresses(o.Address)
		return strings.Join(all, ","), err
	}
	c, err := nodefile.Load(o.Dir)
	if err != nil && o.notice != "" {
		return "", fmt.Errorf("%w (%s)", err, o.notice)
	}
	return c.Address, err
}

// WithPort adds the default control port to an address without one.
func WithPort(address string) string { return nodefile.WithControlPort(address) }
