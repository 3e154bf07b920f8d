package client

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/security"
)

const (
	againFor  = 5 * time.Second // enough for an upgrade or a quick restart of the node
	againWait = 200 * time.Millisecond
)

// againFrom returns the context with which a client repeats a call. header is that of the first try.
func againFrom(ctx context.Context, header metadata.MD) context.Context {
	since := transport.SinceUnknown
	if told := header.Get(transport.SinceHeader); len(told) > 0 {
		since = told[0]
	}
	return metadata.AppendToOutgoingContext(ctx, transport.SinceHeader, since)
}

type noticeKey struct{}

// WithNotice returns a context with which a client calls notice before each call that needs more than the role view.
func WithNotice(ctx context.Context, notice func()) context.Context {
	return context.WithValue(ctx, noticeKey{}, notice)
}

// Invoke implements grpc.ClientConnInterface. If the connection is lost before a change is
// answered, Invoke repeats the call until a node answers, provided that this does no harm.
func (ns *nodes) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	c := calls.Of(method)
	if len(ns.all) > 1 && (method == pharosv1.Control_Drain_FullMethodName || method == pharosv1.Control_Undrain_FullMethodName) {
		return &Error{Code: codes.InvalidArgument, Message: c.Name + " acts on the node that gets the call, so it needs a client with one address"}
	}
	if notice, ok := ctx.Value(noticeKey{}).(func()); ok && c.RoleFor(args) > security.View {
		notice()
	}
	var header metadata.MD
	err := ns.anywhere(ctx, method, args, reply, append(slices.Clip(opts), grpc.Header(&header)))
	if err == nil {
		return nil
	}
	if !c.Repeatable(args) || !err.Uncertain || err.Code != codes.Unavailable {
		return err
	}
	ctx = againFrom(ctx, header)
	giveUp := time.After(againFor)
	tick := time.NewTicker(againWait)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-giveUp:
			return err
		case <-ctx.Done():
			return err
		}
		second := ns.anywhere(ctx, method, args, reply, opts)
		switch {
		case second == nil, c.Done != codes.OK && second.Code == c.Done:
			return nil
		case second.Unreached:
		case second.Uncertain, second.Code == codes.InvalidArgument: // The first call was just as invalid.
			return second
		default:
			// The node has refused only the second call. It may have lost its leader since the first one, for example.
			return err
		}
	}
}

// anywhere makes a call. It turns to another node only if the call has certainly changed nothing.
func (ns *nodes) anywhere(ctx context.Context, method string, args, reply any, opts []grpc.CallOption) (err *Error) {
	c := calls.Of(method)
	reads := c.RoleFor(args) == security.View
	var tried []*node
	for {
		// A change is sent only to a node that has just answered, because silence would leave its outcome unknown.
		// A caller that polls must notice a node that is cut off, although not every answer says so.
		var n probed
		if last := ns.current.Load(); last != nil && reads && len(tried) == 0 && time.Since(last.at) < silence {
			n = *last
		} else {
			var unreached *Error
			switch n, unreached = ns.choose(ctx, stagger); {
			case unreached != nil && len(tried) == 0:
				return unreached
			case unreached != nil, slices.Contains(tried, n.node), len(tried) > 0 && err == nil && !n.healthy():
				return err
			}
		}
		tried = append(tried, n.node)
		var sent, stale bool
		sent, stale, err = ns.once(ctx, n.node, method, args, reply, opts)
		for _, other := range ns.all { // During a rolling upgrade, another node may have the call.
			if err != nil && err.Code == codes.Unimplemented && other != n.node {
				if _, _, second := ns.once(ctx, other, method, args, reply, opts); second == nil || !second.Unreached || second.Uncertain {
					err = second
				}
			}
		}
		unavailable := err != nil && (err.Code == codes.Unavailable || err.Code == codes.Aborted)
		harmless := reads || !sent || unavailable && c.Changes(args) && !err.Uncertain
		if !harmless || !unavailable && (!stale || n.stale) || ctx.Err() != nil {
			return err
		}
	}
}

// once makes one call to one node.
func (ns *nodes) once(ctx context.Context, n *node, method string, args, reply any, opts []grpc.CallOption) (sent, stale bool, _ *Error) {
	var to peer.Peer // stays empty if nothing can have been sent
	var trailer metadata.MD
	call := func(ctx context.Context) error {
		return n.Invoke(ns.withToken(ctx), method, args, reply, append(slices.Clip(opts), grpc.Peer(&to), grpc.Trailer(&trailer))...)
	}
	var err error
	c := calls.Of(method)
	if c.RoleFor(args) == security.View || c.Once && c.Repeatable(args) {
		err = ns.watched(ctx, n, call)
	} else { // The node may only be slow, and no other could finish this change in its place.
		err = call(ctx)
	}
	reason := strings.Join(slices.Compact(trailer.Get(transport.StaleTrailer)), "; ") // A change adds one before and one after it.
	ns.stale.Store(&reason)
	explained := explain(err, n.address)
	if c.Changes(args) && err != nil && to.Addr != nil {
		explained.doubt(err, n.address, c.Advice)
	}
	return to.Addr != nil, reason != "", explained
}

// doubt adds to the error of a change that its outcome is unknown, if this is so.
func (e *Error) doubt(err error, address, advice string) {
	_, told := apierr.Detail[*pharosv1.Uncertain](err)
	switch {
	case told:
	case !e.Unreached && e.Code != codes.Canceled, e.Code == codes.Aborted:
		return // it was refused
	case e.Code == codes.Unavailable:
		e.Message = fmt.Sprintf("%v: the connection to the node at %s was lost before it answered: %s", apierr.ErrUncertain, address, status.Convert(err).Message())
	default:
		e.Message = fmt.Sprintf("%v: %s", apierr.ErrUncertain, e.Message)
	}
	e.Uncertain = true
	e.Message += ": " + advice
}

// Error is the error of a call to a node, with a message for the user. The node returned it, or
// could not be reached.
type Error struct {
	Code        codes.Code
	Message     string
	FieldErrors diag.FieldErrors // the errors of the document, if they are the reason
	// Unreached says that no answer came, or that the node cannot answer yet. If the connection
	// was opened, it is unknown whether a write was carried out.
	Unreached bool
	// Uncertain says that a change was requested, and that it is unknown whether it was made.
	Uncertain bool
	Cause     error // set only for errors that are not a node's answer to a call
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// Unwrap returns apierr.ErrUncertain if the outcome is unknown, and the cause if there is one.
func (e *Error) Unwrap() []error {
	var all []error
	if e.Uncertain {
		all = append(all, apierr.ErrUncertain)
	}
	if e.Cause != nil {
		all = append(all, e.Cause)
	}
	return all
}

// explain turns the error of a call to the node at an address into an *Error.
func explain(err error, address string) *Error {
	if err == nil {
		return nil
	}
	st := status.Convert(err)
	e := &Error{Code: st.Code(), Message: st.Message()}
	if fieldErrs, ok := apierr.Detail[*pharosv1.Faults](err); ok {
		for _, f := range fieldErrs.GetFaults() {
			e.FieldErrors = append(e.FieldErrors, diag.FieldError{
				File: f.GetFile(), Line: int(f.GetLine()), Column: int(f.GetColumn()), Path: f.GetPath(), Message: f.GetMessage(),
			})
		}
	}
	_, leader := apierr.Detail[*pharosv1.NotLeader](err)
	switch {
	case st.Code() == codes.Unavailable && !leader:
		e.Unreached = true
		e.Message = fmt.Sprintf("cannot reach the node at %s: %s: check the address, whether \"pharos serve\" runs there, and whether this node is still a member", address, st.Message())
	case st.Code() == codes.DeadlineExceeded:
		e.Unreached = true
		e.Message = fmt.Sprintf("the node at %s did not answer in time: %s: look at its log, or wait longer with --timeout", address, st.Message())
	case st.Code() == codes.Aborted:
		e.Unreached = true
	case st.Code() == codes.Unimplemented:
		e.Message = fmt.Sprintf("the node at %s runs another version of pharos: %s", address, st.Message())
	}
	return e
}
