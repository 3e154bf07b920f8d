package view

import (
	"slices"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Kubernetes returns the status of the Kubernetes clusters that an owner may see. led says whether the node has a leader.
func Kubernetes(state fsm.State, led bool, owner string) (all []*pharosv1.KubernetesStatus) {
	for _, k := range fsm.KubernetesOf(state.Desired) {
		if owner != config.Platform && owner != k.Owner() {
			continue
		}
		s, reported := state.Kubernetes[k.Name]
		out := &pharosv1.KubernetesStatus{Name: k.Name, Read: Time(s.Read), Services: int32(s.Services), Pending: int32(s.Pending), Problems: s.Problems}
		switch {
		case !led:
			out.Failure = "no node reads it, since Pharos has no leader"
		case !reported:
			out.Failure = "it has not been read yet"
		case s.Failure == "":
			out.Current = true
		case owner == config.Platform:
			out.Failure = "it cannot be read on " + s.Failure
		default: // The cause may name the nodes' files.
			out.Failure = "it cannot be read (the platform's operators see the details)"
		}
		all = append(all, out)
	}
	return all
}

// KubernetesWarnings returns a warning for each cluster whose data is not current.
func KubernetesWarnings(clusters []*pharosv1.KubernetesStatus) (all []string) {
	for _, k := range clusters {
		if !k.GetCurrent() {
			all = append(all, "the Services of Kubernetes cluster "+k.GetName()+" stay as they are: "+k.GetFailure())
		}
	}
	return all
}

// ServicesBehind returns the Services to which the listeners of a VIP lead, as CLUSTER/NAMESPACE/NAME, and their clusters.
func ServicesBehind(vip string, state fsm.State, led bool) (services []string, clusters []*pharosv1.KubernetesStatus) {
	c := state.Snapshot.Config
	index, used := c.Index(), map[string]bool{}
	for i := range c.Listeners {
		if c.Listeners[i].VIP != vip {
			continue
		}
		for _, pool := range c.Listeners[i].Pools() {
			for _, s := range index.Pool(pool).Services {
				services, used[s.Cluster] = append(services, s.Cluster+"/"+s.Service), true
			}
		}
	}
	slices.Sort(services)
	return slices.Compact(services), slices.DeleteFunc(Kubernetes(state, led, config.Platform), func(k *pharosv1.KubernetesStatus) bool { return !used[k.GetName()] })
}
