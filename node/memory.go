package node

import (
	"context"

	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/proxy/observe/recent"
)

// followMemory adapts the node to its memory limit, which an operator can change at any time. Most subsystems ask the budget or
// memory.Limit whenever they need it.
func (n *Node) followMemory(ctx context.Context) error {
	memory.Follow(ctx, func(a memory.Allowance) {
		n.logger.Info("memory limit", "bytes", a.Bytes, "source", a.Source)
		n.access.Recent.Resize(recent.SizeFor(a.Bytes))
	})
	return nil
}
