package node

import (
	"cmp"
	"context"
	"time"

	"github.com/pharos-lb/pharos/cluster/api"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/store"
)

const (
	// standingWait is how long a node that has started waits for other members' word before it votes. Only
	// a member whose machine is silent takes so long: where no process listens, the call fails at once.
	standingWait = 2 * time.Second
	// standingEvery is how often the members are asked. A member that comes back is asked at once.
	standingEvery = 10 * time.Second
)

// keepStanding finds out whether the cluster has gone on without this node: whether it was begun anew on
// another member while this one was away, or cut off. Until the other members have been asked, this node does
// not vote, so that the members of the old cluster do not elect a leader of their own. If the cluster has gone
// on, the node leaves Raft for good, and serves with its last configuration.
func (n *Node) keepStanding(ctx context.Context) error {
	if n.store.Unopened() || n.store.Started(ctx) != nil {
		return nil
	}
	alive := map[string]bool{}
	for {
		members, changed := n.members.Watch()
		for _, m := range members {
			alive[m.Name] = m.Alive
		}
		if word := n.askStanding(ctx); word != nil {
			left := store.LeftBehindError{Member: word.member, Address: word.address, At: time.Now().UTC(), Strange: word.Strange}
			return n.store.LeaveBehind(left, word.Compare)
		}
		select {
		case <-n.store.Doubts(): // since the members were asked
			continue
		default:
			n.store.Trust()
		}
		if !n.awaitReason(ctx, alive, changed) {
			return nil
		}
	}
}

// awaitReason waits until there is a reason to ask the members again. It returns false when ctx ends.
func (n *Node) awaitReason(ctx context.Context, alive map[string]bool, changed <-chan struct{}) bool {
	regular := time.NewTimer(standingEvery)
	defer regular.Stop()
	for {
		select {
		case <-regular.C:
			return true
		case <-n.store.Doubts():
			return true
		case <-changed:
		case <-ctx.Done():
			return false
		}
		var members []member.Member
		members, changed = n.members.Watch()
		for _, m := range members {
			if m.Alive && !alive[m.Name] {
				return true // it has come back
			}
			alive[m.Name] = m.Alive
		}
	}
}

// parting is the answer of a member who says that the cluster has gone on without this node.
type parting struct {
	*api.Parting
	member, address string
}

// askStanding asks all other voting members at the same time, and returns nil if none of them says that the
// cluster has gone on without this node.
func (n *Node) askStanding(ctx context.Context) *parting {
	ctx, cancel := context.WithTimeout(ctx, standingWait)
	defer cancel()
	answers, asked := make(chan *parting), 0
	for _, v := range n.store.Voters() {
		if v.Name == n.config.Name {
			continue
		}
		asked++
		go func() {
			address := cmp.Or(n.locate(v.Name), v.Address)
			said, err := n.api.LeftBehind(ctx, v.Name, address)
			if err != nil {
				n.logger.Debug("could not ask a member whether this node still belongs to the cluster", "member", v.Name, "error", err)
			}
			if said == nil {
				answers <- nil
				return
			}
			answers <- &parting{Parting: said, member: v.Name, address: address}
		}()
	}
	var found *parting
	for range asked {
		if left := <-answers; left != nil {
			found = left
			cancel() // the others need not answer any more
		}
	}
	return found
}
