package tally

import (
	"sync"
	"sync/atomic"
)

// Split has a Tally for each owner of host names. The zero value is off. All methods are safe for concurrent use.
type Split struct {
	ownerOf atomic.Pointer[func(host string) string]
	tallies sync.Map // *Tally by owner
}

// Begin counts from now on by the owners that ownerOf returns. The counts so far stay.
func (s *Split) Begin(ownerOf func(host string) string) { s.ownerOf.Store(&ownerOf) }

// End stops counting.
func (s *Split) End() {
	s.ownerOf.Store(nil)
	s.tallies.Clear()
}

// For returns the Tally for the requests for a host. It is nil if the Split is off, or if the host has no owner.
func (s *Split) For(host []byte) *Tally {
	ownerOf := s.ownerOf.Load()
	if ownerOf == nil {
		return nil
	}
	owner := (*ownerOf)(string(host))
	if owner == "" {
		return nil
	}
	found, ok := s.tallies.Load(owner)
	if !ok {
		fresh := new(Tally)
		fresh.Begin()
		found, _ = s.tallies.LoadOrStore(owner, fresh)
	}
	return found.(*Tally)
}

// All yields each owner that has had a request, with its Tally.
func (s *Split) All(yield func(owner string, t *Tally) bool) {
	s.tallies.Range(func(owner, t any) bool { return yield(owner.(string), t.(*Tally)) })
}
