package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
	"github.com/pharos-lb/pharos/node/formation"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/uplink"
)

// nodeFlags holds the flags of init and join that describe the new node.
type nodeFlags struct {
	name, address string
	replace       string // the ID of the cluster that this machine may give up
	own           []string
}

// addReplace adds the flag of init and join that discards a node. It takes the ID, so that a repeated command spares the new cluster.
func (f *nodeFlags) addReplace(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.replace, "replace", "",
		"if this machine is a member of the cluster with this `ID`, stop its node and set its files aside")
}

func (f *nodeFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.name, "name", "", "the node's name, unique in the cluster (default: this machine's name)")
	// In these commands, --address is the address of the new node, not that of a node to ask.
	cmd.Flags().StringVar(&f.address, "address", "", "where other nodes reach this one, IP or IP:PORT (default: this machine's address among the peers, or its only address; port 7443)")
	cmd.Flags().StringSliceVar(&f.own, "node-address", nil, "this node's address towards the routers (the BGP next hop), one per IP family (default: --address, plus its interface's address of the other family if there is only one)")
}

// config returns the node file of a new node. The environment and a node file in dir replace missing flags.
func (f *nodeFlags) config(cmd *cobra.Command, home nodeHome, dir string) (nodefile.Config, error) {
	in := formation.Input{Name: f.name, Address: f.address, NodeAddresses: f.own}.Or(formation.Environment())
	if file, err := nodefile.Load(dir); err == nil && formation.Blank(dir) {
		in = in.Or(formation.Input{Name: file.Name, Address: file.Address})
		if file.SecretFile != "" && (in.Name != file.Name || cli.WithPort(in.Address) != file.Address) {
			return nodefile.Config{}, cli.Usage(cmd, "the node file in %s has the name %s and the address %s: leave out --name and --address, or correct that file", dir, file.Name, file.Address)
		}
	}
	f.name, f.address, f.own = in.Name, in.Address, in.NodeAddresses
	if f.name == "" {
		name, err := home.machineName()
		if err != nil {
			return nodefile.Config{}, cli.Usage(cmd, "--name is required: %v", err)
		}
		f.name = name
	}
	if f.address == "" {
		address, err := home.machineAddress()
		if err != nil {
			return nodefile.Config{}, cli.Usage(cmd, "--address is required: %v", err)
		}
		f.address = address.String()
	}
	return newConfig(f.name, f.address, f.own)
}

type initView struct {
	ClusterID   string    `json:"cluster_id"`
	Name        string    `json:"name"`
	Address     string    `json:"address"`
	Token       string    `json:"token"`
	Expires     time.Time `json:"expires"`
	JoinCommand string    `json:"join_command"`
	Running     bool      `json:"running,omitempty"` // a service that waited has started the node
}

func newInitCommand(o *cli.Options, home nodeHome) *cobra.Command {
	flags := &nodeFlags{}
	var ttl time.Duration
	var in formation.Input
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create a new cluster",
		Long: `With --peers, run the same command on all machines, in any order or at once. They form one
cluster when all of them have proved that they have the secret. The secret is never sent, and
is worthless afterwards. With -f, the cluster starts with that configuration. Running the
command again changes nothing. If peers are still missing after --timeout, the command says so
and exits with 0, and "pharos serve" keeps waiting for them. Environment variables can replace
the flags: PHAROS_PEERS, PHAROS_SECRET_FILE, PHAROS_CONFIG_FILE, PHAROS_NAME, PHAROS_ADDRESS
and PHAROS_NODE_ADDRESS.

Without --peers, this machine becomes the only node, and others can use "pharos join". If a step
fails, nothing is left behind.

To correct a mistake, run the corrected command on each machine. It replaces the settings of a
node that waits, and a cluster that has no configuration and no other member. Any other cluster
is only given up with --replace and its ID.

If the pharos service is already waiting, as it is after the package is installed, it
starts the node automatically.`,
		Example: `  pharos init --peers 10.0.1.2,10.0.2.2,10.0.3.2 --secret-file secret -f cluster.yaml
  pharos init
  pharos init --name n1 --address 10.0.1.2`,
		Args: cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			in.Name, in.Address, in.NodeAddresses = flags.name, flags.address, flags.own
			in = in.Or(formation.Environment())
			old, err := occupantOf(o, cmd, in.SecretFile, in.ConfigFile)
			if err != nil {
				return err
			}
			file, _ := nodefile.Load(o.Dir)
			if len(in.Peers) > 0 || in.SecretFile != "" || file.SecretFile != "" {
				return form(o, cmd, in, old, flags.replace)
			}
			if formation.Unfinished(o.Dir) && formation.Blank(o.Dir) {
				return fmt.Errorf("this node waits for its peers, which may have a cluster already: nothing was changed; use \"pharos init --peers\" or \"pharos join\"; for a cluster of its own, first run \"rm -r %s\"", filepath.Join(o.Dir, nodefile.FormingDir))
			}
			config, err := flags.config(cmd, home, o.Dir)
			if err != nil {
				return err
			}
			if in.ConfigFile != "" {
				in.Name, in.Address, in.Peers = config.Name, config.Address, []string{config.Address}
				return form(o, cmd, in, old, flags.replace)
			}
			if old != nil {
				if flags.replace != old.cluster && (!old.differs(in) || !old.unused()) {
					return fmt.Errorf("%w; %s", vacant(o.Dir), old.hint())
				}
				if err := old.replace(); err != nil {
					return err
				}
			}
			held := placeHeld(o.Dir)
			founded, err := home.found(cmd.Context(), o.Dir, config, ttl)
			if err != nil {
				return err
			}
			o.NoteEvent(cmd, "init", "cluster "+founded.ClusterID)
			view := initView{
				ClusterID: founded.ClusterID, Name: config.Name, Address: config.Address,
				Token: founded.JoinToken, Expires: founded.Token.Expires.UTC(),
				JoinCommand: views.JoinCommand(config.Address, founded.JoinToken), Running: held && awaitStart(cmd.Context(), config.Address),
			}
			return o.Show(cmd, view, func(w io.Writer) {
				fmt.Fprintf(w, "Created cluster %s with its first node, %s, in %s.\n\n", view.ClusterID, view.Name, o.Dir)
				tellStart(w, o.Dir, held, view.Running)
				fmt.Fprintf(w, "\nThen join another node. Run this on it before %s:\n\n%s\n\n", cli.Time(&view.Expires), view.JoinCommand)
				fmt.Fprintln(w, "The token works once: \"pharos token create\" creates one for each further node.")
			})
		},
	}
	flags.add(cmd)
	flags.addReplace(cmd)
	cmd.Flags().StringSliceVar(&in.Peers, "peers", nil, "the addresses of all nodes, this one included: IP or IP:PORT, separated by commas")
	cmd.Flags().StringVar(&in.SecretFile, "secret-file", "", "with --peers: a file with a secret of at least 16 bytes, the same on all nodes")
	cmd.Flags().StringVarP(&in.ConfigFile, "file", "f", "", "the cluster's first configuration, or - for standard input")
	cmd.Flags().DurationVar(&ttl, "token-ttl", time.Hour, "how long the join token is valid, 1s to 24h")
	return cmd
}

// found creates a cluster in dir. If it fails, it leaves dir unchanged.
func (h nodeHome) found(ctx context.Context, dir string, config nodefile.Config, ttl time.Duration) (_ setup.Founded, err error) {
	if err := vacant(dir); err != nil {
		return setup.Founded{}, err
	}
	fresh := !exists(dir)
	founded, err := setup.Found(dir, config.Name, ttl)
	if err != nil {
		return setup.Founded{}, err
	}
	if err := h.write(dir, config); err != nil {
		return setup.Founded{}, errors.Join(err, undo(dir, fresh))
	}
	ctx, cancel := context.WithTimeout(ctx, bootstrapTimeout)
	defer cancel()
	if err := h.bootstrap(ctx, dir, founded); err != nil {
		return setup.Founded{}, errors.Join(fmt.Errorf("create the cluster's first state: %w", err), nodefile.Remove(dir), undo(dir, fresh))
	}
	return founded, nil
}

// undo removes the identity from dir. It also removes dir if this run created it and it is
// empty.
func undo(dir string, fresh bool) error {
	err := setup.Forget(dir)
	if fresh {
		_ = os.Remove(dir)
	}
	return err
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, os.ErrNotExist)
}

// clockWarning is how much two clocks may differ before init or join prints a warning.
const clockWarning = time.Minute

const clockRemedy = "synchronize them by NTP, since tokens and certificates depend on the time"

type joinView struct {
	ClusterID   string            `json:"cluster_id"`
	Name        string            `json:"name"`
	Address     string            `json:"address"`
	Members     map[string]string `json:"members"`
	ClockOffset string            `json:"clock_offset"`
	Warning     string            `json:"warning,omitempty"`
	Problems    []string          `json:"problems,omitempty"` // between the running node and the members, such as closed ports
	Running     bool              `json:"running,omitempty"`  // a service that waited has started the node
}

func newJoinCommand(o *cli.Options, home nodeHome) *cobra.Command {
	flags := &nodeFlags{}
	var token, file string
	cmd := &cobra.Command{
		Use:   "join MEMBER",
		Short: "Join this machine to a cluster, as a new node",
		Long: `Join the cluster of the member at the address MEMBER (HOST or HOST:PORT), with a token
from "pharos init" or "pharos token create". The token identifies the cluster's
certificate authority, so no secret is sent to a server of another cluster. If a step
fails, nothing is left behind.

If the node's address is on lo, and reachable only by BGP, give the cluster's configuration
with -f or PHAROS_CONFIG_FILE. The node announces its address to the neighbors in that file
until it has the current configuration. Nothing else in the file is used.

If the pharos service is already waiting, as it is after the package is installed, it
starts the node automatically.`,
		Example: "  pharos join 10.0.1.2:7443 --token TOKEN --name n2 --address 10.0.2.2",
		Args:    cli.Args(1, 1, "the address of a member"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if token == "" {
				return cli.Usage(cmd, "--token is required: run \"pharos token create\" on a member to get one")
			}
			old, err := occupantOf(o, cmd, file)
			if err != nil {
				return err
			}
			config, err := flags.config(cmd, home, o.Dir)
			if err != nil {
				return err
			}
			if err := vacant(o.Dir); err != nil && old == nil {
				return err
			} else if err != nil && flags.replace != old.cluster {
				return fmt.Errorf("%w; %s", err, old.hint(args...))
			}
			if err := hasAddress(config.Address); err != nil {
				return fmt.Errorf("%w: nothing was changed, and the token is still valid", err)
			}
			neighbors, err := joinUplinks(cmd, o.Dir, file, config.Name)
			if err != nil {
				return err
			}
			if old != nil {
				if err := old.replace(); err != nil {
					return err
				}
			}
			announced, err := reach(cmd.Context(), config, neighbors, cli.WithPort(args[0]))
			if err != nil {
				return err
			}
			fresh, held := !exists(o.Dir), placeHeld(o.Dir)
			joined, err := setup.Join(cmd.Context(), setup.Joining{
				Server: cli.WithPort(args[0]), Token: token, Name: config.Name, Address: config.Address, Dir: o.Dir,
			})
			announced.Stop()
			if err != nil {
				return err
			}
			delete(joined.Members, config.Name)
			config.Peers = slices.Sorted(maps.Values(joined.Members))
			if err = uplink.SaveSealed(o.Dir, neighbors); err == nil { // A waiting service starts as soon as there is a node file.
				err = home.write(o.Dir, config)
			}
			if err != nil {
				err = fmt.Errorf("the cluster accepted the node, but this machine could not save its files: %w: run \"pharos member remove %s\" on a member, and join again with a new token", err, config.Name)
				return errors.Join(err, uplink.Save(o.Dir, nil), undo(o.Dir, fresh))
			}
			if joined.ClockOffset.Abs() > clockWarning {
				fmt.Fprintf(cmd.ErrOrStderr(), "pharos: warning: this machine's clock and the member's clock differ by %s: %s\n",
					cli.Duration(joined.ClockOffset.Abs()), clockRemedy)
			}
			o.NoteEvent(cmd, "join", "cluster "+joined.ClusterID)
			view := joinView{
				ClusterID: joined.ClusterID, Name: config.Name, Address: config.Address,
				Warning: views.QuorumWarningFor(len(joined.Members)+1, len(joined.Members)+1), // it votes once it runs
				Members: joined.Members, ClockOffset: joined.ClockOffset.Round(time.Millisecond).String(),
				Running: held && awaitStart(cmd.Context(), config.Address),
			}
			if view.Running {
				_, view.Problems = meet(o, cmd, config.Name, config.Address)
			}
			return o.Show(cmd, view, func(w io.Writer) {
				fmt.Fprintf(w, "Node %s has joined cluster %s.\n\n", view.Name, view.ClusterID)
				tellStart(w, o.Dir, held, view.Running)
				for _, warning := range append(view.Problems, view.Warning) {
					views.Warn(w, warning)
				}
			})
		},
	}
	flags.add(cmd)
	flags.addReplace(cmd)
	cmd.Flags().StringVar(&token, "token", "", "the join token (required)")
	cmd.Flags().StringVarP(&file, "file", "f", "", "a configuration with the neighbors to announce this node's address to, or - for standard input")
	return cmd
}
