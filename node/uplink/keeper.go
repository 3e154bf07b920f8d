package uplink

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/vip/link"
)

// lookEvery is how often the interfaces are read. Addresses rarely change, and a node may have thousands of VIPs among them.
const lookEvery = 5 * time.Second

// Keeper keeps a node reachable through all changes of the configuration. Only one goroutine may use it.
type Keeper struct {
	self    nodefile.Config
	secrets plan.Secrets
	list    func() ([]link.Interface, error)
	save    func([]config.Neighbor)

	choice     choice
	interfaces []link.Interface
	looked     time.Time
	peering    *Peering
}

// NewKeeper returns a keeper that starts with the result of Load. It calls save when that changes. list is [link.List].
func NewKeeper(self nodefile.Config, s plan.Secrets, list func() ([]link.Interface, error), proven []config.Neighbor, save func([]config.Neighbor)) *Keeper {
	return &Keeper{self: self, secrets: s, list: list, save: save, choice: choice{proven: proven}}
}

// Step returns the peering for the running configuration, which is empty if there is none yet. The result is nil if the
// node announces no address of its own, and the same pointer while nothing changes. Call it at least once a second.
//
// agreed is the cluster's configuration. If it differs from the running one, that is on trial. Only a trial can end the
// announcements: it expires by the node's own clock, and its confirmation proves that the cluster works without them.
func (k *Keeper) Step(running, agreed config.Config, sessions func() []bgp.SessionStatus, now time.Time) *Peering {
	before := k.choice.proven
	if !k.announces(running) && (len(before) == 0 || k.announces(agreed)) {
		k.choice, k.peering = choice{}, nil
	} else {
		k.follow(running, sessions(), now)
	}
	if !slices.EqualFunc(before, k.choice.proven, sameSession) {
		k.save(k.choice.proven)
	}
	return k.peering
}

func (k *Keeper) announces(c config.Config) bool {
	return slices.ContainsFunc(c.Neighbors, func(n config.Neighbor) bool { return n.AnnouncesNode() && n.SelectsNode(k.self.Name) })
}

func (k *Keeper) follow(c config.Config, sessions []bgp.SessionStatus, now time.Time) {
	if now.Sub(k.looked) >= lookEvery {
		if all, err := k.list(); err == nil { // Otherwise the last list stays, and the next step tries again.
			k.interfaces, k.looked = all, now
		}
	}
	own := onLoopback(k.self, k.interfaces, plan.VIPAddresses(c))
	if len(own) == 0 {
		k.choice, k.peering = choice{proven: k.choice.proven}, nil
		return
	}
	k.choice.step(slices.Collect(c.NeighborsOf(k.self.Name)), func(name string) bool { return carries(sessions, name, own[0]) }, now)
	if _, err := (config.Config{Neighbors: k.choice.held}).MapPasswords(k.secrets.OpenSecret); err != nil {
		k.choice.proven, k.choice.held = nil, nil // The key of their passwords was rotated away.
	}
	if next := newPeering(k.choice.using(), k.self, own, k.interfaces); !reflect.DeepEqual(next, k.peering) {
		k.peering = next
	}
}

func newPeering(neighbors []config.Neighbor, self nodefile.Config, own []netip.Addr, interfaces []link.Interface) *Peering {
	p := &Peering{}
	for _, n := range neighbors {
		p.Neighbors = append(p.Neighbors, onLink(n, self.Name, interfaces))
	}
	p.Routes = routesTo(p.Neighbors, self, own)
	return p
}

// carries reports whether a neighbor has the route to an address.
func carries(sessions []bgp.SessionStatus, neighbor string, a netip.Addr) bool {
	return slices.ContainsFunc(sessions, func(s bgp.SessionStatus) bool {
		return s.Neighbor == neighbor && s.Established && slices.Contains(s.Announced, plan.PrefixOf(a))
	})
}

// Held returns the names of the neighbors whose previous settings the node keeps.
func (k *Keeper) Held() (names []string) {
	for _, n := range k.choice.held {
		names = append(names, n.Name)
	}
	return names
}

// Warning says why the node does not peer as configured. It is empty if it does.
func (k *Keeper) Warning(now time.Time) string {
	names := k.Held()
	kept := fmt.Sprintf("this node keeps the previous settings of neighbor %s, so that its own address stays reachable", strings.Join(names, ", "))
	switch {
	case len(names) == 0:
		return ""
	case len(announcers(k.choice.wanted)) == 0:
		return kept + ": the configuration has no neighbor with announce_node for it; if that is intended, roll the change back, and apply it again with --confirm"
	case now.Sub(k.choice.began) >= patience:
		return kept + ": no session with the new settings has come up; see \"pharos get neighbors\""
	}
	return kept + ": it is still trying the new settings"
}
