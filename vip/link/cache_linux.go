package link

import (
	"context"
	"log/slog"
	"sync/atomic"
)

// Cache keeps the list of interfaces until the kernel tells of a change. It is for a caller
// that asks often, since reading the list takes long on a machine with hundreds of VIPs.
type Cache struct {
	changes atomic.Uint64 // 0: Run has not subscribed yet
	listed  uint64        // changes before the list was read
	list    []Interface
}

// Run follows the kernel's notifications until ctx ends.
func (c *Cache) Run(ctx context.Context, logger *slog.Logger) {
	_ = Watch(ctx, func(int) { c.changes.Add(1) }, logger) // it never fails
}

// List is like the function List. Only one goroutine may call it, and the result is shared.
func (c *Cache) List() ([]Interface, error) {
	if changes := c.changes.Load(); changes == 0 || changes != c.listed {
		list, err := List()
		if err != nil {
			return nil, err
		}
		c.list, c.listed = list, changes
	}
	return c.list, nil
}
