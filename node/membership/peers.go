// Package membership keeps a node's place in the cluster up to date. It registers the node's address, detects that the
// cluster has continued without the node, and completes removals.
package membership

import (
	"context"
	"net/netip"

	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// Peers finds the other members, by their heartbeats, the log and the node file.
type Peers struct {
	Self    nodefile.Config
	Store   *store.Store
	Members *member.Membership
}

// Locate returns the control address that a member sends in its heartbeats. It is empty if
// the member is not alive.
func (p Peers) Locate(name string) string {
	for _, m := range p.Members.Members() {
		if m.Name == name && m.Alive {
			return m.Control
		}
	}
	return ""
}

// Addresses lists the control addresses of the other members. Addresses from the
// heartbeats of living members come first.
func (p Peers) Addresses() []string {
	seen := map[string]bool{p.Self.Address: true, "": true}
	var out []string
	add := func(address string) {
		if !seen[address] {
			seen[address] = true
			out = append(out, address)
		}
	}
	for _, m := range p.Members.Members() {
		if m.Alive {
			add(m.Control)
		}
	}
	for _, m := range p.Store.State().Members {
		add(m.Address)
	}
	for _, v := range p.Store.Voters() {
		add(v.Address)
	}
	for _, address := range p.Self.Peers {
		add(address)
	}
	return out
}

// ProbeGossip is a portcheck.GossipProbe.
func (p Peers) ProbeGossip(name string, control netip.AddrPort) (netip.AddrPort, func(context.Context) bool) {
	own, _ := nodefile.ParseHostPort(p.Self.Gossip) // Validate has checked it
	address := netip.AddrPortFrom(control.Addr(), own.Port())
	for _, m := range p.Members.Members() {
		if heard, err := netip.ParseAddrPort(m.Gossip); err == nil && m.Name == name {
			address = heard
		}
	}
	return address, func(ctx context.Context) bool { return p.Members.Ping(ctx, name, address) }
}

// GossipSeeds returns the addresses to which this node sends its first heartbeats. All
// members use the same gossip port, on the host of their control address.
func (p Peers) GossipSeeds() []string {
	own, err := nodefile.ParseHostPort(p.Self.Gossip)
	if err != nil {
		return nil // cannot happen: Validate has checked it
	}
	var out []string
	for _, control := range p.Addresses() {
		if ap, err := nodefile.ParseHostPort(control); err == nil {
			out = append(out, netip.AddrPortFrom(ap.Addr(), own.Port()).String())
		}
	}
	return out
}
