package tls

import (
	"cmp"
	"crypto/tls"
	"errors"
	"slices"
	"strings"
	"time"
)

// names finds the certificates of one listener by server name. It is
// immutable.
type names struct {
	exact map[string][]*entry // by name
	// wildcard has the entries for wildcards, by the part of the name after the
	// first label. An asterisk matches exactly one label (RFC 9525 section 6.3).
	wildcard map[string][]*entry
	fallback []*entry
}

// newNames makes the index of entries, which must have at least one element and
// be in the order of the listener's configuration. Each list is sorted by rank,
// then by this order. A list may have several certificates for the same name,
// since clients support different algorithms.
func newNames(entries []*entry) *names {
	n := &names{exact: make(map[string][]*entry), wildcard: make(map[string][]*entry)}
	for _, e := range entries {
		for _, name := range e.names {
			if domain, ok := strings.CutPrefix(name, "*."); ok {
				n.wildcard[domain] = append(n.wildcard[domain], e)
			} else {
				n.exact[name] = append(n.exact[name], e)
			}
		}
	}
	for _, list := range n.wildcard {
		byRank(list)
	}
	for name, list := range n.exact {
		byRank(list)
		// If a client supports none of the certificates for the exact name, or
		// all of them have expired, one for a wildcard may still work.
		_, domain, _ := strings.Cut(name, ".")
		for _, e := range n.wildcard[domain] {
			if !slices.Contains(list, e) {
				list = append(list, e)
			}
		}
		n.exact[name] = list
	}
	// The default is the first certificate, together with the others for the
	// same name. They may have another key type or period of validity.
	first := entries[0]
	n.fallback = []*entry{first}
	if len(first.names) > 0 {
		name := first.names[0]
		list := n.exact[name]
		if domain, ok := strings.CutPrefix(name, "*."); ok {
			list = n.wildcard[domain]
		}
		for _, e := range list {
			if e != first && e.from.Owner == first.from.Owner {
				n.fallback = append(n.fallback, e)
			}
		}
		byRank(n.fallback)
	}
	return n
}

func byRank(list []*entry) {
	slices.SortStableFunc(list, func(a, b *entry) int { return cmp.Compare(a.rank, b.rank) })
}

// lookup returns the certificates for a server name, or the default ones if there
// is no certificate for the name.
func (n *names) lookup(server string) []*entry {
	if list := n.matching(server); list != nil {
		return list
	}
	return n.fallback
}

// matching returns the certificates for a server name, regardless of case, or nil.
func (n *names) matching(server string) []*entry {
	server = strings.ToLower(server)
	if list := n.exact[server]; list != nil {
		return list
	}
	if label, domain, ok := strings.Cut(server, "."); ok && label != "" {
		return n.wildcard[domain]
	}
	return nil
}

var errNoCertificate = errors.New("no certificate for this client")

// choose returns the first certificate for the client's server name that the
// client supports and that is valid now. A certificate that has expired, or is
// not valid yet, is thus replaced at once by any other valid one. This may be
// one of another key type, or, unlike in Caddy, one for a wildcard instead of
// the exact name, since clients accept wildcards but not expired certificates.
// If no certificate is valid, choose returns the first one that the client
// supports. The owner can then see the error, and clients that ignore the expiry
// can still connect.
func (n *names) choose(hello *tls.ClientHelloInfo, now time.Time) (*tls.Certificate, error) {
	list := n.lookup(hello.ServerName)
	if len(list) == 0 {
		return nil, errNoCertificate
	}
	if len(list) > 1 {
		// The name has already been matched, so check only the algorithms.
		nameless := *hello
		nameless.ServerName = ""
		for _, valid := range []bool{true, false} {
			for _, e := range list {
				if e.valid(now) == valid && nameless.SupportsCertificate(&e.plain) == nil {
					return e.at(now), nil
				}
			}
		}
	}
	// If the client does not support this certificate, the handshake fails with
	// the right alert.
	return list[len(list)-1].at(now), nil
}
