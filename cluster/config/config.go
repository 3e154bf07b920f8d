// Package config defines the configuration on which the nodes of a cluster agree: VIPs, neighbors, certificates,
// listeners with their routes, pools and servers. It does not replicate a configuration or put it into effect.
//
// An option is a field whose comment and tags describe it (see package schema). Reading, writing, defaults and the
// checks of single values follow from the tags. Rules for several fields are in the method check of their type, in the
// same file. DESIGN.md lists the packages below this one.
package config

import (
	_ "embed" // for Reference and JSONSchema
	"time"

	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// Config is one whole cluster configuration, as an operator writes it. A Config that Parse returned without
// error is valid and is never changed afterwards: share it freely, copy to alter. Fields that the operator
// left out stay unset, except for those that have existed since the first version: Parse fills those in.
// Effective fills in all.
type Config struct {
	VIPs         []VIP         `json:"vips" empty:"ok"`                    // the virtual IP addresses that clients connect to
	Neighbors    []Neighbor    `json:"neighbors" empty:"ok"`               // the BGP routers that the VIPs are announced to
	Nodes        []Node        `json:"nodes" empty:"ok" max:"1000"`        // the zones, weights and AS numbers of individual nodes
	Certificates []Certificate `json:"certificates" empty:"ok" max:"1000"` // the TLS certificates of listeners and pools
	Listeners    []Listener    `json:"listeners" empty:"ok"`               // the ports of the VIPs (frontends), and how their traffic is handled
	Pools        []Pool        `json:"pools" empty:"ok"`                   // the groups of backend servers (upstreams)
	Owners       []Owner       `json:"owners" empty:"ok" max:"1000"`       // the teams and controllers that have documents of their own, and what each may use
	// Kubernetes are the clusters whose Services of type LoadBalancer get addresses, or whose Services are servers of pools.
	Kubernetes []Kubernetes `json:"kubernetes" empty:"ok" max:"100"`
	// Steering forwards packets to the node that owns their connection when a router sends them to a different node, as
	// after an ECMP rehash. Default: on.
	Steering *Steering `json:"steering" null:"write {} for the defaults, or remove it, which means the same" switch:"enabled"`
	// History sets how many earlier versions of the configuration the cluster keeps for rollbacks. Default: the defaults of
	// its keys.
	History *History `json:"history" null:"write {} for the defaults, or remove it, which means the same"`
	// Registry is a PostgreSQL database with a table of servers, which other tools also read and write. Default: none.
	Registry *Registry `json:"registry" null:"write {mode: source}, or remove it for no database"`
	// AccessLog sets the format and the fields of the access log. Default: JSON.
	AccessLog *AccessLog `json:"access_log" null:"write {format: combined}, or remove it for the defaults"`
	// Tracing sends OpenTelemetry traces of requests to a collector. Default: off.
	Tracing *Tracing `json:"tracing" null:"write {otlp: \"http://COLLECTOR:4318\"}, or remove it for no traces"`
}

// HasObjects reports whether a configuration has anything besides settings: a VIP, neighbor, certificate,
// listener, pool, owner or Kubernetes cluster.
func (c Config) HasObjects() bool {
	return len(c.VIPs)+len(c.Neighbors)+len(c.Certificates)+len(c.Listeners)+len(c.Pools)+len(c.Owners)+len(c.Kubernetes) > 0
}

// Steering keeps connections alive when a router rehashes its ECMP paths: a node that gets a packet of another node's
// connection forwards it to that node, in the kernel.
type Steering struct {
	Enabled *bool  `json:"enabled" default:"true"`               // false turns steering off
	Port    uint16 `json:"port" default:"7479" range:"1..65535"` // the UDP port of the tunnel between the nodes
}

// History sets how long the cluster keeps changes, for `pharos history` and `pharos rollback`. The oldest are deleted as
// soon as one of the limits is reached, or the history exceeds 64 MiB.
type History struct {
	// Versions is how many changes to keep for the platform and for each owner, including those to servers. 0 keeps none.
	Versions *int          `json:"versions" default:"1000" range:"0..10000"`
	Age      time.Duration `json:"age" default:"8760h" range:"1h..87600h"` // how long a change is kept (retention)
}

// Snapshot is a Config with the version that the cluster gave it. Version 0 is
// the empty configuration of a new cluster; each accepted change adds one.
type Snapshot struct {
	Version uint64 `json:"version"`
	Config  Config `json:"config"`
}

// WithDefaults returns a copy in which the fields that Parse fills in have their defaults, if
// they were zero. It is for a Config that a program created.
func (c Config) WithDefaults() Config {
	c = c.Clone()
	schema.FillIn(&c)
	return c
}

// Effective returns a copy in which all fields that were left out have their defaults, unless a
// field has no effect. A node works with this copy, but the copy is not stored. In it, a
// pointer to a bool or a duration is never nil if the doc comment of the field names a default.
// In a listener, this applies only to fields that are for its protocol. If the Config is not
// valid, Effective fills in what it can.
func (c Config) Effective() Config {
	c = c.Clone()
	schema.FillInAll(&c)
	return c
}

func orDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Clone returns a copy that shares nothing with c: change it freely.
func (c Config) Clone() Config { return schema.DeepCopy(c) }

// Is reports whether two configurations are the same one in memory. It takes no time. If it
// returns false, they may still be equal.
func (c Config) Is(other Config) bool {
	return objects.SameList(c.VIPs, other.VIPs) && objects.SameList(c.Neighbors, other.Neighbors) && objects.SameList(c.Certificates, other.Certificates) &&
		objects.SameList(c.Listeners, other.Listeners) && objects.SameList(c.Pools, other.Pools) && objects.SameList(c.Owners, other.Owners) && objects.SameList(c.Kubernetes, other.Kubernetes) &&
		objects.SameList(c.Nodes, other.Nodes) && c.Steering == other.Steering && c.History == other.History && c.Registry == other.Registry &&
		c.AccessLog == other.AccessLog && c.Tracing == other.Tracing
}

// Sharing returns an equal configuration that has the objects of another one where they are equal. That saves memory,
// and makes comparisons of the two quick.
func (c Config) Sharing(other Config) Config {
	c.VIPs, c.Neighbors = objects.Share(other.VIPs, c.VIPs), objects.Share(other.Neighbors, c.Neighbors)
	c.Certificates, c.Owners = objects.Share(other.Certificates, c.Certificates), objects.Share(other.Owners, c.Owners)
	c.Kubernetes, c.Nodes = objects.Share(other.Kubernetes, c.Kubernetes), objects.Share(other.Nodes, c.Nodes)
	c.Listeners, c.Pools = objects.Share(other.Listeners, c.Listeners), objects.Share(other.Pools, c.Pools)
	return c
}

// SteeringName is the name of the steering in a Change. The configuration has only one, without
// a name.
const SteeringName = "cluster"

// EffectiveSteering returns the configuration's Steering with all defaults.
func (c Config) EffectiveSteering() Steering { return effective(c.Steering) }

// effective returns a copy of a section with all defaults. The section may be nil.
func effective[T any](section *T) (full T) {
	if section != nil {
		full = schema.DeepCopy(*section)
	}
	schema.FillInAll(&full)
	return full
}

// On reports whether packets are steered. s must come from EffectiveSteering.
func (s Steering) On() bool { return *s.Enabled }

// HistoryName is the name of the history's settings in a Change.
const HistoryName = "cluster"

// EffectiveHistory returns the configuration's History with all defaults.
func (c Config) EffectiveHistory() History { return effective(c.History) }

// Reference is the page of the manual that has every key of a document, in Markdown.
//
//go:embed CONFIGURATION.md
var Reference string

// JSONSchema describes a document in JSON Schema (draft 7), for editors. The description of each key ends with its values
// and its default, and its examples have one value. Records are in the definitions, under the path of their section in Reference.
//
//go:embed pharos.schema.json
var JSONSchema string

// Same reports whether two objects are the same one in memory. Versions of a configuration share
// the objects that have not changed, so this usually finds what has changed, and takes no time. If
// it returns false, the objects may still be equal.
func Same[T any](a, b *T) bool { return objects.Identical(a, b) }

// Range is what a field allows for a number or a duration. It is for programs that write documents.
type Range[T schema.Quantity] = schema.Range[T]

// RangeOf returns the range of a field of the struct R. It panics if the field has no range with a lowest value.
func RangeOf[R any, T schema.Quantity](name string) Range[T] { return schema.RangeOf[R, T](name) }

// MaxOf returns how many elements or bytes the named fields of the struct R all allow. It panics if one has no such limit.
func MaxOf[R any](name string, others ...string) int { return schema.MaxOf[R](name, others...) }
