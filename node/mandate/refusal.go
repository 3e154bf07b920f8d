package mandate

import (
	"context"
	"errors"
	"net"
	"syscall"

	"github.com/pharos-lb/pharos/cluster/store"
)

// othersRefuse reports whether the control ports of all other members refuse connections. That is no proof that they have
// stopped, so it only counts while they cannot fail over without this node: see compat.Builds.OthersAwait.
func (a *Activator) othersRefuse(ctx context.Context, members []store.Voter) bool {
	return atLeast(ctx, max(1, len(members)), members, func(ctx context.Context, m store.Voter) bool {
		if m.Name == a.Self {
			return true
		}
		c, err := new(net.Dialer).DialContext(ctx, "tcp", m.Address)
		if err == nil {
			_ = c.Close()
		}
		return errors.Is(err, syscall.ECONNREFUSED)
	})
}
