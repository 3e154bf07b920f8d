package uplink

import (
	"reflect"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

const (
	// settle is how long a changed session must carry the node's addresses before the node relies on it. The fabric needs
	// time to spread the routes, and a session with a wrong password lasts until its hold time expires, by default 3 s.
	settle = 4 * time.Second
	// patience is how long an unreachable node tries one set of neighbors before it tries the other.
	patience = 10 * time.Second
)

// choice decides with which neighbors a node peers, so that no configuration cuts it off: it keeps a session that works
// until a changed one does (make before break). It does no I/O.
type choice struct {
	proven []config.Neighbor // the announcers of the last configuration with which the node was reachable
	wanted []config.Neighbor
	held   []config.Neighbor // those of proven that are used in addition to the wanted ones, or in their place
	tried  bool              // the wanted neighbors have had an attempt without any held one
	began  time.Time         // when wanted last changed
	good   time.Time         // since when a wanted session carries the addresses; zero: none does
	lost   time.Time         // since when no session does, or when the node last switched; zero: one does
}

// using returns the neighbors to peer with.
func (c *choice) using() []config.Neighbor { return Replace(c.wanted, c.held) }

// step takes the configured neighbors. carries reports whether the session with one of using has the node's addresses.
func (c *choice) step(wanted []config.Neighbor, carries func(neighbor string) bool, now time.Time) {
	if c.began.IsZero() {
		c.held = c.proven // The process before may have held them, and hands over their sessions in an upgrade.
	}
	up := slices.DeleteFunc(announcers(c.using()), func(n config.Neighbor) bool { return !carries(n.Name) })
	next := announcers(wanted)
	if !slices.EqualFunc(announcers(c.wanted), next, sameSession) || c.began.IsZero() {
		c.tried, c.began, c.good, c.lost = false, now, time.Time{}, time.Time{}
	}
	c.wanted = wanted
	old, fresh := among(up, c.proven), among(up, next)
	c.good, c.lost = since(c.good, len(fresh) > 0, now), since(c.lost, len(up) == 0, now)
	switch {
	case slices.EqualFunc(c.proven, next, sameSession):
		c.held = nil
	case len(fresh) > 0 && (len(c.proven) == 0 || now.Sub(c.good) >= settle):
		c.proven, c.held = next, nil
	case len(next) == 0:
		c.held = c.proven
	case len(among(old, next)) > 0:
		c.held = nil // a session that works is not changed
	case len(old) > 0:
		c.held = old[len(old)-1:]
		if len(among(c.using(), next)) == 0 && !c.tried { // There is only one uplink, so it has to break first.
			c.held, c.tried = nil, true
		}
	case len(up) == 0 && now.Sub(c.lost) >= patience:
		if c.lost, c.tried = now, true; c.held == nil {
			c.held = c.proven
		} else {
			c.held = nil
		}
	}
}

// since returns when a condition began to hold, or zero if it does not.
func since(began time.Time, holds bool, now time.Time) time.Time {
	if !holds {
		return time.Time{}
	}
	if began.IsZero() {
		return now
	}
	return began
}

// among returns those of some neighbors that have the same session in a list.
func among(some, list []config.Neighbor) []config.Neighbor {
	return slices.DeleteFunc(slices.Clone(some), func(n config.Neighbor) bool {
		return !slices.ContainsFunc(list, func(other config.Neighbor) bool { return sameSession(n, other) })
	})
}

// Replace returns the wanted neighbors with the held ones, which displace those with the same name or router.
func Replace(wanted, held []config.Neighbor) []config.Neighbor {
	return append(slices.DeleteFunc(slices.Clone(wanted), func(n config.Neighbor) bool {
		return slices.ContainsFunc(held, func(h config.Neighbor) bool {
			return h.Name == n.Name || h.Address == n.Address && h.Interface == n.Interface && h.Gateway == n.Gateway
		})
	}), held...)
}

// sameSession reports whether two neighbors differ only in ways that cannot affect the routes to the node's addresses.
func sameSession(a, b config.Neighbor) bool {
	session := func(n config.Neighbor) config.Neighbor {
		n.Nodes, n.Communities, n.LargeCommunities, n.MED, n.LocalPreference = nil, nil, nil, nil, nil
		n.ASPathPrepend, n.SlowStart, n.AnnounceNode = 0, 0, new(n.AnnouncesNode())
		return n
	}
	return a.Name == b.Name && reflect.DeepEqual(session(a), session(b))
}
