package config

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
)

// Owner is a team or a controller with a document of its own, which `pharos apply --owner` applies. Its keys are its
// grant: what that document may use. `pharos docs owners` explains the rules.
type Owner struct {
	Name string `json:"name" required:"true" format:"name"` // the owner's name in --owner, tokens and logs
	// Listeners are the shared HTTP and HTTPS listeners of this document to which the owner may add routes and certificates.
	Listeners []string `json:"listeners" ref:"listeners" max:"100"`
	// Hosts are the host names, or wildcards such as *.shop.example.com, for which the owner may have routes and
	// certificates on shared listeners, and order certificates by ACME.
	Hosts    []string       `json:"hosts" format:"route_host" max:"1000"`
	Ports    []PortGrant    `json:"ports" max:"100"`     // the VIPs and ports on which the owner may have listeners of its own
	Networks []netip.Prefix `json:"networks" max:"1000"` // the networks of the owner's servers; nodes connect to no other address for it
}

// PortGrant is a port of a VIP, or a range of ports, for TCP and UDP.
type PortGrant struct {
	VIP  string `json:"vip" required:"true" ref:"vips"`        // the VIP that has the ports
	Port uint16 `json:"port" required:"true" range:"1..65535"` // the port, or the first one of a range
	To   uint16 `json:"to" range:"1..65535"`                   // the last port of the range; default: `port`
}

// Platform is the owner of the objects that have none.
const Platform = ""

// OwnerName names an owner in a sentence.
func OwnerName(owner string) string {
	if owner == Platform {
		return "the platform"
	}
	return "owner " + owner
}

// Grant returns the grant of an owner, or nil.
func (c Config) Grant(owner string) *Owner { return objects.Find(c.Owners, owner) }

// HostOwners returns a function that tells which owner has the grant for a host on a listener, or nil if it is not shared.
func (c Config) HostOwners(listener string) func(host string) string {
	users := objects.Filter(c.Owners, func(i int) bool { return slices.Contains(c.Owners[i].Listeners, listener) })
	if len(users) == 0 {
		return nil
	}
	return hostsOf(users).Holder
}

// Extends reports whether a listener in an owner's document only adds routes and certificates to a shared listener.
func (l *Listener) Extends() bool { return l.VIP == "" && l.Port == 0 && l.Protocol == "" }

// Part returns what an owner's document has: its objects, without their key owner. For each shared listener that it
// uses, it has one that Extends it. The platform's part also has the neighbors, grants and settings. Without
// owners, that is the whole configuration.
func (c Config) Part(owner string) Config {
	var part Config
	if owner == Platform {
		if part = c; len(c.Owners) == 0 {
			return c
		}
		part.Owners = objects.Filter(c.Owners, func(i int) bool { return c.KubernetesOf(c.Owners[i].Name) == nil })
	}
	part.VIPs = ownedBy(c.VIPs, owner, vipOwner)
	part.Certificates = ownedBy(c.Certificates, owner, certificateOwner)
	part.Pools = ownedBy(c.Pools, owner, poolOwner)
	part.Listeners = nil
	owners := c.certificateOwners()
	for i := range c.Listeners {
		if l := &c.Listeners[i]; l.Owner != owner && l.Owner != Platform {
			continue
		}
		l := c.Listeners[i]
		routes := ownedBy(l.Routes, owner, routeOwner)
		certificates := objects.Filter(l.certificates(), func(k int) bool { return owners[l.TLS.Certificates[k]] == owner })
		if l.Owner != owner {
			if len(routes)+len(certificates) == 0 {
				continue
			}
			l = Listener{Name: l.Name}
		}
		l.Owner, l.Routes = Platform, routes
		l.setCertificates(certificates)
		part.Listeners = append(part.Listeners, l)
	}
	return part
}

// With returns a configuration in which part replaces an owner's Part. In each list, the platform's objects come first,
// and then those of each owner by its name, so the result does not depend on the order of changes. It shares with c what
// has not changed. It may be invalid, and it lacks what was added to a shared listener that is gone: see Conflicts.
func (c Config) With(owner string, part Config) Config {
	if owner == Platform {
		part.Owners = part.withKubernetesGrants()
	}
	if owner == Platform && len(c.Owners) == 0 {
		return part
	}
	next := c
	if owner == Platform {
		next = part
	}
	next.VIPs = replaceOwned(c.VIPs, part.VIPs, owner, vipOwner)
	next.Certificates = replaceOwned(c.Certificates, part.Certificates, owner, certificateOwner)
	next.Pools = replaceOwned(c.Pools, part.Pools, owner, poolOwner)
	// For each of the platform's listeners, shared has the one with everybody's routes, and mine the one with this owner's.
	shared, mine := objects.IndexesByName(c.Listeners), objects.IndexesByName(part.Listeners)
	own := objects.Filter(part.Listeners, func(i int) bool { return !part.Listeners[i].Extends() })
	next.Listeners = replaceOwned(c.Listeners, own, owner, listenerOwner)
	owners := c.certificateOwners()
	for i := range next.Listeners {
		l := &next.Listeners[i]
		if l.Owner != Platform {
			if l.Owner == owner {
				l.Routes = replaceOwned(nil, l.Routes, owner, routeOwner)
			}
			continue
		}
		was, is := &Listener{}, &Listener{}
		if at, ok := shared[l.Name]; ok && c.Listeners[at].Owner == Platform {
			was = &c.Listeners[at]
		}
		if at, ok := mine[l.Name]; ok && (owner == Platform || part.Listeners[at].Extends()) {
			is = &part.Listeners[at]
		}
		l.Routes = replaceOwned(was.Routes, is.Routes, owner, routeOwner)
		l.setCertificates(replaceNames(was.certificates(), is.certificates(), owner, owners))
	}
	return next.Sharing(c)
}

func vipOwner(v *VIP) *string                 { return &v.Owner }
func certificateOwner(c *Certificate) *string { return &c.Owner }
func listenerOwner(l *Listener) *string       { return &l.Owner }
func routeOwner(r *Route) *string             { return &r.Owner }
func poolOwner(p *Pool) *string               { return &p.Owner }

// ownedBy returns copies of an owner's objects, without their owner.
func ownedBy[T any](list []T, owner string, of func(*T) *string) []T {
	own := objects.Filter(list, func(i int) bool { return *of(&list[i]) == owner })
	for i := range own {
		*of(&own[i]) = Platform
	}
	return own
}

// replaceOwned returns a new list in which copies of own replace the objects of an owner.
func replaceOwned[T any](list, own []T, owner string, of func(*T) *string) []T {
	next := slices.Grow([]T(nil), len(list)+len(own))
	for i := range list {
		if *of(&list[i]) < owner {
			next = append(next, list[i])
		}
	}
	for i := range own {
		next = append(next, own[i])
		*of(&next[len(next)-1]) = owner
	}
	for i := range list {
		if *of(&list[i]) > owner {
			next = append(next, list[i])
		}
	}
	if len(next) == 0 {
		return nil
	}
	return next
}

// replaceNames is replaceOwned for the names of objects. owners has the owner of each name in list.
func replaceNames(list, own []string, owner string, owners map[string]string) []string {
	others := func(side int) []string {
		return objects.Filter(list, func(i int) bool { return cmp.Compare(owners[list[i]], owner) == side })
	}
	return slices.Concat(others(-1), own, others(+1))
}

func (c Config) certificateOwners() map[string]string {
	owners := make(map[string]string, len(c.Certificates))
	for i := range c.Certificates {
		owners[c.Certificates[i].Name] = c.Certificates[i].Owner
	}
	return owners
}

func (l *Listener) certificates() []string {
	if l.TLS == nil {
		return nil
	}
	return l.TLS.Certificates
}

// setCertificates changes the certificates of a listener. Copies of the listener stay as they are.
func (l *Listener) setCertificates(names []string) {
	if slices.Equal(l.certificates(), names) {
		return
	}
	l.TLS = new(*cmp.Or(l.TLS, &ListenerTLS{}))
	l.TLS.Certificates = names
}

// OwnerOf returns the owner of an object. kind is vip, certificate, listener, route, pool or server. A route's name is
// LISTENER/ROUTE, and a server's POOL/SERVER. All else belongs to the Platform, and so does what does not exist.
func (x *Index) OwnerOf(kind, name string) string {
	switch kind {
	case "vip":
		return x.VIP(name).Owner
	case "certificate":
		if i, ok := x.certificates()[name]; ok {
			return x.config.Certificates[i].Owner
		}
	case "listener":
		if l := x.Listener(name); l != nil {
			return l.Owner
		}
	case "route":
		return x.routeOwners()[name]
	case "pool", "server":
		pool, _, _ := strings.Cut(name, "/")
		if p := x.Pool(pool); p != nil {
			return p.Owner
		}
	}
	return Platform
}

// routeOwners returns the owners of the routes that have one, by LISTENER/ROUTE.
func (c Config) routeOwners() map[string]string {
	owners := map[string]string{}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		for k := range l.Routes {
			if r := &l.Routes[k]; r.Owner != Platform {
				owners[l.Name+"/"+r.Name] = r.Owner
			}
		}
	}
	return owners
}
