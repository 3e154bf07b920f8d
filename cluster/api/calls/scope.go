package calls

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// Scope says whether a token with an owner may make a call.
type Scope int

// The values of Scope.
const (
	// ByRequest allows the call only if its request has the field owner. The service must then obey that field.
	ByRequest Scope = iota
	// Harmless allows a call without that field, which shows and changes nothing that belongs to anybody.
	Harmless
	// WholeCluster refuses the call although its request has that field.
	WholeCluster
)

const ownerField = "owner"

// ForOwners reports whether a token with an owner may make the call.
func (c *Call) ForOwners() bool {
	method := pharosv1.File_cluster_api_pharosv1_pharos_proto.Services().ByName("Control").Methods().ByName(protoreflect.Name(c.Name))
	return method != nil && (c.Scope == Harmless || c.Scope == ByRequest && method.Input().Fields().ByName(ownerField) != nil)
}

// OwnerIn returns the owner that a request names, if any.
func OwnerIn(request any) string {
	if r, ok := request.(interface{ GetOwner() string }); ok {
		return r.GetOwner()
	}
	return ""
}

// SetOwner writes an owner into a request, if that has the field.
func SetOwner(request any, owner string) {
	if m, ok := request.(proto.Message); ok {
		if field := m.ProtoReflect().Descriptor().Fields().ByName(ownerField); field != nil {
			m.ProtoReflect().Set(field, protoreflect.ValueOfString(owner))
		}
	}
}
