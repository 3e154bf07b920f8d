// Package nodetest has the configurations and fakes that the tests of several packages below node share.
package nodetest

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/everykey"
	"github.com/pharos-lb/pharos/cluster/config/large"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
)

// Addrs parses addresses.
func Addrs(ss ...string) []netip.Addr {
	var out []netip.Addr
	for _, s := range ss {
		out = append(out, netip.MustParseAddr(s))
	}
	return out
}

// EquateAddrs lets cmp compare the types of package netip.
var EquateAddrs = cmpopts.EquateComparable(netip.Addr{}, netip.AddrPort{}, netip.Prefix{})

// Parse parses a valid document.
func Parse(t *testing.T, document string) config.Config {
	t.Helper()
	c, err := config.Parse("test.yaml", []byte(document))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// EveryKey is the configuration that has every key.
func EveryKey(t *testing.T) config.Config {
	t.Helper()
	c, err := config.Parse("full.yaml", everykey.Document())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// SampleConfig returns a small configuration with neighbors, VIPs, listeners and a pool.
func SampleConfig() config.Config {
	return config.Config{
		VIPs: []config.VIP{
			{Name: "web", Addresses: Addrs("198.51.100.1", "2001:db8:100::1"), Mode: config.ModeBGP, Communities: []string{"65010:7", "65010:1"}},
			{Name: "dns", Addresses: Addrs("198.51.100.2"), Mode: config.ModeBGP},
		},
		Neighbors: []config.Neighbor{
			{
				Name: "tor1", Address: netip.MustParseAddr("10.0.1.1"), Port: 179, ASN: 65000, LocalASN: 65010, Nodes: []string{"n1"},
				HoldTime: 3 * time.Second, ConnectRetry: time.Second, Communities: []string{"65010:1"}, MED: new(uint32(50)), ASPathPrepend: 2,
			},
			{Name: "tor2", Address: netip.MustParseAddr("10.9.0.1"), ASN: 65000, LocalASN: 65010, Nodes: []string{"n1", "n2"}, NextHops: map[string][]netip.Addr{"n1": Addrs("10.9.0.7")}},
			{Name: "other", Address: netip.MustParseAddr("10.0.2.1"), ASN: 65000, LocalASN: 65010, Nodes: []string{"n2"}},
		},
		Listeners: []config.Listener{{Name: "http", VIP: "web", Port: 80, Protocol: config.ProtocolHTTP, Pool: "app"}},
		Pools: []config.Pool{{
			Name: "app", Balance: config.BalanceRoundRobin,
			HealthCheck: &config.HealthCheck{HTTP: "/healthz", ExpectStatus: []int{200}, Interval: time.Second, Timeout: time.Second, Fall: 3, Rise: 5},
			Servers: []config.Server{
				{Name: "b1", Address: "10.0.21.2:8080"},
				{Name: "b2", Address: "10.0.22.2:8080", Weight: new(0), Backup: true},
			},
		}},
	}
}

// ServeProxy runs a proxy until the test ends.
func ServeProxy(t testing.TB, opts proxy.Options, c proxy.Config) *proxy.Proxy {
	t.Helper()
	p, err := proxy.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	if err := p.Apply(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	return p
}

// Identity returns the identity of a node of a new cluster.
func Identity(t *testing.T) *security.Identity {
	t.Helper()
	id, err := security.Create(t.TempDir(), "n1")
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// HealthyPools returns the status of the pools of c if all servers are healthy.
func HealthyPools(c proxy.Config) []backend.PoolStatus {
	var out []backend.PoolStatus
	for _, p := range c.Pools {
		status := backend.PoolStatus{Name: p.Name, Checked: true}
		for _, s := range p.Servers {
			status.Servers = append(status.Servers, backend.ServerStatus{
				Name: s.Name, Address: s.Address, Weight: s.Weight, EffectiveWeight: float64(s.Weight), State: "HEALTHY", Healthy: true,
			})
		}
		out = append(out, status)
	}
	return out
}

// PlainSecrets stands in for the identity of a node whose secrets are not sealed.
type PlainSecrets struct{}

// OpenConfig returns c.
func (PlainSecrets) OpenConfig(c config.Config) (config.Config, error) { return c, nil }

// OpenSecret returns the secret as it is.
func (PlainSecrets) OpenSecret(_, sealed string) (string, error) { return sealed, nil }

// ManyNeighbors returns the plan of node n1 with as many VIPs as neighbors. The second neighbor gets a
// longer path than the others.
func ManyNeighbors(tb testing.TB, count int) (config.Config, nodefile.Config) {
	tb.Helper()
	cfg, err := config.Parse("large.yaml", large.Document(5*count))
	if err != nil {
		tb.Fatal(err)
	}
	cfg.Neighbors[1].ASPathPrepend = 2
	return cfg, nodefile.Config{Name: "n1", Addresses: Addrs("192.0.2.1")}
}

// Certificate is for a server or a CA, as PEM.
func Certificate(t testing.TB) (chain, key []byte) {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{"web.example"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(365 * 24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &k.PublicKey, k)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
}

// OneVIP is a configuration of a VIP of the given name and address.
func OneVIP(version uint64, names ...string) fsm.Desired {
	c := config.Config{
		Neighbors: []config.Neighbor{{Name: "tor", Address: netip.MustParseAddr("10.0.1.1"), ASN: 65000, LocalASN: 65010, Nodes: []string{"n1"}}},
		Pools:     []config.Pool{{Name: "app", Servers: []config.Server{{Name: "b1", Address: "10.0.21.2:80"}}}},
	}
	for i, name := range names {
		c.VIPs = append(c.VIPs, config.VIP{Name: name, Addresses: Addrs(fmt.Sprintf("198.51.100.%d", i+1)), Mode: config.ModeBGP})
		c.Listeners = append(c.Listeners, config.Listener{Name: "http-" + name, VIP: name, Port: 80, Protocol: config.ProtocolHTTP, Pool: "app"})
	}
	return fsm.FromSnapshot(config.Snapshot{Version: version, Config: c})
}

// Web4 and Web6 are the addresses of the VIP of DualStack.
var Web4, Web6 = netip.MustParseAddr("198.51.100.1"), netip.MustParseAddr("2001:db8:100::1")

// DualStack is a VIP of both families, with a neighbor that takes both.
func DualStack(mode config.Mode) fsm.Desired {
	d := OneVIP(1, "a")
	c := &d.Snapshot.Config
	c.VIPs[0].Addresses, c.VIPs[0].Mode = []netip.Addr{Web4, Web6}, mode
	c.Neighbors[0].NextHops = map[string][]netip.Addr{"n1": Addrs("10.0.1.2", "2001:db8:1::2")}
	return d
}

// KernelVIP is a VIP with one TCP listener, a, which says who carries it.
func KernelVIP(version uint64, by config.Dataplane) fsm.Desired {
	d := OneVIP(version, "a")
	l := &d.Snapshot.Config.Listeners[0]
	l.Name, l.Protocol, l.Dataplane = "a", config.ProtocolTCP, by
	return d
}

// TwoPools is a VIP with the pools app and shop.
func TwoPools(version uint64, edit func(*config.VIP)) fsm.Desired {
	c := OneVIP(version, "a").Snapshot.Config
	c.Pools = append(c.Pools, config.Pool{Name: "shop", Servers: []config.Server{{Name: "b2", Address: "10.0.22.2:80"}}})
	c.Listeners[0].Routes = []config.Route{{Name: "shop", Path: "/shop", Pool: "shop"}}
	if edit != nil {
		edit(&c.VIPs[0])
	}
	return fsm.FromSnapshot(config.Snapshot{Version: version, Config: c})
}

// OnLoopback changes the configuration so that it uses only free ports of this machine, on
// which no server answers. It replaces sealed certificates by one of the test.
func OnLoopback(t testing.TB, c proxy.Config) proxy.Config {
	here := netip.MustParseAddr("127.0.0.1")
	for i := range c.Listeners {
		c.Listeners[i].Addresses = []netip.AddrPort{netip.AddrPortFrom(here, 0)}
		c.Listeners[i].Sources.AllowFiles, c.Listeners[i].Sources.DenyFiles = nil, nil // this machine has none
		c.Listeners[i].Revoked.Files = nil
	}
	for i := range c.Pools {
		for k := range c.Pools[i].Servers {
			c.Pools[i].Servers[k].Address = netip.AddrPortFrom(here, 1)
		}
	}
	for i, cert := range c.Certificates {
		_, from := c.CertificateFiles[cert.Name] // which this machine does not have
		if from || credential.SealedPrefix == string(cert.Key[:min(len(cert.Key), len(credential.SealedPrefix))]) {
			c.Certificates[i].Chain, c.Certificates[i].Key = Certificate(t)
		}
	}
	c.CookieKeys, c.CertificateFiles = []sticky.Key{{1}}, nil
	return c
}
