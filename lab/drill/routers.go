package drill

import (
	"cmp"
	"context"
	"maps"
	"os/exec"
	"slices"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/topo"
)

// watchOthers follows all routers except the first. wait returns when that has ended.
func (r *run) watchOthers(ctx context.Context) (wait func(), err error) {
	var waits []func()
	wait = func() {
		for _, w := range waits {
			w()
		}
	}
	routed, ok := r.env.(Routed)
	if !ok || len(routed.Routers())+len(coresOf(r.env)) < 2 {
		return wait, nil
	}
	r.history.RouterName = routed.Routers()[0]
	for _, name := range slices.Concat(routed.Routers()[1:], coresOf(r.env)) {
		if slices.ContainsFunc(r.plan.Steps, func(s Step) bool { return s.Kind == LeafDown && s.Node == name }) { // it forwards nothing
			continue
		}
		w := newWatcher(r.env, r.log)
		w.name = name
		w.send = func(ctx context.Context, argv ...string) *exec.Cmd { return routed.SenderOf(ctx, name, argv...) }
		ended, err := w.start(ctx)
		if err != nil {
			return wait, err
		}
		waits, r.others = append(waits, ended), append(r.others, w)
	}
	return wait, nil
}

// ofOneRouter reports whether only one router notices the fault, because it concerns a single
// cable or session.
func (p Plan) ofOneRouter() bool {
	return slices.ContainsFunc(p.Steps, func(step Step) bool {
		return slices.Contains([]Kind{SessionReset, LinkDown, FarLinkDown, UplinkDown, RouterStop}, step.Kind)
	})
}

// awaitOthers waits until the other routers have made the same change as the first one.
func (r *run) awaitOthers(ctx context.Context, present bool) error {
	if r.plan.ofOneRouter() || r.scenario.Passing {
		return nil
	}
	for _, w := range r.others {
		if w.isSpine() {
			continue
		}
		if err := w.await(ctx, r.node, present); err != nil {
			return err
		}
	}
	return nil
}

// finishOthers adds the records of the other routers. Each router may notice a fault that
// ends by itself at another time, or not at all.
func (r *run) finishOthers(ctx context.Context) {
	for _, w := range r.others {
		changes, doubts := w.finish(ctx)
		core := slices.Contains(coresOf(r.env), w.name)
		r.history.Others = append(r.history.Others, oracle.Record{
			Name: w.name, Changes: changes, Apart: w.isSpine() || r.plan.ofOneRouter() || r.scenario.Passing, Steady: core && !r.scenario.Empties,
		})
		r.history.Doubts = append(r.history.Doubts, doubts...)
	}
}

// ports returns the ports of the watcher's router, if the environment knows them.
func (w *watcher) ports() []topo.Port {
	routed, several := w.env.(Routed)
	if cabled, ok := w.env.(Cabled); ok && several {
		return cabled.Ports(cmp.Or(w.name, routed.Routers()[0]))
	}
	return nil
}

// isSpine reports whether the router's next hops are other routers. It is recorded, but no node can leave it.
func (w *watcher) isSpine() bool { return len(w.ports()) > 0 && !topo.FacesNodes(w.ports()) }

// names returns the names of the router's next hops, as table.nodes takes them.
func (w *watcher) names() map[string]string {
	names := map[string]string{}
	maps.Copy(names, w.env.NodeNames())
	for _, p := range w.ports() {
		if p.PeerRole != topo.RoleSwitch {
			names["%"+p.Interface] = p.Peer.Node
		}
	}
	return names
}
