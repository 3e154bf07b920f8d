package peers

import (
	"context"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// firewallKey is the header by which a WaitApplied asks what the node's firewall blocks of an owner's ports, and the trailer with
// the answer. Other calls of WaitApplied do not wait for the check of new ports.
const firewallKey = "pharos-firewall-bin"

// FirewallWarnings says on which of the members that run a revision the firewall blocks ports of an owner. For the platform, it
// covers all owners.
func (g *Group) FirewallWarnings(ctx context.Context, owner string, revision uint64, applied []*pharosv1.NodeApplied) (all []string) {
	members := slices.DeleteFunc(g.Live(), func(m Member) bool {
		return !slices.ContainsFunc(applied, func(n *pharosv1.NodeApplied) bool { return n.GetApplied() && n.GetNode() == m.Name })
	})
	answers, _ := AskLive(ctx, g, members, func(ctx context.Context, m Member) (string, error) {
		if m.Name == g.Identity.Name() {
			return g.Node.FirewallWarning(ctx, owner), nil
		}
		conn, err := g.Pool.Conn(m.Name, m.Control)
		if err != nil {
			return "", err
		}
		var trailer metadata.MD
		ctx = metadata.AppendToOutgoingContext(ctx, firewallKey, owner)
		_, err = pharosv1.NewPeerClient(conn).WaitApplied(ctx, &pharosv1.WaitAppliedRequest{Revision: revision}, grpc.Trailer(&trailer))
		return strings.Join(trailer.Get(firewallKey), ""), err
	})
	nodes := map[string][]string{}
	for _, node := range slices.SortedFunc(maps.Keys(answers), listing.Compare) {
		if warning := answers[node]; warning != "" {
			nodes[warning] = append(nodes[warning], node)
		}
	}
	for warning, on := range nodes {
		all = append(all, "on "+listing.Some(on)+", "+warning)
	}
	slices.Sort(all)
	return all
}

// TellFirewall answers the question of FirewallWarnings, if the call in ctx has it.
func (g *Group) TellFirewall(ctx context.Context) error {
	owner := metadata.ValueFromIncomingContext(ctx, firewallKey)
	if len(owner) == 0 {
		return nil
	}
	return grpc.SetTrailer(ctx, metadata.Pairs(firewallKey, g.Node.FirewallWarning(ctx, owner[0])))
}
