package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/advice"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/formation"
)

// meetWait is how long a command waits for a new node to hear the members. A node needs about 5 s to confirm a closed port.
const meetWait = 10 * time.Second

// awaitLeader waits until the cluster of the node at address takes changes.
func awaitLeader(o *cli.Options, cmd *cobra.Command, address string) bool {
	return hasLeader(awaitMembers(o, cmd, address, startWait, hasLeader))
}

func hasLeader(members []*pharosv1.Member) bool {
	return slices.ContainsFunc(members, (*pharosv1.Member).GetLeader)
}

// awaitMembers asks the node at address for the members until done accepts them, and returns its last answer.
func awaitMembers(
	o *cli.Options, cmd *cobra.Command, address string, limit time.Duration, done func([]*pharosv1.Member) bool,
) (members []*pharosv1.Member) {
	c, err := o.Dial(address)
	if err != nil {
		return nil
	}
	defer func() { _ = c.Close() }()
	ctx, cancel := context.WithTimeout(cmd.Context(), limit)
	defer cancel()
	poll(ctx, limit, func() bool {
		if answer, err := c.Members(ctx, &pharosv1.MembersRequest{}); err == nil {
			members = answer.GetMembers()
		}
		return done(members)
	})
	return members
}

// meet waits until a node that has just started has a leader and hears the other members, so that the next command of a
// script can rely on it. It returns what is wrong.
func meet(o *cli.Options, cmd *cobra.Command, name, address string) (members []*pharosv1.Member, warnings []string) {
	// Only the answer to a heartbeat over UDP has the member's clock.
	unheard := func(m *pharosv1.Member) bool {
		return m.GetName() != name && len(m.GetProblems()) == 0 && (!m.GetAlive() || m.GetClockOffset().AsDuration() == 0)
	}
	members = awaitMembers(o, cmd, address, startWait, hasLeader)
	if hasLeader(members) {
		members = awaitMembers(o, cmd, address, meetWait, func(all []*pharosv1.Member) bool {
			return hasLeader(all) && !slices.ContainsFunc(all, unheard)
		})
	}
	for _, m := range members {
		warnings = append(warnings, m.GetProblems()...)
	}
	if !hasLeader(members) {
		warnings = append(warnings, fmt.Sprintf("%s has no leader yet: start the other nodes, and check that they can connect to TCP %s; "+
			`"pharos member list" on them names closed ports`, name, address))
	}
	return members, warnings
}

// formedWarnings returns what is wrong with a new cluster, including what "pharos apply" would say of its configuration.
// names are the members that this process has met.
func formedWarnings(o *cli.Options, cmd *cobra.Command, s formation.Settings, names []string, running bool) (warnings []string) {
	var first config.Config // The document may come from another peer.
	if running {
		var members []*pharosv1.Member
		members, warnings = meet(o, cmd, s.Name, s.Address.String())
		names = cli.Map(members, (*pharosv1.Member).GetName)
		for _, m := range members {
			if offset := m.GetClockOffset().AsDuration().Abs(); offset > clockWarning {
				warnings = append(warnings, fmt.Sprintf("the clock of %s differs from this machine's by %s: %s",
					m.GetName(), cli.Duration(offset), clockRemedy))
			}
		}
		if s.Document.Text == nil && hasLeader(members) {
			first = storedConfig(o, cmd, s.Address.String())
		}
	}
	if s.Document.Text != nil {
		first, _ = s.Document.Check() // it has passed before
	}
	return append(warnings, advice.ForChange(config.Config{}, first, names)...)
}

// storedConfig returns the cluster's configuration, or an empty one if the node does not answer.
func storedConfig(o *cli.Options, cmd *cobra.Command, address string) (c config.Config) {
	_ = o.AskAt(cmd, address, 0, func(ctx context.Context, node *client.Client) error {
		answer, err := node.Get(ctx, &pharosv1.GetRequest{Document: true})
		if err == nil {
			c, err = config.Parse("the configuration", answer.GetDocument())
		}
		return err
	})
	return c
}
