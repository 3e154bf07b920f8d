package api

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// askNodes asks the node that the request names, or all of them. It passes their answers to take, one after the other,
// and returns which nodes gave none. here answers on this node, there asks another one, and older says why a node of an
// earlier release cannot answer.
func askNodes[Q interface{ GetNode() string }, A any](
	ctx context.Context, s *Server, request Q, here func(context.Context, Q) (A, error),
	there func(pharosv1.PeerClient, context.Context, Q, ...grpc.CallOption) (A, error), older string, take func(node string, answer A),
) ([]*pharosv1.Unasked, error) {
	members := s.nodeNames(s.cluster.State())
	if err := known("node", request.GetNode(), members); err != nil {
		return nil, err
	}
	if request.GetNode() != "" {
		members = []string{request.GetNode()}
	}
	ask, others := s.reachable(members)
	answers, reasons := askEach(ctx, ask, func(ctx context.Context, m LiveMember) (none A, err error) {
		ctx, cancel := context.WithTimeout(ctx, s.timeout)
		defer cancel()
		if m.Name == s.identity.Name() {
			return here(ctx, request)
		}
		conn, err := s.peers.conn(m.Name, m.Control)
		if err != nil {
			return none, err
		}
		answer, err := there(pharosv1.NewPeerClient(conn), ctx, request, grpc.WaitForReady(true))
		return answer, blameAge(err, older)
	})
	for _, m := range ask {
		if answer, ok := answers[m.Name]; ok {
			take(m.Name, answer)
		}
	}
	return unasked(reasons, others...), nil
}

// blameAge says why a node of an earlier release gives no answer. Other errors stay as they are.
func blameAge(err error, older string) error {
	if status.Code(err) == codes.Unimplemented {
		return status.Error(codes.Unimplemented, "it runs an older build of pharos, "+older)
	}
	return err
}
