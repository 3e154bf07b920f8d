package probe

import (
	"context"
	"iter"
	"maps"
	"time"

	"github.com/pharos-lb/pharos/cluster/pulse"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/vip/firewall"
)

// Probes on lo pass the machine's firewall, so package firewall checks that separately: for new ports, and after the firewall has
// changed. An idle node only looks for such changes.

const (
	// elementsEvery limits the checks that changes of the firewall's sets cause.
	elementsEvery = 10 * time.Second
	// refusedEvery is the time between checks of refused ports, which can also open unnoticed, as through an ipset or a new route.
	// They end once a real client has got through.
	refusedEvery = 30 * time.Second
)

// Firewall returns those of some ports that the machine's firewall refuses.
type Firewall func(context.Context, map[firewall.Port]bool) (map[firewall.Port]firewall.Refusal, error)

// FirewallPorts returns the ports whose packets pass the firewall. Those that the kernel forwards leave before it.
func FirewallPorts(targets iter.Seq[Target]) map[firewall.Port]bool {
	ports := map[firewall.Port]bool{}
	for t := range targets {
		if t.Kernel {
			continue
		}
		ports[firewall.Port{AddrPort: t.Address, UDP: t.Kind == Datagram}] = true
		if t.QUIC {
			ports[firewall.Port{AddrPort: t.Address, UDP: true}] = true
		}
	}
	return ports
}

// followPorts replaces the ports that are checked against the firewall. The caller holds mu.
func (v *SelfCheck) followPorts(ports map[firewall.Port]bool) {
	unchecked, refused := maps.Clone(ports), maps.Clone(v.state.Refused)
	maps.DeleteFunc(unchecked, func(p firewall.Port, _ bool) bool { return v.ports[p] && !v.state.Unchecked[p] })
	maps.DeleteFunc(refused, func(p firewall.Port, _ firewall.Refusal) bool { return !ports[p] })
	v.ports, v.state.Unchecked, v.state.Refused = ports, unchecked, refused
	tasks.Notify(v.newPorts)
}

// Refused returns the ports that the firewall refuses. It waits for the first check of new ports, unless ctx ends.
func (v *SelfCheck) Refused(ctx context.Context) (refused map[firewall.Port]firewall.Refusal) {
	const limit = 3 * time.Second
	tasks.Poll(ctx, limit, func() bool {
		v.mu.Lock()
		defer v.mu.Unlock()
		refused = v.state.Refused
		return len(v.state.Unchecked) == 0
	})
	return refused
}

// watchFirewall checks the ports that are due until ctx ends. changes returns what has changed since its last call.
// It also runs while the other probes pause, since its probes reach no socket.
func (v *SelfCheck) watchFirewall(ctx context.Context, changes func() firewall.Change) {
	var checked, checkedAll time.Time
	var elements, failed bool
	for {
		select {
		case <-pulse.After(time.Second):
		case <-v.newPorts:
		case <-ctx.Done():
			return
		}
		v.mu.Lock()
		all, state := v.ports, v.state
		v.mu.Unlock()
		change, due := changes(), map[firewall.Port]bool{}
		elements = elements || change.Elements
		switch {
		case change.Rules || elements && time.Since(checkedAll) >= elementsEvery:
			due, elements, checkedAll = all, false, time.Now()
		case len(state.Unchecked) > 0:
			due = state.Unchecked
		case time.Since(checked) >= refusedEvery:
			for p, why := range state.Refused {
				if !why.Used {
					due[p] = true
				}
			}
		}
		if len(due) == 0 {
			continue
		}
		err := v.checkFirewall(ctx, due, state)
		if err != nil && !failed && ctx.Err() == nil {
			v.config.Logger.Warn("could not check whether the machine's firewall admits clients", "error", err)
		}
		checked, failed = time.Now(), err != nil
	}
}

// checkFirewall records which of some ports are refused. A port that had clients must fail twice, since a firewall may refuse
// everything for a moment while it reloads. After an error, no further port counts as refused.
func (v *SelfCheck) checkFirewall(ctx context.Context, ports map[firewall.Port]bool, before State) error {
	found, err := v.config.Firewall(ctx, ports)
	again := map[firewall.Port]bool{}
	for p, why := range found {
		switch was, known := before.Refused[p]; {
		case before.Unchecked[p]:
		case !known || why.Closed() && !was.Closed():
			again[p] = true
			delete(found, p)
		case was.Used && was.Except == why.Except:
			why.Used = true
			found[p] = why
		}
	}
	if len(again) > 0 && err == nil {
		var confirmed map[firewall.Port]firewall.Refusal
		confirmed, err = v.config.Firewall(ctx, again)
		maps.Copy(found, confirmed)
	}
	v.alter(func(s *State) bool {
		unchecked, refused := maps.Clone(s.Unchecked), map[firewall.Port]firewall.Refusal{}
		maps.DeleteFunc(unchecked, func(p firewall.Port, _ bool) bool { return ports[p] })
		maps.Copy(refused, s.Refused)
		maps.DeleteFunc(refused, func(p firewall.Port, _ firewall.Refusal) bool { return ports[p] && err == nil })
		maps.Copy(refused, found)
		maps.DeleteFunc(refused, func(p firewall.Port, _ firewall.Refusal) bool { return !v.ports[p] })
		changed := !maps.Equal(refused, s.Refused)
		if unused := firewall.Unused(refused); changed && len(unused) > 0 {
			v.config.Logger.Warn("the machine's firewall refuses clients", "reason", firewall.Describe(unused))
		}
		matters := changed || len(unchecked) != len(s.Unchecked)
		s.Unchecked, s.Refused = unchecked, refused
		return matters
	})
	return err
}

// runFirewall is watchFirewall with the notifications of the kernel. Without them, each port is still checked once.
func (v *SelfCheck) runFirewall(ctx context.Context) {
	take := func() firewall.Change { return firewall.Change{} }
	if changes, err := firewall.Follow(); err == nil {
		defer changes.Close()
		take = changes.Take
	}
	v.watchFirewall(ctx, take)
}
