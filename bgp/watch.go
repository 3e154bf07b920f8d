package bgp

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/bgp/bfd"
)

// watch runs BFD until end is called, or BFD fails.
func (s *Speaker) watch(ctx context.Context) (ended <-chan struct{}, end func() error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		err = s.bfd.Run(ctx)
	}()
	return done, func() error {
		cancel()
		<-done
		return err
	}
}

// Watching returns a channel that is closed when Run has started to send BFD packets
// on the adopted sessions. Until then, the previous process must send them.
func (s *Speaker) Watching() <-chan struct{} { return s.bfd.Begun() }

// lost is called when BFD detects that a router cannot be reached any more. BGP would
// notice this only after the hold time.
func (s *Speaker) lost(neighbor string, st bfd.Status) {
	if s.isLeaving(neighbor) {
		return // this BFD session is only kept for the router
	}
	for _, session := range s.list() {
		if session.params.name == neighbor && !session.renews(st) {
			session.cut("BFD: " + st.Reason)
			session.reroute(false)
		}
	}
}

// Sender returns statistics about the punctuality of BFD packets.
func (s *Speaker) Sender() bfd.Sender { return s.bfd.Sender() }

// want sets the neighbors with BFD from a state.
func (s *Speaker) want(state State) error {
	s.watchMu.Lock()
	before := slices.Concat(s.wanted, s.parting)
	s.wanted, s.parting = state.peers(), nil
	for _, n := range state.Neighbors {
		i := slices.IndexFunc(before, func(p bfd.Peer) bool {
			return p.Name == n.Name && (p.Address == n.Address || !p.Address.IsValid())
		})
		elsewhere := n.Address.IsValid() && slices.ContainsFunc(s.wanted, func(p bfd.Peer) bool { return p.Address == n.Address })
		if n.BFD == nil && i >= 0 && !elsewhere {
			before[i].Address = n.Address
			s.parting = append(s.parting, before[i])
		}
	}
	s.watchMu.Unlock()
	return s.rewatch()
}

// forgetBFD makes the next call of want end the BFD sessions of these neighbors, instead of keeping them for their routers.
func (s *Speaker) forgetBFD(neighbors []string) {
	s.watchMu.Lock()
	defer s.watchMu.Unlock()
	s.wanted = slices.DeleteFunc(s.wanted, func(p bfd.Peer) bool { return slices.Contains(neighbors, p.Name) })
}

// wantsBFD reports whether BFD is configured for a neighbor. It has a session only while its router is known.
func (s *Speaker) wantsBFD(neighbor string) bool {
	s.watchMu.Lock()
	defer s.watchMu.Unlock()
	return slices.ContainsFunc(s.wanted, func(p bfd.Peer) bool { return p.Name == neighbor })
}

// isLeaving reports whether BFD was turned off for a neighbor, but its BFD session is
// kept for the router. Some routers end the BGP session when BFD ends, even if it is
// ended on purpose (FRR 8.4 and BIRD 2.0, against RFC 5882 3.2; BIRD then waits for a
// minute). A BFD session that is up therefore continues until the router ends it. Its
// failures are ignored.
func (s *Speaker) isLeaving(neighbor string) bool {
	s.watchMu.Lock()
	defer s.watchMu.Unlock()
	return slices.ContainsFunc(s.parting, func(p bfd.Peer) bool { return p.Name == neighbor })
}

// adoptWatch records a BFD session of the previous process. BFD may have been turned
// off for its neighbor since then.
func (s *Speaker) adoptWatch(h bfd.Handover, router netip.Addr) {
	s.bfd.Adopt([]bfd.Handover{h})
	s.watchMu.Lock()
	defer s.watchMu.Unlock()
	s.handed[h.Peer] = router
	s.wanted = append(s.wanted, bfd.Peer{Name: h.Peer, Config: h.Session.Config})
}

// watchChanged is called by BFD after a change of its status.
func (s *Speaker) watchChanged() {
	for _, session := range s.list() {
		if st, ok := s.bfd.Status(session.params.name); ok {
			session.heardBFD(st)
			if st.State == bfd.Up {
				session.reroute(true)
			}
		}
	}
	s.watchMu.Lock()
	parting := len(s.parting) > 0
	s.watchMu.Unlock()
	if !parting {
		s.notify()
		return
	}
	s.changed(true) // the router may have ended a session that was kept for it
}

// rewatch updates the peers of BFD. BFD with a neighbor may start when BGP is
// established or the router waits for BFD: see strict.go.
func (s *Speaker) rewatch() error {
	s.watchMu.Lock()
	defer s.watchMu.Unlock()
	if len(s.wanted)+len(s.parting)+len(s.watched) == 0 {
		return nil // this must be cheap, since each attempt of each session calls rewatch
	}
	sessions := make(map[string]*session, len(s.list()))
	for _, session := range s.list() {
		sessions[session.params.name] = session
	}
	s.parting = slices.DeleteFunc(s.parting, func(p bfd.Peer) bool {
		st, known := s.bfd.Status(p.Name)
		return known && st.State != bfd.Up
	})
	peers := slices.Concat(s.wanted, s.parting)
	for i, p := range peers {
		if session := sessions[p.Name]; session != nil {
			peers[i] = session.watchPlan(p)
		} else {
			peers[i].Hold, peers[i].Address = true, cmp.Or(p.Address, s.handed[p.Name])
		}
	}
	// A router may not be found yet, or be that of another neighbor.
	taken := map[netip.Addr]bool{{}: true}
	peers = slices.DeleteFunc(peers, func(p bfd.Peer) bool {
		defer func() { taken[p.Address] = true }()
		return taken[p.Address]
	})
	if slices.Equal(peers, s.watched) {
		return nil
	}
	s.watched = peers
	return s.bfd.Set(peers)
}

// peers returns the neighbors with BFD as BFD peers.
func (s State) peers() []bfd.Peer {
	var out []bfd.Peer
	for _, n := range s.Neighbors {
		if n.BFD != nil {
			out = append(out, bfd.Peer{
				Name: n.Name, Address: n.Address, Config: *n.BFD,
				// Routers within the same AS are often more than one hop away.
				Multihop: n.TTLSecurity > 0 || n.Multihop > 0 || n.ASN == n.LocalASN && n.Address.IsValid(), Hops: n.TTLSecurity,
			})
		}
	}
	return out
}
