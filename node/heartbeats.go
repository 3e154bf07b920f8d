package node

import (
	"context"
	"fmt"
	"net"
	"reflect"

	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/limits"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/node/status"
)

// describeToMembers keeps what this node's heartbeats carry up to date.
func (n *Node) describeToMembers(ctx context.Context) error {
	others := status.LivingOthers(n.members, n.config.Name)
	n.reconciler.SetOthers(others)
	defer n.reconciler.SetOthers(nil)
	var known []member.Meta
	for {
		view := n.reconciler.View()
		heard, news := n.members.Watch()
		// Gates depend on which other nodes are healthy. This node's own data is news, too, but needs no step.
		if now := others(); !reflect.DeepEqual(now, known) {
			known = now
			n.reconciler.Wake()
		}
		meta := n.reporter.Heartbeat()
		meta.Own = n.nodes.Update(n.store.State(), heard, view.Config)
		if err := n.members.SetMeta(meta); err != nil {
			n.logger.Warn("could not update the data in this node's heartbeats", "error", err)
		}
		select {
		case <-view.Replaced():
		case <-news:
		case <-reconcile.ViewOverdue():
		case <-ctx.Done():
			return nil
		}
	}
}

func (n *Node) memberConfig() member.Config {
	bind, _ := nodefile.ParseHostPort(n.config.Gossip) // nodefile.Load has validated it
	seeds := func() []string {
		if n.identity.Removed() {
			return nil
		}
		return n.peers().GossipSeeds()
	}
	return member.Config{
		Name: n.config.Name, BindAddr: bind, SecretKeys: n.identity.GossipKeys(),
		Seeds: seeds, Logger: n.logger, Build: compat.OwnBuild(), Software: n.opts.Version,
		Heard: func(message []byte) { limits.Hear(n.proxy, message) },
	}
}

// gossipPortFree returns an error if another program uses the gossip port. This is checked
// before anything runs: the heartbeats open the port only when they start, and the other
// members would take a node without heartbeats for dead.
func gossipPortFree(address string) error {
	const advice = "open the gossip port: %w: if another program uses it, set gossip in the node file to another port"
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		return fmt.Errorf(advice, err)
	}
	_ = udp.Close()
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf(advice, err)
	}
	return tcp.Close()
}
