package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
)

const (
	// stagger is how long a node may be silent before the next one is asked too, as in RFC 8305.
	stagger = 250 * time.Millisecond
	// silence is the same for a node that is working on a call. It is also how long a client waits for a node with a
	// quorum, once one without has answered.
	silence = 2 * time.Second
	// checkEvery is the time between two checks of a node during a long call.
	checkEvery = time.Second
)

// node is the connection to one control address.
type node struct {
	*grpc.ClientConn
	address string
}

// nodes sends each call to one of the nodes of a cluster, and turns gRPC errors into messages for users.
type nodes struct {
	all     []*node
	token   string                 // API token; empty: the caller has a certificate
	current atomic.Pointer[probed] // the node that was chosen last; nil: none yet
	stale   atomic.Pointer[string] // see Client.Stale
}

// last returns the node that was chosen last, or else the first one.
func (ns *nodes) last() *node {
	if n := ns.current.Load(); n != nil {
		return n.node
	}
	return ns.all[0]
}

// probed is what a node has answered to a harmless call.
type probed struct {
	*node
	err   error
	stale bool
	at    time.Time
}

func (p probed) healthy() bool { return p.err == nil && !p.stale }

func (ns *nodes) probe(ctx context.Context, n *node) probed {
	var trailer metadata.MD
	_, err := pharosv1.NewControlClient(n).Members(ns.withToken(ctx), &pharosv1.MembersRequest{}, grpc.Trailer(&trailer))
	return probed{n, err, len(trailer.Get(transport.StaleTrailer)) > 0, time.Now()}
}

// choose finds the node for the next calls: the first that answers and has a quorum, or else one that answers at all.
// The last choice is asked first, and has a head start. A single node is chosen without asking it.
func (ns *nodes) choose(ctx context.Context, headStart time.Duration) (probed, *Error) {
	if len(ns.all) == 1 {
		return probed{node: ns.all[0]}, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first := slices.Index(ns.all, ns.last())
	waiting := slices.Concat(ns.all[first:], ns.all[:first])
	answers := make(chan probed, len(waiting))
	ask := func(wait time.Duration) <-chan time.Time {
		if len(waiting) == 0 {
			return nil
		}
		go func(n *node) { answers <- ns.probe(ctx, n) }(waiting[0])
		waiting = waiting[1:]
		return time.After(wait)
	}
	var best probed
	var settle <-chan time.Time
	var failures []string
	for next, open := ask(headStart), len(ns.all); open > 0; {
		select {
		case <-next:
			next = ask(stagger)
		case <-settle:
			open = 0
		case p := <-answers:
			switch code := status.Code(p.err); {
			case p.healthy():
				ns.current.Store(&p)
				return p, nil
			case code == codes.Unavailable, code == codes.DeadlineExceeded, code == codes.Canceled:
				failures = append(failures, "\n  "+p.address+": "+status.Convert(p.err).Message())
			case best.node == nil:
				best, settle = p, time.After(silence)
			case p.err == nil && best.err != nil: // A node that is behind may not know the caller yet.
				best = p
			}
			next = ask(stagger)
			open--
		}
	}
	if best.node == nil {
		slices.Sort(failures)
		return best, &Error{
			Code: codes.Unavailable, Unreached: true,
			Message: `cannot reach any node: check the addresses, and whether "pharos serve" runs there:` + strings.Join(failures, ""),
		}
	}
	best.at = time.Now()
	ns.current.Store(&best)
	return best, nil
}

var errAbandoned = errors.New("it has stopped answering, or has lost the quorum")

// watched runs a call to a node, and ends it as unavailable once another node is healthy while this one is not. Without
// that, a hung node would hold the call until the keepalive fails, and a node that is cut off would hold a stream forever.
func (ns *nodes) watched(ctx context.Context, n *node, call func(context.Context) error) error {
	if len(ns.all) == 1 {
		return call(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(checkEvery):
				if p, err := ns.choose(ctx, silence); err == nil && p.healthy() && p.node != n {
					cancel(errAbandoned)
				}
			}
		}
	}()
	err := call(ctx)
	cancel(nil)
	<-done
	if status.Code(err) == codes.Canceled && errors.Is(context.Cause(ctx), errAbandoned) {
		return status.Error(codes.Unavailable, errAbandoned.Error())
	}
	return err
}

// withToken adds the token of the client to a call. TLS has verified the node by the CA that the token names, so
// the address of another cluster never gets it.
func (ns *nodes) withToken(ctx context.Context) context.Context {
	if ns.token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, transport.AuthorizationHeader, transport.Bearer+ns.token)
}
