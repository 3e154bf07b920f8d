package haproxy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// This file is about frontends that bind the same address and port. HAProxy uses SO_REUSEPORT, so the kernel gives each
// connection to one of them at random. That is mostly a mistake, but the import cannot know which frontend was meant, and
// the servers of each one get clients today.

// maxSharing limits the frontends of one port.
const maxSharing = 100

// sharer is the bind of such a frontend.
type sharer struct {
	*section
	line *directive.Directive
}

// sharePorts moves the frontends of a shared port to local addresses, and adds a section that distributes the connections.
// The method binds reports the ports that cannot be shared.
func (c *converter) sharePorts() {
	var order []string
	byPlace := map[string][]sharer{}
	stays := map[string]bool{} // A bind that cannot move would take the place from the new section.
	for _, s := range c.sections {
		if s.kind == "backend" && slices.ContainsFunc(s.lines(), asksDestination) {
			return // Behind a PROXY header, such rules are lost.
		}
		if s.kind != "frontend" && s.kind != "listen" || isDisabled(s) {
			continue
		}
		statistics := c.isStatistics(s)
		for _, line := range append(slices.Clip(s.ownNamed("bind")), s.head) {
			addresses := c.expand(line.Arg(1))
			if line == s.head {
				addresses = line.Arg(2)
			}
			for address := range strings.SplitSeq(addresses, ",") {
				all, _ := addressesOf(address)
				c.draft.Spend(line.At, len(all)/8)
				for _, b := range all {
					at := fmt.Sprintf("%s %d", b.address, b.port)
					if len(all) > 1 || b.local || address != addresses || line == s.head || statistics {
						stays[at] = true
					} else if byPlace[at] = append(byPlace[at], sharer{s, line}); len(byPlace[at]) == 2 {
						order = append(order, at)
					}
				}
			}
		}
	}
	for i, at := range order {
		if all := byPlace[at]; !stays[at] && i < 256 && len(all) <= maxSharing && c.canShare(all) {
			c.distribute(all, byte(i))
		}
	}
}

// canShare reports whether the binds belong to different frontends, and whether each can get each client.
func (c *converter) canShare(all []sharer) bool {
	kind := func(s sharer) [2]bool {
		address := c.expand(s.line.Arg(1))
		return [2]bool{strings.Count(address, ":") > 1 || strings.HasPrefix(address, "ipv6@"), s.acceptsProxy()}
	}
	for i, s := range all {
		c.draft.Spend(s.line.At, len(s.lines())/4)
		if b, _ := addressesOf(c.expand(s.line.Arg(1))); kind(s) != kind(all[0]) || b[0].named || i > 0 && s.section == all[i-1].section || !s.canMove() {
			return false
		}
	}
	return true
}

func (s sharer) acceptsProxy() bool { return slices.Contains(s.line.Words, "accept-proxy") }

// canMove reports whether a frontend does the same at a local address, where a PROXY header names its clients.
func (s sharer) canMove() bool {
	if slices.ContainsFunc(s.line.From(2), func(word string) bool {
		return slices.Contains([]string{"interface", "namespace", "transparent"}, word)
	}) {
		return false
	}
	return !slices.ContainsFunc(s.lines(), func(d *directive.Directive) bool {
		// A rule on the connection becomes one on the session, which runs after the header. Both kinds cannot be mixed.
		return asksDestination(d) || begins(d, "tcp-request", "connection") &&
			(s.acceptsProxy() || strings.HasPrefix(d.Arg(2), "track-sc") || s.last("tcp-request", "session") != nil || len(s.ownNamed("bind")) > 1 || d.Arg(2) == "expect-proxy" || !slices.Contains(s.own, d))
	})
}

func asksDestination(d *directive.Directive) bool {
	return slices.Contains(d.Words, "dst") || slices.Contains(d.Words, "dst_port")
}

// distribute moves the frontends of one port, and adds the section in front of them. Each port has another number, which
// becomes a part of its local addresses.
func (c *converter) distribute(all []sharer, number byte) {
	first := all[0].line
	b, _ := addressesOf(c.expand(first.Arg(1)))
	name := fmt.Sprintf("shared-%d", b[0].port)
	door := &section{kind: "listen", name: name, head: &directive.Directive{At: first.At, Words: []string{"listen", name}}, acls: map[string][]*directive.Directive{}}
	door.head.Comments = []string{"Several frontends had this port. As in HAProxy, each connection goes to any one of them."}
	add := func(from *directive.Directive, words ...string) {
		door.own = append(door.own, &directive.Directive{At: from.At, Words: words})
	}
	add(first, "mode", "tcp")
	add(first, "timeout", "tunnel", "24h") // The listeners behind it end idle connections.
	if all[0].acceptsProxy() {
		add(first, "bind", first.Arg(1), "accept-proxy")
	} else {
		add(first, "bind", first.Arg(1))
	}
	note := fmt.Sprintf("%d frontends have port %d, and the listener %s distributes the connections among them as HAProxy does: if that is a mistake, remove one and import again", len(all), b[0].port, name)
	for i, s := range all {
		local := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 254, number, byte(i + 1)}), b[0].port).String()
		add(s.line, "server", s.name, local, "send-proxy-v2")
		s.line.Source = s.line.String()
		s.line.Words = slices.Concat([]string{"bind", local, "accept-proxy"}, s.line.From(2))
		for _, d := range s.own {
			if onConnection(d) {
				d.Source, d.Words[1] = d.String(), "session"
			}
		}
		s.shared = note
	}
	c.sections = append(c.sections, door)
}
