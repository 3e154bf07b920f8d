// Package diff compares configurations: as a list of changes for operators, and as a patch for the Raft log.
package diff

import (
	"cmp"
	"encoding/base64"
	"reflect"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// The kinds of objects that a Change can be about, and the actions of a Change.
const (
	KindVIP         = "vip"
	KindNeighbor    = "neighbor"
	KindNode        = "node"
	KindCertificate = "certificate"
	KindListener    = "listener"
	KindRoute       = "route"
	KindPool        = "pool"
	KindServer      = "server"
	KindOwner       = "owner"
	KindKubernetes  = "kubernetes"
	KindSteering    = "steering"
	KindHistory     = "history"
	KindRegistry    = "registry"
	KindAccessLog   = "access_log"
	KindTracing     = "tracing"

	ActionAdd    = "add"
	ActionChange = "change"
	ActionRemove = "remove"
)

// Change is one difference between two configurations.
type Change struct {
	Kind   string `json:"kind"`
	Name   string `json:"name"`   // listener/route for a route; pool/server for a server; SteeringName for steering; HistoryName for history, registry, access_log and tracing
	Action string `json:"action"` // add, change or remove
	// Fields lists the fields that a change modifies, such as "weight: 1 -> 3"; "none" stands for an absent value.
	// For an addition, it lists all fields but the name, such as "weight: 1". A long list shows as "allow: added A, B",
	// "allow: removed C" or "allow: reordered", a long text as the part that differs, and a certificate as its names
	// and expiry. Secrets are never shown. Each string starts with the path of its field and ": ".
	Fields []string `json:"fields,omitempty"`
}

// Changes returns the changes from one valid configuration to another. They are sorted by kind, in
// the order vip, neighbor, node, certificate, listener, route, pool, server, owner, kubernetes, steering, history, registry,
// access_log, tracing, and then by name. Objects are identified by their names, so a new name gives a removal and an addition.
// The order of objects in the document makes no difference, except for routes, and for those
// servers whose order decides where traffic goes.
func Changes(from, to config.Config) []Change {
	from, to = withoutSharedObjects(from, to)
	return changes(from, to, reorderedServers(from.Pools, to.Pools))
}

// changes is like Changes, but it takes the results of withoutSharedObjects. servers is the result of reorderedServers.
func changes(from, to config.Config, servers map[string]string) []Change {
	routes := reorderedRoutes(from.Listeners, to.Listeners)
	from, to = withoutEqualChildren(from, to)
	before, after := objectsOf(withMaskedCredentials(from)), objectsOf(withMaskedCredentials(to))
	var all [][]Change
	for _, kind := range []string{KindVIP, KindNeighbor, KindNode, KindCertificate, KindListener, KindRoute, KindPool, KindServer, KindOwner, KindKubernetes, KindSteering, KindHistory, KindRegistry, KindAccessLog, KindTracing} {
		changes := diffKind(kind, before[kind], after[kind])
		switch kind {
		case KindListener:
			changes = withOrders(changes, kind, "routes", routes)
		case KindPool:
			changes = withOrders(changes, kind, "servers", servers)
		}
		all = append(all, changes)
	}
	return slices.Concat(all...)
}

// withoutSharedObjects returns two configurations without the objects that they share in memory. Usually these
// are nearly all.
func withoutSharedObjects(from, to config.Config) (config.Config, config.Config) {
	from.VIPs, to.VIPs = objects.Unshared(from.VIPs, to.VIPs)
	from.Neighbors, to.Neighbors = objects.Unshared(from.Neighbors, to.Neighbors)
	from.Nodes, to.Nodes = objects.Unshared(from.Nodes, to.Nodes)
	from.Certificates, to.Certificates = objects.Unshared(from.Certificates, to.Certificates)
	from.Listeners, to.Listeners = objects.Unshared(from.Listeners, to.Listeners)
	from.Pools, to.Pools = objects.Unshared(from.Pools, to.Pools)
	from.Owners, to.Owners = objects.Unshared(from.Owners, to.Owners)
	return from, to
}

// withoutEqualChildren returns two configurations without the children that their large objects have in common.
func withoutEqualChildren(from, to config.Config) (config.Config, config.Config) {
	from.Listeners, to.Listeners = objects.ChildrenApart(from.Listeners, to.Listeners, routeList)
	from.Pools, to.Pools = objects.ChildrenApart(from.Pools, to.Pools, serverList)
	return from, to
}

// Equal reports whether two valid configurations have the same meaning, that is, whether Changes
// finds no changes.
func Equal(c config.Config, other config.Config) bool {
	return EqualInAnyServerOrder(c, other) && !ReordersServers(c, other)
}

// EqualInAnyServerOrder is like Equal, but ignores the order of servers, which older entries of the log do not count as a change.
// The state machine decides by it whether an entry of the log makes a new version, so its answers
// must stay the same in all builds.
func EqualInAnyServerOrder(c config.Config, other config.Config) bool {
	// Describing thousands of additions is slow, so compare the numbers of objects first.
	if len(c.Certificates) != len(other.Certificates) || len(c.Listeners) != len(other.Listeners) || len(c.Pools) != len(other.Pools) {
		return false
	}
	c, other = withoutSharedObjects(c, other)
	return len(changes(c, other, nil)) == 0
}

// object is an object that a Change can be about, without the objects that it contains.
type object struct {
	name  string
	value any
}

func (t object) record() reflect.Value { return reflect.Indirect(reflect.ValueOf(t.value)) }

// objectsOf returns the objects of a configuration, by kind.
func objectsOf(c config.Config) map[string][]object {
	routes, servers := 0, 0
	for i := range c.Listeners {
		routes += len(c.Listeners[i].Routes)
	}
	for i := range c.Pools {
		servers += len(c.Pools[i].Servers)
	}
	all := map[string][]object{KindRoute: make([]object, 0, routes), KindServer: make([]object, 0, servers)}
	add := func(kind, name string, v any) {
		all[kind] = append(all[kind], object{name, v})
	}
	for _, v := range c.VIPs {
		add(KindVIP, v.Name, v)
	}
	for _, n := range c.Neighbors {
		add(KindNeighbor, n.Name, n)
	}
	for _, cert := range c.Certificates {
		add(KindCertificate, cert.Name, cert)
	}
	for _, l := range c.Listeners {
		for i := range l.Routes {
			add(KindRoute, l.Name+"/"+l.Routes[i].Name, &l.Routes[i])
		}
		l.Routes = nil // l is a copy
		add(KindListener, l.Name, l)
	}
	for _, p := range c.Pools {
		for i := range p.Servers {
			add(KindServer, p.Name+"/"+p.Servers[i].Name, &p.Servers[i])
		}
		p.Servers = nil // p is a copy
		add(KindPool, p.Name, p)
	}
	for _, o := range c.Owners {
		add(KindOwner, o.Name, o)
	}
	for _, n := range c.Nodes {
		add(KindNode, n.Name, n)
	}
	for _, k := range c.Kubernetes {
		add(KindKubernetes, k.Name, k)
	}
	add(KindSteering, config.SteeringName, c.EffectiveSteering())
	add(KindHistory, config.HistoryName, c.EffectiveHistory())
	if r := c.EffectiveRegistry(); r != nil {
		add(KindRegistry, config.RegistryName, *r)
	}
	add(KindAccessLog, config.AccessLogName, c.EffectiveAccessLog())
	if t := c.EffectiveTracing(); t != nil {
		add(KindTracing, config.TracingName, *t)
	}
	return all
}

func diffKind(kind string, from, to []object) []Change {
	before := make(map[string]object, len(from))
	for _, t := range from {
		before[t.name] = t
	}
	changes := make([]Change, 0, max(len(to)-len(from), 0))
	var d schema.Encoder
	for _, t := range to {
		old, ok := before[t.name]
		delete(before, t.name)
		if !ok {
			changes = append(changes, Change{Kind: kind, Name: t.name, Action: ActionAdd, Fields: describeAll(d.Next(t.record()))})
			continue
		}
		if reflect.DeepEqual(old.value, t.value) {
			continue // the usual case; describing both would take 20 times their memory
		}
		if fields := diffFields(schema.Encode(old.record()), schema.Encode(t.record())); len(fields) > 0 {
			changes = append(changes, Change{Kind: kind, Name: t.name, Action: ActionChange, Fields: fields})
		}
	}
	for name := range before {
		changes = append(changes, Change{Kind: kind, Name: name, Action: ActionRemove})
	}
	slices.SortFunc(changes, func(a, b Change) int { return cmp.Compare(a.Name, b.Name) })
	return changes
}

// leaf is one field that has a value of its own.
type leaf struct {
	path, value string // value is in flow style, and may contain secrets
	node        *yamldoc.Node
}

// eachLeaf calls visit for the leaves of a mapping. Their paths begin with prefix.
func eachLeaf(prefix string, n *yamldoc.Node, visit func(leaf)) {
	for i := range n.Pairs {
		value, path := &n.Pairs[i].Value, prefix+yamldoc.FormatText(n.Pairs[i].Key)
		switch {
		case value.Kind == yamldoc.Mapping && len(value.Pairs) > 0:
			eachLeaf(path+".", value, visit)
		case value.Kind == yamldoc.List && value.Items == nil: // A list that is empty, but not nil, turns off what would be inherited.
		case value.Kind == yamldoc.List && len(value.Items) == 0 && n.Pairs[i].Key == "servers": // They are objects of their own.
		default:
			visit(leaf{path, value.Flow(), value})
		}
	}
}

func leaves(prefix string, n yamldoc.Node) (all []leaf) {
	eachLeaf(prefix, &n, func(l leaf) { all = append(all, l) })
	return all
}

func describeAll(n yamldoc.Node) (all []string) {
	eachLeaf("", &n, func(l leaf) {
		if l.path != "name" {
			if all == nil {
				all = make([]string, 0, len(n.Pairs))
			}
			all = append(all, l.path+": "+l.show())
		}
	})
	return all
}

// diffFields returns at least one string for each field that differs. The state machine relies on that: see EqualInAnyServerOrder.
func diffFields(from, to yamldoc.Node) []string {
	earlier := leaves("", from)
	before := map[string]leaf{}
	for _, l := range earlier {
		before[l.path] = l
	}
	var fields []string
	note := func(path string, differences []string) {
		for _, d := range differences {
			fields = append(fields, path+": "+d)
		}
	}
	for _, l := range leaves("", to) {
		switch old, ok := before[l.path]; {
		case !ok && l.isLongList():
			note(l.path, entryDifferences(nil, l.entries()))
		case !ok:
			note(l.path, []string{"none -> " + l.show()})
		case old.value != l.value:
			note(l.path, differences(old, l))
		}
		delete(before, l.path)
	}
	for _, l := range earlier {
		switch _, gone := before[l.path]; {
		case gone && l.isLongList():
			note(l.path, entryDifferences(l.entries(), nil))
		case gone:
			note(l.path, []string{l.show() + " -> none"})
		}
	}
	return fields
}

func routeList(l *config.Listener) *[]config.Route { return &l.Routes }

func serverList(p *config.Pool) *[]config.Server { return &p.Servers }

// withMaskedCredentials returns a configuration in which each credential in clear text looks sealed, and still differs from all others.
func withMaskedCredentials(c config.Config) config.Config {
	return c.MapCredentials(func(one credential.Credential) string {
		if one.Sealed() || !one.Confidential() {
			return one.Text
		}
		return credential.SealedPrefix + base64.StdEncoding.EncodeToString([]byte(one.ID()))
	})
}

// Narrow returns two configurations without the objects and children that they have in common.
func Narrow(from, to config.Config) (config.Config, config.Config) {
	return withoutEqualChildren(withoutSharedObjects(from, to))
}

// SeenBy returns two configurations whose Changes are those that an owner may see of its own change: the shared listeners
// lack the certificates that stay, since these may be another owner's.
func SeenBy(owner string, from, to config.Config) (config.Config, config.Config) {
	if owner == config.Platform {
		return from, to
	}
	from.Listeners, to.Listeners = slices.Clone(from.Listeners), slices.Clone(to.Listeners)
	earlier := objects.IndexesByName(from.Listeners)
	for i := range to.Listeners {
		is := &to.Listeners[i]
		at, known := earlier[is.Name]
		if !known || is.Owner == owner || is.TLS == nil || from.Listeners[at].TLS == nil {
			continue
		}
		was := &from.Listeners[at]
		without := func(t, other *config.ListenerTLS) *config.ListenerTLS {
			own := *t
			own.Certificates = objects.Filter(t.Certificates, func(k int) bool { return !slices.Contains(other.Certificates, t.Certificates[k]) })
			if reflect.ValueOf(own).IsZero() {
				return nil
			}
			return &own
		}
		was.TLS, is.TLS = without(was.TLS, is.TLS), without(is.TLS, was.TLS)
	}
	return from, to
}
