package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// change describes a call that changes something, for the case that the client gets no answer.
type change struct {
	look string // tells the user how to find out whether the change was made
	// again says whether the call may be repeated, because two calls have the same effect as
	// one. nil means never.
	again func(request any) bool
	// done says whether the error of a repeated call shows that the first call succeeded.
	done func(error) bool
}

func always(any) bool { return true }

var writes = map[string]change{
	pharosv1.Control_Apply_FullMethodName: {
		look: `"pharos get" shows whether it was made`,
		// If the first call succeeded, it changed the version, and a condition on the old
		// version fails.
		again: func(request any) bool { return request.(*pharosv1.ApplyRequest).Base == nil },
	},
	pharosv1.Control_Set_FullMethodName:            {look: `"pharos get" shows whether it was made`},
	pharosv1.Control_BeginTrial_FullMethodName:     {look: `"pharos trial" shows whether it has begun`},
	pharosv1.Control_EndTrial_FullMethodName:       {look: `"pharos trial" shows whether it has ended`},
	pharosv1.Control_OperateServers_FullMethodName: {look: `"pharos server list" shows whether it was made`, again: always},
	pharosv1.Control_CreateToken_FullMethodName:    {look: "create another token: the lost one expires by itself", again: always},
	pharosv1.Control_CreateAPIToken_FullMethodName: {look: `"pharos token list" shows whether it was made; revoke it, and create another one`},
	pharosv1.Control_RevokeAPIToken_FullMethodName: {look: "run the command again, which is safe", again: always},
	pharosv1.Control_RevokeOperator_FullMethodName: {look: "run the command again, which is safe", again: always},
	pharosv1.Control_RemoveMember_FullMethodName: {
		look:  `"pharos member list" shows whether it was made`,
		again: always,
		done:  func(err error) bool { return codeOf(err) == codes.NotFound },
	},
	pharosv1.Control_Undrain_FullMethodName: {look: `"pharos member list" shows whether it was made`, again: always},
	// A drain continues without its caller, and a second one is refused in the meantime.
	pharosv1.Control_Drain_FullMethodName:            {look: `"pharos member list" shows whether it was made`},
	pharosv1.Control_RenewCertificate_FullMethodName: {look: `"pharos certificate list" shows whether it is ordered`, again: always},
	pharosv1.Control_Deny_FullMethodName:             {look: `"pharos deny" shows whether it was made`, again: always},
	pharosv1.Control_Allow_FullMethodName:            {look: `"pharos deny" shows whether it was made`},
	pharosv1.Control_AcceptRemoval_FullMethodName:    {look: `"pharos registry show" shows whether the change is still pending`},
	pharosv1.Control_PurgeCache_FullMethodName:       {look: "run the command again, which is safe"},
	pharosv1.Control_BeginDrill_FullMethodName:       {look: "a drill ends by itself once its command no longer runs"},
	pharosv1.Control_EndDrill_FullMethodName:         {look: `"pharos drill abort" ends it in any case`, again: always},
	pharosv1.Control_InjectFault_FullMethodName:      {look: `"pharos drill abort" reverts the fault`},
	pharosv1.Control_RevertFault_FullMethodName:      {look: `"pharos drill abort" reverts the fault`},
}

const (
	againFor  = 5 * time.Second // enough for an upgrade or a quick restart of the node
	againWait = 200 * time.Millisecond
)

// onlyCompares reports whether a request is the dry run of a change of the configuration.
func onlyCompares(request any) bool {
	switch request.(type) {
	case *pharosv1.ApplyRequest, *pharosv1.SetRequest, *pharosv1.BeginTrialRequest:
		return request.(interface{ GetDryRun() bool }).GetDryRun()
	}
	return false
}

// changeOf returns the description of a call, and whether the call changes anything.
func changeOf(method string, request any) (change, bool) {
	if onlyCompares(request) {
		return change{}, false
	}
	c, ok := writes[method]
	return c, ok
}

// Invoke implements grpc.ClientConnInterface. If the connection is lost before a change is
// answered, Invoke repeats the call until the node answers, provided that this does no harm.
func (e explained) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	var header metadata.MD
	err := e.once(ctx, method, args, reply, append(opts[:len(opts):len(opts)], grpc.Header(&header)))
	c, changing := changeOf(method, args)
	if lost := new(Error); !changing || c.again == nil || !c.again(args) || !errors.As(err, &lost) || !lost.Uncertain || lost.Code != codes.Unavailable {
		return err
	}
	ctx = againFrom(ctx, header)
	giveUp := time.NewTimer(againFor)
	defer giveUp.Stop()
	tick := time.NewTicker(againWait)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-giveUp.C:
			return err
		case <-ctx.Done():
			return err
		}
		second := e.once(ctx, method, args, reply, opts)
		answer := new(Error)
		switch {
		case second == nil, c.done != nil && c.done(second):
			return nil
		case !errors.As(second, &answer):
			return second
		case answer.Unreached:
		case answer.Uncertain, answer.Code == codes.InvalidArgument: // The first call was just as invalid.
			return second
		default:
			// The node has refused only the second call. It may have lost its leader since the first one, for example.
			return err
		}
	}
}

// once makes one call.
func (e explained) once(ctx context.Context, method string, args, reply any, opts []grpc.CallOption) error {
	ctx = e.prove(ctx)
	var sent peer.Peer // stays empty if nothing can have been sent
	var trailer metadata.MD
	err := e.ClientConnInterface.Invoke(ctx, method, args, reply, append(opts[:len(opts):len(opts)], grpc.Peer(&sent), grpc.Trailer(&trailer))...)
	reason := strings.Join(slices.Compact(trailer.Get(staleTrailer)), "; ") // A change adds one before and one after it.
	e.stale.Store(&reason)
	explained := explain(err, e.address)
	if c, ok := changeOf(method, args); ok && err != nil && sent.Addr != nil {
		if answer := new(Error); errors.As(explained, &answer) {
			answer.doubt(err, e.address, c)
		}
	}
	return explained
}

// doubt adds to the error of a change that its outcome is unknown, if this is so.
func (e *Error) doubt(err error, address string, c change) {
	_, told := detailOf[*pharosv1.Uncertain](err)
	switch {
	case told:
	case !e.Unreached && e.Code != codes.Canceled, e.Code == codes.Aborted:
		return // it was refused
	case e.Code == codes.Unavailable:
		e.Message = fmt.Sprintf("%v: the connection to the node at %s was lost before it answered: %s", ErrUncertain, address, status.Convert(err).Message())
	default:
		e.Message = fmt.Sprintf("%v: %s", ErrUncertain, e.Message)
	}
	e.Uncertain = true
	e.Message += ": " + c.look
}

func codeOf(err error) codes.Code {
	if answer := new(Error); errors.As(err, &answer) {
		return answer.Code
	}
	return codes.Unknown
}
