package resolve

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/parse"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/report"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/vars"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// Server is a server block.
type Server struct {
	*Scope
	Context *Context // This is the block that it is in.

	listens      []Listen
	hosts        []string            // They are in the order of the file, without the regular expressions.
	hostSuffixes []*regex.Expression // They match the names with a trailing wildcard, such as www.example.*.
	HostRegexes  []*regex.Expression
	Root         *Location // This is the root of its tree of locations.
	// NeedsCertificate says that its routes ask for a client's certificate, since not all servers of the port do.
	NeedsCertificate bool
	DirectoriesWith  map[string][]string               // It has the directories of the paths of all locations, by the last segment.
	HasRewrite       bool                              // The block or one of its locations has a rewrite.
	byName           map[string]*directive.Directive   // See NamedLocation.
	indexSteps       map[string][]*directive.Directive // See StepsForIndex.
	passesTo         map[string]bool                   // See Destinations.
}

// Env is what each converter of a server block reads, and reports to.
type Env struct {
	*report.Report
	Regexes *regex.Cache
	Context *Context
	Server  *Server
}

// Listen is what one listen directive says.
type Listen struct {
	From           *directive.Directive
	bind           string // It is an address, a unix socket, or "" for all addresses.
	port           uint16
	SSL, isDefault bool
	Proxy, UDP     bool
	IPv6, quic     bool
}

// Label begins the names of the server's routes.
func (v *Server) Label() string {
	if len(v.hosts) > 0 {
		return strings.TrimLeft(v.hosts[0], "*.")
	}
	return "default"
}

// newServer reads what a server block listens to, and for which names.
func newServer(c *Context, s *Scope) *Server {
	v := &Server{Scope: s, Context: c, HasRewrite: s.Has("rewrite"), DirectoriesWith: map[string][]string{}, indexSteps: map[string][]*directive.Directive{}}
	legacy := s.Value("ssl") == "on"
	for _, d := range s.All("listen") {
		l, last, why := parseListen(d)
		if why != "" {
			c.Say(d, importer.Lost, why)
			continue
		}
		if l.quic && s.Value("http3") == "off" {
			c.Say(d, importer.NotNeeded, "http3 is off")
			continue
		}
		l.SSL = l.SSL || legacy
		c.Say(d, importer.Converted, "")
		for port := int(l.port); port <= int(last) && port < int(l.port)+maxPorts; port++ {
			one := l
			one.port = uint16(port)
			v.listens = append(v.listens, one)
		}
	}
	if len(s.All("listen")) == 0 {
		v.listens = []Listen{{From: s.Directive, port: 80, SSL: legacy}}
	}
	for _, d := range s.All("server_name") {
		c.Say(d, importer.Converted, "")
		for _, name := range d.Args() {
			v.addName(d, strings.ToLower(name), name)
		}
	}
	return v
}

// FirstName returns the value of $server_name. It is the first name, even if that is _ or a regex.
func (v *Server) FirstName() string {
	all := v.All("server_name")
	if len(all) == 0 {
		return ""
	}
	name := all[0].Arg(1)
	if !strings.HasPrefix(name, "~") {
		name = strings.ToLower(strings.TrimPrefix(name, "."))
	}
	return vars.Literal(name)
}

// KeepsUnderscores returns the directive by which a server accepts such fields, or nil.
func (v *Server) KeepsUnderscores() *directive.Directive {
	switch {
	case v.Value("underscores_in_headers") == "on":
		return v.Get("underscores_in_headers")
	case v.Value("ignore_invalid_headers") == "off":
		return v.Get("ignore_invalid_headers")
	}
	return nil
}

// BelievesProxyHeader reports whether a server takes the address of a client from the PROXY header.
func (v *Server) BelievesProxyHeader() bool {
	return len(v.List("set_real_ip_from")) > 0 && (v.Up.Name() == "stream" || v.Value("real_ip_header") == "proxy_protocol")
}

// Remark adds a note to the report, at most once for the server block.
func (v *Server) Remark(d *directive.Directive, note string) { v.Context.Remark(v.Directive, d, note) }

const lineFeedNote = "in this server block's regexes, . matches a line feed (%0A) in the path, and $ does not match before a line feed"

// RemarkLineFeed notes an expression for paths that a line feed can make a difference to.
func (v *Server) RemarkLineFeed(d *directive.Directive, expression string) {
	if strings.Contains(expression, "$") || strings.Contains(expression, ".*") || strings.Contains(expression, ".+") {
		v.Remark(d, lineFeedNote)
	}
}

// Destinations returns the hosts and upstreams to which the locations of a server block pass requests.
func (v *Server) Destinations() map[string]bool {
	if v.passesTo != nil {
		return v.passesTo
	}
	v.passesTo = map[string]bool{}
	for _, l := range v.All("location") {
		for _, pass := range l.All("proxy_pass") {
			t, _ := parse.ParseTarget(pass.Arg(1))
			v.passesTo[t.Host] = true
		}
		for _, pass := range l.All("fastcgi_pass", "uwsgi_pass") {
			v.passesTo[pass.Arg(1)] = true
		}
	}
	return v.passesTo
}

// Socket is an address and a port, with the servers that listen there.
type Socket struct {
	Bind    string
	Port    uint16
	UDP     bool
	Listen  Listen // This is the first server's listen, with ssl and proxy_protocol if any server has them.
	Servers []*Server
	Default *Server // This default server gets the names that no server has.
	IPv6    bool    // The server in first listens on IPv6.
	HTTP3   bool    // A server listens to the port by QUIC too.
}

// Sockets reads the server blocks, and returns what they listen to, in the order of the file.
func (c *Context) Sockets() []*Socket {
	var all []*Socket
	var servers []*Server
	for _, d := range c.block.All("server") {
		c.Say(d, importer.Converted, "")
		v := newServer(c, NewScope(d, c.block))
		servers = append(servers, v)
		for _, l := range v.listens {
			if l.quic {
				continue
			}
			i := slices.IndexFunc(all, func(s *Socket) bool { return s.Bind == l.bind && s.Port == l.port && s.UDP == l.UDP })
			if i < 0 {
				i = len(all)
				all = append(all, &Socket{Bind: l.bind, Port: l.port, UDP: l.UDP, Listen: l, Default: v, IPv6: l.IPv6})
			}
			s := all[i]
			s.Listen.SSL = s.Listen.SSL || l.SSL
			s.Listen.Proxy = s.Listen.Proxy || l.Proxy
			// Each family has a default server of its own. That of IPv4 counts, since it has the most clients.
			if s.IPv6 && !l.IPv6 || l.isDefault && s.IPv6 == l.IPv6 {
				s.Default, s.IPv6 = v, l.IPv6
			}
			if n := len(s.Servers); n == 0 || s.Servers[n-1] != v {
				s.Servers = append(s.Servers, v)
			}
		}
	}
	for _, v := range servers {
		v.addHTTP3(all)
	}
	return all
}

// addHTTP3 marks the sockets with TLS whose port the server also listens to by QUIC.
func (v *Server) addHTTP3(sockets []*Socket) {
	public := func(bind string) bool { a, err := netip.ParseAddr(bind); return err == nil && !a.IsLoopback() }
	for _, l := range v.listens {
		if !l.quic {
			continue
		}
		v.Context.Spend(l.From.At, len(sockets)/16)
		found := false
		for _, s := range sockets {
			overlaps := s.Bind == l.bind || s.Bind == "" && public(l.bind) || l.bind == "" && public(s.Bind)
			if overlaps && s.Port == l.port && s.Listen.SSL && v.Up.Name() != "stream" && slices.Contains(s.Servers, v) {
				s.HTTP3, found = true, true
			}
		}
		if !found {
			v.Context.Say(l.From, importer.Lost, importer.NoTCPTwin)
		}
	}
}

// NoUnixSocket is the note for a listen that cannot move to the VIP.
const NoUnixSocket = "Pharos cannot listen on a unix socket: use an address and a port"

// IsUnix reports whether the address is a unix socket.
func (l Listen) IsUnix() bool { return strings.HasPrefix(l.bind, "unix:") }

// maxPorts limits how many listeners a range of ports becomes.
const maxPorts = 100

func parseListen(d *directive.Directive) (l Listen, last uint16, why string) {
	l = Listen{From: d, port: 80}
	where := d.Arg(1)
	for i, word := range d.Args() {
		switch {
		case i == 0:
		case word == "ssl":
			l.SSL = true
		case word == "default_server", word == "default":
			l.isDefault = true
		case word == "proxy_protocol":
			l.Proxy = true
		case word == "udp":
			l.UDP = true
		case word == "quic", word == "http3":
			l.quic = true
		}
	}
	if strings.HasPrefix(where, "unix:") {
		if l.bind = string(parse.Endpoint(where, 0)); l.bind == "" {
			return l, 0, NoUnixSocket
		}
		if l.SSL {
			l.port = 443 // Redirects name no port here.
		}
		return l, l.port, ""
	}
	if name := vars.InEnvironment().FindStringSubmatch(where); name != nil {
		return l, 0, vars.UnsetVariable(name[1])
	}
	host, port := where, ""
	switch {
	case !strings.Contains(where, ":") && strings.Trim(where, "0123456789-") == "":
		host, port = "", where
	case strings.Contains(where, "]:") || !strings.HasPrefix(where, "[") && strings.Contains(where, ":"):
		var err error
		if host, port, err = net.SplitHostPort(where); err != nil {
			return l, 0, "the value is not a valid address and port"
		}
	}
	host, l.IPv6 = strings.Trim(host, "[]"), strings.HasPrefix(where, "[")
	if port != "" {
		from, to, isRange := strings.Cut(port, "-")
		n, err := strconv.ParseUint(from, 10, 16)
		if err != nil || n == 0 {
			return l, 0, "the port is not valid"
		}
		l.port = uint16(n)
		if isRange {
			m, err := strconv.ParseUint(to, 10, 16)
			if err != nil || m < n {
				return l, 0, "the port range is not valid"
			}
			last = uint16(m)
		}
	}
	last = max(last, l.port)
	if host == "localhost" || host == "::1" {
		host = "127.0.0.1"
	}
	a, err := netip.ParseAddr(host)
	switch {
	case host == "" || host == "*" || err == nil && a.IsUnspecified():
	case err != nil:
		return l, 0, "the import does not resolve host names in listen: use an IP address"
	default:
		l.bind = a.Unmap().String()
	}
	return l, last, ""
}
