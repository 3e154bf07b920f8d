package shed

import (
	"math"
	"sync"
	"time"
)

// Shares divides the limits of servers between the nodes of a cluster. Each node tells how much it
// has in flight on a server, and whether it could use more, and each computes its own part of the
// limit from that, by [Fair]. A limit that is not reached anywhere is there for every node as a
// whole, less what the others use.
//
// All methods are safe for concurrent use.
type Shares struct {
	mu    sync.Mutex
	crowd Crowd
	keys  map[uint64]*shared
}

type shared struct {
	peak, wanted toldOpen // the most in flight, and the last time when this node could use more: see calm
	told         News
	at           time.Duration // of told
	others       map[string]demanded
	fair         int // this node's part, once the others have no more than theirs; 0: not known yet
}

// calm is how long a node keeps the part that it has used. What is in flight goes up and down all
// the time; if each low was offered to the others at once, all would use it together.
const calm = 300 * time.Millisecond

type demanded struct {
	Demand
	at time.Duration
}

// Join sets with which nodes the limits are shared, and reports whether that is a change.
func (s *Shares) Join(c Crowd) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.crowd == c {
		return false
	}
	s.crowd = c
	if c.Nodes < 2 || s.keys == nil {
		s.keys = make(map[uint64]*shared)
	}
	return true
}

// Part returns how many requests this node may have in flight on a server, of a limit for the
// cluster. 0 means no limit. self is this node's name.
func (s *Shares) Part(key uint64, limit int, self string) int {
	if limit <= 0 {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	limit = s.crowd.part(limit)
	k := s.keys[key]
	if k == nil {
		return limit
	}
	left := limit
	others := make([]Demand, 0, len(k.others))
	for _, d := range k.others {
		others = append(others, d.Demand)
		left -= d.InFlight
	}
	k.fair = Fair(limit, self, others)
	// A node that came first may have more than its part, and cannot give back connections that stay open.
	return max(min(k.fair, left), 1)
}

// Notable returns from how many requests in flight on the other nodes have to be told.
func (s *Shares) Notable(limit int) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.crowd.Nodes < 2 || limit <= 0 {
		return math.MaxInt64
	}
	return int64(limit / (quiet * s.crowd.Nodes))
}

// Tell passes the use of a server to say, if the others have to know. It returns whether to call it
// again soon, though nothing may have changed.
func (s *Shares) Tell(use News, limit int, now time.Duration, say func(News)) (again bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.keys[use.Key]
	if s.crowd.Nodes < 2 || k == nil && !use.Wants && use.Open <= limit/(quiet*s.crowd.Nodes) {
		return false
	}
	if k == nil {
		k = &shared{others: make(map[string]demanded)}
		s.keys[use.Key] = k
	}
	if k.fair > 0 {
		k.peak.n = min(k.peak.n, k.fair) // the others wait for the rest
	}
	if use.Open >= k.peak.n || now-k.peak.at > calm {
		k.peak = toldOpen{use.Open, now}
	}
	if use.Wants {
		k.wanted = toldOpen{1, now}
	} else if now-k.wanted.at > calm {
		k.wanted.n = 0
	}
	use.Open, use.Wants = k.peak.n, k.wanted.n > 0
	idle := use.Open == 0 && !use.Wants
	change := use.Open - k.told.Open
	if use.Wants != k.told.Wants || max(change, -change) > limit/(2*quiet*s.crowd.Nodes) ||
		idle && change != 0 || !idle && now-k.at >= repeatOpen {
		k.told, k.at = use, now
		say(use)
	}
	if idle && len(k.others) == 0 {
		delete(s.keys, use.Key)
		return false
	}
	return true
}

// Hear records how much of a server another node uses.
func (s *Shares) Hear(node string, news News, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.keys[news.Key]
	switch {
	case s.crowd.Nodes < 2:
	case news.Open == 0 && !news.Wants:
		if k != nil {
			delete(k.others, node)
		}
	default:
		if k == nil {
			k = &shared{others: make(map[string]demanded)}
			s.keys[news.Key] = k
		}
		k.others[node] = demanded{Demand{Node: node, InFlight: news.Open, Wants: news.Wants}, now}
	}
}

// Forget drops what other nodes have not repeated, and all that node has told. It also drops servers that nobody has
// used since, which may have left the configuration.
func (s *Shares) Forget(node string, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, k := range s.keys {
		for name, d := range k.others {
			if name == node || now-d.at > forgetOpen {
				delete(k.others, name)
			}
		}
		if len(k.others) == 0 && now-k.at > forgetOpen {
			delete(s.keys, key)
		}
	}
}
