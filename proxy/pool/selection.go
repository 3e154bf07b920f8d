package pool

import (
	"math/bits"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
)

// maxAttempts limits how many servers are tried for one request or connection. It
// bounds the client's waiting time if a large pool is down completely.
const maxAttempts = 16

// Selection returns, one after the other, the servers that one request or connection
// may go to. It uses the pool's state at the time of its creation, so make a new one
// for each request and do not keep it.
type Selection struct {
	view      *view
	key       uint64
	now       time.Duration
	preferred *Server // returned first; nil: no server is preferred
	tried     int32
	spares    int32    // how many of choice.Spare were returned
	local     progress // through choice.Active
	remote    progress // through choice.Remote
}

// progress is the state of a walk through the servers of one picker.
type progress struct {
	passed balance.Tried // positions that the walk has passed
	last   balance.Tried // subset of passed: servers to try last, since they have just refused a connection
}

// Select starts the selection of a server for one request or connection. key is its
// hash (see [Pool.Key]), or 0 if the algorithm does not hash. now is the time by [Now].
// first is the server to which the request is bound (see [Pool.Persisted]), or nil. It is returned
// before the algorithm chooses. Select neither locks nor allocates.
func (p *Pool) Select(first *Server, key uint64, now time.Duration) Selection {
	return Selection{view: p.view.Load(), key: key, now: now, preferred: first}
}

// Key returns the hash of a request for Select, or 0 if the pool's algorithm does not
// hash. For connections without requests, use balance.AddrKey instead.
func (p *Pool) Key(r policy.Request) uint64 { return p.view.Load().keyer.Key(r) }

// Next returns the next server to try. The first is the algorithm's choice; each
// further one is what the algorithm would choose without the previous ones; then follow
// those of other zones (see across), and the spare servers. Servers that have just refused a connection come after the other
// active ones. Next returns nil after all servers, or 16 of them, were returned. If the
// first call returns nil, no server is available.
func (s *Selection) Next() *Server {
	if s.view == nil || s.tried >= maxAttempts {
		return nil
	}
	s.tried++
	if s.tried == 1 && s.preferred != nil {
		return s.preferred
	}
	next := s.walk()
	if next != nil && next == s.preferred {
		next = s.walk()
	}
	return next
}

// walk goes through the active servers and those of other zones, then through the spare ones.
func (s *Selection) walk() *Server {
	v := s.view
	if v.picker == nil || len(v.choice.Active) == 0 {
		return nil
	}
	var next *Server
	if len(v.choice.Remote) == 0 {
		next = s.local.next(s, v.picker, v.choice.Active)
	} else {
		next = s.across()
	}
	if next != nil {
		return next
	}
	// If all have just refused a connection, the zones take turns here too.
	if s.remote.last != 0 && (s.local.last == 0 || s.tried%2 == 0) {
		return s.remote.postponed(v, v.choice.Remote)
	}
	if s.local.last != 0 {
		return s.local.postponed(v, v.choice.Active)
	}
	if int(s.spares) == len(v.choice.Spare) {
		return nil
	}
	s.spares++
	return v.members[v.choice.Spare[s.spares-1]].Server
}

// next returns the picker's next server that has not just refused a connection, or nil. servers are the picker's members.
func (p *progress) next(s *Selection, picker balance.Picker, servers []int) *Server {
	for {
		i := 0
		if p.passed == 0 {
			i = picker.Pick(s.key, s.now)
		} else if p.passed.Len() == min(len(servers), balance.MaxTried) {
			return nil
		} else if i = balance.Another(picker, s.key, s.now, len(servers), p.passed); i < 0 {
			return nil
		}
		p.passed.Add(i)
		server := s.view.members[servers[i]].Server
		if !server.backingOff(s.now) {
			return server
		}
		p.last.Add(i)
	}
}

// postponed returns one of the servers that next has left out. There must be one.
func (p *progress) postponed(v *view, servers []int) *Server {
	i := bits.TrailingZeros64(uint64(p.last))
	p.last.Remove(i)
	return v.members[servers[i]].Server
}
