package config

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// Server is one backend server of a pool.
type Server struct {
	Name string `json:"name" required:"true" format:"name"` // the server's name in commands, logs and metrics, which is unique in its pool
	// Address is an IP address or host name with a port, such as 10.0.1.10:8080 or app.internal:8080, or a unix socket, such
	// as unix:/run/app.sock. Each node resolves a host name itself (see `resolvers`), and follows its changes. All its
	// addresses are used, and each has the server's weight, limit and health check. With a unix socket, each node uses its
	// local socket at that path, and Pharos needs write permission for it.
	Address     Endpoint `json:"address" required:"true" format:"server_address"`
	Weight      *int     `json:"weight" default:"1" filled:"true" range:"0..256"` // the server's share of the traffic, relative to the other servers; with 0, it gets no new requests
	Backup      bool     `json:"backup"`                                          // makes it a backup server, which is used only when no primary is available; see all_backups
	Zone        string   `json:"zone" format:"name"`                              // where the server is; a node of another zone uses it only if less than half of the weight of its own is available, or its own refuse or are full; hash algorithms, active_passive, dsr and tunnel ignore it; default: it counts as in every zone
	Unchecked   bool     `json:"unchecked"`                                       // excludes the server from the pool's health check, so it counts as healthy; use it for a backup that only shows an error page
	MaxRequests int      `json:"max_requests" range:"0..10000000"`                // the limit of concurrent requests to this server; it overrides the pool's max_requests_per_server unless it is 0
	// CheckPort is the port for this server's health check, instead of health_check.port: for example, with several
	// instances on one machine.
	CheckPort uint16 `json:"check_port" range:"1..65535"`
	// CheckAddress is the IP address for this server's health check, instead of health_check.address: for example, in a
	// management network.
	CheckAddress netip.Addr `json:"check_address"`
	// CheckHost is like check_address, but a host name, such as that of the Patroni behind a PgBouncer. It is resolved like
	// the names of servers, and the check goes to its first address. While it has no address, the server gets no traffic.
	CheckHost string `json:"check_host" format:"server_host"`
	AgentPort uint16 `json:"agent_port" range:"1..65535"` // the port of this server's agent, instead of agent.port
	// Connection overrides the pool's connection settings for this server. Two servers may have the same address if only one
	// has tls, or if they differ in tls.server_name or send_proxy. Default: the pool's settings.
	Connection *Connection `json:"connection" null:"write {} for a connection in clear and without a PROXY header, or remove it to use the settings of the pool"`
}

// checkServers refuses a server that repeats another. Servers at one address can still be different ones, such as two sites behind
// a router that chooses by the server name. One of them then has the key connection, so a cluster with nodes that lack this key
// never stores such a pool, and the kernel never forwards to it.
func (p Pool) checkServers(c *Checker, path string) {
	type way struct {
		address    Endpoint
		encrypted  bool
		serverName string
		header     ProxyHeader
	}
	owners := make(map[way]string, len(p.Servers))
	for i, s := range p.Servers {
		if s.CheckAddress.IsValid() || s.CheckHost != "" {
			s.checkProbeAddress(c, diag.Element(path, i))
		}
		to := p.ConnectionTo(s)
		key := way{address: s.Address, header: to.SendProxy}
		if to.TLS != nil {
			key.encrypted, key.serverName = true, to.TLS.ServerName
		}
		switch other, taken := owners[key]; {
		case !taken:
			owners[key] = s.Name
		case formats.NotServerAddress(string(s.Address)) == "":
			c.Add(diag.Element(path, i)+".address", "%s is the address of server %s already", s.Address, diag.Quote(other))
		}
	}
}

func (s Server) checkProbeAddress(c *Checker, path string) {
	c.Alone(path, s, "check_address", "check_host")
	if reason := formats.NotUnicast(s.CheckAddress); reason != "" && s.CheckAddress.IsValid() {
		c.Add(path+".check_address", "is %s, %s", s.CheckAddress, reason)
	}
	if s.Address.Socket() != "" && s.CheckPort == 0 && c.Sure(path+".check_port") {
		c.Add(path+".check_port", "is required for a check at another machine: the server has a unix socket, and so no port")
	}
}

// Connection overrides the pool's connection settings for one server. It replaces all three keys of the pool, so `{}`
// means plain text, HTTP/1.1 and no PROXY header. Any other connection must repeat the pool's `tls`, and its own `tls` the
// pool's `ca`. Health checks follow it as they follow the pool's keys.
type Connection struct {
	TLS       *PoolTLS    `json:"tls" described:"later" switch:"absent"` // uses TLS to this server; default: plain text
	HTTP2     bool        `json:"http2"`                                 // uses HTTP/2 to this server, like http2 of a pool
	SendProxy ProxyHeader `json:"send_proxy" words:"v1 v2 v2_tls"`       // sends a PROXY protocol header of this version, like send_proxy of a pool; default: no header
}

// ConnectionTo returns the connection settings for one of AllServers.
func (p Pool) ConnectionTo(s Server) Connection {
	if s.Connection != nil {
		return *s.Connection
	}
	return Connection{TLS: p.TLS, HTTP2: p.HTTP2, SendProxy: p.SendProxy}
}

// Encrypts reports whether the pool or one of its servers has TLS.
func (p Pool) Encrypts() bool {
	return p.TLS != nil || slices.ContainsFunc(p.AllServers(), func(s Server) bool { return p.ConnectionTo(s).TLS != nil })
}

// connections yields the connection settings of the pool at path and the overrides of its servers, each with its path.
func (p Pool) connections(path string) iter.Seq2[string, Connection] {
	return func(yield func(string, Connection) bool) {
		if !yield(path, p.ConnectionTo(Server{})) {
			return
		}
		for i, s := range p.Servers {
			if s.Connection != nil && !yield(diag.Element(path+".servers", i)+".connection", *s.Connection) {
				return
			}
		}
		for i, d := range p.ServersByDNS {
			if d.Connection != nil && !yield(diag.Element(path+".servers_by_dns", i)+".connection", *d.Connection) {
				return
			}
		}
	}
}

// Endpoint is where a server listens: an address or a host name, and a port; or a unix socket. It
// is in the form in which Endpoints are compared: names in lower case, addresses as net/netip
// writes them, and sockets as unix:/run/app.sock.
type Endpoint string

// EndpointAt returns the Endpoint of an address.
func EndpointAt(a netip.AddrPort) Endpoint { return Endpoint(a.String()) }

// AddrPort returns the address, if the Endpoint has one. For a host name it returns the zero
// value, which is not valid.
func (e Endpoint) AddrPort() netip.AddrPort {
	a, _ := netip.ParseAddrPort(string(e)) // It is zero after an error.
	return a
}

// Split returns the host name or the address, without brackets, and the port. A unix socket has no
// port, and is returned whole.
func (e Endpoint) Split() (host string, port uint16) {
	i := strings.LastIndexByte(string(e), ':')
	if i < 0 || e[0] == '/' || strings.HasPrefix(string(e), rowsPrefix) || strings.HasPrefix(string(e), servicePrefix) || e.Socket() != "" { // see ServersFrom.where
		return string(e), 0
	}
	n, err := strconv.ParseUint(string(e[i+1:]), 10, 16)
	if err != nil {
		return string(e), 0
	}
	return strings.Trim(string(e[:i]), "[]"), uint16(n)
}

// Host returns the host name, or "" if the Endpoint has an address or is a unix socket.
func (e Endpoint) Host() string {
	if e.Socket() != "" || e.AddrPort().IsValid() {
		return ""
	}
	host, _ := e.Split()
	return host
}

// canonicalEndpoint returns the Endpoint that a text means. formats.Check finds out whether it is
// one.
func canonicalEndpoint(s string) Endpoint {
	if a, err := netip.ParseAddrPort(s); err == nil {
		return EndpointAt(a)
	}
	return Endpoint(strings.ToLower(s))
}

// SetCanonical stores the one spelling of an endpoint that a document has in the field with a format.
func (e *Endpoint) SetCanonical(text, format string) {
	if *e = canonicalEndpoint(text); format == "server_address" {
		*e = canonicalServer(text)
	}
}

// Servers can listen on a unix socket, if they run on the same machine as Pharos.

// Socket returns the path of a unix socket, or "" if the Endpoint is none.
func (e Endpoint) Socket() string {
	if path, ok := strings.CutPrefix(string(e), formats.SocketPrefix); ok && strings.HasPrefix(path, "/") {
		return path
	}
	return ""
}

// canonicalServer returns the Endpoint that a text means. Unix sockets can be written as HAProxy
// (/run/app.sock, unix@/run/app.sock), nginx (unix:/run/app.sock) and gRPC
// (unix:///run/app.sock) do. notServerAddress finds out whether it is one.
func canonicalServer(s string) Endpoint {
	path, ok := strings.CutPrefix(s, "unix@")
	if !ok {
		path, ok = strings.CutPrefix(s, formats.SocketPrefix)
	}
	switch {
	case strings.HasPrefix(s, "/"):
		path = s
	case !ok, !formats.NotPort(path): // a host may be called unix
		return canonicalEndpoint(s)
	case strings.HasPrefix(path, "///"):
		path = path[2:]
	}
	return Endpoint(formats.SocketPrefix + path)
}

// checkSockets checks that the health check of a pool can reach servers with a unix socket.
func (p Pool) checkSockets(c *Checker, path string) {
	h := p.HealthCheck
	if h == nil || !slices.ContainsFunc(p.Servers, func(s Server) bool { return s.Address.Socket() != "" }) {
		return
	}
	if h.Port > 0 || !c.Sure(path+".health_check.port") {
		return
	}
	if c.Has(path+".health_check", "address", *h) {
		c.Add(path+".health_check.address", "also needs port: a server of the pool has a unix socket, and so no port")
	} else if h.DNS != nil {
		c.Add(path+".health_check.dns", "uses UDP, but a server of the pool has a unix socket: set port for the check")
	}
}

// checkDatagrams refuses unix sockets in a pool of UDP listeners.
func (p Pool) checkDatagrams(c *Checker, path string, users []*Listener) {
	udp := slices.IndexFunc(users, func(l *Listener) bool { return l.Protocol == ProtocolUDP })
	if udp < 0 {
		return
	}
	for i, s := range p.Servers {
		if s.Address.Socket() != "" {
			c.Add(diag.Element(path+".servers", i)+".address", "is a unix socket, which listener %s cannot use, since it is udp", diag.Quote(users[udp].Name))
		}
	}
}

// ZonedPools yields each pool whose servers have zones, with the reason why the nodes must ignore them, or "".
func (c Config) ZonedPools() iter.Seq2[*Pool, string] {
	return func(yield func(*Pool, string) bool) {
		var inKernel map[string][]*Listener // by pool
		for i := range c.Pools {
			p := &c.Pools[i]
			if !slices.ContainsFunc(p.Servers, func(s Server) bool { return s.Zone != "" }) &&
				!slices.ContainsFunc(p.ServersByDNS, func(d DNSServers) bool { return d.Zone != "" }) {
				continue
			}
			if inKernel == nil {
				inKernel = c.kernelListeners()
			}
			if !yield(p, p.ignoresZones(inKernel[p.Name])) {
				return
			}
		}
	}
}

// kernelListeners returns the listeners that the kernel forwards, by pool.
func (c Config) kernelListeners() map[string][]*Listener {
	all, index := map[string][]*Listener{}, c.Index()
	for i := range c.Listeners {
		if l := &c.Listeners[i]; l.InKernel() && len(index.Unforwardable(l.Name)) == 0 {
			all[l.Pool] = append(all[l.Pool], l)
		}
	}
	return all
}

func (p *Pool) ignoresZones(inKernel []*Listener) (why string) {
	if p.Balance == BalanceActivePassive || strings.HasSuffix(string(p.Balance), "_hash") {
		return fmt.Sprintf("with balance %s, all nodes must choose the same server", p.Balance)
	}
	for _, l := range inKernel {
		switch {
		case l.Forward.Mode == ForwardDSR || l.Forward.Mode == ForwardTunnel:
			return fmt.Sprintf("listener %s has forward mode %s, in which all nodes must choose the same server", l.Name, l.Forward.Mode)
		case p.HealthCheck == nil:
			return fmt.Sprintf("the kernel forwards listener %s, and cannot leave a dead zone without a health_check", l.Name)
		case p.MaxRequestsPerServer > 0 || slices.ContainsFunc(p.AllServers(), func(s Server) bool { return s.MaxRequests > 0 }):
			return fmt.Sprintf("the kernel forwards listener %s, and cannot spill to another zone when servers reach their request limit", l.Name)
		}
	}
	return ""
}
