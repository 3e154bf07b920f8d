package explain

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/frontend"
)

// This file limits an explanation to what one owner may see. The empty owner sees everything.

// sees reports whether an owner may see an object of another.
func sees(owner, of string) bool { return owner == "" || owner == of }

// usedBy reports whether an owner has a listener, or routes on it.
func (l *Listener) usedBy(owner string) bool {
	at := l.State.Frontend()
	return sees(owner, at.Owner) || slices.ContainsFunc(at.Rules, func(r frontend.Rule) bool { return r.Owner == owner })
}

// confine returns what an owner may know of the result e for a client of a port. ok is false if that is nothing.
func (s *Snapshot) confine(e Result, port *Listener, owner string) (_ Result, ok bool) {
	l := &s.Listeners[slices.IndexFunc(s.Listeners, func(l Listener) bool { return l.Name == e.Listener })]
	at := l.State.Frontend()
	if sees(owner, at.Owner) || !l.usedBy(owner) {
		return e, sees(owner, at.Owner)
	}
	// The listener is shared. Its notes and steps are the platform's, and its limits count the clients of all owners.
	out := Result{Listener: e.Listener, Protocol: e.Protocol, Address: e.Address, Refusal: e.Refusal, Routes: e.Routes, Other: e.Other}
	if e.Refusal != "" {
		if l.Name != port.Name {
			out.Refusal = "the platform refuses the client"
		}
		return out, true
	}
	foreign := func(i int) bool { return at.Rules[i].Owner != owner }
	out.Notes = unknownValues(slices.DeleteFunc(slices.Clone(at.Rules), func(r frontend.Rule) bool { return r.Owner != owner }))
	if e.Request.Route < 0 || foreign(e.Request.Route) {
		out.Notes = append(out.Notes, "no route of owner "+owner+" gets this request")
		return out, true
	}
	out.Request, out.Route, out.Targets, out.Servers = e.Request, e.Route, e.Targets, e.Servers
	if to := s.Pools[e.Request.Pool]; to != nil {
		out.Notes = slices.Concat(out.Notes, otherPools(&at.Rules[e.Request.Route]), loadNotes(to))
	}
	guarded := slices.ContainsFunc(e.Request.Guards, foreign) // Their steps count as those of the route.
	for i, one := range e.Steps {
		switch {
		case one.Routed && !guarded:
			out.Steps = append(out.Steps, one)
		case i == len(e.Steps)-1 && e.Request.Pool == "" && one.ends():
			out.Steps, out.Request.Location = append(out.Steps, Step{Step: "a step", Routed: one.Routed, Does: one.Does}), ""
		}
	}
	return out, true
}

// ends reports whether the request gets no further than a step.
func (s Step) ends() bool {
	verb, _, _ := strings.Cut(s.Does, " ")
	return verb == "answers" || verb == "refuses" || verb == "closes"
}

// seenBy returns a destination as an owner may see it, whose route takes the request now.
func (d Destination) seenBy(owner string) Destination {
	if sees(owner, d.owner) || d.Listener == "" {
		return d
	}
	return Destination{Answer: "no route of owner " + owner + " takes it"}
}
