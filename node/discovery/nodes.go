package discovery

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/statefile"
	"github.com/pharos-lb/pharos/vip/link"
)

// nodesFile has the addresses of the other members, since a node serves before it has heard from them.
const nodesFile = "nodes.json"

// Nodes follows the addresses of all nodes. Its methods may be called at the same time, apart from Update.
type Nodes struct {
	self   nodefile.Config
	path   string
	logger *slog.Logger

	set   atomic.Pointer[nodeaddr.Set]
	stale atomic.Bool                     // an address of this machine has changed
	saves chan map[string][]nodeaddr.Hash // buffers the newest value for the file

	local  []netip.Prefix             // the addresses of this machine
	others map[string][]nodeaddr.Hash // by member
	saved  map[string][]nodeaddr.Hash
}

// NewNodes returns Nodes that know this machine's addresses, and the last ones of the other members.
func NewNodes(dir string, self nodefile.Config, logger *slog.Logger) *Nodes {
	n := &Nodes{self: self, path: filepath.Join(dir, nodesFile), logger: logger, saves: make(chan map[string][]nodeaddr.Hash, 1)}
	if err := statefile.Read(n.path, &n.others); err != nil {
		logger.Warn("the addresses of the other nodes are unknown until their heartbeats arrive", "error", err)
	}
	n.saved = n.others
	n.stale.Store(true)
	n.Update(fsm.State{}, nil, config.Config{})
	return n
}

// Set returns what leads to the nodes now. It is the same pointer until that changes.
func (n *Nodes) Set() *nodeaddr.Set { return n.set.Load() }

// Run watches this machine's addresses, and writes the file, until ctx ends.
func (n *Nodes) Run(ctx context.Context) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { _ = link.Watch(ctx, func(int) { n.stale.Store(true) }, n.logger) }) // It retries after errors.
	for {
		select {
		case others := <-n.saves:
			if err := statefile.Write(n.path, others, len(others) == 0); err != nil {
				n.logger.Warn("could not save the addresses of the other nodes", "error", err)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// Update brings the Set up to date, and returns this node's part of it for the heartbeats, the most important first.
func (n *Nodes) Update(state fsm.State, heard []member.Member, running config.Config) (own []nodeaddr.Hash) {
	set := new(nodeaddr.Set)
	own, set.Networks = n.own(state.Snapshot.Config, running)
	set.Add(own...)
	if len(state.Members) > 0 { // Otherwise the node has just started.
		n.others = n.othersOf(state, heard)
		n.save(len(state.Snapshot.Config.Owners) > 0)
	}
	for _, hashes := range n.others {
		set.Add(hashes...)
	}
	for _, m := range state.Members {
		set.Add(nodeaddr.OfPort(m.Address)...)
	}
	if !reflect.DeepEqual(set, n.Set()) {
		n.set.Store(set)
	}
	return own
}

// own returns this node's ports and addresses, apart from the VIPs of some configurations, and its networks on lo.
func (n *Nodes) own(wanted, running config.Config) (hashes []nodeaddr.Hash, networks []netip.Prefix) {
	if n.stale.Swap(false) {
		n.readAddresses()
		vips := wanted.VIPAddresses()
		maps.Copy(vips, running.VIPAddresses())
		n.local = slices.DeleteFunc(n.local, func(p netip.Prefix) bool { return vips[p.Addr()] })
	}
	hashes = slices.Concat(nodeaddr.OfPort(n.self.Metrics), nodeaddr.OfPort(n.self.Gossip), nodeaddr.OfPort(n.self.Address))
	for _, p := range n.local {
		if !p.IsSingleIP() {
			networks = append(networks, p)
		}
		hashes = append(hashes, nodeaddr.OfAddress(p.Addr()))
	}
	seen := map[nodeaddr.Hash]bool{}
	return slices.DeleteFunc(hashes, func(h nodeaddr.Hash) bool {
		again := seen[h]
		seen[h] = true
		return again
	}), networks
}

func (n *Nodes) readAddresses() {
	all, err := link.Addresses()
	if err != nil {
		n.stale.Store(true) // The last addresses stay until the next try.
		return
	}
	const loopback = 1 // the index of lo
	n.local = nil
	for _, one := range all {
		a, _ := netip.AddrFromSlice(one.IP)
		a = a.Unmap()
		bits := a.BitLen()
		if one.LinkIndex == loopback && a.Is4() { // Linux takes the whole network of such an address as local.
			bits, _ = one.Mask.Size()
		}
		if !a.IsLoopback() && (a.Is4() || !a.IsLinkLocalUnicast()) { // No configuration can name the others.
			n.local = append(n.local, netip.PrefixFrom(a, bits))
		}
	}
}

// othersOf returns the hashes of the other members. One that is silent keeps its last ones.
func (n *Nodes) othersOf(state fsm.State, heard []member.Member) map[string][]nodeaddr.Hash {
	others := map[string][]nodeaddr.Hash{}
	maps.Copy(others, n.others)
	for _, m := range heard {
		if m.Control != "" {
			others[m.Name] = m.Hashes()
		}
	}
	maps.DeleteFunc(others, func(name string, _ []nodeaddr.Hash) bool {
		_, member := state.Members[name]
		return !member || name == n.self.Name
	})
	return others
}

func (n *Nodes) save(needed bool) {
	others := n.others
	if !needed {
		others = nil
	}
	if maps.EqualFunc(others, n.saved, slices.Equal) {
		return
	}
	select {
	case <-n.saves:
	default:
	}
	n.saves <- others
	n.saved = others
}
