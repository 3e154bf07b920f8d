package formation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/pharos-lb/pharos/node/nodefile"
)

// A peer sees only that another is silent. The cause is often known elsewhere: on the silent machine, whose command has
// failed or has another address, or on the founder. This file carries such causes to the other peers. They are only shown.

// Complain tells the peers that wait why this machine's command has failed. It needs a valid list and secret in in.
func Complain(ctx context.Context, in Input, failure error) {
	peers, err := ParsePeers(in.Peers)
	if err != nil {
		return
	}
	secret, err := readSecret(in.SecretFile)
	if err != nil {
		return
	}
	k, err := newKey(secret)
	if err != nil {
		return
	}
	var calls sync.WaitGroup
	for _, peer := range peers {
		calls.Go(func() { _, _ = k.call(ctx, peer, request{Failure: failure.Error()}) }) // most peers may not run yet
	}
	calls.Wait()
}

// noteCaller remembers what is wrong with a caller that the rounds cannot ask. The caller holds p.mu.
func (p *peer) noteCaller(req request) {
	conflict := p.conflictWith(req.From)
	switch {
	case len(p.callers) >= maxPeers:
	case req.Failure != "":
		p.callers[req.source] = fmt.Errorf("has reported that its command failed with %q", req.Failure)
	case conflict != nil && !slices.Contains(p.Peers, req.From.Address):
		p.callers[req.source] = conflict
	}
}

// callerObstacles lists what noteCaller has remembered. The caller holds p.mu.
func (p *peer) callerObstacles() (all []Obstacle) {
	for _, source := range slices.SortedFunc(maps.Keys(p.callers), netip.Addr.Compare) {
		all = append(all, Obstacle{netip.AddrPortFrom(source, nodefile.DefaultControlPort), p.callers[source]})
	}
	return all
}

// news returns the causes that other machines know, for a round with this result. The caller holds p.mu.
func (p *peer) news(views []view, progress Progress) (all []Obstacle) {
	for _, v := range views {
		if v.err == nil && v.address != p.Address {
			delete(p.callers, v.address.Addr())
		}
	}
	if len(progress.Absent) > 0 {
		all = p.callerObstacles()
	}
	for _, v := range views {
		switch {
		case v.err != nil:
		case v.address == p.Address && len(progress.Absent) > 0 && v.Callers != "":
			// The service has this node's port, so the callers have reached that process.
			all = append(all, Obstacle{v.address, errors.New("(this node) has heard: " + v.Callers)})
		case v.Obstacles != "" && len(all) == 0 && len(progress.Absent)+len(progress.Conflicts) == 0:
			all = append(all, Obstacle{v.address, errors.New("reports: " + v.Obstacles)})
		}
	}
	return all
}
