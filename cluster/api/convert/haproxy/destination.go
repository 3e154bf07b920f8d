package haproxy

import (
	"cmp"
	"net/netip"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// originalTo adds the header field of option originalto to requests for the servers of a backend. HAProxy adds it once,
// after all rules. The backend's name for it counts before the frontend's, and an except of either leaves it out.
func (b *builder) originalTo(backend *section, changes *changes) {
	name, excepted := "", false
	var named *directive.Directive
	for _, s := range []*section{b.frontend, backend} {
		line := s.last("option", "originalto")
		if line == nil || !s.http() {
			continue
		}
		args := places(line.Words[2:], "header", "except")
		name, named = cmp.Or(args["header"], "X-Original-To"), line
		b.c.account.Say(line, convert.Converted, "")
		if args["except"] == "" {
			continue
		}
		inside, err := b.connectsTo(args["except"])
		if err != nil {
			b.c.account.Say(line, convert.Lost, err.Error())
		}
		excepted = excepted || inside
	}
	if named == nil || excepted {
		return
	}
	does, unneeded, err := b.c.editTo("add", name, "${vip.address}", false)
	if err == nil && unneeded == "" {
		err = does.change(changes)
	}
	if err != nil {
		b.c.account.Say(named, convert.Lost, err.Error())
	}
}

// connectsTo reports whether the listener's clients connect to an address in a network. It returns an error if the file
// does not tell.
func (b *builder) connectsTo(text string) (bool, error) {
	n, err := network(text)
	if err != nil {
		return false, err
	}
	if len(b.l.AcceptProxy) == 0 && !b.bind.handed { // otherwise, the address can be that of a PROXY header
		if a, err := netip.ParseAddr(b.bind.address); err == nil && !a.IsUnspecified() {
			return n.Contains(a), nil
		}
		if n.Addr().IsLoopback() && (n.Bits() >= 8 && n.Addr().Is4() || n.IsSingleIP()) {
			return b.bind.local, nil // no VIP is such an address
		}
	}
	return false, unable("a route has no condition on the address that the client has connected to, so servers always get the field: take it out at the listeners in " + text)
}
