package grant

import (
	"crypto/x509"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
)

// Hosts has the owner of each granted host name, address or wildcard. As in routes, a wildcard stands for one label or more.
type Hosts map[string]string

// Holder returns the owner whose grant has all names that a host stands for, or "".
func (h Hosts) Holder(host string) string {
	if owner := h[host]; owner != "" {
		return owner
	}
	_, owner := h.Wider(host)
	return owner
}

// Wider returns the nearest wildcard that covers a host and is not the host itself, with its owner.
func (h Hosts) Wider(host string) (wildcard, owner string) {
	for rest, more := strings.TrimPrefix(host, "*."), true; ; {
		if _, rest, more = strings.Cut(rest, "."); !more {
			return "", ""
		}
		if owner := h["*."+rest]; owner != "" {
			return "*." + rest, owner
		}
	}
}

// CertificateNames returns the hosts for which some client accepts the first certificate of a chain in PEM, spelled as in routes.
func CertificateNames(chain string) (names []string) {
	block := pemtext.First([]byte(chain))
	if block == nil {
		return nil
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil
	}
	for _, name := range leaf.DNSNames {
		names = append(names, strings.ToLower(name))
	}
	for _, ip := range leaf.IPAddresses {
		if ip.To4() != nil {
			names = append(names, ip.String())
		} else {
			names = append(names, "["+ip.String()+"]")
		}
	}
	// A common name may also be a description, such as "Shop origin certificate".
	if name := strings.ToLower(leaf.Subject.CommonName); strings.Contains(name, ".") && formats.NotHost(strings.TrimPrefix(name, "*.")) == "" && !slices.Contains(names, name) {
		names = append(names, name)
	}
	return names
}

// local has the networks that mean something else on each machine: the node itself, or the metadata service of its cloud.
var local = []netip.Prefix{
	netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128"), netip.MustParsePrefix("0.0.0.0/8"),
	netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("fd00:ec2::/32"),
}

// Reaches reports whether granted networks have an address. A wide network, such as 0.0.0.0/0, does not include the loopback
// and link-local addresses: only a network within their range does. A VIP must be granted as a single address, since its
// listeners would see the node as their client.
func Reaches(networks []netip.Prefix, a netip.Addr, isVIP bool) bool {
	if formats.NotUnicast(a) != "" {
		return false
	}
	least := 0
	for _, n := range local {
		if n.Contains(a) {
			least = n.Bits()
		}
	}
	if isVIP {
		least = a.BitLen()
	}
	return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Bits() >= least && n.Contains(a) })
}

// IsPublicDirectory reports whether an ACME directory is open to everybody. A CA chooses the URLs that the leader
// requests next and the names in the certificate, so an owner must not run its own.
func IsPublicDirectory(url string) bool {
	return url == "https://acme-v02.api.letsencrypt.org/directory" || url == "https://acme-staging-v02.api.letsencrypt.org/directory"
}
