// Package translate turns the objects of a Kubernetes cluster into a part of the configuration, and into the servers of
// pools. It does no I/O. A Service is named by its key, NAMESPACE/NAME.
package translate

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/pharos-lb/pharos/cluster/config"
)

// The names that Services use.
const (
	domain = "pharos-lb.github.io/"
	// Class is the loadBalancerClass of Pharos.
	Class = domain + "pharos"
	// Finalizer keeps a Service until its address is released. Without it, a deletion during a change of the leader would
	// look like a Service that a restore of etcd has lost.
	Finalizer           = domain + "address"
	AddressesAnnotation = domain + "addresses"
	ProxyAnnotation     = domain + "proxy-protocol"
)

// Input is what the objects of Services are made from.
type Input struct {
	Cluster config.Kubernetes
	Present config.Config              // the whole configuration
	Service map[string]*corev1.Service // all Services, also those of other types and classes
	// Gone reports whether a Service that is missing was certainly deleted. The others keep their objects.
	Gone func(key string) bool
	// Refused says why the nodes would refuse a listener, by its name.
	Refused map[string]string
}

// Output is the part of the configuration that the cluster's owner should have.
type Output struct {
	Part    config.Config
	Results map[string]*Result // for each Service that is claimed, and has the Finalizer or objects
	Missing []string           // the Services that keep their objects although the cluster lacks them
}

// Result is what a Service gets.
type Result struct {
	Addresses []netip.Addr
	Listeners []string
	Problems  []Problem
	// Foreign says that its status must stay, since it shows an address that another load balancer may still serve.
	Foreign bool
}

// Problem becomes an Event of a Service.
type Problem struct{ Reason, Message string }

func (r *Result) problem(reason, format string, args ...any) {
	if p := (Problem{reason, fmt.Sprintf(format, args...)}); !slices.Contains(r.Problems, p) {
		r.Problems = append(r.Problems, p)
	}
}

// Claims reports whether a Service should have an address. One that was claimed by default_class stays so, or a rollback would take its address.
func Claims(cluster config.Kubernetes, service *corev1.Service) bool {
	class := service.Spec.LoadBalancerClass
	return len(cluster.Addresses) > 0 && service.Spec.Type == corev1.ServiceTypeLoadBalancer && service.DeletionTimestamp == nil &&
		(class == nil && (cluster.DefaultClass || slices.Contains(service.Finalizers, Finalizer)) || class != nil && *class == Class)
}

// socket is what only one listener can have.
type socket struct {
	address  netip.Addr
	port     uint16
	protocol config.Protocol
}

// holding is what a Service has in the present configuration.
type holding struct {
	addresses []netip.Addr
	listeners []config.Listener
}

type translation struct {
	Input
	index     *config.Index
	addresses allocator
	sockets   map[socket]string // the Service that has each
	vips      map[string]netip.Addr
	listeners map[string]config.Listener
	pools     map[string]config.Pool
}

// Services gives each claimed Service its addresses and objects. A Service keeps an address and a port as long as it
// wants them. Whatever is wrong with one affects no other.
func Services(in Input) Output {
	// Services that swap their addresses would wait for each other forever. So all that request another address let go of
	// theirs together. If one then does not get the new one, the translation is repeated, and that one holds on.
	leaving, index := map[claim]bool{}, in.Present.Index()
	for _, l := range in.Present.Listeners {
		if l.Owner != in.Cluster.Owner() {
			continue
		}
		if key, has := holderOf(index, l); in.Service[key] != nil {
			asked, _ := requested(in.Service[key]) // choose reports the error.
			if slices.ContainsFunc(asked, func(a netip.Addr) bool { return familyOf(a) == familyOf(has) && a != has }) {
				leaving[claim{key, familyOf(has)}] = true
			}
		}
	}
	for {
		out, before := translate(in, index, leaving), len(leaving)
		maps.DeleteFunc(leaving, func(c claim, _ bool) bool {
			asked, _ := requested(in.Service[c.key])
			r := out.Results[c.key]
			return r == nil || !slices.ContainsFunc(asked, func(a netip.Addr) bool { return familyOf(a) == c.family && slices.Contains(r.Addresses, a) })
		})
		if len(leaving) == before {
			return out
		}
	}
}

// claim names a Service's address of one family.
type claim struct {
	key    string
	family corev1.IPFamily
}

// holderOf returns the Service and the address of one of the owner's listeners.
func holderOf(index *config.Index, l config.Listener) (key string, address netip.Addr) {
	return index.Pool(l.Pool).Services[0].Service, index.VIP(l.VIP).Addresses[0]
}

func translate(in Input, index *config.Index, leaving map[claim]bool) Output {
	t := &translation{
		Input: in, index: index, sockets: map[socket]string{},
		vips: map[string]netip.Addr{}, listeners: map[string]config.Listener{}, pools: map[string]config.Pool{},
		addresses: allocator{ranges: in.Cluster.Addresses, foreign: map[netip.Addr]string{}, users: map[netip.Addr]string{}, wanted: map[netip.Addr]bool{}},
	}
	out, held := Output{Results: map[string]*Result{}}, t.held(leaving)
	for key, h := range held {
		if t.Service[key] == nil {
			out.Missing = append(out.Missing, key)
			for _, l := range h.listeners {
				pool := *t.index.Pool(l.Pool)
				l.Owner, pool.Owner = config.Platform, config.Platform
				t.add(t.index.VIP(l.VIP).Addresses[0], l, pool)
			}
		}
	}
	slices.Sort(out.Missing)
	var keys []string
	for key, service := range t.Service {
		asked, _ := requested(service) // choose reports the error.
		for _, a := range append(asked, Shown(service)...) {
			t.addresses.wanted[a] = true
		}
		if Claims(t.Cluster, service) && (held[key] != nil || slices.Contains(service.Finalizers, Finalizer)) {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b string) int { // One that shows an address already comes before one that requests it.
		x, y := t.Service[a], t.Service[b]
		return cmp.Or(cmp.Compare(min(len(Shown(y)), 1), min(len(Shown(x)), 1)), x.CreationTimestamp.Compare(y.CreationTimestamp.Time), cmp.Compare(a, b))
	})
	for _, key := range keys {
		out.Results[key] = t.service(key, cmp.Or(held[key], &holding{}).addresses)
	}
	out.Part = t.part()
	return out
}

// held returns what the Services have that may keep it, and marks that as taken, unless they are leaving it.
func (t *translation) held(leaving map[claim]bool) map[string]*holding {
	owner, all := t.Cluster.Owner(), map[string]*holding{}
	for _, v := range t.Present.VIPs {
		for _, a := range v.Addresses {
			if v.Owner != owner {
				t.addresses.foreign[a] = v.Name
			}
		}
	}
	for _, l := range t.Present.Listeners {
		if l.Owner != owner {
			continue
		}
		key, address := holderOf(t.index, l)
		if service := t.Service[key]; service == nil && t.Gone(key) || service != nil && !Claims(t.Cluster, service) {
			continue
		}
		h := cmp.Or(all[key], &holding{})
		if all[key], h.listeners = h, append(h.listeners, l); !slices.Contains(h.addresses, address) {
			h.addresses = append(h.addresses, address)
		}
		if !leaving[claim{key, familyOf(address)}] {
			t.addresses.users[address], t.sockets[socket{address, l.Port, l.Protocol}] = key, key
		}
	}
	return all
}

// service makes the objects of one Service. has are its present addresses.
func (t *translation) service(key string, has []netip.Addr) *Result {
	service, r := t.Service[key], &Result{}
	allow, err := sourceRanges(service)
	if err != nil { // Without listeners, it would lose its address.
		r.problem("InvalidSourceRanges", "%v; no client is served", err)
	}
	for _, family := range familiesOf(service) {
		address, problem := t.addresses.choose(key, service, family, has)
		if problem != nil {
			r.problem(problem.Reason, "%s", problem.Message)
		}
		candidates := []netip.Addr{address}
		for _, present := range has { // If all ports of a newly requested address are taken, the old one stays.
			if familyOf(present) == family && present != address {
				candidates = append(candidates, present)
			}
		}
		for _, address := range candidates {
			if address.IsValid() && t.ports(key, address, allow, err != nil, r) {
				r.Addresses, t.addresses.users[address] = append(r.Addresses, address), key
				break
			}
		}
		inFamily := func(a netip.Addr) bool { return familyOf(a) == family }
		r.Foreign = r.Foreign || slices.ContainsFunc(Shown(service), inFamily) && !slices.ContainsFunc(slices.Concat(has, r.Addresses), inFamily)
	}
	return r
}

// ports makes a listener for each port of a Service at an address, and reports whether there is one.
func (t *translation) ports(key string, address netip.Addr, allow []netip.Prefix, closed bool, r *Result) (made bool) {
	service := t.Service[key]
	for i := range service.Spec.Ports {
		port := &service.Spec.Ports[i]
		at := socket{address, uint16(port.Port), protocolOf(*port)}
		pool := t.pool(key, port, r)
		l := config.Listener{Name: pool.Name, VIP: config.DerivedName(t.Cluster.Name, address.String()), Port: at.port, Protocol: at.protocol, Pool: pool.Name, Allow: allow}
		if address.Is6() {
			l.Name = config.DerivedName(pool.Name, "v6")
		}
		if closed {
			l.Deny = []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
		}
		switch what, user := fmt.Sprintf("%d/%s", port.Port, port.Protocol), t.sockets[at]; {
		case at.protocol != config.ProtocolTCP && at.protocol != config.ProtocolUDP:
			r.problem("UnsupportedProtocol", "port %s is not served: only TCP and UDP are supported", what)
		case user != "" && user != key:
			r.problem("PortTaken", "port %s of %s is not served, since Service %s has it: use another port or address", what, address, user)
		case t.Refused[l.Name] != "":
			r.problem("PortRefused", "port %s is not served: %s", what, t.Refused[l.Name])
		default:
			t.sockets[at], r.Listeners, made = key, append(r.Listeners, l.Name), true
			t.add(address, l, pool)
		}
	}
	return made
}

// pool returns the pool of a port.
func (t *translation) pool(key string, port *corev1.ServicePort, r *Result) config.Pool {
	service, protocol := t.Service[key], protocolOf(*port)
	p := config.Pool{
		Name:      config.DerivedName(t.Cluster.Name, key, fmt.Sprintf("%d-%s", port.Port, protocol)),
		Services:  []config.ServiceServers{{Cluster: t.Cluster.Name, Service: key, Port: uint16(port.Port), Protocol: protocol}},
		SlowStart: new(time.Duration(0)), // Readiness says when a pod can take its share.
	}
	switch {
	case toPods(t.Cluster, port): // The kubelets check the pods. This is for the time until they notice, or while the API server is away.
		p.MaxFails = 3
	case isLocal(service) && service.Spec.HealthCheckNodePort > 0:
		p.HealthCheck = &config.HealthCheck{HTTP: "/healthz", Port: uint16(service.Spec.HealthCheckNodePort)}
		// kube-proxy may learn of a node's first pod a second after Pharos. Until then it answers 503 and drops SYNs, which
		// are sent again. By default, a pool would refuse its clients instead.
		p.FailOpen = new(true)
	case protocol == config.ProtocolTCP:
		p.HealthCheck = &config.HealthCheck{}
	}
	if h := p.HealthCheck; h != nil { // A first check may come before kube-proxy knows the Service.
		h.Rise, h.FastInterval, h.DownInterval = 1, 500*time.Millisecond, 500*time.Millisecond
	}
	if service.Spec.SessionAffinity == corev1.ServiceAffinityClientIP {
		if p.Balance = config.BalanceSourceHash; !toPods(t.Cluster, port) {
			r.problem("PartialAffinity", "sessionAffinity keeps a client on one node, but kube-proxy may choose among several pods there: "+
				"set allocateLoadBalancerNodePorts to false if the pods are routable, or use externalTrafficPolicy Local with one pod on each node")
		}
	}
	switch version := service.Annotations[ProxyAnnotation]; {
	case version == "" || protocol != config.ProtocolTCP:
	case version == "v1" || version == "v2":
		p.SendProxy = config.ProxyHeader(version)
	default:
		r.problem("InvalidAnnotation", "%s is %.100q, must be v1 or v2: no PROXY header is sent", ProxyAnnotation, version)
	}
	return p
}

// sourceRanges returns the networks of the clients that a Service admits. None means all.
func sourceRanges(service *corev1.Service) (all []netip.Prefix, err error) {
	text := cmp.Or(strings.Join(service.Spec.LoadBalancerSourceRanges, ","), service.Annotations[corev1.AnnotationLoadBalancerSourceRangesKey])
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		p, err := netip.ParsePrefix(word)
		if err != nil || p.Addr().Is4In6() {
			return nil, fmt.Errorf("the source range %.100q is no network such as 192.0.2.0/24", word)
		}
		all = append(all, p.Masked())
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	return slices.Compact(all), nil
}

func (t *translation) add(address netip.Addr, l config.Listener, p config.Pool) {
	t.vips[l.VIP], t.listeners[l.Name], t.pools[p.Name] = address, l, p
}

// part returns the objects in the order of their names, so that the same Services give the same part.
func (t *translation) part() (part config.Config) {
	for _, name := range slices.Sorted(maps.Keys(t.vips)) {
		part.VIPs = append(part.VIPs, config.VIP{Name: name, Addresses: []netip.Addr{t.vips[name]}, Mode: t.Cluster.Mode})
	}
	for _, name := range slices.Sorted(maps.Keys(t.listeners)) {
		part.Listeners = append(part.Listeners, t.listeners[name])
	}
	for _, name := range slices.Sorted(maps.Keys(t.pools)) {
		part.Pools = append(part.Pools, t.pools[name])
	}
	return part.WithDefaults()
}
