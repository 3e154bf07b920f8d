package reconcile

import (
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/proxy"
)

// nodeRule keeps the servers of owners and Services off the nodes, also as nodes join or get addresses.
type nodeRule struct {
	current  func() *nodeaddr.Set // may be nil
	applied  *nodeaddr.Set
	warnings []string
}

func (n *nodeRule) set() *nodeaddr.Set {
	if n.current == nil {
		return nil
	}
	return n.current()
}

// changed reports whether the running configuration must be applied again.
func (n *nodeRule) changed(running config.Config) bool {
	return len(running.Owners) > 0 && n.set() != n.applied
}

func (n *nodeRule) apply(pc proxy.Config, c config.Config) proxy.Config {
	pc, n.warnings = discovery.OffNodes(pc, c, n.applied)
	return pc
}

// check takes the newest addresses for the next apply, and returns an error if an owner's part cannot run with them.
func (n *nodeRule) check(c config.Config) error {
	n.applied = n.set()
	return n.applied.For(c).Helpers()
}
