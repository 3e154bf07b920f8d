package announce

import (
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

// An owner's pools and listeners count for a VIP only if that owner alone has listeners on it, and on the other VIPs of
// its group. Otherwise one owner could take the VIP from a node, and so cut the connections of others.

// ownersPatience is how long after its start a node waits for the first health checks of the pools that do not count.
const ownersPatience = 5 * time.Second

// unit is what moves as a whole: a group of VIPs, or a VIP without a group.
type unit struct{ group, vip string }

func unitOf(v *config.VIP) unit {
	if v.Group != "" {
		return unit{group: v.Group}
	}
	return unit{vip: v.Name}
}

// SoleOwners returns the VIPs that only one owner uses, with that owner.
func SoleOwners(c *config.Config) map[string]string {
	if len(c.Owners) == 0 {
		return nil
	}
	units := make(map[string]unit, len(c.VIPs))
	users := map[unit]string{}
	for i := range c.VIPs {
		v := &c.VIPs[i]
		if units[v.Name] = unitOf(v); v.ForOtherServices() {
			users[unitOf(v)] = config.Platform
		}
	}
	use := func(vip, owner string) {
		if other, used := users[units[vip]]; used && other != owner {
			owner = config.Platform
		}
		users[units[vip]] = owner
	}
	for i := range c.Listeners {
		use(c.Listeners[i].VIP, c.Listeners[i].Owner)
	}
	for _, o := range c.Owners { // An owner that removes its last listener still has the VIP.
		for _, p := range o.Ports {
			if _, used := users[units[p.VIP]]; !used {
				use(p.VIP, o.Name)
			}
		}
	}
	sole := map[string]string{}
	for vip, u := range units {
		if users[u] != config.Platform {
			sole[vip] = users[u]
		}
	}
	return sole
}

// counts reports whether the faults of an owner's objects count for a VIP.
func (n *Needs) counts(vip, owner string) bool {
	return owner == config.Platform || owner == n.sole[vip]
}
