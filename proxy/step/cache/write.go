package cache

import (
	"net/url"
	"slices"

	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Invalidator is the step for a route that has no cache, but whose requests may change what other routes have stored.
type Invalidator struct {
	Owner string // Only the responses of this owner's routes are invalidated.
	Store *Store // nil: the shared store of the process
}

// Request implements [step.Step].
func (v *Invalidator) Request(r step.Request) step.Result {
	return v.Store.orShared().watchWrite(r, v.Owner, "")
}

// watchWrite lets a request with an unsafe method invalidate stored responses once it has succeeded (section 4.4). partition is
// empty if the request's route has no cache.
func (st *Store) watchWrite(r step.Request, owner, partition string) step.Result {
	switch string(r.Method()) {
	case "GET", "HEAD", "OPTIONS", "TRACE", "PROPFIND", "REPORT", "SEARCH", "QUERY": // IANA registers these as safe.
		return step.Result{}
	}
	public := r.Origin()
	return step.Result{Responder: &write{
		store: st, owner: owner, partition: partition, origin: originOf(r), public: newOrigin(string(public.Host), string(public.Port)),
		target: string(r.Target()), onward: string(r.Onward().Target),
	}}
}

// write is a request that may change a resource.
type write struct {
	store            *Store
	owner, partition string
	origin           origin
	public           origin // It differs from origin if a trusted proxy in front has replaced the host.
	target, onward   string // as the client has sent it, and as the server gets it
}

// Response implements [step.Responder].
func (w *write) Response(head *http1.Response) step.Response {
	if head.Status >= 400 {
		return step.Response{}
	}
	w.invalidate(w.target, w.onward)
	if !slices.ContainsFunc(head.Fields, isLocation) {
		return step.Response{}
	}
	// Only Amend sees the locations after other steps have translated them for the client.
	return step.Response{Edits: &step.Edits{Amend: w.invalidateLocations}}
}

func isLocation(f http1.Field) bool {
	return http1.EqualFold(f.Name, "location") || http1.EqualFold(f.Name, "content-location")
}

// invalidateLocations invalidates the resources that a response names, unless they have another origin. It changes no field.
func (w *write) invalidateLocations(fields []http1.Field) []http1.Field {
	base, err := url.ParseRequestURI(w.target)
	if err != nil {
		base = &url.URL{Path: "/"}
	}
	for _, f := range fields {
		if !isLocation(f) {
			continue
		}
		u, err := base.Parse(string(f.Value))
		if err != nil {
			continue
		}
		if o := newOrigin(u.Hostname(), u.Port()); u.Host == "" || o == w.origin || o == w.public {
			w.invalidate(u.RequestURI(), u.RequestURI())
		}
	}
	return fields
}

func (w *write) invalidate(target, onward string) {
	w.store.changed(resourceOf(w.owner, w.origin, target))
	if w.partition != "" {
		w.store.changed(resourceOf(w.partition, w.origin, onward))
	}
}
