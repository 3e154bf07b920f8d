package resolve

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cfg"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cond"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/doctext"
)

// Bind is one address and port that a frontend listens to.
type Bind struct {
	Line    *directive.Directive
	Address string // empty: all of the machine
	Port    uint16
	TLS     bool
	Words   []string        // behind the address
	Except  []netip.Addr    // addresses that have binds of their own; see byDestination
	Local   bool            // for programs of its own machine alone
	Named   bool            // by a host name, which the VIPs stand in for
	Socket  config.Endpoint // See importer.Listener.
	Handed  bool            // its clients come from another listener, and cannot be handed off again

	LoopbackDiffers *bool // destined sets it when it drops a rule for a loopback address. It may be nil.
}

// MaxPorts limits how many ports the ranges of a file have together.
const MaxPorts = 1000

// AddressesOf reads an address such as *:80, 192.0.2.1:80, :::80 or :8000-8010.
func AddressesOf(s string) (all []Bind, reason string) {
	if kind, rest, found := strings.Cut(s, "@"); found {
		if !slices.Contains(cfg.Families, kind) {
			return nil, "Pharos listens only on VIPs, not on " + kind + "@"
		}
		s = rest
	}
	i := strings.LastIndexByte(s, ':')
	if strings.HasPrefix(s, "/") || i < 0 {
		return nil, fmt.Sprintf("Pharos listens only on a port of a VIP, not on %q", s)
	}
	address := strings.Trim(s[:i], "[]")
	if address == "*" || address == "::" || address == "0.0.0.0" || address == "0" {
		address = ""
	}
	a, err := netip.ParseAddr(address)
	local := a.IsLoopback() || strings.Contains(address, "localhost") || address == "ip6-loopback"
	named := !local && err != nil && doctext.IsHostName(address)
	if local || named {
		address = ""
	} else if address != "" && err != nil {
		return nil, fmt.Sprintf("%q is not an IP address: replace it with * and import again with --vip", address)
	}
	from, to, ranged := strings.Cut(s[i+1:], "-")
	first, err := strconv.Atoi(from)
	last := first
	if ranged && err == nil {
		last, err = strconv.Atoi(to)
	}
	if err != nil || first < 1 || last < first || last > 65535 {
		return nil, fmt.Sprintf("%q is not a port", s[i+1:])
	}
	if last-first >= MaxPorts {
		return nil, fmt.Sprintf("each port becomes a listener, so a range can have at most %d ports: use a shorter one", MaxPorts)
	}
	for n := first; n <= last; n++ {
		b := Bind{Address: address, Port: uint16(n), Local: local, Named: named}
		switch {
		case a.IsLoopback():
			b.Socket = importer.LocalSocket(config.EndpointAt(netip.AddrPortFrom(a, b.Port)))
		case local:
			b.Socket = config.Endpoint("127.0.0.1:" + strconv.Itoa(n))
		case address == "" && !named:
			b.Socket = importer.AnySocket(b.Port)
		}
		all = append(all, b)
	}
	return all, ""
}

// Place names the address and the port of a bind. The addresses :: and 0.0.0.0 have the same place.
func (b Bind) Place() string { return fmt.Sprintf("%s %d", b.Address, b.Port) }

// SameClients reports whether two binds become one listener. Those for all addresses of IPv4 and of IPv6 do.
func (b Bind) SameClients(other Bind) bool {
	return b.Address == other.Address && b.Port == other.Port && b.Local == other.Local
}

// clientOptions are the words of a bind line that decide which clients can connect, and what they get to see.
var clientOptions = []string{
	"ssl", "accept-proxy", "verify", "ca-file", "ca-verify-file", "crl-file", "crt", "crt-list", "default-crt", "strict-sni",
	"ssl-min-ver", "no-tlsv12", "force-tlsv13", "ciphers", "alpn", "no-alpn",
}

// DiffersIn returns the first of these words in which two binds differ, or "".
func (b Bind) DiffersIn(other Bind) string {
	own, others := BindArguments(b.Words), BindArguments(other.Words)
	for _, word := range clientOptions {
		if !slices.Equal(own[word], others[word]) {
			return word
		}
	}
	return ""
}

// RequiresCertificate reports whether clients must show a certificate.
func (b Bind) RequiresCertificate() bool {
	return b.TLS && cfg.ValuesAfter(b.Words, "verify")["verify"] == "required"
}

// DiffersOnlyInCertificates reports whether two binds have TLS and the same options, except for crt.
func (b Bind) DiffersOnlyInCertificates(other Bind) bool {
	options := func(words []string) (rest []string) {
		for i := 0; i < len(words); i++ {
			if words[i] == "crt" || words[i] == "name" {
				i++
			} else {
				rest = append(rest, words[i])
			}
		}
		return slices.Sorted(slices.Values(rest))
	}
	own, others := BindArguments(b.Words), BindArguments(other.Words)
	return b.TLS && slices.Equal(options(b.Words), options(other.Words)) &&
		!slices.ContainsFunc(clientOptions, func(word string) bool { return word != "crt" && !slices.Equal(own[word], others[word]) })
}

// BindArguments returns the arguments of each word of a bind line. A word without one has an empty text.
func BindArguments(words []string) map[string][]string {
	args := map[string][]string{}
	for i := 0; i < len(words); i++ {
		word, value := words[i], ""
		if slices.Contains(cfg.BindWords, word) && i+1 < len(words) {
			i++
			value = words[i]
		}
		args[word] = append(args[word], value)
	}
	return args
}

// HasUsualPort reports whether clients leave the port of a bind out of Host.
func (b Bind) HasUsualPort() bool { return b.Port == 80 || b.Port == 443 }

// Known returns what is known of an atom for all clients of a bind.
func (b Bind) Known(a *cond.Atom) cond.Truth {
	switch a.On {
	case cond.Port, cond.OwnPort:
		return cond.TruthOf(a.HasNumber(int(b.Port)))
	case cond.Destination:
		return b.destined(a)
	}
	return cond.Open
}

// destined returns what is known of a condition on dst for the clients of a bind.
func (b Bind) destined(a *cond.Atom) cond.Truth {
	if slices.Contains(b.Words, "accept-proxy") || slices.Contains(b.Words, "transparent") || b.Handed {
		return cond.Open // clients may have connected to any address
	}
	if own, err := netip.ParseAddr(b.Address); err == nil {
		return cond.TruthOf(slices.ContainsFunc(a.Nets, func(n netip.Prefix) bool { return n.Contains(own) }))
	}
	if b.Local {
		return cond.Open
	}
	for _, n := range a.Nets {
		loopback := n.Addr().IsLoopback() && (n.Bits() >= 8 && n.Addr().Is4() || n.IsSingleIP()) // no VIP is such an address
		if loopback && b.LoopbackDiffers != nil {
			*b.LoopbackDiffers = true
		}
		if !loopback && (!n.IsSingleIP() || !slices.Contains(b.Except, n.Addr())) {
			return cond.Open
		}
	}
	return cond.No
}

// ListensTo returns the addresses and ports in the bind lines of a section, whatever becomes of them.
func ListensTo(f *cfg.File, s *cfg.Section) (all []Bind) {
	for _, line := range s.OwnNamed("bind") {
		for address := range strings.SplitSeq(f.Expand(line.Arg(1)), ",") {
			some, _ := AddressesOf(address)
			all = append(all, some...)
		}
	}
	return all
}
