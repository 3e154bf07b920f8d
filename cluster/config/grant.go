package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/grant"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
)

// last returns the last port of the range.
func (p PortGrant) last() uint16 { return cmp.Or(p.To, p.Port) }

// hasPort reports whether the grant has the VIP and the port of a listener.
func (o *Owner) hasPort(l *Listener) bool {
	return slices.ContainsFunc(o.Ports, func(p PortGrant) bool { return p.VIP == l.VIP && p.Port <= l.Port && l.Port <= p.last() })
}

// Certifies reports whether the grant has all names of a certificate chain in PEM. o may be nil.
func (o *Owner) Certifies(chain string) bool {
	if o == nil {
		return false
	}
	hosts := hostsOf([]Owner{*o})
	return !slices.ContainsFunc(grant.CertificateNames(chain), func(name string) bool { return hosts.Holder(name) == "" })
}

// Reaches returns a function that reports whether the nodes may connect to an address for an owner, which need not exist.
func (c Config) Reaches(owner string) func(netip.Addr) bool {
	networks, vips := cmp.Or(c.Grant(owner), &Owner{}).Networks, sync.OnceValue(c.VIPAddresses)
	return func(a netip.Addr) bool { return grant.Reaches(networks, a, vips()[a]) }
}

// VIPAddresses returns the set of the addresses of all VIPs.
func (c Config) VIPAddresses() map[netip.Addr]bool {
	all := make(map[netip.Addr]bool, len(c.VIPs))
	for i := range c.VIPs {
		for _, a := range c.VIPs[i].Addresses {
			all[a] = true
		}
	}
	return all
}

// hostsOf returns the granted hosts. If two grants have the same, the first counts.
func hostsOf(owners []Owner) grant.Hosts {
	hosts := grant.Hosts{}
	for _, o := range slices.Backward(owners) {
		for _, host := range o.Hosts {
			hosts[host] = o.Name
		}
	}
	return hosts
}

// changedOwners returns the owners that have other certificates, listeners, routes or pools than in an earlier
// configuration. The Platform is among them also if the VIPs or the grants have changed.
func (c Config) changedOwners(before Config) map[string]bool {
	changed := map[string]bool{}
	if !reflect.DeepEqual(before.Owners, c.Owners) || !reflect.DeepEqual(before.VIPs, c.VIPs) {
		changed[Platform] = true
	}
	eachUnmatched(before.Certificates, c.Certificates, func(c *Certificate) { changed[c.Owner] = true })
	eachUnmatched(before.Pools, c.Pools, func(p *Pool) { changed[p.Owner] = true })
	versions := map[string][2]Listener{}
	for side, list := range [2][]Listener{before.Listeners, c.Listeners} {
		for i := range list {
			both := versions[list[i].Name]
			both[side] = list[i]
			versions[list[i].Name] = both
		}
	}
	for _, both := range versions {
		was, is := &both[0], &both[1]
		if objects.Identical(was, is) {
			continue
		}
		eachUnmatched(was.Routes, is.Routes, func(r *Route) { changed[r.Owner] = true })
		if was.Routes, is.Routes = nil, nil; was.Owner == Platform && is.Owner == Platform { // Owners add certificates to it.
			was.setCertificates(nil)
			is.setCertificates(nil)
		}
		for _, l := range both {
			if l.Name != "" && !reflect.DeepEqual(was, is) {
				changed[l.Owner] = true
			}
		}
	}
	return changed
}

// eachUnmatched visits the objects of two lists that have no equal in the other one.
func eachUnmatched[T any](was, is []T, visit func(*T)) {
	if objects.SameList(was, is) {
		return
	}
	stays := make([]bool, len(was))
	for i, at := range objects.Match(was, is) {
		if at < 0 {
			visit(&is[i])
		} else {
			stays[at] = true
		}
	}
	for i := range was {
		if !stays[i] {
			visit(&was[i])
		}
	}
}

// confinement has the rules that keep each owner within its grant. Package grant says which rule applies to which key.
type confinement struct {
	relations
	walker   grant.Walker
	hosts    grant.Hosts
	vips     map[netip.Addr]bool
	platform func() map[platformValue]bool

	// These belong to the object that is being checked.
	owner       string
	grant       *Owner
	certificate *Certificate
	route       *Route
	shared      *Listener // the listener of the route, if that is the platform's
}

// platformValue is a value that the platform has for a key.
type platformValue struct{ key, text string }

// owners checks the grants, and the objects of each owner. With an Earlier configuration, it skips the owners whose
// objects are the same, since a valid object depends only on those of its owner and of the platform.
func (c relations) owners() {
	if len(c.cfg.Owners) == 0 {
		return
	}
	due := func(string) bool { return true }
	if c.Earlier != nil {
		changed := c.cfg.changedOwners(*c.Earlier)
		due = func(owner string) bool { return changed[Platform] || changed[owner] }
	}
	g := &confinement{relations: c, hosts: hostsOf(c.cfg.Owners), vips: c.cfg.VIPAddresses(), platform: sync.OnceValue(c.cfg.platformValues)}
	g.walker.Visit = g.value
	if due(Platform) {
		g.grants()
	}
	c.cfg.eachObjectOf(due, g.object)
	g.sharedCertificates()
}

// eachObjectOf visits the objects of some owners. A route comes with its listener.
func (c Config) eachObjectOf(wanted func(owner string) bool, visit func(owner, list string, i int, object any, in *Listener)) {
	for i := range c.Certificates {
		if one := &c.Certificates[i]; wanted(one.Owner) {
			visit(one.Owner, "certificates", i, one, nil)
		}
	}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if wanted(l.Owner) {
			visit(l.Owner, "listeners", i, l, nil)
		}
		list := diag.Element("listeners", i) + ".routes"
		for k := range l.Routes {
			if r := &l.Routes[k]; wanted(r.Owner) || l.Owner != Platform && wanted(l.Owner) {
				visit(r.Owner, list, k, r, l)
			}
		}
	}
	for i := range c.Pools {
		if one := &c.Pools[i]; wanted(one.Owner) {
			visit(one.Owner, "pools", i, one, nil)
		}
	}
}

// platformValues returns the services that the platform's objects use, and that owners may therefore use too.
func (c Config) platformValues() map[platformValue]bool {
	values := map[platformValue]bool{}
	w := grant.Walker{Visit: func(k *grant.Key, text string) {
		if k.Rule == grant.Resolver || k.Rule == grant.URL || k.Rule == grant.Directory || k.Rule == grant.Email {
			values[platformValue{k.Name, text}] = true
		}
	}}
	c.eachObjectOf(func(owner string) bool { return owner == Platform }, func(_, list string, i int, object any, _ *Listener) { w.Object(list, i, object) })
	return values
}

// grants checks that each grant can be used, and that no two overlap.
func (g *confinement) grants() {
	type granted struct {
		PortGrant
		owner, path string
	}
	var ports []granted
	for i := range g.cfg.Owners {
		o, path := &g.cfg.Owners[i], diag.Element("owners", i)
		for k, name := range o.Listeners {
			if at, known := g.Known["listeners"][name]; known {
				switch l := &g.cfg.Listeners[at]; {
				case l.Owner != Platform:
					g.Add(diag.Element(path+".listeners", k), "is %s, which belongs to owner %s: only the platform's listeners can be shared with owner %s", diag.Quote(name), l.Owner, o.Name)
				case l.Protocol.known() && !l.Protocol.HTTP():
					g.Add(diag.Element(path+".listeners", k), "is %s, which has protocol %s: only http and https listeners can be shared; grant a port in ports instead", diag.Quote(name), l.Protocol)
				}
			}
		}
		if len(o.Listeners) > 0 && len(o.Hosts) == 0 && g.Sure(path+".hosts") {
			g.Add(path+".hosts", "is required with listeners: an owner's routes there need granted hosts")
		}
		for k, host := range o.Hosts {
			other, holder := host, g.hosts[host]
			if holder == o.Name {
				other, holder = g.hosts.Wider(host)
			}
			if holder != "" && holder != o.Name {
				g.Add(diag.Element(path+".hosts", k), "%s of owner %s overlaps %s of owner %s: grant each host to one owner only", diag.Quote(host), o.Name, diag.Quote(other), holder)
			}
		}
		for k, p := range o.Ports {
			at := diag.Element(path+".ports", k)
			if p.last() < p.Port {
				g.Add(at+".to", "is %d, below port, which is %d: write the first port of the range in port, and the last one in to", p.To, p.Port)
			} else if p.Port > 0 {
				ports = append(ports, granted{p, o.Name, at})
			}
		}
	}
	slices.SortStableFunc(ports, func(a, b granted) int { return cmp.Or(cmp.Compare(a.VIP, b.VIP), cmp.Compare(a.Port, b.Port)) })
	var widest granted // Of the ranges so far, it ends last.
	for _, p := range ports {
		if p.VIP == widest.VIP && p.Port <= widest.last() && p.owner != widest.owner {
			g.Add(p.path, "port %d of VIP %s is granted to both owner %s and owner %s: grant each port to one owner only", p.Port, diag.Quote(p.VIP), widest.owner, p.owner)
		}
		if p.VIP != widest.VIP || p.last() > widest.last() {
			widest = p
		}
	}
}

// object checks one certificate, listener, route or pool.
func (g *confinement) object(owner, list string, i int, object any, in *Listener) {
	g.owner, g.grant, g.route, g.shared = owner, nil, nil, nil
	if g.cfg.KubernetesOf(owner) != nil {
		return // Only the controller writes these objects.
	}
	if at, known := g.Known["owners"][owner]; known {
		g.grant = &g.cfg.Owners[at]
	} else if owner != Platform {
		return // reported before
	}
	switch o := object.(type) {
	case *Certificate:
		g.certificate = o
	case *Listener:
		if owner != Platform && o.Port > 0 && !g.grant.hasPort(o) {
			g.Add(diag.Element(list, i)+".port", "is %d on VIP %s, %s", o.Port, diag.Quote(o.VIP), g.notGranted("ports", g.portHolder(o)))
		}
	case *Route:
		switch g.route = o; {
		case in.Owner == owner:
		case in.Owner != Platform:
			g.Add(diag.Element(list, i), "belongs to %s, but its listener to owner %s: only the platform's listeners can be shared", OwnerName(owner), in.Owner)
			return
		case !slices.Contains(g.grant.Listeners, in.Name):
			g.Add(diag.Element(list, i), "is on listener %s, %s", diag.Quote(in.Name), g.notGranted("listeners", ""))
			return
		default:
			if g.shared = in; len(o.Hosts) == 0 && o.HostRegex == "" {
				g.Add(diag.Element(list, i)+".hosts", "is required on the shared listener %s: list hosts from the grant of owner %s", diag.Quote(in.Name), owner)
			}
		}
	}
	g.walker.Object(list, i, object)
}

func (g *confinement) portHolder(l *Listener) string {
	for i := range g.cfg.Owners {
		if g.cfg.Owners[i].hasPort(l) {
			return g.cfg.Owners[i].Name
		}
	}
	return ""
}

// notGranted ends a message about something that a key of the grant lacks. holder has it instead, or is "".
func (g *confinement) notGranted(key, holder string) string {
	if holder != "" {
		return fmt.Sprintf("which is granted to owner %s, not to owner %s: use what the grant has in %s", holder, g.owner, key)
	}
	return fmt.Sprintf("which is not granted to owner %s: the platform must have it in %s of the grant", g.owner, key)
}

func (g *confinement) refuse(format string, args ...any) { g.Add(g.walker.Path(), format, args...) }

// value checks one value by the rule of its key.
func (g *confinement) value(k *grant.Key, text string) {
	if k.Ref != "" {
		g.reference(k, text)
	}
	if g.owner == Platform {
		return
	}
	likePlatform := func() bool { return g.platform()[platformValue{k.Name, text}] }
	switch k.Rule {
	case grant.Closed:
		g.refuse("is for the platform only, not for owner %s, since %s", g.owner, k.Why())
	case grant.Address, grant.Server:
		if a := addressIn(text); formats.NotUnicast(a) == "" { // The format refuses other addresses.
			g.address(a)
		} else if strings.HasPrefix(text, formats.SocketPrefix+"/") {
			g.refuse("is a unix socket on the nodes, which owner %s cannot use: write an address in networks of the grant", g.owner)
		}
	case grant.Resolver, grant.URL:
		a := addressIn(text)
		if u, err := url.Parse(text); k.Rule == grant.URL && err == nil {
			a = addressIn(u.Hostname())
		}
		switch {
		case g.reaches(a), likePlatform():
		case a.IsValid():
			g.address(a)
		default:
			g.refuse("has a host name, which could lead out of the networks of owner %s: write an address in networks of the grant, or exactly what the platform uses for this key", g.owner)
		}
	case grant.Directory:
		if !grant.IsPublicDirectory(text) && !likePlatform() {
			g.refuse("is a CA that owner %s cannot use: use Let's Encrypt, or the directory of one of the platform's certificates", g.owner)
		}
	case grant.Email:
		if !likePlatform() {
			g.refuse("would replace the contact of the account that owner %s shares with the platform: remove it", g.owner)
		}
	case grant.Domain:
		g.host(text)
	case grant.Challenge:
		if a := g.certificate.ACME; a.Challenge == ChallengeDNS && a.DNS == nil {
			g.refuse("is dns-01 without dns, which runs a program on the nodes: name a server of owner %s in dns, or use another challenge", g.owner)
		}
	case grant.Dataplane:
		if Dataplane(text) == DataplaneKernel || Dataplane(text) == DataplaneAuto {
			g.refuse("is %s, which is for the platform only, not for owner %s, since all listeners share the kernel's tables: remove it", text, g.owner)
		}
	case grant.Header, grant.SharedRoute:
		if g.shared != nil {
			g.onShared(k, text)
		}
	}
}

// addressIn returns the IP address of a text that is one, with or without a port.
func addressIn(text string) netip.Addr {
	if at, err := netip.ParseAddrPort(text); err == nil {
		return at.Addr()
	}
	a, _ := netip.ParseAddr(text) // It is zero after an error.
	return a
}

func (g *confinement) reaches(a netip.Addr) bool {
	return grant.Reaches(g.grant.Networks, a, g.vips[a])
}

func (g *confinement) address(a netip.Addr) {
	switch {
	case g.reaches(a):
	case formats.NotUnicast(a) != "":
		g.refuse("has %s, %s", a, formats.NotUnicast(a))
	case Covers(g.grant.Networks, a):
		g.refuse("has %s, which leads to the nodes themselves or to their link, so a wider network does not include it: the platform must have this address in networks of the grant of owner %s", a, g.owner)
	default:
		g.refuse("has the address %s, %s", a, g.notGranted("networks", ""))
	}
}

func (g *confinement) host(name string) {
	if holder := g.hosts.Holder(name); holder != g.owner {
		g.refuse("is %s, %s", diag.Quote(name), g.notGranted("hosts", holder))
	}
}

// reference checks that a name is that of an object of the same owner.
func (g *confinement) reference(k *grant.Key, name string) {
	at, known := g.Known[k.Ref][name]
	if !known || g.owner == Platform && k.Name == "ListenerTLS.certificates" { // see sharedCertificates
		return
	}
	other := Platform
	switch k.Ref {
	case "certificates":
		other = g.cfg.Certificates[at].Owner
	case "listeners":
		other = g.cfg.Listeners[at].Owner
	case "pools":
		other = g.cfg.Pools[at].Owner
	}
	if other != g.owner {
		kind := strings.TrimSuffix(k.Ref, "s")
		g.refuse("%s %s belongs to %s, so %s cannot use it: name one of its own %s", kind, diag.Quote(name), OwnerName(other), OwnerName(g.owner), k.Ref)
	}
}

// onShared checks a value in an owner's route on a listener of the platform.
func (g *confinement) onShared(k *grant.Key, text string) {
	l, r := g.shared, g.route
	refuse := func(found bool, effect, remedy string) {
		if found {
			g.refuse("would let owner %s %s the platform's listener %s: %s", g.owner, effect, diag.Quote(l.Name), remedy)
		}
	}
	switch k.Name {
	case "Route.hosts":
		g.host(text)
	case "Route.host_regex":
		refuse(true, "match any host of", "list granted hosts in hosts")
	case "Route.ban":
		refuse(true, "ban clients from all hosts of", "use ban in limits, which applies to the route only")
	case "Route.max_body":
		if most := l.Limits.Body; most > 0 && (*r.MaxBody == 0 || *r.MaxBody > most) {
			refuse(true, "exceed limits.body of", fmt.Sprintf("write 1 to %d", most))
		}
	case "Route.auth":
		refuse(l.Auth.On() && !r.Auth.On(), "switch off the auth of", "remove it")
	case "Need.respond":
		refuse(l.Auth.On(), "respond without the auth of", "remove it, or use failure_pages")
	case "Route.waf":
		refuse(l.WAF.On() && !r.WAF.On(), "switch off the waf of", "remove it, and ask the platform for exclusions")
	default: // grant.Header
		refuse(l.HSTS != nil && strings.EqualFold(text, "Strict-Transport-Security"), "change the hsts of", "remove it")
	}
}

// sharedCertificates checks the owners' certificates on the platform's listeners, which select them by their names.
func (g *confinement) sharedCertificates() {
	type served struct{ owner, chain string }
	vetted := map[served]bool{} // To parse a thousand certificates would take too long for each change.
	if was := g.Earlier; was != nil && reflect.DeepEqual(was.Owners, g.cfg.Owners) {
		was.eachShared(func(_ *Listener, _, _, at int) {
			vetted[served{was.Certificates[at].Owner, was.Certificates[at].Chain}] = true
		})
	}
	g.cfg.eachShared(func(l *Listener, i, k, at int) {
		cert := &g.cfg.Certificates[at]
		owner, known := g.Known["owners"][cert.Owner]
		path := func() string { return fmt.Sprintf("listeners[%d].tls.certificates[%d]", i, k) }
		switch g.owner = cert.Owner; {
		case !known:
		case !slices.Contains(g.cfg.Owners[owner].Listeners, l.Name):
			g.Add(path(), "is on listener %s, %s", diag.Quote(l.Name), g.notGranted("listeners", ""))
		case k == 0:
			g.Add(path(), "belongs to owner %s, but the first certificate is the default for all hosts: the platform must have one of its own on this listener", g.owner)
		case !vetted[served{cert.Owner, cert.Chain}]:
			vetted[served{cert.Owner, cert.Chain}] = true
			names := grant.CertificateNames(cert.Chain)
			if n := slices.IndexFunc(names, func(name string) bool { return g.hosts.Holder(name) != g.owner }); n >= 0 {
				g.Add(diag.Element("certificates", at)+".chain", "is on the shared listener %s and has the name %s, %s",
					diag.Quote(l.Name), diag.Quote(names[n]), g.notGranted("hosts", g.hosts.Holder(names[n])))
			}
		}
	})
}

// eachShared visits the owners' certificates on the platform's listeners: number k of listener i is Certificates[at].
func (c Config) eachShared(visit func(l *Listener, i, k, at int)) {
	indexes := lazyIndexes(c.Certificates)
	for i := range c.Listeners {
		l := &c.Listeners[i]
		for k, name := range l.certificates() {
			if at, known := indexes()[name]; known && l.Owner == Platform && c.Certificates[at].Owner != Platform {
				visit(l, i, k, at)
			}
		}
	}
}

// foreignZone is the message for a zone that two owners name.
func foreignZone(zone, first, second string) string {
	return fmt.Sprintf("is %s, which both %s and %s use: a zone belongs to one owner, so choose another name", diag.Quote(zone), OwnerName(first), OwnerName(second))
}
