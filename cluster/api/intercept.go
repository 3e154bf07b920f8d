package api

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/scope"
	"github.com/pharos-lb/pharos/cluster/security"
)

// inTurns returns a service whose calls wait for their turn. An interceptor would be too late, since gRPC has read the
// request by then.
func (s *Server) inTurns(service grpc.ServiceDesc) *grpc.ServiceDesc {
	service.Methods = slices.Clone(service.Methods)
	for i, m := range service.Methods {
		service.Methods[i].Handler = func(
			server any, ctx context.Context, read func(any) error, admit grpc.UnaryServerInterceptor,
		) (any, error) {
			ctx, leave, err := s.AwaitTurn(ctx, "/"+service.ServiceName+"/"+m.MethodName)
			if err != nil {
				return nil, err
			}
			defer leave()
			return m.Handler(server, ctx, read, admit)
		}
	}
	return &service
}

// admit is the interceptor of all calls: it audits them, authorizes them, and catches their panics.
func (s *Server) admit(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (response any, err error) {
	call := calls.Of(info.FullMethod)
	record := s.Witness(call, request)
	defer func() { record(ctx, response, err) }() // with the caller that ctx has by then
	defer s.survive(info.FullMethod, request, &err)
	if ctx, err = s.Authorize(ctx, call, request); err != nil {
		return nil, err
	}
	return s.answer(ctx, call, request, handle)
}

// answer carries out a call that is allowed.
func (s *Server) answer(ctx context.Context, call *calls.Call, request any, handle grpc.UnaryHandler) (any, error) {
	if call.Role == security.View {
		ctx = peers.AsRead(ctx)
	}
	if call.CatchUp {
		if caughtUp := s.CatchUp(ctx, 0); call.Once {
			ctx = s.BeginOnce(ctx, call.Method(), caughtUp)
		}
	}
	response, err := handle(ctx, request)
	// A call that waits for news must not return what has happened after its caller was revoked.
	if poll, ok := request.(interface{ GetWait() *durationpb.Duration }); ok && poll.GetWait().AsDuration() > 0 && !call.IsPeer() {
		if err := s.CheckStillAuthorized(ctx); err != nil {
			return nil, err
		}
	}
	if waited, ok := response.(interface {
		GetNodes() []*pharosv1.NodeApplied
	}); ok {
		from, _ := security.CallerOf(ctx)
		scope.Of(from.Owner, s.accessService.Cluster.State().Snapshot.Config).Applied(waited.GetNodes())
	}
	return response, err
}

// admitStream does for streams what admit does for other calls.
func (s *Server) admitStream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	ctx, leave, err := s.AwaitTurn(stream.Context(), info.FullMethod)
	if err != nil {
		return err
	}
	defer leave()
	unary := &grpc.UnaryServerInfo{Server: server, FullMethod: info.FullMethod}
	_, err = s.admit(ctx, nil, unary, func(ctx context.Context, _ any) (any, error) {
		return nil, handle(server, admitted{stream, ctx, s.Confine})
	})
	return err
}

// admitted is a stream whose context says who the caller is, and whose requests stay within the caller's scope.
type admitted struct {
	grpc.ServerStream
	ctx     context.Context
	confine func(ctx context.Context, request any) error
}

// RecvMsg implements grpc.ServerStream.
func (a admitted) RecvMsg(request any) error {
	if err := a.ServerStream.RecvMsg(request); err != nil {
		return err
	}
	return a.confine(a.ctx, request)
}

// Context implements grpc.ServerStream.
func (a admitted) Context() context.Context { return a.ctx }

// survive turns a panic in a call into the error of the call. It must be deferred. Otherwise, gRPC would let the panic
// end the process, and traffic must not depend on the control API.
func (s *Server) survive(method string, request any, err *error) {
	cause := recover()
	if cause == nil {
		return
	}
	s.logger.Error("a control API call failed because of a bug in pharos; the node keeps running", "call", method, "cause", cause, "stack", string(debug.Stack()))
	reason := fmt.Sprintf("the call failed because of a bug in pharos, and the log of %s has the details: please report it", s.identity.Name())
	if calls.Of(method).Changes(request) {
		*err = apierr.Uncertain(errors.New(reason))
		return
	}
	*err = status.Error(codes.Unknown, reason)
}
