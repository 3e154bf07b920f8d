package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/formation"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/privileges"
	"github.com/pharos-lb/pharos/node/uplink"
)

// joinUplinks returns the neighbors to which a joining node announces its own addresses. file is the value of -f.
func joinUplinks(cmd *cobra.Command, dir, file, node string) ([]config.Neighbor, error) {
	read := func() ([]config.Neighbor, error) { return readUplinks(cmd, file, node) }
	if file != "" {
		return privileges.AsCaller(read)
	}
	formed, _ := nodefile.Load(dir)
	if file = cmp.Or(formation.Environment().ConfigFile, formed.ConfigFile); file == "" {
		return nil, nil
	}
	neighbors, err := privileges.AsCallerIf(formation.Environment().ConfigFile != "", read)
	if err != nil { // The file formed the cluster long ago, and most nodes join without it.
		fmt.Fprintf(cmd.ErrOrStderr(), "pharos: warning: joining without the neighbors of %s: %v\n", file, err)
	}
	return neighbors, nil
}

func readUplinks(cmd *cobra.Command, file, node string) ([]config.Neighbor, error) {
	name, text, err := cli.ReadDocument(cmd, file)
	if err != nil {
		return nil, err
	}
	c, err := config.Parse(name, text)
	if err != nil {
		return nil, err
	}
	neighbors := uplink.Of(c, node)
	for _, n := range neighbors {
		if strings.HasPrefix(string(n.Password), credential.SealedPrefix) {
			return nil, fmt.Errorf("the password of neighbor %s in %s is sealed, and only members can open it: write it in clear text", n.Name, name)
		}
	}
	return neighbors, nil
}

// reach announces a node's own addresses in place of its process, and waits until a member can answer. Stop the result
// before the node starts.
func reach(ctx context.Context, self nodefile.Config, neighbors []config.Neighbor, members ...string) (*uplink.Bootstrap, error) {
	if len(neighbors) == 0 || uplink.Reaches(ctx, members) { // A service that waits for its peers has the sessions.
		return nil, nil
	}
	announced, err := uplink.Start(config.Config{Neighbors: neighbors}, self)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	if err := announced.Await(ctx, members); err != nil {
		announced.Stop()
		return nil, fmt.Errorf("%w: nothing was changed; check the neighbors, and the routers' configuration", err)
	}
	return announced, nil
}

// reachAgain is reach for a member. If its process runs, that announces the addresses.
func reachAgain(ctx context.Context, dir string, self nodefile.Config, members []string) (*uplink.Bootstrap, error) {
	port, err := net.Listen("tcp", self.Address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, nil
	} else if err == nil {
		_ = port.Close()
	}
	neighbors, err := uplink.LoadOpened(dir)
	if err != nil {
		return nil, err
	}
	return reach(ctx, self, neighbors, members...)
}
