package nginx

import (
	"cmp"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// server is a server block.
type server struct {
	*scope
	listens []listen
	names   []string      // in the order of the file, without regular expressions
	tails   []*expression // of names such as www.example.*
	regexes []*expression
	root    *location // of its locations
	// certificate says that its routes ask for a client's certificate, since not all servers of the port do.
	certificate bool
}

// listen is what one listen directive says.
type listen struct {
	from          *directive.Directive
	bind          string // "" for all addresses
	port          uint16
	secure, first bool
	proxy, udp    bool
	six           bool // for IPv6
}

// label begins the names of the server's routes.
func (s *server) label() string {
	if len(s.names) > 0 {
		return strings.TrimPrefix(s.names[0], "*.")
	}
	return "default"
}

// newServer reads what a server block listens to, and for which names.
func (c *converter) newServer(s *scope) *server {
	v := &server{scope: s}
	legacy := s.value("ssl") == "on"
	for _, d := range s.All("listen") {
		l, last, why := parseListen(d)
		if why != "" {
			c.Say(d, convert.Lost, why)
			continue
		}
		l.secure = l.secure || legacy
		c.Say(d, convert.Converted, "")
		for port := int(l.port); port <= int(last) && port < int(l.port)+maxPorts; port++ {
			one := l
			one.port = uint16(port)
			v.listens = append(v.listens, one)
		}
	}
	if len(s.All("listen")) == 0 {
		v.listens = []listen{{from: s.Directive, port: 80, secure: legacy}}
	}
	for _, d := range s.All("server_name") {
		c.Say(d, convert.Converted, "")
		for _, name := range d.Args() {
			c.serverName(v, d, strings.ToLower(name), name)
		}
	}
	return v
}

// maxPorts limits how many listeners a range of ports becomes.
const maxPorts = 100

func parseListen(d *directive.Directive) (l listen, last uint16, why string) {
	l = listen{from: d, port: 80}
	where := d.Arg(1)
	for i, word := range d.Args() {
		switch {
		case i == 0:
		case word == "ssl":
			l.secure = true
		case word == "default_server", word == "default":
			l.first = true
		case word == "proxy_protocol":
			l.proxy = true
		case word == "udp":
			l.udp = true
		case word == "quic", word == "http3":
			return l, 0, "Pharos does not support HTTP/3: clients use HTTP/2"
		}
	}
	if strings.HasPrefix(where, "unix:") {
		return l, 0, "Pharos cannot listen on a unix socket: use an address and a port"
	}
	if name := inEnvironment().FindStringSubmatch(where); name != nil {
		return l, 0, "set the environment variable " + name[1] + ", with the value used for nginx"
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
	host, l.six = strings.Trim(host, "[]"), strings.HasPrefix(where, "[")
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

// serverName adds a name to a server.
func (c *converter) serverName(v *server, d *directive.Directive, name, asWritten string) {
	name = strings.TrimSuffix(name, ".")
	if rest, isRegex := strings.CutPrefix(asWritten, "~"); isRegex {
		e, err := newExpression(rest, true)
		if err != nil {
			c.Say(d, convert.Lost, "Pharos uses RE2, which does not support this regex: "+shortError(err))
			return
		}
		v.regexes = append(v.regexes, e)
		return
	}
	switch {
	case name == "_" || name == "" || name == "*":
		return // no host has this name
	case strings.HasPrefix(name, "."): // .example.com
		v.names = append(v.names, name[1:], "*"+name)
		return
	case strings.HasSuffix(name, ".*"):
		e, err := newExpression("^"+regexp.QuoteMeta(strings.TrimSuffix(name, "*"))+".+$", false)
		if err == nil {
			v.tails = append(v.tails, e)
		}
		return
	case name == "$hostname":
		c.Say(d, convert.Lost, "$hostname is not converted: replace it with the machine's host name")
		return
	}
	if variable := inEnvironment().FindStringSubmatch(asWritten); variable != nil {
		c.Say(d, convert.Lost, "set the environment variable "+variable[1]+", with the value used for nginx")
		return
	}
	if host := registryHost(name); host != "" {
		v.names = append(v.names, host)
		return
	}
	if registryHost(strings.ReplaceAll(name, "_", "x")) != "" { // no name of the Internet, but some send it
		if e, err := newExpression("^"+regexp.QuoteMeta(name)+"$", false); err == nil {
			v.regexes = append(v.regexes, e)
			return
		}
	}
	c.Say(d, convert.Converted, "no valid request can have the host "+name+", so it is left out")
}

// registryHost returns a name as routes have it, or "" if it is none.
func registryHost(name string) string {
	if a, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil {
		if a.Is6() {
			return "[" + a.String() + "]"
		}
		return a.String()
	}
	if registry.Unfit("route_host", name) != "" {
		return ""
	}
	return name
}

// named are the requests for some names of a server.
type named struct {
	server *server
	hosts  []string
	regex  *expression
	rest   bool // all names that no other server has
}

// inOrderOfNames returns the names of all servers of a port, those first that nginx prefers: exact ones,
// then the longest wildcards, then expressions in the order of the file, then the default server.
func inOrderOfNames(servers []*server, first *server) []named {
	type one struct {
		name   string
		server *server
	}
	var exact, wild []one
	seen := map[string]bool{}
	var all, tails, regexes []named
	for _, s := range servers {
		for _, name := range s.names {
			if seen[name] {
				continue // nginx warns, and ignores it
			}
			seen[name] = true
			if strings.HasPrefix(name, "*.") {
				wild = append(wild, one{name, s})
			} else {
				exact = append(exact, one{name, s})
			}
		}
		for _, e := range s.tails {
			tails = append(tails, named{server: s, regex: e})
		}
		for _, e := range s.regexes {
			regexes = append(regexes, named{server: s, regex: e})
		}
	}
	slices.SortStableFunc(wild, func(a, b one) int { return cmp.Compare(len(b.name), len(a.name)) })
	place := map[*server]int{}
	for _, o := range exact {
		i, known := place[o.server]
		if !known {
			i = len(all)
			place[o.server] = i
			all = append(all, named{server: o.server})
		}
		all[i].hosts = append(all[i].hosts, o.name)
	}
	for _, o := range wild {
		all = append(all, named{server: o.server, hosts: []string{o.name}})
	}
	slices.SortStableFunc(tails, func(a, b named) int { return cmp.Compare(len(b.regex.text), len(a.regex.text)) })
	all = append(append(all, tails...), regexes...)
	all = joined(all)
	// The default server takes what nobody else does, so its own names need no routes unless another
	// server would take them first.
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].server != first {
			continue
		}
		others := slices.ContainsFunc(all[i+1:], func(o named) bool { return o.server != first && o.overlaps(all[i]) })
		grouped := all[i].regex != nil && all[i].regex.numGroups() > 0 // its groups are empty for other names
		if !others && !grouped {
			all = slices.Delete(all, i, i+1)
		}
	}
	return append(all, named{server: first, rest: true})
}

// joined puts names of one server together, unless those of another server between them count first.
func joined(all []named) []named {
	next := map[*server]int{} // the next group of a server
	gone := make([]bool, len(all))
	for i := len(all) - 1; i >= 0; i-- {
		j, known := next[all[i].server]
		if all[i].regex != nil {
			continue
		}
		if known && !slices.ContainsFunc(all[i+1:j], func(o named) bool { return o.server != all[i].server && o.overlaps(all[i]) }) {
			all[j].hosts = append(all[i].hosts, all[j].hosts...)
			gone[i] = true
			continue
		}
		next[all[i].server] = i
	}
	var left []named
	for i, n := range all {
		if !gone[i] {
			left = append(left, n)
		}
	}
	return left
}

// overlaps reports whether a request can be for names of both.
func (n named) overlaps(o named) bool {
	if o.regex != nil {
		return true
	}
	for _, host := range o.hosts {
		domain, wild := strings.CutPrefix(host, "*")
		if n.regex != nil && (wild || n.regex.re().MatchString(host)) {
			return true
		}
		for _, own := range n.hosts {
			ownDomain, ownWild := strings.CutPrefix(own, "*")
			if own == host || ownWild && strings.HasSuffix(host, ownDomain) || wild && strings.HasSuffix(own, domain) {
				return true
			}
		}
	}
	return false
}
