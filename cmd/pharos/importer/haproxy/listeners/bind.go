package listeners

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cfg"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/resolve"
)

// ports gives each address and port to one listener.
type ports struct {
	*resolve.Model

	taken    map[string]*cfg.Section // It says which section uses each address and port.
	lastTwin map[string]int          // It has the port of the last sibling of each bind, where the search for a free port continues.
	allBinds map[string]bool         // It caches the result of bound.
}

// binds returns what a frontend listens to, by TCP and by QUIC. HAProxy 1.x also had the address behind the name of the
// section.
func (c *ports) binds(s *cfg.Section) (all, quic []resolve.Bind) {
	add := func(line *directive.Directive, addresses string, words []string) {
		for address := range strings.SplitSeq(c.File.Expand(addresses), ",") {
			if c.Links.BySocket[c.Links.SocketOf(address)].Line == line {
				continue // See handoff and serveLinks.
			}
			kind, rest, _ := strings.Cut(address, "@")
			overQUIC := rest != "" && strings.HasPrefix(kind, "quic")
			if overQUIC {
				address = rest
			}
			some, reason := resolve.AddressesOf(address)
			switch {
			case reason != "":
				c.Account.Say(line, importer.Lost, reason)
				continue
			case len(all)+len(quic)+len(some) > resolve.MaxPorts:
				c.Account.Say(line, importer.Lost, fmt.Sprintf("a frontend can become %d listeners at most", resolve.MaxPorts))
				continue
			case overQUIC:
				for _, b := range some {
					b.Line, b.Words = line, words
					quic = append(quic, b)
				}
				continue
			}
			note := ""
			if some[0].Local {
				note = onlyLocal
			} else if some[0].Named {
				note = "the listener uses the VIPs: make sure that this host name resolves to them, and that everyone who can reach them may use this service"
			}
			c.Account.Say(line, importer.Converted, note)
			for _, b := range some {
				b.Line, b.Words, b.TLS = line, words, slices.Contains(words, "ssl")
				at := b.Place()
				switch other, same := c.taken[at], slices.IndexFunc(all, b.SameClients); {
				case other == nil:
					c.taken[at] = s
					all = append(all, b)
				case other != s:
					c.Account.Say(line, importer.Lost, fmt.Sprintf("%s already uses port %d: %s", other.Name, b.Port, byChance))
				case same >= 0 && all[same].DiffersIn(b) != "":
					c.secondBind(&all[same], b)
				default: // A bind for all clients takes the place of one for the machine itself.
					if i := slices.IndexFunc(all, func(have resolve.Bind) bool { return have.Local && have.Port == b.Port }); i >= 0 && b.Address == "" && !b.Local {
						all[i] = b
					}
				}
			}
		}
	}
	if at := s.Head.Arg(2); strings.Contains(at, ":") {
		add(s.Head, at, s.Head.From(3))
	}
	for _, line := range s.OwnNamed("bind") {
		add(line, line.Arg(1), line.From(2))
	}
	return all, quic
}

const onlyLocal = "only programs on the nodes can reach this listener, and they must connect to the VIP"

const byChance = "HAProxy distributes connections randomly between two binds on the same address, but Pharos gives all of them to the first"

// secondBind reports a bind that has other options than an earlier one for the same clients. It takes the place of that one
// if only it requires client certificates, since its clients would otherwise get in without one.
func (c *ports) secondBind(first *resolve.Bind, b resolve.Bind) {
	c.Draft.Spend(b.Line.At, len(first.Words)/2)
	if c.joinCertificates(first, b) {
		return
	}
	word := first.DiffersIn(b)
	note := fmt.Sprintf("port %d is bound twice with different %s, but one listener serves the clients of both: use the same options", b.Port, word)
	if b.RequiresCertificate() && !first.RequiresCertificate() {
		*first, b = b, *first
	} else if word == "ssl" {
		note = fmt.Sprintf("port %d is bound both with and without TLS: %s", b.Port, byChance)
	}
	c.Account.Say(b.Line, importer.Lost, note)
}

// joinCertificates gives a bind the certificates of a second one, and reports whether the two differ in nothing else.
func (c *ports) joinCertificates(first *resolve.Bind, b resolve.Bind) bool {
	if !first.DiffersOnlyInCertificates(b) {
		return false
	}
	for _, name := range resolve.BindArguments(b.Words)["crt"] {
		first.Words = append(slices.Clip(first.Words), "crt", name)
	}
	c.Account.Say(b.Line, importer.Converted, fmt.Sprintf("port %d is bound twice: one listener has the certificates of both, and chooses by the server name", b.Port))
	return true
}

// byDestination adds a bind for each address that a frontend for all addresses asks for by dst. So each of its
// listeners knows what its clients have connected to.
func (c *ports) byDestination(s *cfg.Section, binds []resolve.Bind) []resolve.Bind {
	addresses := destinations(s)
	if len(addresses) == 0 || len(addresses)*len(binds) > resolve.MaxPorts {
		return binds
	}
	bound := c.bound()
	all := slices.Clone(binds)
	for i, b := range binds {
		if b.Address != "" || b.Local || slices.Contains(b.Words, "accept-proxy") || slices.Contains(b.Words, "transparent") {
			continue
		}
		all[i].Except = addresses
		for _, a := range addresses {
			if at := fmt.Sprintf("%s %d", a, b.Port); !bound[at] && c.taken[at] == nil {
				c.taken[at], b.Address = s, a.String()
				all = append(all, b)
				c.Account.Say(b.Line, importer.Converted, "each address in a dst condition becomes a VIP with its own listener: remove the addresses that this machine does not have")
			}
		}
	}
	return all
}

// destinations returns the single addresses that the conditions of a section name for dst.
func destinations(s *cfg.Section) (all []netip.Addr) {
	for _, line := range s.Lines() {
		named := false
		for i, word := range line.Words {
			if word == "dst" && i > 0 && (line.Words[i-1] == "{" || line.Words[i-1] == "!{" || line.Words[0] == "acl" && i == 2) || word == "}" {
				named = word == "dst"
			}
			if !named {
				continue
			}
			if n, err := cfg.ParseNetwork(word); err == nil && n.IsSingleIP() && n.Addr().IsGlobalUnicast() && !slices.Contains(all, n.Addr()) {
				all = append(all, n.Addr())
			}
		}
	}
	return all
}

// bound returns the addresses and ports of all bind lines, as the keys of taken.
func (c *ports) bound() map[string]bool {
	if c.allBinds == nil {
		c.allBinds = map[string]bool{}
		for _, s := range c.File.Sections {
			for _, b := range resolve.ListensTo(c.File, s) {
				c.allBinds[b.Place()] = true
			}
		}
	}
	return c.allBinds
}

// addSibling adds a listener for some clients of another one's port. It needs a port of its own, which is the
// first free one from 10000 above.
func (c *ports) addSibling(s *cfg.Section, l *importer.Listener, b resolve.Bind, name string) *importer.Listener {
	from := b.Place()
	number := max(10000+int(b.Port)%50000, c.lastTwin[from])
	for c.taken[fmt.Sprintf("%s %d", b.Address, number)] != nil {
		number++
	}
	c.lastTwin[from] = number
	c.taken[fmt.Sprintf("%s %d", b.Address, number)] = s
	other := c.Draft.AddListener(name)
	other.At, other.Bind, other.Port, other.Protocol = b.Line.At, b.Address, uint16(number), config.ProtocolTCP
	other.Local, other.DirectClients = l.Local, l.DirectClients
	other.AcceptProxy, other.Allow, other.Deny, other.ClientLimit = l.AcceptProxy, l.Allow, l.Deny, l.ClientLimit
	other.Comments.Add("port", fmt.Sprintf("Clients arrive on port %d, through the listener %s. Every listener must also have its own port.", b.Port, l.Name))
	return other
}
