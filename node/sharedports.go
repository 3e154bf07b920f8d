package node

import (
	"context"
	"log/slog"
	"path/filepath"

	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/node/statefile"
	"github.com/pharos-lb/pharos/proxy/listener/share"
	"github.com/pharos-lb/pharos/vip/portfilter"
)

// newSharedPorts keeps the ports that listeners share with other programs in the data directory, since those programs may start
// after the node at the next boot.
func newSharedPorts(dir string, logger *slog.Logger) *share.Ports {
	path := filepath.Join(dir, "shared-ports.json")
	var known []share.Port
	if err := statefile.Read(path, &known); err != nil {
		logger.Warn("the ports that listeners share with other programs are unknown", "error", err)
	}
	ports := share.New(known, func(all []share.Port) {
		if err := statefile.Write(path, all, false); err != nil {
			logger.Warn("could not save the ports that listeners share with other programs", "error", err)
		}
	})
	// A node that has kept an owner's last working objects starts with these again. The owner may have given up the port meanwhile.
	ports.Hold(len(reconcile.LoadSubstitutes(dir, logger)) > 0)
	return ports
}

// shareWithLeader lets listeners share further ports once the node has found a leader.
func (n *Node) shareWithLeader(ctx context.Context) error {
	for ctx.Err() == nil {
		leader, _, changed := n.store.WatchLeader()
		if leader != "" {
			n.sharedPorts.Hold(false)
			changed = nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

// sharingFilter tells the port filter about the shared ports. It belongs to the reconciler's goroutine.
type sharingFilter struct {
	*portfilter.Filter
	shared *share.Ports

	open    portfilter.Open
	lingers bool // a shared socket has outlasted its listener
}

func (f *sharingFilter) Allow(open portfilter.Open) {
	open.Shared, f.lingers = map[portfilter.Port]uint16{}, false
	for at, standIn := range f.shared.StandIns() {
		port := portfilter.Port{Address: at.Addr(), Protocol: portfilter.TCP, Number: at.Port()}
		if at.UDP {
			port.Protocol = portfilter.UDP
		}
		open.Shared[port] = standIn
		f.lingers = f.lingers || !open.Ports[port]
	}
	f.open = open
	f.Filter.Allow(open)
}

func (f *sharingFilter) Keep() {
	if f.lingers {
		f.Allow(f.open)
	}
	f.Filter.Keep()
}
