// Package apierr makes and inspects the gRPC statuses that the services return. A status says whether nothing was
// changed, or whether that is unknown.
package apierr

import (
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// The errors of a Cluster that this package handles. Any other error of Cluster.Submit means
// that nothing was changed, and is passed on unchanged.
var (
	// ErrNotLeader means that nothing was changed, because another node leads or there is no
	// leader.
	ErrNotLeader = errors.New("this node is not the leader")
	// ErrUncertain means that it is unknown whether the command was carried out or still will
	// be, for example because the leader failed in the middle of it.
	ErrUncertain = errors.New("it is unknown whether the change was made")
)

// Parted is an error of Cluster.Fault, if the cluster has continued without this node.
type Parted interface {
	error
	SharedVersion() uint64 // see Parting.Compare
}

// maxFieldErrors is the largest number of errors in one answer.
const maxFieldErrors = 500

// NotNow marks an error of Cluster as a refusal that depends on the cluster's present state.
func NotNow(err error) error { return status.Error(codes.FailedPrecondition, err.Error()) }

// Uncertain returns the status for a change whose outcome is unknown.
func Uncertain(cause error) error {
	// Each node that has passed the error on has said that the outcome is unknown. The reader needs that only once.
	reason := strings.ReplaceAll(cause.Error(), ErrUncertain.Error()+": ", "")
	return WithDetail(codes.Unknown, &pharosv1.Uncertain{}, "%v: %s", ErrUncertain, reason)
}

// Definite converts an error into a status. The error must mean that nothing was done.
func Definite(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Internal, err.Error())
}

// WithDetail returns a status with a detail.
func WithDetail(code codes.Code, detail protoadapt.MessageV1, format string, args ...any) error {
	st := status.Newf(code, format, args...)
	if with, err := st.WithDetails(detail); err == nil {
		st = with
	}
	return st.Err()
}

// Invalid returns the error for a document with errors.
func Invalid(fieldErrs diag.FieldErrors) error {
	detail := &pharosv1.Faults{}
	for _, f := range fieldErrs[:min(len(fieldErrs), maxFieldErrors)] {
		detail.Faults = append(detail.Faults, &pharosv1.Fault{
			File: f.File, Line: int32(f.Line), Column: int32(f.Column), Path: f.Path, Message: f.Message,
		})
	}
	return WithDetail(codes.InvalidArgument, detail, "the configuration has %d error(s); nothing was changed", len(fieldErrs))
}

// Refused maps the state machine's refusals to statuses. It returns nil for nil.
func Refused(err error) error {
	code := codes.FailedPrecondition
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fsm.ErrMemberUnknown), errors.Is(err, fsm.ErrServerUnknown), errors.Is(err, fsm.ErrTokenUnknown), errors.Is(err, fsm.ErrAPITokenUnknown), errors.Is(err, fsm.ErrRowsChanged):
		code = codes.NotFound
	case errors.Is(err, fsm.ErrNameTaken):
		code = codes.AlreadyExists
	case errors.Is(err, fsm.ErrInvalid), errors.Is(err, fsm.ErrUnknownCommand):
		code = codes.InvalidArgument
	}
	return status.Error(code, err.Error())
}

// Detail finds a detail of type T in a status.
func Detail[T any](err error) (T, bool) {
	for _, detail := range status.Convert(err).Details() {
		if found, ok := detail.(T); ok {
			return found, true
		}
	}
	var none T
	return none, false
}
