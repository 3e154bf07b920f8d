package store

import (
	"net"
	"slices"
)

// admits says whether a connection may be used for Raft: whether the node at its other end can
// be a member of the same cluster.
//
// After Restore has started a new cluster on this node, members of the old cluster may come
// back. They have the majority of the old cluster, and their leader would replace this node's
// log by theirs. Such nodes find out by themselves that the cluster has gone on without them (see
// doubt), but those of the first release do not. Raft does not check whether the sender of entries
// is a member, since a leader may have joined while this node was away. That is impossible while the
// cluster has at most two members, since this node then confirms each change of the members. So
// admits refuses all other nodes during that time. Once the new cluster has three members from the
// old one, the rest of the old cluster is too small to elect a leader, unless it had more than six
// members, all of the first release.
func (s *Store) admits(conn net.Conn) bool {
	if s.cfg.Peer == nil {
		return true
	}
	select {
	case <-s.started:
	case <-s.ended:
		return false
	}
	members := s.Voters()
	is := func(name string) bool {
		return slices.ContainsFunc(members, func(v Voter) bool { return v.Name == name })
	}
	if len(members) > 2 || !is(s.cfg.Name) || s.votes().inPast() {
		return true
	}
	name := s.cfg.Peer(conn)
	if is(name) {
		return true
	}
	s.cfg.Logger.Debug("refused a raft connection from a node that is not a member", "peer", name)
	return false
}
