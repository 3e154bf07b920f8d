// Package auditing connects the API to the audit log (cluster/audit): it records calls, answers queries, and carries
// records between nodes.
package auditing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/injection"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/audit"
	"github.com/pharos-lb/pharos/cluster/security"
)

// Service records calls, and answers queries about the audit log.
type Service struct {
	host.Host
	Peers    *peers.Group
	Audits   *audit.Log
	Stopping <-chan struct{} // closed when the server stops, which ends the calls that wait

	drains drainHistory
}

// Witness returns a function that writes a call into the audit log, once its outcome is known and before the caller
// gets it. It records the calls that the table of calls names, all refusals for lack of rights, and logins.
func (s *Service) Witness(call *calls.Call, request any) func(ctx context.Context, response any, err error) {
	began, before := time.Now(), s.Cluster.State().Snapshot.Version
	return func(ctx context.Context, response any, err error) {
		r := callRecord(ctx, call)
		denied := status.Code(err) == codes.PermissionDenied || status.Code(err) == codes.Unauthenticated
		if !denied && !call.IsPeer() && s.Audits.Visit(certificateOf(ctx), r.From, began) {
			login := r
			login.Time, login.Action, login.Outcome = began, "login", audit.Done
			s.Audits.Add(login)
		}
		if !denied && !call.Audited(request) {
			return
		}
		if _, elsewhere := apierr.Detail[*pharosv1.NotLeader](err); elsewhere && call.IsPeer() {
			return // the other node asks the leader next
		}
		if owner := calls.OwnerIn(request); !denied && s.Cluster.State().Snapshot.Config.Grant(owner) != nil {
			r.Owner = owner // A caller without the right must not write into an owner's log.
		}
		r.Outcome, r.Reason = outcomeOf(err)
		call.Describe(&r, request, response)
		if v, ok := response.(interface{ GetVersion() uint64 }); ok && err == nil && v.GetVersion() > before {
			r.Before, r.Version = v.GetVersion()-1, v.GetVersion() // each change adds one
		}
		s.Audits.Add(r)
		if r.Outcome != audit.Refused {
			s.Audits.Settle()
			if call.InHistory {
				s.spread(ctx) // History does not ask other nodes, and a drained node is often shut down next.
			}
		}
	}
}

// callRecord returns an audit record with the fields that are known when a call starts.
func callRecord(ctx context.Context, call *calls.Call) audit.Record {
	r := audit.Record{Action: call.Action(), From: calls.Address(ctx)}
	if from, err := security.CallerOf(ctx); err == nil {
		r.By, r.Role, r.Owner = from.String(), cmp.Or(from.Role.String(), "node"), from.Owner
	}
	return r
}

func outcomeOf(err error) (outcome, reason string) {
	if err == nil {
		return audit.Done, ""
	}
	if _, unknown := apierr.Detail[*pharosv1.Uncertain](err); unknown {
		return audit.Uncertain, status.Convert(err).Message()
	}
	return audit.Refused, status.Convert(err).Message()
}

// certificateOf tells the certificates of one name apart.
func certificateOf(ctx context.Context) string {
	from, err := security.CallerOf(ctx)
	if err != nil {
		return ""
	}
	return fmt.Sprint(from, " ", from.Role, " ", from.Issued.Unix())
}

// ConnectionRefused records that the control port has refused a connection.
func (s *Service) ConnectionRefused(remote net.Addr, reason error) {
	s.Audits.Add(audit.Record{From: calls.Host(remote), Action: "connect", Outcome: audit.Refused, Reason: reason.Error()})
}

// Joined records the answer to a node that asked to become a member.
func (s *Service) Joined(remote net.Addr, node, address string, err error) {
	r := audit.Record{From: calls.Host(remote), Action: "join", Object: "node " + node + " at " + address, Outcome: audit.Done}
	if err != nil {
		r.Outcome, r.Reason = audit.Refused, err.Error()
	} else {
		r.By, r.Role = node, "node"
	}
	s.Audits.Add(r)
}

// Started records that a process began to run this node, with a version of the software. upgrade
// says that it took over from another process.
func (s *Service) Started(version string, upgrade bool) {
	r := audit.Record{By: s.Identity.Name(), Role: "node", Action: "start", Object: "pharos " + version, Outcome: audit.Done}
	if upgrade {
		r.Action = "upgrade"
	}
	s.Audits.Add(r)
}

// AuditTrouble says why this node's own records are only in its memory. It is empty if they are on
// disk.
func (s *Service) AuditTrouble() string {
	reason := s.Audits.Trouble()[s.Identity.Name()]
	if reason == "" {
		return ""
	}
	return "the newest records of the audit log are only in memory: " + reason + ": repair the disk or free some space, and the node then writes them"
}

// LogChange logs a write: the caller, the request and the result.
func (s *Service) LogChange(ctx context.Context, action string, err error, attrs ...any) {
	if err == nil && panicking() { // The call has not returned, so its error says nothing.
		err = apierr.Uncertain(errors.New("the call failed because of a bug in pharos"))
	}
	attrs = append([]any{"action", action, "by", calls.Caller(ctx)}, attrs...)
	switch outcome, reason := outcomeOf(err); outcome {
	case audit.Done:
		s.Logger.Info("change accepted", attrs...)
	case audit.Uncertain:
		s.Logger.Warn("the outcome of a change is unknown", append(attrs, "error", reason)...)
	default:
		s.Logger.Warn("change refused", append(attrs, "error", reason)...)
	}
}

// panicking reports whether its caller was called by a deferred function that a panic runs. recover cannot tell
// that: it works only in the deferred function itself, and it would end the panic.
func panicking() bool {
	var callers [8]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for {
		frame, more := frames.Next()
		if found := frame.Function == "runtime.gopanic"; found || !more {
			return found
		}
	}
}

// RecordReverted records the faults that the end of a drill has reverted. Without these records,
// a node that fails later would seem to have its fault still. A node also answers with a fault that was reverted earlier.
func (s *Service) RecordReverted(ctx context.Context, faults []*pharosv1.FaultStatus) {
	for _, f := range faults {
		if f.GetState() != injection.Reverted || f.GetAlreadyReverted() {
			continue
		}
		call := calls.Of(pharosv1.Control_RevertFault_FullMethodName)
		r := callRecord(ctx, call)
		r.Outcome = audit.Done
		call.Describe(&r, &pharosv1.RevertFaultRequest{Node: f.GetNode()}, f)
		s.Audits.Add(r)
	}
}

// RecordInjection records a fault before it is injected, and waits until the other nodes have the record.
func (s *Service) RecordInjection(ctx context.Context, request *pharosv1.InjectFaultRequest) {
	call := calls.Of(pharosv1.Control_InjectFault_FullMethodName)
	r := callRecord(ctx, call)
	r.Outcome, r.Reason = audit.Uncertain, "recorded in advance, since the fault cuts this node off"
	call.Describe(&r, request, nil)
	s.Audits.Add(r)
	s.Audits.Settle()
	s.spread(ctx)
}
