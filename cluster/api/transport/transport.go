// Package transport has what clients and nodes must agree on to talk gRPC: how to connect, the codec, and the names of
// headers and trailers.
package transport

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// MaxMessage is the size of the largest gRPC message, in bytes.
const MaxMessage = fsm.MaxCommand + 64<<10 // an ApplyRequest can use only a part of it

// AuthorizationHeader is the header that has a token (RFC 6750).
const AuthorizationHeader = "authorization"

// Bearer precedes the token in that header.
const Bearer = "Bearer "

// StaleTrailer is the trailer that says why an answer may be out of date. Its text is
// printable ASCII.
const StaleTrailer = "pharos-stale"

// An answer can get lost, together with the leader or with the node that was asked. Then the request
// is repeated. If the first try was carried out, the second one must not be: it would undo what
// others have changed in between. So each try has the present version as its base, and before the
// next one, the history since the beginning of the request is searched for its change.

const (
	// SinceHeader is the header in which a node tells the client, before it begins with a change,
	// which version the cluster has. The client sends it back if it has to repeat the call. For Watch, it has
	// the revision after which the events start.
	SinceHeader = "pharos-since"
	// SinceUnknown is the value that a client sends back if it has not got the header.
	SinceUnknown = "unknown"
)

// Credentials is the identity with which a client calls: that of a node or of an operator.
type Credentials interface {
	DialOption(peer string) grpc.DialOption
}

// Dial returns a connection that opens at the first call, and opens again soon after it is
// lost.
func Dial(identity Credentials, name, address string, timeout time.Duration, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	conn, err := grpc.NewClient("passthrough:///"+address, append(more,
		identity.DialOption(name),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: timeout,
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(MaxMessage)),
		grpc.WithDisableServiceConfig(), // no automatic retries
		grpc.WithDisableRetry(),
	)...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	return conn, nil
}

// documentField is the number of ApplyRequest.Document.
const documentField = 2

// documentCodec does the same as the codec of gRPC, but copies the document of an ApplyRequest, which
// may have several MB, once less in each direction. The codec of gRPC also keeps its copies in a pool.
type documentCodec struct{ encoding.CodecV2 }

// NewCodec returns the codec of clients and servers.
func NewCodec() documentCodec { return documentCodec{encoding.GetCodecV2(protocodec.Name)} }

// Name implements encoding.CodecV2. Without a name, calls keep the content type application/grpc.
func (documentCodec) Name() string { return "" }

// Marshal implements encoding.CodecV2.
func (c documentCodec) Marshal(from any) (mem.BufferSlice, error) {
	request, ok := from.(*pharosv1.ApplyRequest)
	if !ok || len(request.GetDocument()) == 0 {
		return c.CodecV2.Marshal(from)
	}
	var before, after pharosv1.ApplyRequest
	request.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if field.Number() < documentField {
			before.ProtoReflect().Set(field, value)
		} else if field.Number() > documentField {
			after.ProtoReflect().Set(field, value)
		}
		return true
	})
	head, headErr := proto.Marshal(&before)
	tail, tailErr := proto.Marshal(&after)
	head = protowire.AppendVarint(protowire.AppendTag(head, documentField, protowire.BytesType), uint64(len(request.Document)))
	return mem.BufferSlice{mem.SliceBuffer(head), mem.SliceBuffer(request.Document), mem.SliceBuffer(tail)}, errors.Join(headErr, tailErr)
}

// Unmarshal implements encoding.CodecV2.
func (c documentCodec) Unmarshal(data mem.BufferSlice, to any) error {
	request, ok := to.(*pharosv1.ApplyRequest)
	if !ok {
		return c.CodecV2.Unmarshal(data, to)
	}
	var document, others []byte
	for rest := data.Materialize(); len(rest) > 0; {
		number, kind, size := protowire.ConsumeField(rest)
		if size < 0 {
			return protowire.ParseError(size)
		}
		if number == documentField && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(rest)
			document, _ = protowire.ConsumeBytes(rest[tag:])
		} else {
			others = append(others, rest[:size]...)
		}
		rest = rest[size:]
	}
	err := proto.Unmarshal(others, request)
	request.Document = document[:len(document):len(document)]
	return err
}
