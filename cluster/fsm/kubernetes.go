package fsm

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

// Endpoints are the servers of one port of a Kubernetes Service. It has the weight of each, by its address with port: the
// number of pods behind it, or 1.
type Endpoints map[string]int

// Is reports whether two are the same one in memory. The state never changes one in place.
func (e Endpoints) Is(other Endpoints) bool {
	return reflect.ValueOf(e).Pointer() == reflect.ValueOf(other).Pointer()
}

// KubernetesStatus says how the leader follows a Kubernetes cluster. It is written only when it changes.
type KubernetesStatus struct {
	// Failure says why the leader cannot read the cluster. While it is empty, and there is a leader, the data is current.
	Failure string `json:"failure,omitempty"`
	// Read is when the cluster was last read before the Failure. It is zero if it never was.
	Read     time.Time `json:"read,omitzero"`
	Services int       `json:"services,omitempty"` // how many Services have an address
	Pending  int       `json:"pending,omitempty"`  // how many wait for one
	Problems []string  `json:"problems,omitempty"` // the first few, each with its Service
}

// FollowKubernetes has what the leader has found in Kubernetes clusters. It makes no version. The entries replace those
// of the state. What no configuration or trial uses any more is removed.
type FollowKubernetes struct {
	Endpoints map[string]Endpoints        `json:"endpoints,omitempty"`
	Statuses  map[string]KubernetesStatus `json:"statuses,omitempty"`
}

func (c FollowKubernetes) apply(s State) State {
	used, before := ServicesOf(s.Desired), len(s.Endpoints)
	s.Endpoints = MergedEndpoints(s.Endpoints, nil)
	for source, e := range c.Endpoints {
		own := Endpoints{} // never nil, since a Service without servers differs from one that was never read
		maps.Copy(own, e)
		s.Endpoints[source] = own
	}
	maps.DeleteFunc(s.Endpoints, func(source string, _ Endpoints) bool { _, is := used[source]; return !is })
	if len(c.Endpoints) > 0 || len(s.Endpoints) != before {
		s.Revision++
	}
	if len(s.Endpoints) == 0 {
		s.Endpoints = nil
	}
	var statuses map[string]KubernetesStatus
	for _, k := range KubernetesOf(s.Desired) {
		status, known := c.Statuses[k.Name]
		if !known {
			status, known = s.Kubernetes[k.Name]
		}
		if known {
			status.Read, status.Problems = normal(status.Read), append([]string(nil), status.Problems...)
			statuses = with(statuses, k.Name, status)
		}
	}
	s.Kubernetes = statuses
	return s
}

// MergedEndpoints returns a new map with the entries of old, and those of newer in their place.
func MergedEndpoints(old, newer map[string]Endpoints) map[string]Endpoints {
	all := make(map[string]Endpoints, len(old))
	maps.Copy(all, old)
	maps.Copy(all, newer)
	return all
}

// ServicesOf returns the Services of all pools that nodes run, by their source: those of the configuration, and of the trials.
func ServicesOf(d Desired) map[string]config.ServiceServers {
	all := map[string]config.ServiceServers{}
	note := func(p *config.Pool) {
		for _, s := range p.Services {
			all[s.Source()] = s
		}
	}
	for i := range d.Snapshot.Config.Pools {
		note(&d.Snapshot.Config.Pools[i])
	}
	d.triedPools(note)
	return all
}

// KubernetesOf returns the Kubernetes clusters of the configuration, and those that only the platform's trial has. These
// lack their addresses, since no Service may get one that a rollback takes away.
func KubernetesOf(d Desired) []config.Kubernetes {
	all := slices.Clip(d.Snapshot.Config.Kubernetes)
	if d.Trial != nil {
		for _, k := range d.Trial.Patch.Objects.Kubernetes {
			if k.Addresses = nil; d.Snapshot.Config.KubernetesOf(k.Owner()) == nil {
				all = append(all, k)
			}
		}
	}
	return all
}
