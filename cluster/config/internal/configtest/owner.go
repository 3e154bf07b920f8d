package configtest

import (
	"net/netip"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
)

// addOwner adds a grant with one object of each kind. They have a VIP of their own, so that they fit any configuration.
func (g *generator) addOwner(c *config.Config) {
	owner := genName().Draw(g.T, "owner")
	const name = "of.the.owner"
	added := config.Config{
		VIPs: []config.VIP{{Name: name, Addresses: []netip.Addr{netip.MustParseAddr("198.18.78.1")}}},
		Owners: []config.Owner{{
			Name: owner, Listeners: []string{"shared.with.owner"}, Hosts: []string{g.text("route_host"), "owned.test"},
			Ports:    []config.PortGrant{{VIP: name, Port: 8000, To: rapid.Uint16Range(8000, 65535).Draw(g.T, "to")}},
			Networks: []netip.Prefix{netip.MustParsePrefix("10.79.0.0/16")},
		}},
		Certificates: []config.Certificate{{Name: name, Owner: owner, ACME: &config.ACME{Domains: []string{"owned.test"}, TermsAgreed: true}}},
		Listeners: []config.Listener{
			{Name: "shared.with.owner", VIP: name, Port: 80, Protocol: config.ProtocolHTTP, RedirectHTTPS: &config.RedirectHTTPS{}, Routes: []config.Route{
				{Name: name, Owner: owner, Hosts: []string{"owned.test"}, Pool: name},
			}},
			{Name: name, Owner: owner, VIP: name, Port: 8000, Protocol: config.ProtocolTCP, Pool: name},
		},
		Pools: []config.Pool{{Name: name, Owner: owner, Servers: []config.Server{{Name: "a", Address: "10.79.0.1:80"}}}},
	}.WithDefaults()
	c.VIPs, c.Owners, c.Certificates = append(c.VIPs, added.VIPs...), added.Owners, append(c.Certificates, added.Certificates...)
	c.Listeners, c.Pools = append(c.Listeners, added.Listeners...), append(c.Pools, added.Pools...)
}

// addKubernetes adds a cluster, and a pool with one of its Services.
func (g *generator) addKubernetes(c *config.Config) {
	k := config.Kubernetes{Name: rapid.StringMatching(`[a-z0-9][a-z0-9_.-]{0,39}`).Draw(g.T, "cluster"), Kubeconfig: g.text("file")}
	k.Targets = rapid.SampledFrom([]config.Targets{"", config.TargetsNodePorts, config.TargetsPods}).Draw(g.T, "targets")
	if g.bool("has addresses") {
		k.Mode = rapid.SampledFrom([]config.Mode{"", config.ModeBGP, config.ModeARP}).Draw(g.T, "mode")
		k.Addresses, k.DefaultClass = []netip.Prefix{netip.MustParsePrefix("198.18.79.0/24")}, g.bool("default class")
	}
	service := config.ServiceServers{
		Cluster: k.Name, Service: rapid.StringMatching(`[a-z0-9]{1,63}/[a-z][a-z0-9-]{0,62}`).Draw(g.T, "service"),
		Port: rapid.Uint16Min(1).Draw(g.T, "port"), Weight: new(rapid.IntRange(0, 256).Draw(g.T, "weight")),
		Protocol: rapid.SampledFrom([]config.Protocol{"", config.ProtocolTCP, config.ProtocolUDP}).Draw(g.T, "protocol"),
	}
	added := config.Config{Kubernetes: []config.Kubernetes{k}, Pools: []config.Pool{{Name: "of.kubernetes", Services: []config.ServiceServers{service}}}}.WithDefaults()
	if k.Addresses != nil && g.bool("has a Service's VIP") {
		c.VIPs = append(c.VIPs, config.VIP{Name: "of.kubernetes", Owner: k.Owner(), Addresses: []netip.Addr{netip.MustParseAddr("198.18.79.1")}, Mode: config.ModeBGP})
		c.Owners = append(c.Owners, config.Owner{Name: k.Owner()})
	}
	c.Kubernetes, c.Pools = added.Kubernetes, append(c.Pools, added.Pools...)
}
