package prepare

import (
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// onNodes returns the values in an owner's new part that lead to a node. The parts of others do not count, so that a
// node that has joined at one of their addresses blocks no change.
func (p *Preparer) onNodes(state fsm.State, owner string, part config.Config) diag.FieldErrors {
	if owner == config.Platform || state.Snapshot.Config.KubernetesOf(owner) != nil {
		return nil
	}
	var nodes nodeaddr.Set
	for _, m := range state.Members {
		nodes.Add(nodeaddr.OfPort(m.Address)...)
	}
	for _, m := range p.liveness.Members() {
		if _, member := state.Members[m.Name]; member {
			nodes.Add(m.Hashes...)
		}
	}
	return nodes.For(state.Snapshot.Config).Part(owner, part)
}
