package api

import (
	"errors"

	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// documentField is the number of ApplyRequest.Document.
const documentField = 2

// documentCodec does the same as the codec of gRPC, but copies the document of an ApplyRequest, which
// may have several MB, once less in each direction. The codec of gRPC also keeps its copies in a pool.
type documentCodec struct{ encoding.CodecV2 }

func newDocumentCodec() documentCodec { return documentCodec{encoding.GetCodecV2(protocodec.Name)} }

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
