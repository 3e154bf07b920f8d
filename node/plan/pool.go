package plan

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/check"
	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// proxyPool converts a pool for the proxy. All defaults must be filled in.
func proxyPool(p config.Pool) backend.Config {
	out := backend.Config{
		Name: p.Name, Owner: p.Owner,
		Balance: balance.Config{
			Algorithm: balance.Algorithm(p.Balance), HashName: p.Hash.Name, HashBound: p.Hash.Bound, ByMachine: p.Hash.ByMachine,
			HashPrefix: balance.TargetPrefix{NoQuery: p.Hash.IgnoreQuery, Segments: p.Hash.Segments, Length: p.Hash.Length},
		},
		Limits:     limits(p),
		Health:     health.Config{MaxFails: p.MaxFails, FailTimeout: p.FailTimeout, SlowStart: *p.SlowStart},
		FailClosed: !*p.FailOpen, AllBackups: p.AllBackups, TLSSessions: p.TLSSessions,
		Lingers: len(p.Services) > 0, Impatient: len(p.Services) > 0 && p.Owner != config.Platform,
		TLS: poolTLS(p.TLS), HTTP2: p.HTTP2, SendProxy: string(p.SendProxy), Timeouts: backend.Timeouts(p.Timeouts),
	}
	if o := p.Outlier; o != nil {
		out.Health.Outlier = &health.Outlier{
			Consecutive5xx: o.Consecutive5xx, ConsecutiveErrors: o.ConsecutiveErrors,
			BaseEjection: o.BaseEjection, MaxEjection: o.MaxEjection, MaxShare: o.MaxShare,
		}
	}
	if h := p.HealthCheck; h != nil {
		out.Check, out.CheckTLS = poolCheck(p), checkTLS(p)
		out.Health.Fall, out.Health.Rise, out.Health.Timeout = h.Fall, h.Rise, h.Timeout
		out.Health.Interval, out.Health.FastInterval, out.Health.DownInterval = h.Interval, h.FastInterval, h.DownInterval
	}
	if a := p.Agent; a != nil {
		out.Agent = new(backend.Agent(*a))
	}
	if s := p.Persistence; s != nil {
		out.Persistence = &sticky.Config{
			Name: s.Cookie, Format: sticky.Format(s.Format), Preserve: s.Preserve, MaxIdle: s.MaxIdle, MaxLife: s.MaxLife,
			Secure: s.Secure, HTTPOnly: *s.HTTPOnly, SameSite: sticky.SameSite(s.SameSite), Domain: s.Domain, Path: s.Path,
		}
	}
	servers := p.AllServers()
	out.Servers = slices.Grow(out.Servers, len(servers))
	for _, s := range servers {
		server := backend.Server{
			Name: s.Name, Address: s.Address.AddrPort(), Weight: *s.Weight, Backup: s.Backup, Zone: s.Zone, MaxInFlight: s.MaxRequests,
			Unchecked: s.Unchecked, CheckPort: s.CheckPort, CheckAddress: s.CheckAddress, AgentPort: s.AgentPort,
		}
		if own := s.Connection; own != nil {
			server.Connection = &backend.Connection{TLS: poolTLS(own.TLS), HTTP2: own.HTTP2, SendProxy: string(own.SendProxy)}
		}
		if path := s.Address.Socket(); path != "" {
			server.Address = endpoint.OfSocket(path)
		}
		if !server.Address.IsValid() {
			// The reconciler replaces this placeholder with the servers that it discovers.
			host, port := s.Address.Split()
			server.Address = netip.AddrPortFrom(netip.Addr{}, port)
			if port > 0 {
				server.Host = strings.TrimSuffix(host, ".")
			}
		}
		out.Servers = append(out.Servers, server)
	}
	return out
}

// HeedRefusals marks the pools that must not fail open to a server that has refused its check: by default, those of
// listeners that relay connections or datagrams. Their clients stay with that server for hours, and its check may be all that tells a
// primary from a standby. An HTTP request is over at once. pc is the translation of c, and does not change.
func HeedRefusals(pc proxy.Config, c config.Config) proxy.Config {
	relayed := map[string]bool{}
	for i := range c.Listeners {
		if l := &c.Listeners[i]; l.Protocol != config.ProtocolHTTP && l.Protocol != config.ProtocolHTTPS {
			for _, name := range l.Pools() {
				relayed[name] = true
			}
		}
	}
	if len(relayed) == 0 {
		return pc
	}
	pc.Pools = slices.Clone(pc.Pools)
	for i := range pc.Pools {
		p := &pc.Pools[i]
		p.HeedsRefusals = relayed[p.Name] && c.Pools[i].FailOpen == nil && p.Check != nil && p.Check.Kind != check.KindTCP
	}
	return pc
}

// PreferZone gives a node's zone to the pools that can prefer its servers. pc is the translation of c, and does not
// change. This step follows each translation, since a pool that is itself unchanged depends here on nodes and listeners.
func PreferZone(pc proxy.Config, c config.Config, node string) proxy.Config {
	zone := c.Node(node).Zone
	if zone == "" {
		return pc
	}
	prefers := map[string]bool{}
	for p, ignored := range c.ZonedPools() {
		prefers[p.Name] = ignored == ""
	}
	pc.Pools = slices.Clone(pc.Pools)
	for i := range pc.Pools {
		if p := &pc.Pools[i]; prefers[p.Name] {
			p.Zone = zone
		}
	}
	return pc
}

func limits(p config.Pool) shed.Config {
	out := shed.Config{
		MaxInFlight: p.MaxRequests, ServerMaxInFlight: p.MaxRequestsPerServer,
		Queue: p.Queue, QueueTimeout: p.QueueTimeout,
		RetryBudget: p.Retry.Budget, RetryMin: p.Retry.MinPerSecond,
	}
	if a := p.Adaptive; a != nil {
		out.Adaptive = &shed.Adaptive{Min: a.Min, Max: a.Max, Tolerance: a.Tolerance}
	}
	return out
}

func poolTLS(t *config.PoolTLS) *tls.ClientConfig {
	if t == nil {
		return nil
	}
	c := &tls.ClientConfig{ServerName: t.ServerName, InsecureSkipVerify: t.InsecureSkipVerify, Certificate: t.Certificate, ALPN: t.ALPN, SendHost: t.SendHost}
	if t.CA != "" {
		c.CA = []byte(t.CA)
	}
	return c
}

// NameAt returns the name of a server at one of its addresses, such as app@10.0.1.10:8080. The
// names in a configuration have no @.
func NameAt(server string, a netip.AddrPort) string { return server + "@" + a.String() }

// ConfiguredName returns the name in the configuration for a name in the proxy.
func ConfiguredName(server string) string {
	name, _, _ := strings.Cut(server, "@")
	return name
}
