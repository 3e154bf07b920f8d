package frontend

import (
	"slices"

	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
)

// Checks are the steps by which a route keeps requests out. They also see requests that another route takes: see
// [route.Table.Decide].
type Checks [route.CheckKinds][]step.Step

// Request is a request as both routes and steps see it.
type Request interface {
	route.Request
	step.Request
}

// Decide returns what becomes of a request, and its rule, which is nil if there is none. fine is false if the request
// must be answered with 400, because different servers would interpret its path differently.
func (s *Frontend) Decide(r Request) (d route.Decision, rule *Rule, fine bool) {
	if s.Table == nil {
		return route.Decision{Rule: route.None, Reason: route.NoRule}, nil, true
	}
	if d = s.Table.Decide(r); s.Table.Watches(d.Rule) {
		d = s.Table.Move(r, d, s.Rules[d.Rule].Rewrite.NewPath(r))
	}
	return d, s.Rule(d.Rule), d.Reason == route.Found || d.Reason == route.NoRule
}

// Rule returns the rule with an index, or nil for [route.None].
func (s *Frontend) Rule(i int) *Rule {
	if i == route.None {
		return nil
	}
	return &s.Rules[i]
}

func (s *Frontend) checks(rule int) *Checks {
	if rule == route.None {
		return s.UnroutedChecks
	}
	return s.Rules[rule].Checks
}

// StepsOf returns the steps that a request must pass after a decision. They must not be changed.
func (s *Frontend) StepsOf(d *route.Decision) []step.Step {
	own, tellers, logins := s.Unrouted, s.UnroutedRefusalIndex, s.UnroutedRefusalIndex
	if rule := s.Rule(d.Rule); rule != nil {
		own, tellers, logins = rule.Steps, rule.RefusalIndex, rule.LoginIndex
	}
	if len(d.Checks) == 0 {
		return own
	}
	all := append(make([]step.Step, 0, len(own)+len(d.Checks)), own[:tellers]...)
	all = s.appendChecks(all, d, 0, route.Ban, route.PlatformLogin)
	all = append(all, own[tellers:logins]...)
	all = s.appendChecks(all, d, 0, route.PlatformLogin, route.CheckKinds)
	return append(all, own[logins:]...)
}

// CheckSteps returns the steps for the checks of a decision, except for the first checks, which the request has passed.
func (s *Frontend) CheckSteps(d *route.Decision, passed int) []step.Step {
	return s.appendChecks(nil, d, passed, route.Ban, route.CheckKinds)
}

// appendChecks appends the steps for the checks of some kinds, by kind.
func (s *Frontend) appendChecks(steps []step.Step, d *route.Decision, passed int, first, after route.CheckKind) []step.Step {
	for kind := first; kind < after; kind++ {
		for _, c := range d.Checks[passed:] {
			if of := s.checks(c.Rule); c.Kind == kind && of != nil {
				for _, one := range of[kind] {
					if !kind.IsLimit() || !s.counts(d, passed, steps, one) {
						steps = append(steps, one)
					}
				}
			}
		}
	}
	return steps
}

// counts reports whether a request is counted against a limit already. Routes can share a limit, which must count it once.
func (s *Frontend) counts(d *route.Decision, passed int, steps []step.Step, limit step.Step) bool {
	among := func(steps []step.Step) bool {
		return slices.ContainsFunc(steps, func(other step.Step) bool { return sameLimit(limit, other) })
	}
	if own := s.checks(d.Rule); own != nil && slices.ContainsFunc(own[:], among) {
		return true
	}
	return among(steps) || slices.ContainsFunc(d.Checks[:passed], func(c route.Check) bool {
		of := s.checks(c.Rule)
		return of != nil && among(of[c.Kind])
	})
}

func sameLimit(a, b step.Step) bool {
	x, is := a.(*step.RouteLimit)
	y, also := b.(*step.RouteLimit)
	return is && also && x.Clients == y.Clients
}
