package config

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
)

// Kubernetes is a Kubernetes cluster whose API server the leader watches. The objects of its Services belong to the
// owner kubernetes-NAME. `pharos docs kubernetes` explains the setup.
type Kubernetes struct {
	Name string `json:"name" required:"true" format:"name" max:"40"` // the cluster's name in pools, commands and the names of its objects
	// Kubeconfig is the path of a kubeconfig file on each node. Its current context is used.
	Kubeconfig string `json:"kubeconfig" required:"true" format:"file" max:"4096"`
	// Addresses are the networks from which Services of type LoadBalancer get their addresses. Without it, no Service is
	// claimed, and the cluster only supplies the servers of pools.
	Addresses []netip.Prefix `json:"addresses" max:"1000"`
	Mode      Mode           `json:"mode" default:"bgp" words:"bgp arp"` // how traffic for these addresses reaches the nodes
	// DefaultClass also claims the Services that have no loadBalancerClass. Set it only if no other load balancer serves them.
	DefaultClass bool `json:"default_class"`
	// Targets is where traffic goes: to node ports, or directly to pods, which the nodes must be able to reach. A Service
	// without node ports always uses its pods.
	Targets Targets `json:"targets" default:"node_ports" words:"node_ports pods"`
}

// Targets is what the servers of a Service are.
type Targets string

// The targets.
const (
	TargetsNodePorts Targets = "node_ports"
	TargetsPods      Targets = "pods"
)

const kubernetesOwner = "kubernetes-"

// Owner returns the owner of the objects of the cluster's Services.
func (k Kubernetes) Owner() string { return kubernetesOwner + k.Name }

// KubernetesOf returns the cluster whose Services an owner has, or nil.
func (c Config) KubernetesOf(owner string) *Kubernetes {
	if name, is := strings.CutPrefix(owner, kubernetesOwner); is {
		return objects.Find(c.Kubernetes, name)
	}
	return nil
}

// withKubernetesGrants returns the grants of the platform's part, and one for each Kubernetes cluster. So Services are
// kept apart like any owner's objects.
func (c Config) withKubernetesGrants() []Owner {
	all := slices.Clip(c.Owners)
	for _, k := range c.Kubernetes {
		if c.Grant(k.Owner()) == nil {
			all = append(all, Owner{Name: k.Owner(), Networks: []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}})
		}
	}
	return all
}

// checkKubernetes checks that no two ranges overlap, and that they contain the addresses that Services have.
func checkKubernetes(c *Checker, cfg Config) {
	type ranged struct {
		netip.Prefix
		cluster string
	}
	var ranges []ranged
	for i, k := range cfg.Kubernetes {
		path := diag.Element("kubernetes", i)
		if len(k.Addresses) == 0 && c.Sure(path+".addresses") {
			if c.Useless(path, k, "addresses only", "default_class"); k.Mode == ModeARP { // Effective writes the default.
				c.Useless(path, k, "addresses only", "mode")
			}
		}
		for j, p := range k.Addresses {
			at := diag.Element(path+".addresses", j)
			if n := slices.IndexFunc(ranges, func(r ranged) bool { return r.Overlaps(p) }); n >= 0 {
				c.Add(at, "%s overlaps %s of cluster %s: give each address to one range only", p, ranges[n].Prefix, ranges[n].cluster)
			} else if reason := formats.NotService(p.Addr()); p.IsValid() && reason != "" {
				c.Add(at, "starts with %s, %s", p.Addr(), reason)
			}
			ranges = append(ranges, ranged{p, k.Name})
		}
		for _, v := range cfg.VIPs {
			if v.Owner == k.Owner() && len(v.Addresses) > 0 && !Covers(k.Addresses, v.Addresses[0]) {
				c.Add(path+".addresses", "lacks %s, which a Service has: keep it until that Service has requested another address, or is deleted", v.Addresses[0])
				break
			}
		}
	}
}

// ServiceServers are the servers of one port of a Kubernetes Service, which may have any type. Commands treat them as one
// server, named CLUSTER.NAMESPACE.NAME.
type ServiceServers struct {
	Cluster  string   `json:"cluster" required:"true" ref:"kubernetes"` // the Kubernetes cluster that has the Service
	Service  string   `json:"service" required:"true" format:"service"` // the Service, as NAMESPACE/NAME
	Port     uint16   `json:"port" required:"true" range:"1..65535"`    // the Service's `port`, not its targetPort or nodePort
	Protocol Protocol `json:"protocol" default:"tcp" words:"tcp udp"`   // the protocol of that port
	// Weight is the Service's share of the pool's traffic, relative to the pool's other Services, however many pods each has.
	Weight *int `json:"weight" default:"1" range:"0..256"`
}

// servicePrefix starts the placeholder address of the servers of a Service.
const servicePrefix = "Service "

// Source returns the name by which the cluster's state has these servers.
func (s ServiceServers) Source() string {
	return fmt.Sprintf("%s/%s/%d/%s", s.Cluster, s.Service, s.Port, cmp.Or(s.Protocol, ProtocolTCP))
}

// ServerName returns the name of the server that stands for these servers.
func (s ServiceServers) ServerName() string { return DerivedName(s.Cluster, s.Service) }

func (s ServiceServers) server() Server {
	return Server{Name: s.ServerName(), Address: Endpoint(servicePrefix + s.Source()), Weight: cmp.Or(s.Weight, new(1))}
}

// DerivedName joins names from Kubernetes, or addresses, into the name of an object. A long one ends with a hash.
func DerivedName(parts ...string) string {
	name := strings.NewReplacer("/", ".", ":", "-").Replace(strings.Join(parts, "."))
	if len(name) <= formats.MaxName {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s-%x", name[:formats.MaxName-17], sum[:8])
}

// checkServices checks that commands can tell the Services of a pool from each other, and from its other servers.
func (p Pool) checkServices(c *Checker, path string) {
	if len(p.Services) == 0 {
		return
	}
	count := map[string]int{}
	for _, s := range p.AllServers() {
		count[s.Name]++
	}
	for i, s := range p.Services {
		if name := s.ServerName(); count[name] > 1 {
			c.Add(diag.Element(path+".services", i), "has the name %s, like another Service or server of the pool: list each once", diag.Quote(name))
			return
		}
	}
}
