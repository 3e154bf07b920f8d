package bfd

import (
	"fmt"
	"time"
)

// note updates and publishes the status of a session after a change.
func (l *loop) note(s *session, change Change, now time.Time) {
	switch change {
	case Unchanged, Moved:
	case WentUp:
		s.since, s.remote = now, false
	case Failed:
		s.since, s.remote = now, false
		lost := l.status(s)
		lost.Failures++
		s.shown.lost.Store(&lost)
		s.shown.failures.Add(1)
	case Withdrawn:
		s.since, s.remote = now, true
	}
	status := l.status(s)
	if status == s.last {
		return
	}
	s.last = status
	fresh := status // a new copy on the heap that is never changed
	s.shown.status.Store(&fresh)
	l.tell()
}

func (l *loop) status(s *session) Status {
	m := s.machine
	st := Status{
		State: m.state, Since: s.since, Diag: m.localDiag, RemoteDiag: m.remoteDiag, RemoteState: m.remoteState,
		RemoteAdmin: m.remoteState == AdminDown && (s.remote || m.remoteDetectMult > 0),
		Detection:   m.detectionTime(), Discriminator: m.localDiscr, RemoteDiscriminator: m.remoteDiscr,
		Failures: int(s.shown.failures.Load()), Calls: s.calls,
	}
	if m.remoteDetectMult > 0 {
		st.Transmit = m.transmitInterval()
	}
	if m.state != Up {
		st.Reason = l.reason(s, st)
		st.Waits = st.Reason == waitReason
	}
	return st
}

const waitReason = "the session begins a second after the BGP session is established"

// reason returns a text that says why a session is not up.
func (l *loop) reason(s *session, st Status) string {
	fault := l.faults[receiverOf(s.source.addr.Is4(), direct)]
	other := l.faults[receiverOf(s.source.addr.Is4(), routed)]
	switch {
	case st.State == AdminDown:
		return "this node has ended the session: the neighbor was removed, or the node is stopping"
	case fault != nil:
		return fault.Error()
	case s.sendErr != nil:
		return "cannot send BFD packets: " + s.sendErr.Error()
	case st.RemoteAdmin:
		return "the router has ended the session on purpose"
	case st.Diag == DiagExpired:
		return fmt.Sprintf("no BFD packet from the router for %s", st.Detection)
	case st.Diag == DiagNeighborDown:
		return "the router reports that the session is down: " + st.RemoteDiag.String()
	case s.held():
		return waitReason
	case st.Detection == 0 && other != nil:
		return other.Error()
	case st.Detection == 0:
		return "no BFD packet from the router yet: check whether BFD is enabled there for this node"
	}
	return "the session is being set up"
}
