package configtest

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"time"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

func (g *generator) vip() config.VIP {
	v := config.VIP{
		Mode: config.ModeBGP, Communities: g.communities(), LargeCommunities: g.largeCommunities(),
		MinHealthy: rapid.IntRange(0, 3).Draw(g.T, "min_healthy"),
		FailOpen:   g.maybeBool("fail_open"), Probe: g.probe(),
	}
	if g.bool("is for another service") {
		h := drawRecord[config.HealthCheck](g)
		repairCheck(&h)
		h.DrainOn, h.OnDown, h.OnFailback, h.Port = nil, "", "", 5432
		v.Check = &h
	} else {
		v.WithoutListener = g.bool("is for none")
	}
	if g.bool("has med") {
		v.MED = new(rapid.Uint32().Draw(g.T, "med"))
	}
	if g.bool("answers ARP") {
		v.Mode, v.Communities, v.LargeCommunities, v.MED = config.ModeARP, nil, nil, nil
		v.ARP = g.arp()
	}
	return v
}

// acme returns settings for a CA.
func (g *generator) acme() *config.ACME {
	a := drawRecord[config.ACME](g)
	a.TermsAgreed = true
	if a.DNS = nil; g.bool("by DNS") {
		d := drawRecord[config.ACMEDNS](g)
		d.Key, d.Secret = g.text("tsig_name"), config.Secret(g.text("secret"))
		a.Challenge, a.DNS = config.ChallengeDNS, &d
	}
	if a.Challenge == config.ChallengeDNS && g.bool("wildcard") {
		a.Domains = append(a.Domains, "*.wildcard.example")
	}
	return &a
}

// group puts two VIPs in a group, for which the second has to be like the first.
func (g *generator) group(a, b *config.VIP) {
	name, addresses := b.Name, b.Addresses
	*b = *a
	b.Name, b.Addresses, a.Group = name, addresses, rapid.SampledFrom([]string{"site", "1"}).Draw(g.T, "group")
	b.Group = a.Group
}

// discover may add a neighbor without an address, for all nodes.
func (g *generator) discover(c *config.Config) {
	if len(c.Neighbors) == 0 || !g.bool("has a discovered neighbor") {
		return
	}
	b := config.Neighbor{
		Name: "discovered-neighbor", Gateway: rapid.SampledFrom([]config.Family{"", "ipv4", "ipv6"}).Draw(g.T, "gateway"),
		ASN: config.ExternalASN, Port: 179, HoldTime: 3 * time.Second, ConnectRetry: time.Second,
	}
	if b.Gateway == "" || g.bool("has an interface") {
		b.Interface = "eth1"
	}
	if asn := rapid.Uint32Range(1, 23455).Draw(g.T, "local"); g.bool("nodes have ASNs") {
		c.Nodes = append(c.Nodes, config.Node{Name: "node-with-asn", ASN: asn})
	} else {
		b.LocalASN = asn
	}
	c.Neighbors = append(c.Neighbors, b)
}

// weigh draws weights and slow starts, where they have an effect.
func (g *generator) weigh(c *config.Config) {
	for i := range c.Neighbors {
		if c.EffectiveSteering().On() && g.bool("has slow_start") {
			c.Neighbors[i].SlowStart = time.Duration(rapid.IntRange(1, 3600).Draw(g.T, "slow_start")) * time.Second
		}
	}
	for _, v := range c.VIPs {
		if name := "node-of-" + v.Name[:1]; v.Mode == config.ModeBGP && c.Node(name).Weight == 0 && g.bool("has a weight") {
			c.Nodes = append(c.Nodes, config.Node{Name: name, Zone: rapid.SampledFrom([]string{"", "east"}).Draw(g.T, "zone"), Weight: rapid.IntRange(1, 100).Draw(g.T, "weight")})
		}
	}
}

func (g *generator) steering() *config.Steering {
	s := drawRecord[config.Steering](g)
	return &s
}

func (g *generator) arp() *config.ARP {
	if g.bool("without arp") {
		return nil
	}
	a := drawRecord[config.ARP](g)
	a.Nodes = nil
	for _, name := range g.names(0, 3, "arp nodes") {
		a.Nodes = append(a.Nodes, config.ARPNode{
			Name: name, Priority: rapid.IntRange(1, 254).Draw(g.T, "priority"),
			Interface: rapid.SampledFrom([]string{"", "eth1", "yes", "1"}).Draw(g.T, "interface"),
		})
	}
	return &a
}

func (g *generator) maybeBool(name string) *bool {
	return rapid.SampledFrom([]*bool{nil, new(bool), new(true)}).Draw(g.T, name)
}

func (g *generator) probe() *config.Probe {
	if rapid.Bool().Draw(g.T, "without a probe") {
		return nil
	}
	interval := time.Duration(rapid.IntRange(20, 1000).Draw(g.T, "interval")) * time.Millisecond
	return &config.Probe{
		Interval: rapid.SampledFrom([]*time.Duration{nil, new(time.Duration), &interval}).Draw(g.T, "probe"),
		Timeout:  time.Duration(rapid.IntRange(10, 1000).Draw(g.T, "timeout")) * time.Millisecond,
		Fall:     rapid.IntRange(1, 100).Draw(g.T, "fall"),
	}
}

// announce draws the fields of a VIP that depend on the neighbors.
func (g *generator) announce(v *config.VIP, neighbors []config.Neighbor) {
	if len(neighbors) == 0 || v.Mode == config.ModeARP {
		return
	}
	v.Site = rapid.SampledFrom([]config.Site{"", config.SiteActive, config.SiteStandby}).Draw(g.T, "site")
	b := rapid.SampledFrom(neighbors).Draw(g.T, "announced to")
	if g.bool("has neighbors") {
		v.Neighbors = []string{b.Name}
	}
	if g.bool("has nodes") {
		v.Nodes = []string{rapid.SampledFrom(b.Nodes).Draw(g.T, "announced by")}
	}
	switch {
	case !g.bool("has a preference"):
	case b.ASN == b.LocalASN:
		v.LocalPreference = new(rapid.Uint32().Draw(g.T, "local_preference"))
	default:
		v.ASPathPrepend = new(rapid.IntRange(0, 16).Draw(g.T, "prepend"))
	}
}

func (g *generator) largeCommunities() []string {
	community := rapid.Custom(func(t *rapid.T) string {
		return fmt.Sprintf("%d:%d:%d", rapid.Uint32().Draw(t, "asn"), rapid.Uint32().Draw(t, "function"), rapid.Uint32().Draw(t, "value"))
	})
	return OrNil(rapid.SliceOfNDistinct(community, 0, 3, rapid.ID[string]).Draw(g.T, "large communities"))
}

func (g *generator) communities() []string {
	community := rapid.Custom(func(t *rapid.T) string {
		if rapid.Bool().Draw(t, "well-known") {
			return rapid.SampledFrom([]string{"blackhole", "graceful-shutdown", "no-advertise", "no-export"}).Draw(t, "name")
		}
		return fmt.Sprintf("%d:%d", rapid.Uint16().Draw(t, "asn"), rapid.Uint16().Draw(t, "value"))
	})
	return OrNil(rapid.SliceOfNDistinct(community, 0, 3, rapid.ID[string]).Draw(g.T, "communities"))
}

func (g *generator) neighbor(name string, address netip.Addr) config.Neighbor {
	asn := rapid.Uint32Range(1, 23455)
	seconds := func(low, high int) time.Duration {
		return time.Duration(rapid.IntRange(low, high).Draw(g.T, "seconds")) * time.Second
	}
	b := config.Neighbor{
		Name: name, Address: address, Port: rapid.Uint16Min(1).Draw(g.T, "port"), ASN: asn.Draw(g.T, "asn"), LocalASN: asn.Draw(g.T, "local"),
		Nodes: g.names(1, 3, "nodes"), HoldTime: seconds(3, 65535), ConnectRetry: seconds(1, 3600),
		Communities: g.communities(), LargeCommunities: g.largeCommunities(),
	}
	if g.bool("within one AS") {
		b.LocalASN = b.ASN
	}
	switch {
	case b.ASN != b.LocalASN:
		b.ASPathPrepend = rapid.IntRange(0, 16).Draw(g.T, "prepend")
		b.LocalRole = rapid.SampledFrom([]config.Role{"", "customer", "provider", "peer", "rs", "rs-client"}).Draw(g.T, "local role")
	case g.bool("has local preference"):
		b.LocalPreference = new(rapid.Uint32().Draw(g.T, "local_preference"))
	}
	if g.bool("has med") {
		b.MED = new(rapid.Uint32().Draw(g.T, "med"))
	}
	b.AnnounceNode = g.maybeBool("announce_node")
	if g.bool("has bfd") {
		b.BFD = &config.BFD{
			Interval:   time.Duration(rapid.IntRange(10, 10000).Draw(g.T, "interval")) * time.Millisecond,
			Multiplier: rapid.IntRange(2, 255).Draw(g.T, "multiplier"),
		}
	}
	for _, node := range b.Nodes {
		if g.bool("has next hop") {
			if b.NextHops == nil {
				b.NextHops = map[string][]netip.Addr{}
			}
			b.NextHops[node] = []netip.Addr{genAddress().Draw(g.T, "next hop")}
		}
	}
	if g.bool("has password") {
		b.Password = config.Secret(rapid.OneOf(rapid.StringMatching(`[ -~]{1,80}`), rapid.Just(credential.SealedPrefix+"c2VhbGVk")).Draw(g.T, "password"))
	}
	if g.bool("has TTL security") {
		b.TTLSecurity = rapid.IntRange(0, 254).Draw(g.T, "TTL security")
	} else if g.bool("has multihop") {
		b.Multihop = rapid.IntRange(1, 255).Draw(g.T, "multihop")
	}
	b.Passive = g.bool("passive")
	source := func(i int) netip.Addr {
		if address.Is4() {
			return netip.AddrFrom4([4]byte{10, 0, byte(i), 5})
		}
		return netip.AddrFrom16([16]byte{0: 0x20, 1: 0x01, 14: byte(i), 15: 5})
	}
	if len(b.Nodes) == 1 && g.bool("has one source") {
		b.Source = map[string]netip.Addr{schema.SingleKey: source(0)}
	} else if g.bool("has sources") {
		b.Source = map[string]netip.Addr{b.Nodes[0]: source(0)}
		for i, node := range b.Nodes[1:] {
			if g.bool("has a source of this node") {
				b.Source[node] = source(1 + i)
			}
		}
	}
	return b
}

func cmpOr[T comparable](v, other T) T {
	var zero T
	if v == zero {
		return other
	}
	return v
}

// Certificates returns two certificates with their keys, which are of different types.
var Certificates = sync.OnceValue(func() []config.Certificate {
	ec, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic(err)
	}
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		panic(err)
	}
	return []config.Certificate{SelfSigned("a.example.com", ec), SelfSigned("b.example.com", rsaKey)}
})

// SelfSigned returns a certificate for a host, with its key.
func SelfSigned(host string, key crypto.Signer) config.Certificate {
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: host}, DNSNames: []string{host},
		NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1<<32, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		panic(err)
	}
	return config.Certificate{
		Name: host, Chain: pemText("CERTIFICATE", der), Key: config.Secret(pemText("PRIVATE KEY", private)),
		OCSP: []byte{0x30, 0x09, 0x0a, 0x01, 0x00, 0xa0, 0x04, 0x30, 0x02, 0x05, 0x00},
	}
}

func pemText(kind string, der []byte) string {
	var b bytes.Buffer
	if err := pem.Encode(&b, &pem.Block{Type: kind, Bytes: der}); err != nil {
		panic(err)
	}
	return b.String()
}

// accessLog returns lines of one of the three kinds.
func (g *generator) accessLog() *config.AccessLog {
	switch rapid.IntRange(0, 2).Draw(g.T, "kind of line") {
	case 0:
		return &config.AccessLog{Format: config.LogCombined}
	case 1:
		return &config.AccessLog{Format: "$$ ${status} " + genName().Draw(g.T, "template")}
	}
	a := &config.AccessLog{Fields: []config.LogField{"none"}, Add: map[string]string{"@" + genName().Draw(g.T, "key"): "${header.Referer}"}}
	if g.bool("has fields") {
		words := schema.Of(reflect.TypeFor[config.AccessLog]()).ByKey["fields"].Words[1:]
		a.Fields = nil
		for _, word := range rapid.SliceOfNDistinct(rapid.SampledFrom(words), 1, 9, rapid.ID[string]).Draw(g.T, "fields") {
			a.Fields = append(a.Fields, config.LogField(word))
		}
	}
	return a
}

func (g *generator) tracing() *config.Tracing {
	t := drawRecord[config.Tracing](g)
	if t.CA = ""; strings.HasPrefix(t.OTLP, "https") && g.bool("has authorities") {
		t.CA = g.text("certificates")
	}
	if t.Attributes != nil {
		t.Attributes = map[string]string{"deployment.environment.name": g.text("header_value")}
	}
	for name := range t.Headers {
		t.Headers[name] = config.Secret(rapid.StringMatching(`[!-~]{1,9}`).Draw(g.T, "header"))
	}
	return &t
}

// OrNil returns nil for an empty list.
func OrNil[T any](s []T) []T {
	if len(s) == 0 {
		return nil
	}
	return s
}

// PublicKey returns a public key in PEM.
func PublicKey() string {
	der, err := x509.MarshalPKIXPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize))
	if err != nil {
		panic(err)
	}
	return pemText("PUBLIC KEY", der)
}
