package forward

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
	"github.com/pharos-lb/pharos/proxy/xdp/forward/replica"
)

// state is the information that Run's goroutine publishes.
type state struct {
	table     *Table // the table to which the state belongs
	reason    error  // This says why nothing is forwarded or, if there is a program, why an interface lacks it.
	program   *program
	plan      plan
	on        []string
	native    native
	places    map[serverKey]uint32
	serviceAt map[serviceKey]uint32
	leaving   map[serverKey]uint32             // the servers that the plan no longer has
	replicas  map[replica.Target]replica.Usage // set only while counters are read
}

// same reports whether Status would return the same for both states, except for
// the counts.
func (s state) same(o state) bool {
	text := func(err error) string {
		if err == nil {
			return ""
		}
		return err.Error()
	}
	return s.program == o.program && text(s.reason) == text(o.reason) && slices.Equal(s.on, o.on) &&
		text(s.native.err) == text(o.native.err) && slices.Equal(s.native.on, o.native.on) && reflect.DeepEqual(s.plan, o.plan)
}

// attached returns an error if the program is missing on an interface that exists.
func (s state) attached() error {
	for _, device := range s.table.Interfaces {
		switch id, err := place.Attached(device); {
		case attach.Missing(err):
		case err != nil:
			return err
		case id == 0:
			return fmt.Errorf("interface %s: the program is not attached", device)
		}
	}
	return nil
}

// Status returns the present status.
func (f *Forwarding) Status() Status { return f.status(true) }

// Summary is like Status, without the counters. Those take several system calls for each server.
func (f *Forwarding) Summary() Status { return f.status(false) }

// Service returns the status of one service without its counters, and whether the table has it.
func (f *Forwarding) Service(at netip.AddrPort, protocol Protocol) (ServiceStatus, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.state.plan.services {
		if p := &f.state.plan.services[i]; p.Address == at && p.Protocol == protocol && f.state.program != nil {
			status, _ := f.state.service(*p, false) // Only counters can fail.
			return status, true
		}
	}
	return ServiceStatus{}, false
}

// Detached reports whether the program should run, and is missing on an interface.
func (f *Forwarding) Detached() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state.program != nil && f.state.attached() != nil
}

func (f *Forwarding) status(counters bool) Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.state
	if s.program == nil {
		out := Status{}
		if s.reason != nil {
			out.Reason, out.Why = ReasonKernel, s.reason.Error()
			if r := (refusal{}); errors.As(s.reason, &r) {
				out.Reason = r.reason
			}
		}
		return out
	}
	out := Status{On: true, Interfaces: s.on, Native: s.native.on}
	if s.reason != nil {
		out.Reason, out.Why = ReasonInterface, s.reason.Error()
	}
	if s.native.err != nil {
		out.WhyNative = s.native.err.Error()
	}
	if counters {
		s.replicas, out.Warnings = f.replicas.Usage(), f.warnings()
	}
	for _, service := range s.plan.services {
		status, err := s.service(service, counters)
		if err != nil {
			out.Reason, out.Why = ReasonKernel, err.Error()
		}
		out.Services = append(out.Services, status)
	}
	if !counters {
		return out
	}
	for key, at := range s.leaving {
		active, _ := s.program.active(at) // The services report a map that cannot be read.
		if i := slices.IndexFunc(s.plan.services, func(p plannedService) bool { return p.key() == key.service }); i >= 0 {
			out.Services[i].Counts.Active += uint64(active)
		} else {
			out.Removed += uint64(active)
		}
	}
	return out
}

// warnings returns Status.Warnings. The caller holds f.mu.
func (f *Forwarding) warnings() []string {
	out := slices.Clone(f.atLimits)
	if why := f.state.plan.unprobed; why != "" {
		out = append(out, why)
	}
	for _, name := range f.replicas.Crowded() {
		out = append(out, fmt.Sprintf("%s has no room for this node's flows, so they may be cut if this node fails: raise forward_flows in its node file", name))
	}
	return out
}

func (s state) service(p plannedService, counters bool) (ServiceStatus, error) {
	out := ServiceStatus{Name: p.Name, Address: p.Address, Protocol: p.Protocol, Mode: p.Mode, LeastFlows: p.LeastFlows, On: p.on(), Reason: p.reason, Why: p.why, Unreached: p.unreached(), Probing: p.probing()}
	for _, server := range p.servers {
		status := ServerStatus{Name: server.Name, Address: server.Address, Fault: server.pathError, Answers: server.answers}
		key := serverKey{p.key(), p.Mode, server.Address}
		if at, ok := s.places[key]; ok && counters {
			var err error
			if status.Counts, err = s.program.counts(at); err != nil {
				return out, err
			}
			status.Counts.Active += uint64(s.replicas[key.target()].Adopted)
		}
		out.Servers = append(out.Servers, status)
		out.Counts = out.Counts.plus(status.Counts)
	}
	at, ok := s.serviceAt[p.key()]
	if !ok || !counters {
		return out, nil
	}
	var err error
	out.Refused, err = s.program.refused(at)
	return out, err
}

func (c Counts) plus(o Counts) Counts {
	return Counts{
		Flows: c.Flows + o.Flows, Active: c.Active + o.Active, Packets: c.Packets + o.Packets, Bytes: c.Bytes + o.Bytes,
		Answers: c.Answers + o.Answers, AnswerBytes: c.AnswerBytes + o.AnswerBytes,
	}
}

// counts returns the sums of a server's counts on all CPUs.
func (p *program) counts(server uint32) (Counts, error) {
	active, err := p.active(server)
	if err != nil {
		return Counts{}, err
	}
	out := Counts{Active: uint64(active)}
	for at := range p.traffic(server) {
		var t forwardTraffic
		if err := p.objects.Servers.Lookup(at, &t); err != nil {
			return Counts{}, fmt.Errorf("read the program's counters: %w", err)
		}
		out = out.plus(Counts{Flows: t.Flows, Packets: t.Packets, Bytes: t.Bytes, Answers: t.Answers, AnswerBytes: t.AnswerBytes})
	}
	return out, nil
}

func (p *program) refused(service uint32) (Refused, error) {
	var each []forwardRefused
	if err := p.objects.Refusals.Lookup(service, &each); err != nil {
		return Refused{}, fmt.Errorf("read the program's counters of refused flows: %w", err)
	}
	var out Refused
	for _, r := range each {
		out.Opening += r.Opening
		out.Server += r.Server
		out.Ports += r.Ports
		out.Table += r.Table
	}
	return out, nil
}
