package api

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// These names give access to the model of a configuration for packages that may import only
// this package.
type (
	// Snapshot is the result of Client.Config.
	Snapshot = registry.Snapshot
	// Configuration is a whole configuration, or the part of it that Select returns.
	Configuration = registry.Config
	// Edit is a change of one value or object of a configuration.
	Edit = registry.Edit
	// VIP is a VIP of a configuration.
	VIP = registry.VIP
	// Listener is a listener of a configuration.
	Listener = registry.Listener
	// Route is a route of a listener.
	Route = registry.Route
	// Pool is a pool of a configuration.
	Pool = registry.Pool
	// PoolServer is a server of a pool.
	PoolServer = registry.Server
	// Endpoint is the address of a server.
	Endpoint = registry.Endpoint
	// HealthCheck is the health check of a pool.
	HealthCheck = registry.HealthCheck
)

// Config returns the newest configuration that the node knows.
func (c *Client) Config(ctx context.Context) (registry.Snapshot, error) { return c.ConfigOf(ctx, nil) }

// ConfigOf returns the configuration that a version had; nil stands for the newest one.
func (c *Client) ConfigOf(ctx context.Context, version *uint64) (registry.Snapshot, error) {
	answer, err := c.get(ctx, &pharosv1.GetRequest{Version: version})
	if err != nil {
		return registry.Snapshot{}, err
	}
	snapshot := registry.Snapshot{Version: answer.GetVersion()}
	if err := snapshot.Config.UnmarshalJSON(answer.GetConfigJson()); err != nil {
		return registry.Snapshot{}, fmt.Errorf("read the configuration from the node at %s: %w", c.address, err)
	}
	return snapshot, nil
}

// get asks for a configuration. A node of the first release does not know earlier versions.
func (c *Client) get(ctx context.Context, request *pharosv1.GetRequest) (*pharosv1.GetResponse, error) {
	answer, err := c.Get(ctx, request)
	if err == nil && request.Version != nil && answer.GetVersion() != request.GetVersion() {
		return nil, fmt.Errorf("the node at %s runs a release that keeps no earlier versions: ask a node that was upgraded (--address)", c.address)
	}
	return answer, err
}

// Compare returns the changes from one configuration to another.
func Compare(from, to Configuration) []*pharosv1.Change { return changes(from, to) }

// Document returns the newest configuration that the node knows as a YAML document.
func (c *Client) Document(ctx context.Context) ([]byte, error) { return c.DocumentOf(ctx, nil) }

// DocumentOf returns the configuration that a version had as a YAML document; nil stands for the
// newest one.
func (c *Client) DocumentOf(ctx context.Context, version *uint64) ([]byte, error) {
	answer, err := c.get(ctx, &pharosv1.GetRequest{Document: true, Version: version})
	if err != nil {
		return nil, err
	}
	if len(answer.GetConfigJson()) == 0 {
		return answer.GetDocument(), nil
	}
	var config registry.Config // from a node of the first release
	if err := json.Unmarshal(answer.GetConfigJson(), &config); err != nil {
		return nil, fmt.Errorf("read the configuration from the node at %s: %w", c.address, err)
	}
	return config.Excerpt(), nil
}

// Kinds returns the kinds of objects that Select accepts, in the singular.
func Kinds() []string {
	return []string{
		registry.KindVIP, registry.KindNeighbor, registry.KindCertificate, registry.KindListener, registry.KindRoute,
		registry.KindPool, registry.KindServer, registry.KindSteering, registry.KindHistory, registry.KindRegistry, registry.KindAccessLog, registry.KindTracing,
	}
}

// Select returns the objects of one kind from a configuration. The kind may be in the singular
// or the plural. If name is not empty, Select returns only the object with that name. It
// returns routes within their listeners and servers within their pools; their names are
// LISTENER/ROUTE and POOL/SERVER. If the kind is unknown or the name does not exist, the error
// lists those that exist.
func Select(config registry.Config, kind, name string) (kindFound string, part registry.Config, err error) {
	asked := kind
	kind = strings.ToLower(kind)
	if !slices.Contains(Kinds(), kind) {
		kind = strings.TrimSuffix(kind, "s")
	}
	var names []string
	switch kind {
	case registry.KindVIP:
		part.VIPs, names = pick(config.VIPs, name, func(v registry.VIP) string { return v.Name })
	case registry.KindNeighbor:
		part.Neighbors, names = pick(config.Neighbors, name, func(n registry.Neighbor) string { return n.Name })
	case registry.KindCertificate:
		part.Certificates, names = pick(config.Certificates, name, func(c registry.Certificate) string { return c.Name })
	case registry.KindRoute:
		for _, listener := range config.Listeners {
			routes, found := pick(listener.Routes, name, func(r registry.Route) string { return listener.Name + "/" + r.Name })
			names = append(names, found...)
			if len(routes) > 0 {
				listener.Routes = routes // listener is a copy
				part.Listeners = append(part.Listeners, listener)
			}
		}
	case registry.KindListener:
		part.Listeners, names = pick(config.Listeners, name, func(l registry.Listener) string { return l.Name })
	case registry.KindPool:
		part.Pools, names = pick(config.Pools, name, func(p registry.Pool) string { return p.Name })
	case registry.KindServer:
		for _, pool := range config.Pools {
			servers, found := pick(pool.Servers, name, func(s registry.Server) string { return pool.Name + "/" + s.Name })
			names = append(names, found...)
			if len(servers) > 0 {
				pool.Servers = servers // pool is a copy
				part.Pools = append(part.Pools, pool)
			}
		}
	case registry.KindSteering:
		steering := config.EffectiveSteering()
		part.Steering, names = &steering, []string{registry.SteeringName}
	case registry.KindHistory:
		history := config.EffectiveHistory()
		part.History, names = &history, []string{registry.HistoryName}
	case registry.KindRegistry:
		if part.Registry = config.Registry; part.Registry != nil {
			names = []string{registry.RegistryName}
		}
	case registry.KindAccessLog:
		log := config.EffectiveAccessLog()
		part.AccessLog, names = &log, []string{registry.AccessLogName}
	case registry.KindTracing:
		if part.Tracing = config.Tracing; part.Tracing != nil {
			names = []string{registry.TracingName}
		}
	default:
		return "", registry.Config{}, fmt.Errorf("there is no kind %q: the kinds are %s", asked, strings.Join(Kinds(), ", "))
	}
	if name != "" && !slices.Contains(names, name) {
		if len(names) == 0 {
			return "", registry.Config{}, fmt.Errorf("there is no %s %q: the configuration has none", kind, name)
		}
		return "", registry.Config{}, fmt.Errorf("there is no %s %q: the configuration has %s", kind, name, strings.Join(names, ", "))
	}
	return kind, part, nil
}

// pick returns the elements with a name, or all elements if the name is empty, and the names of
// all.
func pick[T any](list []T, name string, nameOf func(T) string) (picked []T, names []string) {
	for _, element := range list {
		names = append(names, nameOf(element))
		if name == "" || nameOf(element) == name {
			picked = append(picked, element)
		}
	}
	return picked, names
}
