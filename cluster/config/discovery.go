package config

import (
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// ServersFrom is service discovery: it says where the nodes find servers. Set one of `dns`, `file` and `rows`.
type ServersFrom struct {
	// DNS is the name of SRV records (RFC 2782), such as `_http._tcp.app.internal`, or a host name with a port, such as
	// app.internal:8080. SRV records have a port, a weight and a priority: servers with the lowest priority number are the
	// primaries, and the others are backups.
	DNS Endpoint `json:"dns" format:"dns_source"`
	// File is the path of a file on each node, which is reloaded when it changes. Each line has a server's address and port,
	// followed by its weight unless that is 1.
	File string `json:"file" format:"file" max:"4096"`
	// Rows selects the rows of the registry's table that have this pool_name. They are the servers.
	Rows  string `json:"rows" max:"200"`
	Table string `json:"table" format:"table" max:"200"` // the table with the rows; default: registry.table
	Max   int    `json:"max" range:"1..1000"`            // the maximum number of servers from dns or file, chosen by priority and then by address; default 100
}

// ResolveDefaults sets the largest number of servers, unless they are rows.
func (f *ServersFrom) ResolveDefaults() {
	if f.Rows == "" {
		orDefault(&f.Max, 100)
	}
}

// Resolvers sets the DNS servers that resolve the host names of servers, and how long their answers are cached.
type Resolvers struct {
	// Addresses are the IP addresses of DNS servers, with the port unless that is 53. Default: each node's system resolver,
	// with /etc/hosts and /etc/resolv.conf.
	Addresses []Endpoint `json:"addresses" format:"name_server" max:"8"`
	// Names are DNS servers by host name and port, such as consul.internal:8600. Each node looks these up with its system
	// resolver, and queries them after those in `addresses`.
	Names   []Endpoint    `json:"names" format:"name_server_host" max:"8"`
	Family  Family        `json:"family" default:"both" words:"ipv4 ipv6 both"` // the address family to use
	Timeout time.Duration `json:"timeout" range:"10ms..1m"`                     // how long to wait for a DNS server in `addresses` or `names`; default: 2s
	MinTTL  time.Duration `json:"min_ttl" default:"5s" range:"1s..24h"`         // the minimum time for which an answer is cached
	MaxTTL  time.Duration `json:"max_ttl" default:"1m" range:"1s..24h"`         // the maximum time for which an answer is cached
	// HoldMissing is how long the last known addresses stay in use after resolvers first say that a name does not exist
	// (NXDOMAIN), or has no address of any family. If it has other addresses, these replace the old ones at once.
	HoldMissing time.Duration `json:"hold_missing" default:"5m" range:"1s..8760h"`
	// HoldFailed is how long the last known addresses stay in use when resolvers fail or do not answer. It applies
	// separately to each address family and each SRV target.
	HoldFailed time.Duration `json:"hold_failed" default:"24h" range:"1s..8760h"`
}

// ResolveDefaults sets the timeout, if name servers are given.
func (r *Resolvers) ResolveDefaults() {
	if len(r.Addresses)+len(r.Names) > 0 {
		orDefault(&r.Timeout, 2*time.Second)
	}
}

// EffectiveResolvers returns the pool's Resolvers with all defaults.
func (p Pool) EffectiveResolvers() Resolvers { return effective(p.Resolvers) }

// EffectiveMax returns how many of the found servers are used.
func (f ServersFrom) EffectiveMax() int {
	schema.FillInAll(&f)
	return f.Max
}

// Family is a family of IP addresses.
type Family string

// The families.
const (
	FamilyIPv4 Family = "ipv4"
	FamilyIPv6 Family = "ipv6"
	FamilyBoth Family = "both"
)

// Discovered is the name of the server that stands for all that ServersFrom finds.
const Discovered = "discovered"

// AllServers returns the servers of a pool, and those that stand for what ServersByDNS, Services and ServersFrom find.
func (p Pool) AllServers() []Server {
	all := slices.Clip(p.Servers)
	for _, d := range p.ServersByDNS {
		all = append(all, d.server())
	}
	for _, s := range p.Services {
		all = append(all, s.server())
	}
	if p.ServersFrom == nil {
		return all
	}
	return append(all, Server{Name: Discovered, Address: p.ServersFrom.where(), Weight: new(1)})
}

// where returns a placeholder address for servers that are not known yet.
func (f ServersFrom) where() Endpoint {
	if f.File != "" {
		return Endpoint(f.File)
	}
	if f.Rows != "" {
		return Endpoint(rowsPrefix + f.Rows)
	}
	return f.DNS
}

// usesDiscovery reports whether only the running nodes know how many servers the pool has.
func (p Pool) usesDiscovery() bool {
	return p.ServersFrom != nil || len(p.ServersByDNS)+len(p.Services) > 0 || slices.ContainsFunc(p.Servers, func(s Server) bool { return s.Address.Host() != "" || s.CheckHost != "" })
}

// checkDiscovery checks where a pool's servers are from.
func (p Pool) checkDiscovery(c *Checker, path string) {
	if f := p.ServersFrom; f != nil {
		at := path + ".servers_from"
		if !c.Alone(at, *f, "dns", "file", "rows") && c.Sure(at+".dns") && c.Sure(at+".file") && c.Sure(at+".rows") {
			c.Add(at, "needs dns, file or rows")
		}
		if f.Rows == "" && c.Sure(at+".rows") {
			c.Useless(at, *f, "rows only", "table")
		} else if f.Rows != "" {
			c.Useless(at, *f, "dns and file only: all rows are used", "max")
		}
		for i, s := range p.Servers {
			if s.Name == Discovered {
				c.Add(diag.Element(path+".servers", i)+".name", "is %s, which is reserved for the servers that servers_from finds", diag.Quote(s.Name))
			}
		}
	}
	p.checkServersByDNS(c, path)
	r := p.Resolvers
	if r == nil {
		return
	}
	if !p.usesDiscovery() && c.Sure(path+".servers") && c.Sure(path+".servers_from") && c.Sure(path+".servers_by_dns") {
		c.Useless(path, p, "a server with a host name, or with servers_from, only", "resolvers")
		return
	}
	full := effective(r)
	if full.MinTTL > full.MaxTTL {
		c.Add(path+".resolvers.min_ttl", "is %s, above max_ttl, which is %s", schema.FormatDuration(full.MinTTL), schema.FormatDuration(full.MaxTTL))
	}
	if len(r.Addresses)+len(r.Names) == 0 && c.Sure(path+".resolvers.addresses") && c.Sure(path+".resolvers.names") {
		c.Useless(path+".resolvers", *r, "addresses only", "timeout")
	}
}

// DNSServers describes the servers that each node discovers under one DNS name. Commands treat them as one server.
type DNSServers struct {
	Name        string   `json:"name" required:"true" format:"name"`      // the name of the group in commands, which must differ from the names of the pool's other servers
	DNS         Endpoint `json:"dns" required:"true" format:"dns_source"` // the name of SRV records, or a host name with a port, as in servers_from.dns
	Max         int      `json:"max" default:"100" range:"1..1000"`       // the maximum number of servers, chosen by priority and then by address
	Weight      *int     `json:"weight" default:"1" range:"0..256"`       // the weight of each server; with 1, the weights of SRV records apply
	Backup      bool     `json:"backup"`                                  // makes them backup servers, which are used only when no primary is available
	Zone        string   `json:"zone" format:"name"`                      // where they are, like zone of a single server
	Unchecked   bool     `json:"unchecked"`                               // excludes them from the pool's health check
	MaxRequests int      `json:"max_requests" range:"0..10000000"`        // the limit of concurrent requests for each server, like max_requests of a single server
	// Connection overrides the pool's connection settings for these servers. Default: the pool's settings.
	Connection *Connection `json:"connection" null:"write {} for a connection in clear and without a PROXY header, or remove it to use the settings of the pool" described:"later"`
}

// server returns the server that stands for all that are found.
func (d DNSServers) server() Server {
	schema.FillInAll(&d)
	return Server{Name: d.Name, Address: d.DNS, Weight: d.Weight, Backup: d.Backup, Zone: d.Zone, Unchecked: d.Unchecked, MaxRequests: d.MaxRequests, Connection: d.Connection}
}

// MostFound returns the maximum number of discovered addresses that are used for one of AllServers. 0 means no limit.
func (p Pool) MostFound(server string) int {
	if p.ServersFrom != nil && server == Discovered && p.Source() == "" {
		return p.ServersFrom.EffectiveMax()
	}
	for _, d := range p.ServersByDNS {
		if d.Name == server {
			schema.FillInAll(&d)
			return d.Max
		}
	}
	return 0
}

// checkServersByDNS checks that commands can tell these from the other servers of their pool.
func (p Pool) checkServersByDNS(c *Checker, path string) {
	for i, d := range p.ServersByDNS {
		at := diag.Element(path+".servers_by_dns", i)
		if d.Name == Discovered && p.ServersFrom != nil || d.Name != "" && slices.ContainsFunc(p.Servers, func(s Server) bool { return s.Name == d.Name }) {
			c.Add(at+".name", "is %s, which is the name of another server of the pool", diag.Quote(d.Name))
		}
		if d.Unchecked && p.HealthCheck == nil && c.Sure(path+".health_check") {
			c.Useless(at, d, "health_check only", "unchecked")
		}
	}
}
