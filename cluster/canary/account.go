package canary

import (
	"maps"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
)

// Account is what one node has counted for one trial. The node's own counters are shared by all trials, so an Account
// adds up what they gain between two looks, as far as it concerns this trial:
//
//   - An owner's trial concerns only that owner's objects. A node on which the platform has its canary runs something
//     else than the others, so it is no measure for them.
//   - The platform's trial concerns the objects of all owners, since they use its listeners and VIPs. But an owner that
//     has a canary itself differs between the nodes for its own reasons.
type Account struct {
	Owner  string
	Counts map[Subject]Counts

	seen   map[Subject]Counts // the node's counters at the last look; nil: there was none
	trying map[string]string  // the canaries at the last look
	before map[string]string  // and at the one before, since counts arrive one look late
	node   string
}

// Unrouted names the requests on a listener that match no route. Those for an owner's hosts on a shared listener are
// counted apart, with that owner.
func Unrouted(listener, owner string) Subject {
	if owner == config.Platform {
		return Subject{Route, listener + "/"}
	}
	return Subject{Route, listener + "//" + owner}
}

// Concerns reports whether the objects of an owner have counted at the last look.
func (a *Account) Concerns(owner string) bool {
	if a.Owner == config.Platform {
		return owner == config.Platform || a.trying[owner] == "" && a.before[owner] == ""
	}
	onPlatformCanary := a.trying[config.Platform] == a.node || a.before[config.Platform] == a.node
	return owner == a.Owner && (!onPlatformCanary || a.trying[owner] == a.node)
}

// Look adds what the counters of a node have gained. cfg is what that node runs, and canaries has the node of each
// running canary, by owner. The first look counts nothing.
func (a *Account) Look(node string, cfg config.Config, canaries map[string]string, counters map[Subject]Counts) {
	seen := a.seen
	a.node, a.before, a.trying, a.seen = node, a.trying, canaries, counters
	if seen == nil {
		return
	}
	// The total of such a listener has foreign requests, so it is made from its routes.
	mixed := map[string]bool{}
	for _, o := range cfg.Owners {
		for _, l := range o.Listeners {
			mixed[l] = mixed[l] || a.Owner != config.Platform || !a.Concerns(o.Name)
		}
	}
	index, sums := cfg.Index(), map[Subject]Counts{}
	maps.Copy(sums, a.Counts) // Callers keep the old map.
	for s, now := range counters {
		owner, to := index.OwnerOf(s.Kind, s.Name), []Subject{s}
		listener, route, _ := strings.Cut(s.Name, "/")
		if claimant, claimed := strings.CutPrefix(route, "/"); claimed {
			owner, to[0] = claimant, Unrouted(listener, config.Platform)
		} else if s.Kind == Route && route == "" {
			owner = index.OwnerOf(Listener, listener)
		}
		switch {
		case s.Kind == Pool || !mixed[listener]:
		case s.Kind == Route:
			to = append(to, Subject{Listener, listener})
		default:
			to = nil
		}
		if gain := now.since(seen[s]); gain.Requests > 0 && a.Concerns(owner) {
			for _, s := range to {
				sums[s] = sums[s].plus(gain)
			}
		}
	}
	a.Counts = sums
}
