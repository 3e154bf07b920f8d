package l7

import (
	"slices"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// route finds the route of the request in view, which the listener's steps have let pass.
func (x *exchange) route() {
	v := &x.w.view
	d, rule, fine := x.frontend.Decide(v)
	if rule != nil && len(rule.Identity) > 0 && dropIdentity(v.req, rule.Identity) {
		// A forged header must not choose the route, and an owner must not hide a header from the platform's guards.
		demanded := d.Checks
		d, rule, fine = x.frontend.Decide(v)
		d = d.WithChecks(demanded)
	}
	if !fine {
		x.fail(400, reason.MalformedRequest)
		return
	}
	x.rule, x.routed = rule, true
	if rule == nil && x.l.Tally.On() {
		x.accounting.rest = x.l.OwnersRest.For(v.host)
	}
	x.accounting.remember()
	if d.Path != nil {
		v.replacePath(d.Path)
	}
	if !x.w.idle.logins.Empty() {
		v.findLogin()
	}
	if len(d.Checks) > 0 {
		x.steps.wants().checks = d.Checks
	}
	if rule != nil && rule.FailureHeaders != nil {
		x.steps.failure = v.failureHeaders(rule)
	}
	x.steps.proceed(x.frontend.StepsOf(&d))
}

// failureHeaders returns a route's fields for errors. An owner's scripts can read them, so its variables get no credentials.
func (v *view) failureHeaders(rule *frontend.Rule) *step.Edits {
	if rule.Withholder != nil {
		v.Veil()
		defer v.Unveil()
	}
	return rule.FailureHeaders.For(v)
}

// proceed leads the request in view through the last steps, and then to a server.
func (pl *pipeline) proceed(steps []step.Step) {
	x := pl.x
	if x.upload.announcesTooMuch(x.w.view.req) {
		x.fail(413, reason.RequestTooLarge)
	} else if pl.pass(steps) {
		x.forward()
	}
}

// guardReached applies the guards of the resource that a step has found, if the request has not passed them. It reports
// whether there are any. The request then continues by itself, and the step's result is discarded.
func (pl *pipeline) guardReached(r *step.Result, rest []step.Step) bool {
	x := pl.x
	if x.frontend.Table == nil {
		return false
	}
	before := route.Decision{Rule: route.None}
	if x.rule != nil {
		before.Rule = x.rule.Index
	}
	if pl.effects != nil {
		before.Checks = pl.effects.checks
	}
	d := x.frontend.Table.Reach(&x.w.view, before, []byte(r.Reached.Path))
	if d.Rule == before.Rule && len(d.Checks) == len(before.Checks) {
		return false
	}
	if r.Content != nil && r.Content.Close != nil {
		r.Content.Close()
	}
	if d.Rule != before.Rule { // That rule refuses the resource.
		x.rule = x.frontend.Rule(d.Rule)
		pl.proceed(x.frontend.StepsOf(&d))
		return true
	}
	pl.wants().checks = d.Checks
	pl.proceed(slices.Concat(pl.disclose(x.frontend.CheckSteps(&d, len(before.Checks))), []step.Step{r.Reached.By}, rest))
	return true
}

// replacePath makes steps and the server see another path than the client's.
func (v *view) replacePath(path []byte) {
	v.x.steps.wants().sent = slices.Clone(v.req.Target)
	v.req.Target = slices.Concat(path, v.req.Target[len(v.path):])
	v.path = v.req.Target[:len(path)]
}

// SentTarget implements [step.Request].
func (v *view) SentTarget() []byte {
	if p := v.x.steps.effects; p != nil && p.sent != nil {
		return p.sent
	}
	return v.req.Target
}

// passesPort reports whether the port's steps let the request in view pass. They see the client that the
// port's own trusted sources name. So a listener that trusts more sources cannot weaken them.
func (pl *pipeline) passesPort(req *http1.Request) bool {
	x := pl.x
	at, own := x.port.Frontend(), x.request.client
	x.request.client = at.HTTP.ClientOf(req, x.peer.Addr())
	if !pl.pass(at.PortSteps) {
		return false
	}
	x.request.client = own
	return true
}

// misdirected answers 421 if the shared port gives the host of the request in view to another listener, and reports whether
// it has. The port chooses a listener by the TLS handshake, but browsers reuse a connection for all names of its
// certificate (RFC 9113 section 9.1.1). After 421, they open a new one (RFC 9110 section 15.5.20).
func (v *view) misdirected() bool {
	x := v.x
	port := x.frontend
	if x.port != nil {
		port = x.port.Frontend()
	}
	taker, listed := port.TakerOf(v.host)
	// HTTP/1.1 clients open a connection for each name. Proxies among them may send an unlisted Host on purpose.
	if taker == x.l.Name || !listed && !x.request.multiplexed() {
		return false
	}
	if state := v.TLS(); state != nil && !port.Gives(state.ServerName, x.l.Name) {
		if slices.ContainsFunc(port.ByProtocol, func(t frontend.ProtocolTaker) bool { return t.Listener == x.l.Name }) {
			return false // ALPN has chosen this listener, and would choose it for a new connection too.
		}
		sendClientAway(x.down) // The connection's own name has moved, so the client would repeat the request on it.
	}
	// The request is for another site. This listener's owner must neither see it, nor set that site's pages, HSTS or Alt-Svc.
	neutral := *x.frontend
	neutral.Owner = port.Owner
	neutral.HTTP.Pages, neutral.HTTP.HSTS, neutral.HTTP.AltSvc = nil, nil, nil
	x.frontend, x.steps.failure = &neutral, nil
	x.request.grpc = false // A failure of gRPC would have status 200.
	x.fail(421, reason.Misdirected)
	return true
}

// sendClientAway makes the client open a new connection for its next request.
func sendClientAway(down downstream) {
	switch down := down.(type) {
	case *session:
		down.closeAfter = true
	case *stream:
		down.m.sendAway(false)
	}
}

// withhold takes the fields out of the request in view that earlier steps have removed, or that a step hides.
func (pl *pipeline) withhold(by step.Withholder) {
	req, p := pl.x.w.view.req, pl.wants()
	p.receipts = by
	kept := req.Fields[:0]
	for _, f := range req.Fields {
		value, shown := by.Shown(f)
		shown = shown && !p.requestEdits.Drops(f.Name)
		if (!shown || len(value) != len(f.Value)) && p.withheld == nil {
			p.withheld = req.Clone().Fields // No field has moved yet.
		}
		if f.Value = value; shown {
			kept = append(kept, f)
		}
	}
	req.Fields = kept
}

// disclose gives the request in view its withheld fields back for more checks. It returns those checks, and then the step
// that withholds the fields again.
func (pl *pipeline) disclose(checks []step.Step) []step.Step {
	rule := pl.x.rule
	if rule == nil || rule.Withholder == nil {
		return checks
	}
	if fields := pl.effects.withheld; fields != nil {
		pl.x.w.view.req.Fields = slices.Clone(fields)
	}
	return append(checks, rule.Withholder)
}

// Veil implements [route.Veiler].
func (v *view) Veil() {
	secrets := v.x.frontend.Secrets
	if secrets == nil {
		return
	}
	v.veiled = v.veiled[:0]
	for _, f := range v.req.Fields {
		value, shown := secrets.Tested(f)
		if f.Value = value; shown {
			v.veiled = append(v.veiled, f)
		}
	}
	v.unveiled = v.req.Fields
	v.req.Fields = v.veiled
}

// Unveil implements [route.Veiler].
func (v *view) Unveil() {
	if v.x.frontend.Secrets != nil {
		v.req.Fields = v.unveiled
	}
}
