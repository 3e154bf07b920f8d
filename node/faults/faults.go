// Package faults lets drills inject faults into a node through its API, if the node file allows it.
package faults

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/injection"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/reconcile"
)

// Breaker injects faults into this machine. It ends a fault when its time is over, even if
// this process has ended by then. The methods are those of api.Faults.
type Breaker interface {
	Check(injection.Break) error
	Inject(context.Context, injection.Break) (*pharosv1.FaultStatus, error)
	Renew(ctx context.Context, drill string, last time.Duration) (*pharosv1.FaultStatus, error)
	Revert(ctx context.Context, drill string) (*pharosv1.FaultStatus, error)
	Fault(context.Context) (*pharosv1.FaultStatus, error)
}

var errNoBreaker = errors.New("this build of pharos cannot inject faults into its own node")

// Handler gives package api access to the Breaker if the node file allows drills. Ending a fault is always allowed.
type Handler struct {
	Breaker Breaker // nil: this build has none
	Dir     string  // the data directory
	Self    nodefile.Config
	Members func() []peers.Member
	View    func() *reconcile.View
	Names   discovery.Source
}

// Check implements api.Faults.
func (f Handler) Check(_ context.Context, o injection.FaultOrder) error {
	b, err := f.order(o)
	if err != nil {
		return err
	}
	return f.Breaker.Check(b)
}

// Inject implements api.Faults.
func (f Handler) Inject(ctx context.Context, o injection.FaultOrder) (*pharosv1.FaultStatus, error) {
	b, err := f.order(o)
	if err != nil {
		return nil, err
	}
	return f.Breaker.Inject(ctx, b)
}

// Renew implements api.Faults.
func (f Handler) Renew(ctx context.Context, drill string, last time.Duration) (*pharosv1.FaultStatus, error) {
	if f.Breaker == nil {
		return nil, errNoBreaker
	}
	return f.Breaker.Renew(ctx, drill, last)
}

// Revert implements api.Faults.
func (f Handler) Revert(ctx context.Context, drill string) (*pharosv1.FaultStatus, error) {
	if f.Breaker == nil {
		return &pharosv1.FaultStatus{}, nil
	}
	return f.Breaker.Revert(ctx, drill)
}

// Fault implements api.Faults.
func (f Handler) Fault(ctx context.Context) (*pharosv1.FaultStatus, error) {
	if f.Breaker == nil {
		return &pharosv1.FaultStatus{}, nil
	}
	return f.Breaker.Fault(ctx)
}

// order adds the data of this node to an order for a fault. It returns an error if the node
// does not allow the fault.
func (f Handler) order(o injection.FaultOrder) (injection.Break, error) {
	dir, err := filepath.Abs(f.Dir)
	switch {
	case err != nil:
		return injection.Break{}, err
	case !f.Self.Drills:
		return injection.Break{}, fmt.Errorf("drills are not allowed on this node: write \"drills: true\" into %s there, and run \"pharos upgrade\"", filepath.Join(dir, nodefile.FileName))
	case f.Breaker == nil:
		return injection.Break{}, errNoBreaker
	case o.Kind == injection.Leave && f.View().Peering != nil:
		return injection.Break{}, errors.New("this node announces its own address, so the drill could not reach the cluster while the node is stopped: use node-kill or drain")
	}
	b := injection.Break{FaultOrder: o, Node: f.Self.Name, Dir: dir, Drain: f.Self.DrainTimeout}
	if b.Control, err = nodefile.ParseHostPort(f.Self.Address); err != nil {
		return injection.Break{}, err // nodefile.Load has refused it long ago
	}
	gossip, err := nodefile.ParseHostPort(f.Self.Gossip)
	if err != nil {
		return injection.Break{}, err
	}
	b.TCP, b.UDP = []uint16{b.Control.Port(), gossip.Port()}, []uint16{gossip.Port()}
	if f.Self.Metrics != nodefile.Off {
		b.Metrics, err = netip.ParseAddrPort(f.Self.Metrics)
		if err != nil {
			return injection.Break{}, err // nodefile.Load has refused it long ago
		}
	}
	b.Addresses = addressesOf(f.Members(), f.Self.Name, o.From)
	if len(o.Servers) > 0 {
		b.Backends, err = backendsOf(f.View().Config, discovery.SourcesOf(f.Names, f.View().Desired, nil), o.Servers, o.Kind == injection.ServerError)
	}
	return b, err
}

// backendsOf returns the addresses of servers, which are named as pool/name. inTheirPlace
// means that the drill answers in place of the servers. That is not possible for servers that
// use TLS, since it has no certificate.
func backendsOf(c config.Config, source discovery.Source, names []string, inTheirPlace bool) ([]netip.AddrPort, error) {
	found := map[string][]netip.AddrPort{}
	for _, p := range c.Pools {
		for _, s := range p.AllServers() {
			name := p.Name + "/" + s.Name
			if inTheirPlace && p.ConnectionTo(s).TLS != nil && slices.Contains(names, name) {
				return nil, fmt.Errorf("server %s uses TLS, and a drill has no certificate to answer in its place: use backend-kill instead", name)
			}
			if s.Address.Socket() != "" && slices.Contains(names, name) {
				return nil, fmt.Errorf("server %s has a unix socket, and drills break servers by their network: choose another server", name)
			}
			if a := s.Address.AddrPort(); a.IsValid() {
				found[name] = []netip.AddrPort{a}
				continue
			}
			found[name] = discovery.Addresses(p, s, discovery.For(p.Owner, c, source))
		}
	}
	var out []netip.AddrPort
	for _, name := range names {
		if len(found[name]) == 0 {
			return nil, fmt.Errorf("there is no server %q with an address: \"pharos server list\" shows them", name)
		}
		for _, a := range found[name] {
			if !slices.Contains(out, a) { // two pools may share it
				out = append(out, a)
			}
		}
	}
	return out, nil
}

// addressesOf returns the addresses of the named members. If no names are given, it returns
// those of all members except this node.
func addressesOf(members []peers.Member, self string, names []string) []netip.Addr {
	var out []netip.Addr
	for _, m := range members {
		if m.Name == self || len(names) > 0 && !slices.Contains(names, m.Name) {
			continue
		}
		host, _, _ := net.SplitHostPort(m.Control)
		for _, text := range append([]string{host}, m.Addresses...) {
			if a, err := netip.ParseAddr(text); err == nil && !slices.Contains(out, a) {
				out = append(out, a)
			}
		}
	}
	return out
}
