package registry

import "slices"

// DNSServers are the servers that each node finds at one name. For commands, they are one server.
type DNSServers struct {
	Name        string   `json:"name" required:"true" format:"name"`      // which no server of the pool has
	DNS         Endpoint `json:"dns" required:"true" format:"dns_source"` // as in servers_from
	Max         int      `json:"max" default:"100" range:"1..1000"`       // the first so many by priority and address are used
	Weight      *int     `json:"weight" default:"1" range:"0..256"`       // of each; with 1, the weights of SRV records count
	Backup      bool     `json:"backup"`                                  // used only when no primary is usable
	Unchecked   bool     `json:"unchecked"`                               // the pool's health check leaves them out
	MaxRequests int      `json:"max_requests" range:"0..10000000"`        // of each, as that of a server
	// Connection is that of each. Absent: as the pool says.
	Connection *Connection `json:"connection" null:"write {} for a connection in clear and without a PROXY header, or take it out for that of the pool" described:"later"`
}

// server returns the server that stands for all that are found.
func (d DNSServers) server() Server {
	fill(valueOf(&d), true, "")
	return Server{Name: d.Name, Address: d.DNS, Weight: d.Weight, Backup: d.Backup, Unchecked: d.Unchecked, MaxRequests: d.MaxRequests, Connection: d.Connection}
}

// MostFound returns how many of the addresses are used that nodes find for one of AllServers. It is 0 if all are.
func (p Pool) MostFound(server string) int {
	if p.ServersFrom != nil && server == Discovered && p.Source() == "" {
		return p.ServersFrom.EffectiveMax()
	}
	for _, d := range p.ServersByDNS {
		if d.Name == server {
			fill(valueOf(&d), true, "")
			return d.Max
		}
	}
	return 0
}

// serversByDNS checks that commands can tell these from the other servers of their pool.
func (c *checker) serversByDNS(p string, o Pool) {
	for i, d := range o.ServersByDNS {
		at := element(p+".servers_by_dns", i)
		if d.Name == Discovered && o.ServersFrom != nil || d.Name != "" && slices.ContainsFunc(o.Servers, func(s Server) bool { return s.Name == d.Name }) {
			c.add(at+".name", "is %s, which is the name of another server of the pool", quote(d.Name))
		}
		if d.Unchecked && o.HealthCheck == nil && c.sure(p+".health_check") {
			c.useless(at, d, "health_check only", "unchecked")
		}
	}
}
