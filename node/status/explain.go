package status

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/inquiry"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/scope"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/explain"
)

// ExplainPath implements host.Node.
func (r *Reporter) ExplainPath(q inquiry.Request) *pharosv1.PathExplanation {
	view := r.Reconciler.View()
	out, seen := explainPath(r.Proxy, q), scope.Of(q.Owner, view.Config)
	if view.Failure != nil {
		out.ApplyError = seen.Reason("", view.Failure.Error())
	}
	if out.GetListener() == "" {
		if l := inKernelAt(view.Config, q.To); l != "" && seen.Has("listener", l) {
			out.Refusal = fmt.Sprintf("the kernel forwards listener %s, and this process does not see its connections: \"pharos get listener %s\" shows its pool", l, l)
		}
		return out
	}
	i := slices.IndexFunc(view.Config.Listeners, func(l config.Listener) bool { return l.Name == out.GetListener() })
	if i < 0 {
		return out
	}
	out.Vip = view.Config.Listeners[i].VIP
	if out.ApplyError == "" && len(view.OwnerFailures) > 0 {
		owner := cmp.Or(q.Owner, view.Config.Index().OwnerOf("route", out.GetListener()+"/"+out.GetRoute()), view.Config.Listeners[i].Owner)
		out.ApplyError = r.OwnerErrors()[owner]
	}
	if k := slices.IndexFunc(view.Config.VIPs, func(v config.VIP) bool { return v.Name == out.GetVip() }); k >= 0 {
		out.Announced = announces(view.Config.VIPs[k], r.Speaker.Status(), r.Holder.Status())
	}
	return out
}

// inKernelAt returns the listener that the kernel forwards at an address, or "".
func inKernelAt(c config.Config, to netip.AddrPort) string {
	for _, l := range c.Listeners {
		if l.InKernel() && l.Port == to.Port() && (!to.Addr().IsValid() || slices.Contains(plan.VIPOf(c, l.VIP).Addresses, to.Addr().Unmap())) {
			return l.Name
		}
	}
	return ""
}

// explainPath asks a proxy what it would do with a request.
func explainPath(p *proxy.Proxy, q inquiry.Request) *pharosv1.PathExplanation {
	asked := explain.Request{Scheme: q.Scheme, To: q.To, From: q.From, Name: q.Name, Head: q.Head, Owner: q.Owner}
	var e explain.Result
	var err error
	if q.To.Port() != 0 {
		e, err = p.Explain(asked)
	} else {
		asked.To = netip.AddrPortFrom(q.To.Addr(), 443)
		if e, err = p.Explain(asked); err != nil {
			asked.To = netip.AddrPortFrom(q.To.Addr(), 80)
			e, err = p.Explain(asked)
		}
	}
	if err != nil {
		return &pharosv1.PathExplanation{Refusal: err.Error()}
	}
	r := &e.Request
	out := &pharosv1.PathExplanation{
		Listener: e.Listener, Protocol: string(e.Protocol), Address: e.Address.String(), Beside: e.Beside, Refusal: e.Refusal, Notes: e.Notes,
		Client: q.From.String(), Route: e.Route, OtherRoutes: uint32(e.Other),
		Method: r.Method, Target: r.Target, Host: r.Host, Pool: r.Pool,
	}
	if r.Client.IsValid() {
		out.Client = r.Client.String()
	}
	if r.Pool == "" {
		out.Status, out.Location, out.Reason = int32(r.Status), r.Location, r.Reason
		if r.Closed {
			out.Refusal = cmp.Or(out.GetRefusal(), "the route closes the connection without an answer")
		}
	}
	for _, l := range e.Routes {
		out.Routes = append(out.Routes, &pharosv1.RouteLook{Route: l.Name, Taken: l.Taken, Reason: l.Why})
	}
	for _, s := range e.Steps {
		out.Steps = append(out.Steps, &pharosv1.StepLook{Step: s.Step, OfRoute: s.Routed, Does: s.Does, Note: s.Note})
	}
	if r.Pool == "" {
		return out
	}
	for _, t := range e.Targets {
		out.Pools = append(out.Pools, &pharosv1.PathPool{Pool: t.Pool, Share: t.Fraction})
	}
	for _, s := range e.Servers {
		out.Servers = append(out.Servers, &pharosv1.PathServer{Name: s.Name, Address: endpoint.String(s.Address), Share: s.Share, Reason: s.Why})
	}
	switch {
	case r.Bound != nil:
		out.Session = r.Bound.Name
	case r.Unusable:
		out.Notes = append(out.Notes, "the client's session cookie is not valid, so it gets a new one")
	}
	return out
}

// CompareRequests implements host.Node.
func (r *Reporter) CompareRequests(c config.Config, owner string) (moves []*pharosv1.RequestMove, requests uint64, err error) {
	return compareRequests(r.Proxy, c, owner)
}

func compareRequests(p *proxy.Proxy, c config.Config, owner string) (out []*pharosv1.RequestMove, requests uint64, err error) {
	moves, requests, err := p.Compare(plan.ProxyConfig(config.Config{VIPs: c.VIPs, Listeners: c.Listeners}), owner)
	if err != nil {
		return nil, 0, err
	}
	to := func(d explain.Destination) *pharosv1.RequestDestination {
		return &pharosv1.RequestDestination{Listener: d.Listener, Route: d.Route, Pools: d.Pools, Answer: d.Answer, Host: d.Host, Target: d.Target}
	}
	for _, m := range moves {
		path, _, _ := strings.Cut(m.Target, "?")
		out = append(out, &pharosv1.RequestMove{Method: m.Method, Host: m.Host, Path: path, Requests: m.Count, Before: to(m.Before), After: to(m.After), Unsure: m.Unsure})
	}
	return out, requests, nil
}
