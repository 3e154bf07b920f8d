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
