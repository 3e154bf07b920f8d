// Package calls describes the calls of the control API. Each is one row of [All]. The server, the client and the REST
// gateway all take their rules from there. The package also reads what many requests have in common.
package calls

import (
	"context"
	"net"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/audit"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
)

// Call is one row of the table of calls.
type Call struct {
	Name string // of the method in pharos.proto
	// Role is the lowest role that may make the call. It is zero for the service Peer, which only nodes may call.
	Role security.Role
	// ViewDryRun lets the role view make a dry run, which changes nothing.
	ViewDryRun bool
	// Operate, if it is not nil, reports whether the role operate may make a request. The service checks the rest.
	Operate func(request any) bool
	// AnyNode also lets a node make the call that is no longer a member.
	AnyNode bool
	// Scope says whether a token with an owner may make the call.
	Scope Scope

	Load  Load
	State StateUse
	// CatchUp makes the node catch up with the leader first, since the answer shows the committed state or depends on it.
	CatchUp bool
	// Once tells the client the version at which the call starts, so that a repeated call takes effect only once. It
	// requires CatchUp.
	Once bool

	// Advice tells a user who got no answer how to find out whether the change was made. Only changes have one.
	Advice string
	// Repeat reports whether the client may repeat a change without an answer, because two calls have the same effect as
	// one. nil means never.
	Repeat func(request any) bool
	// Done, unless it is OK, is the error of a repeated call that shows that the first one has succeeded.
	Done codes.Code

	Audit AuditRule
	// Record adds what a call was about to its audit record, which has its outcome. It must not add secrets. If it is nil,
	// the object is the name or node in the request.
	Record func(r *audit.Record, request, response any)
	// InHistory makes "pharos history" show the audit record too.
	InHistory bool

	Routes []Route
}

// Load says what a call costs. Package admission bounds the calls of each load.
type Load int

// The values of Load.
const (
	Light    Load = iota
	Document      // It reads or writes a whole document.
	Search        // It goes through many requests or records, and may return thousands.
	Stream        // It stays open.
)

// StateUse says whether a call waits until the node, after its start, has the replicated state.
type StateUse int

// The values of StateUse.
const (
	StateRequired StateUse = iota
	// StateOptional is for calls that a node can answer from its own data. The operator of the last node that is left
	// must be able to see whether it serves traffic, and to drain it.
	StateOptional
	StateUnused
)

// AuditRule says whether a call that is allowed gets an audit record. A dry run never does.
type AuditRule int

// The values of AuditRule.
const (
	AuditAboveView AuditRule = iota // if it needs a higher role than view
	AuditAlways
	AuditNever // for calls that come every few seconds
)

// Route is a path of the REST gateway.
type Route struct {
	Verb, Path string // the path has variables in braces, and may end with a colon and an action
	// ID is the name of the operation in the OpenAPI document. If it is empty, it is made from the call's name.
	ID string
	// Summary is for a route that does only a part of what its call does.
	Summary string
	// Sets has the fields of the request that follow from the path alone. Other variables set the field of their name.
	Sets map[string]string
	// Omits lists the fields that have no meaning on this path.
	Omits []string
	// Requires names a field that the request must have, if any.
	Requires string
}

var byMethod = sync.OnceValue(func() map[string]*Call {
	index := map[string]*Call{}
	for i := range All {
		index[All[i].Method()] = &All[i]
	}
	return index
})

// Of returns the row of a full gRPC method name. A name without a row, such as that of a browser's login, needs the
// role admin.
func Of(method string) *Call {
	if c := byMethod()[method]; c != nil {
		return c
	}
	return &Call{Name: path.Base(method), Role: security.Admin}
}

// IsPeer reports whether the call belongs to the service Peer, and not to Control.
func (c *Call) IsPeer() bool { return c.Role == 0 }

// Method returns the full name of the call in gRPC.
func (c *Call) Method() string {
	if c.IsPeer() {
		return "/" + pharosv1.Peer_ServiceDesc.ServiceName + "/" + c.Name
	}
	return "/" + pharosv1.Control_ServiceDesc.ServiceName + "/" + c.Name
}

// RoleFor returns the lowest role that may make a request.
func (c *Call) RoleFor(request any) security.Role {
	if c.ViewDryRun && dryRun(request) {
		return security.View
	}
	if c.Operate != nil && c.Operate(request) {
		return security.Operate
	}
	return c.Role
}

// Changes reports whether a request may change something, so that a lost answer leaves its outcome unknown.
func (c *Call) Changes(request any) bool { return c.Advice != "" && c.RoleFor(request) > security.View }

// Repeatable reports whether a request is a change that the client may repeat.
func (c *Call) Repeatable(request any) bool {
	return c.Changes(request) && c.Repeat != nil && c.Repeat(request)
}

func dryRun(request any) bool {
	r, ok := request.(interface{ GetDryRun() bool })
	return ok && r.GetDryRun()
}

// Caller returns the name in the caller's certificate.
func Caller(ctx context.Context) string {
	from, err := security.CallerOf(ctx)
	if err != nil {
		return "unknown"
	}
	return from.String()
}

// Address returns the IP address from which a call comes.
func Address(ctx context.Context) string {
	if p, ok := peer.FromContext(ctx); ok && p.Addr != nil {
		return Host(p.Addr)
	}
	return ""
}

// Host returns an address without its port.
func Host(address net.Addr) string {
	if host, _, err := net.SplitHostPort(address.String()); err == nil {
		return host
	}
	return address.String()
}

const maxComment = 1000 // characters

// Note returns the details of a call that the history stores with its change.
func Note(ctx context.Context, comment string) (*fsm.Note, error) {
	if err := CheckComment(comment); err != nil {
		return nil, err
	}
	return &fsm.Note{Comment: comment, From: Address(ctx)}, nil
}

// CheckComment returns an error if a comment is too long.
func CheckComment(comment string) error {
	if n := len([]rune(comment)); n > maxComment {
		return status.Errorf(codes.InvalidArgument, "the comment has %d characters: at most %d are allowed", n, maxComment)
	}
	return nil
}

type commentedRequest interface{ GetComment() string }

// Comment returns the comment that the history and the audit log keep for a request. That of a rollback says that it is one.
func Comment(request commentedRequest) string {
	var version *uint64
	switch r := request.(type) {
	case *pharosv1.ApplyRequest:
		version = r.OfVersion
	case *pharosv1.BeginTrialRequest:
		version = r.OfVersion
	}
	comment := request.GetComment()
	if version == nil {
		return comment
	}
	rollback := "rollback to version " + strconv.FormatUint(*version, 10)
	switch {
	case comment == "":
		return rollback
	case comment == rollback, strings.HasPrefix(comment, rollback+": "): // The CLI of the previous release writes it itself.
		return comment
	}
	return rollback + ": " + comment
}

const (
	defaultWait = 10 * time.Second
	MaxWait     = 10 * time.Minute
)

// WaitTimeout returns how long a request may wait for the nodes.
func WaitTimeout(asked *durationpb.Duration) (time.Duration, error) {
	if asked == nil {
		return defaultWait, nil
	}
	timeout := asked.AsDuration()
	if timeout <= 0 || timeout > MaxWait {
		return 0, status.Errorf(codes.InvalidArgument, "the wait timeout %v is invalid: it must be more than 0 and at most %v", timeout, MaxWait)
	}
	return timeout, nil
}
