package plan

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/inherit"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/limit/sources"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
	"github.com/pharos-lb/pharos/proxy/step/pipeline"
	"github.com/pharos-lb/pharos/proxy/tls"
	"github.com/pharos-lb/pharos/proxy/tls/pairs"
	"github.com/pharos-lb/pharos/proxy/tls/revoked"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// ProxyConfig returns the proxy's part of a configuration. The private keys in it must be in
// clear text.
func ProxyConfig(c config.Config) proxy.Config { return proxyConfig(c, auth.SessionsOf(c.Listeners)) }

// proxyConfig is like ProxyConfig, for a part of a configuration whose logins have these sessions.
func proxyConfig(c config.Config, sessions auth.Sessions) proxy.Config {
	written := c.Pools
	c, heritages := withHeritage(c)
	addresses := make(map[string][]netip.Addr, len(c.VIPs))
	for _, v := range c.VIPs {
		addresses[v.Name] = v.Addresses
	}
	var out proxy.Config
	for _, cert := range c.Certificates {
		one := tls.Certificate{Name: cert.Name, Owner: cert.Owner, Chain: []byte(cert.Chain), Key: []byte(string(cert.Key)), OCSP: cert.OCSP}
		if cert.ACME != nil {
			if one.Renewed = true; cert.Chain == "" {
				one.Expected = cert.ACME.Domains
			}
		}
		out.Certificates = append(out.Certificates, one)
	}
	out.CertificateFiles = certificateFiles(c)
	line, cluster := lineOf(c.AccessLog), pipeline.Cluster{Tracing: c.Tracing, Sessions: sessions}
	for i, l := range c.Listeners {
		out.Listeners = append(out.Listeners, proxyListener(l, heritages[i], addresses[l.VIP], line, cluster))
	}
	for i, p := range c.Pools {
		if len(p.Services) > 0 && written[i].SlowStart == nil { // In a rolling update, the last old pod would get nearly all traffic.
			p.SlowStart = new(time.Duration(0))
		}
		out.Pools = append(out.Pools, proxyPool(p))
	}
	return out
}

// certificateFiles returns the paths of the file-based certificates, by certificate name.
func certificateFiles(c config.Config) (all map[string]pairs.Source) {
	for _, cert := range c.Certificates {
		if cert.Files == nil {
			continue
		}
		if all == nil {
			all = map[string]pairs.Source{}
		}
		all[cert.Name] = pairs.Source(*cert.Files)
	}
	return all
}

func proxyListener(
	l config.Listener, heritages []inherit.Heritage, addresses []netip.Addr, line logLine, cluster pipeline.Cluster,
) proxy.Listener {
	out := proxy.Listener{
		Name: l.Name, Owner: l.Owner, Protocol: proxy.Protocol(l.Protocol), Pool: l.Pool,
		Clients: clientLimits(l.ClientLimit), Openings: openings(l.ClientLimit), AcceptProxy: l.AcceptProxy,
		Sources: sources.Lists{Allow: l.Allow, Deny: l.Deny, AllowFiles: l.AllowFiles, DenyFiles: l.DenyFiles},
	}
	out.RefusesDirect = l.DirectClients == config.DirectClientsRefuse
	for _, a := range l.AcceptRates {
		out.AcceptRates = append(out.AcceptRates, shed.AcceptConfig(a))
	}
	for _, a := range addresses {
		out.Addresses = append(out.Addresses, netip.AddrPortFrom(a, l.Port))
	}
	if l.Protocol.HTTP() {
		steps := pipeline.New(&l, cluster)
		out.HTTP, out.Steps, out.Unrouted = httpOptions(l), steps.Steps, steps.Unrouted
		out.HTTP3 = l.HTTP3
		out.HTTP.Pages, out.HTTP.Identity = steps.Pages, steps.Identity
		out.HTTP.LogFormat, out.HTTP.Noted = line.format, line.noted
		out.Pace = l.GreedyClients == config.GreedyClientsPace
		out.RoutesListed = l.RouteOrder == config.RouteOrderListed
		out.Access = listenerAccess(l, heritages)
		out.Routes = slices.Grow(out.Routes, len(l.Routes))
		for i := range l.Routes {
			r := proxyRoute(&l.Routes[i], steps.Routes[i])
			if r.Owner != l.Owner {
				r.Match.Owner, r.Identity = r.Owner, steps.GuestIdentity[r.Owner]
			}
			r.ForGuests = steps.ForGuests[i]
			out.Routes = append(out.Routes, r)
		}
	} else {
		out.Idle, out.Log, out.LogFormat = l.Timeouts.Idle, *l.AccessLog, line.format
		out.FirstBytes, out.ServesWithoutTLS = firstBytes(l.FirstBytes), l.WithoutTLS == config.WithoutTLSServe
		if l.Datagrams != nil {
			out.Datagrams = frontend.Datagrams(*l.Datagrams)
		}
		for _, r := range l.ConnectionRoutes {
			out.ConnectionRoutes = append(out.ConnectionRoutes, connectionRoute(r))
		}
		for _, n := range l.ServerNames {
			out.ServerNames = append(out.ServerNames, proxy.ServerName(n))
		}
	}
	if o := l.Others; o != nil {
		out.Others = proxy.Others{TLS: o.TLS, HTTP: o.HTTP, TCP: o.TCP}
		for _, n := range o.ALPN {
			out.Others.ALPN = append(out.Others.ALPN, proxy.OtherProtocol(n))
		}
		for _, n := range o.ServerNames {
			out.Others.ServerNames = append(out.Others.ServerNames, proxy.OtherName(n))
		}
	}
	if t := l.TLS; t != nil {
		out.TLS = &tls.ServerConfig{
			Certificates: t.Certificates, StrictSNI: t.StrictSNI, MinVersion: tls.Version(t.MinVersion), Ciphers: t.Ciphers, ALPN: t.ALPN,
			NoPostQuantum: !*t.PostQuantum, ClientAuth: tls.ClientAuth(t.ClientAuth), ClientCA: []byte(t.ClientCA),
		}
		for _, e := range t.IgnoreClientErrors {
			out.TLS.IgnoreErrors = append(out.TLS.IgnoreErrors, tls.ClientError(e))
		}
		out.Revoked = revoked.Config{PEM: []byte(t.ClientCRL), Files: t.ClientCRLFiles}
	}
	return out
}

func clientLimits(c *config.ClientLimit) *shed.ClientConfig {
	if c == nil {
		return nil
	}
	return &shed.ClientConfig{
		Key: shed.ClientKey(c.Key), Name: c.Name, Rate: c.Rate, Burst: c.Burst, Connections: c.Connections, PrefixV6: c.IPv6Prefix, Exempt: c.Exempt,
		Ban: c.Ban, Refusal: c.RefusalStatus, OnlyNamed: c.WithoutKey == config.WithoutKeyUnlimited,
	}
}

// openings returns the limit on the rate of a client's new connections, or nil.
func openings(c *config.ClientLimit) *shed.ClientConfig {
	if c == nil || c.ConnectionRate == 0 {
		return nil
	}
	return &shed.ClientConfig{Key: shed.ByAddress, Rate: c.ConnectionRate, Burst: c.ConnectionBurst, PrefixV6: c.IPv6Prefix, Exempt: c.Exempt}
}

func httpOptions(l config.Listener) frontend.HTTP {
	h := frontend.HTTP{
		NoHTTP2: !*l.HTTP2, HalfClose: l.HalfClose, Trusted: l.TrustedSources, Forwarded: l.Forwarded, Via: l.Via,
		AddressField: strings.ToLower(l.ClientAddressHeader),
		Underscores:  frontend.Underscores(l.Underscores), WaitForBody: frontend.Bodies(l.WaitForBody), AddLength: l.AddContentLength,
		Limits:  http1.Limits{Fields: l.Limits.HeaderFields, Line: l.Limits.HeaderLine, Head: l.Limits.HeaderSize, UTF8: l.UTF8Targets},
		MaxBody: l.Limits.Body, Log: *l.AccessLog, Unreachable: l.UnreachableStatus, KeepID: l.RequestID == config.RequestIDKeep,
		Header: l.Timeouts.Header, Idle: l.Timeouts.Idle, Exchange: l.Timeouts.Exchange, Tunnel: l.Timeouts.Tunnel,
	}
	if l.HTTP3 {
		h.AltSvc = fmt.Appendf(nil, `h3=":%d"; ma=86400`, l.Port)
	}
	if s := l.HSTS; s != nil {
		h.HSTS = hsts(*s)
	}
	h.FailureHeaders = step.NewFailureHeaders(&config.Route{FailureHeaders: l.FailureHeaders})
	return h
}

// hsts returns the value of the header field Strict-Transport-Security (RFC 6797 6.1).
func hsts(s config.HSTS) []byte {
	b := strconv.AppendInt([]byte("max-age="), int64(*s.MaxAge/time.Second), 10)
	if s.IncludeSubdomains {
		b = append(b, "; includeSubDomains"...)
	}
	if s.Preload {
		b = append(b, "; preload"...)
	}
	return b
}
