package client

import (
	"context"
	"fmt"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/security"
)

// ActFor makes all later calls apply to the objects of one owner. It must be called before the first call.
func (c *Client) ActFor(owner string) {
	c.owner = &ownerConn{ClientConnInterface: c.nodes, owner: owner}
	c.ControlClient = pharosv1.NewControlClient(c.owner)
}

// ownerConn writes an owner into each request.
type ownerConn struct {
	grpc.ClientConnInterface
	owner     string
	confirmed atomic.Bool
}

// Invoke implements grpc.ClientConnInterface.
func (o *ownerConn) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	if err := o.address(ctx, method, args.(proto.Message)); err != nil {
		return err
	}
	return o.ClientConnInterface.Invoke(ctx, method, args, reply, opts...)
}

// address writes the owner into a request. It refuses an operation that would affect the whole cluster instead. o may be nil.
func (o *ownerConn) address(ctx context.Context, method string, request proto.Message) error {
	if o == nil {
		return nil
	}
	m := request.ProtoReflect()
	field := m.Descriptor().Fields().ByName("owner")
	if field == nil {
		if calls.Of(method).RoleFor(request) > security.View {
			return &Error{Code: codes.InvalidArgument, Message: fmt.Sprintf("this command affects the whole cluster, not only owner %s: run it with --owner ''", o.owner)}
		}
		return nil
	}
	m.Set(field, protoreflect.ValueOfString(o.owner))
	if o.confirmed.Load() {
		return nil
	}
	// The previous release ignores the field, and would take an owner's document for the whole configuration. Once one
	// node knows the owner, all members are new enough.
	answer, err := pharosv1.NewControlClient(o.ClientConnInterface).Get(ctx, &pharosv1.GetRequest{Owner: o.owner, Kind: diff.KindHistory})
	if err != nil {
		return err
	} else if answer.GetOwner() != o.owner {
		return &Error{Code: codes.FailedPrecondition, Message: "the node's version of pharos does not support owners; nothing was changed: upgrade all nodes first"}
	}
	o.confirmed.Store(true)
	return nil
}
