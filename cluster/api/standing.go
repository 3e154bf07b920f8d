package api

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Standing implements pharosv1.PeerServer. Also a node that is no member may call it.
//
// A node that has missed much, as the one that asks, must not tell others that they were removed. So this
// node answers with yes only if its log is newer than the caller's, and if it has either heard all from a
// leader, or is of a cluster that has begun anew since.
func (s *Server) Standing(ctx context.Context, request *pharosv1.StandingRequest) (*pharosv1.StandingResponse, error) {
	removed := func(state fsm.State) bool {
		member, listed := state.Members[caller(ctx)]
		// A node that joined later under the same name is another one.
		return len(state.Members) > 0 && (!listed || request.GetJoined() != nil && member.Joined.After(request.GetJoined().AsTime()))
	}
	if !removed(s.cluster.State()) {
		return &pharosv1.StandingResponse{}, nil
	}
	ahead, certain := s.cluster.Ahead(request.GetTerm())
	if !ahead || !certain && s.behind(ctx, 0) != "" {
		return &pharosv1.StandingResponse{}, nil
	}
	state := s.cluster.State()
	if !removed(state) {
		return &pharosv1.StandingResponse{}, nil
	}
	answer := &pharosv1.StandingResponse{LeftBehind: true}
	for _, r := range state.History {
		answer.Changes = append(answer.Changes, timestamppb.New(r.At))
	}
	return answer, nil
}

// Parting is what a node has learned about the cluster that has gone on without it.
type Parting struct {
	changes []*timestamppb.Timestamp // when the cluster took each change of its history
	// Strange says that the members no longer trust the node, nor it them, so that it cannot ask what they have
	// in common.
	Strange bool
}

// Parted is an error of Cluster.Fault, if the cluster has gone on without this node.
type Parted interface {
	error
	SharedVersion() uint64 // see Parting.Compare
}

// LeftBehind asks another member whether the cluster has gone on without this node, and returns nil if not. An
// error means that the member cannot say: it may be down, or of an earlier release.
func (s *Server) LeftBehind(ctx context.Context, name, address string) (*Parting, error) {
	request := &pharosv1.StandingRequest{Term: s.cluster.LastTerm()}
	if request.GetTerm() == 0 {
		return nil, nil // it has just joined
	}
	if own, listed := s.cluster.State().Members[s.identity.Name()]; listed {
		request.Joined = timestamppb.New(own.Joined)
	}
	conn, err := s.peers.ready(ctx, name, address)
	if err != nil {
		if s.ended(ctx, address, request.GetTerm()) {
			return &Parting{Strange: true}, nil
		}
		return nil, err
	}
	answer, err := pharosv1.NewPeerClient(conn).Standing(ctx, request)
	if err != nil || !answer.GetLeftBehind() {
		return nil, err
	}
	return &Parting{changes: answer.GetChanges()}, nil
}

// ended says whether the cluster has replaced its authority without this node, and so has gone on without it.
// term is that of the node's newest entry.
func (s *Server) ended(ctx context.Context, address string, term uint64) bool {
	at, err := s.identity.Ended(ctx, address)
	// A cluster that has begun anew takes the time as its first term. If that was later, an old backup has
	// brought the authority back, and the node at the address is the one that was left behind.
	return err == nil && !at.IsZero() && term < uint64(at.Unix())
}

// Compare returns the last version in the node's state that the cluster has too, or 0 if that is unknown. It also returns
// the later changes that only the node has, in words.
func (p *Parting) Compare(state fsm.State) (shared uint64, only string) {
	theirs := map[int64]bool{}
	for _, at := range p.changes {
		theirs[at.AsTime().UnixNano()] = true
	}
	for i := len(state.History) - 1; i >= 0; i-- {
		if !theirs[state.History[i].At.UnixNano()] {
			continue
		}
		var later []string
		for _, r := range state.History[i+1:] {
			later = append(later, fmt.Sprintf("version %d by %s at %s%s", r.Version, r.By, r.At.Format(time.DateTime), commented(r.Comment)))
		}
		return state.History[i].Version, some(later)
	}
	return 0, ""
}
