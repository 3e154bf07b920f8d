package configtest

import (
	"fmt"
	"net/netip"
	"slices"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
)

func (g *generator) listener(name, vip string, port uint16) config.Listener {
	protocols := []config.Protocol{config.ProtocolTCP, config.ProtocolUDP, config.ProtocolTLS, config.ProtocolHTTP}
	if len(g.certificates) > 0 {
		protocols = append(protocols, config.ProtocolHTTPS)
	}
	g.protocol = rapid.SampledFrom(protocols).Draw(g.T, "protocol")
	l := drawRecord[config.Listener](g)
	l.Name, l.VIP, l.Port, l.Protocol = name, vip, port, g.protocol
	l.Others = nil // see repairOthers
	if len(g.certificates) == 0 {
		l.TLS = nil
	} else if l.TLS == nil && g.protocol == config.ProtocolHTTPS {
		l.TLS = new(drawRecord[config.ListenerTLS](g))
	}
	g.shown = false
	if t := l.TLS; t != nil {
		if t.MinVersion == config.TLS13 {
			t.Ciphers = nil
		}
		if g.shown = t.ClientAuth == config.ClientAuthOptional || t.ClientAuth == config.ClientAuthRequire; !g.shown {
			t.ClientCA, t.ClientCRL, t.ClientCRLFiles, t.IgnoreClientErrors = "", "", nil, nil
		} else if t.ClientCA == "" {
			t.ClientCA = g.text("certificates")
		}
	}
	if l.RedirectHTTPS != nil {
		l.Pool = ""
	} else if l.Pool == "" && (len(l.Routes)+len(l.ServerNames) == 0 || l.WithoutTLS == config.WithoutTLSServe) {
		l.Pool = g.plain[0]
	}
	if len(l.TrustedSources) == 0 {
		l.ClientAddressHeader = ""
	}
	if len(l.TrustedSources)+len(l.AcceptProxy) == 0 {
		l.DirectClients = ""
	}
	if l.DirectClients == config.DirectClientsRefuse && len(l.AcceptProxy) > 0 {
		l.HTTP3 = false
	}
	for i := range l.AcceptRates {
		if a := &l.AcceptRates[i]; a.Zone != "" { // Only equal rates of different listeners may share a zone.
			*a = config.AcceptRate{Zone: fmt.Sprint("zone-", i), Rate: 2.5}
		}
	}
	if h := l.HSTS; h != nil && h.Preload {
		h.IncludeSubdomains, h.MaxAge = true, nil
	}
	if l.ClientLimit != nil {
		g.repairLimit(l.ClientLimit)
	}
	for i := range l.ServerNames {
		for j := range l.ServerNames[i].Names {
			l.ServerNames[i].Names[j] = fmt.Sprintf("s%d-%d.example", i, j)
		}
	}
	for i := range l.ConnectionRoutes {
		r := &l.ConnectionRoutes[i]
		if r.Close = r.Pool == ""; g.protocol == config.ProtocolTCP && l.TLS == nil {
			r.NameRegex, r.NotNameRegex = "", ""
		}
		if r.NameRegex == "" && len(r.Sources) == 0 {
			r.NotSources = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
		}
	}
	if f := l.FirstBytes; f != nil {
		for i := range f.Rules {
			r := &f.Rules[i]
			r.IgnoreCase = r.IgnoreCase && len(r.Paths)+len(r.PathPrefixes) > 0
			for name := range r.HeaderRegexes {
				r.HeaderRegexes[name] = "a.*"
			}
			if r.ALPN = nil; l.TLS != nil && g.bool("by protocol") {
				r.ALPN = slices.Clone(l.TLS.ALPN)
			}
			if len(r.Hex) == 0 {
				r.Offset, r.HTTP = 0, true
			}
		}
	}
	withBodies(l.ErrorPages)
	for name := range l.FailureHeaders {
		l.FailureHeaders[name] = "5 $$ ${header.Origin}"
	}
	for i := range l.ErrorPages {
		l.ErrorPages[i].Status = []int{400 + i, 500 + i}
	}
	g.repairAuth(l.Auth)
	if !g.traced {
		l.Tracing = nil
	}
	repairWAF(l.WAF)
	for i := range l.Routes {
		g.repairRoute(&l.Routes[i], i)
	}
	return l
}

// repairForwarding removes from a configuration what the kernel cannot do.
func repairForwarding(c *config.Config) {
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if !l.InKernel() {
			l.Forward = config.Forward{}
		}
		counts, wide := l.Forward.CountFlows, l.Forward.AllPorts
		l.Forward.CountFlows, l.Forward.AllPorts = false, false
		if l.Dataplane != config.DataplaneKernel {
			continue
		}
		l.Allow, l.Deny, l.AllowFiles, l.DenyFiles = nil, nil, nil, nil
		l.TLS, l.AcceptProxy, l.AccessLog, l.ClientLimit, l.Forward.Mode = nil, nil, nil, nil, config.ForwardNAT
		l.ConnectionRoutes, l.FirstBytes, l.Datagrams, l.AcceptRates, l.DirectClients = nil, nil, nil, nil, ""
		p := &c.Pools[slices.IndexFunc(c.Pools, func(p config.Pool) bool { return p.Name == l.Pool })]
		*p = config.Pool{Name: p.Name, Balance: config.BalanceRoundRobin, HealthCheck: p.HealthCheck, Servers: p.Servers}
		for j := range p.Servers {
			p.Servers[j].MaxRequests, p.Servers[j].AgentPort, p.Servers[j].Connection = 0, 0, nil
		}
		if len(c.Index().Unforwardable(l.Name)) > 0 { // the servers are of the other family
			l.Dataplane = config.DataplaneAuto
		} else if counts || wide { // they need a certain pool, and a VIP of their own
			own := fmt.Sprintf("forwarded-%d", i)
			address := netip.AddrFrom4([4]byte{198, 18, 7, byte(i + 1)})
			c.VIPs = append(c.VIPs, config.VIP{Name: own, Mode: config.ModeARP, Addresses: []netip.Addr{address}})
			c.Pools = append(c.Pools, config.Pool{Name: own, Balance: config.BalanceLeastConn, Servers: []config.Server{{Name: "a", Weight: new(1), Address: config.EndpointAt(netip.AddrPortFrom(netip.MustParseAddr("198.18.8.1"), l.Port))}}})
			l.VIP, l.Pool, l.Forward.Mode, l.Forward.CountFlows, l.Forward.AllPorts = own, own, config.ForwardDSR, true, wide
		}
	}
}

// repairOthers gives some listeners others for their port.
func repairOthers(c *config.Config) {
	for i := 0; i < len(c.Listeners); i += 2 {
		l := &c.Listeners[i]
		if l.Protocol == config.ProtocolUDP || l.Dataplane == config.DataplaneKernel {
			continue
		}
		var o config.Others
		for j, to := range c.Listeners {
			if j == i || to.HTTP3 || to.Dataplane == config.DataplaneKernel || !slices.Equal(to.AcceptProxy, l.AcceptProxy) {
				continue
			}
			switch {
			case to.Protocol == config.ProtocolHTTP:
				o.HTTP = to.Name
			case to.Protocol == config.ProtocolTCP && to.TLS == nil:
				o.TCP = to.Name
			case to.Protocol != config.ProtocolUDP && !l.HTTP3:
				o.TLS = to.Name
			}
		}
		if o.TLS != "" && i%4 == 0 {
			o.ServerNames = []config.OtherName{{Names: []string{"of-another-listener.example"}, Listener: o.TLS}}
			o.ALPN = []config.OtherProtocol{{Protocols: []string{"acme-tls/1"}, Listener: o.TLS}}
		}
		if o.TLS+o.HTTP+o.TCP != "" {
			l.Others = &o
		}
	}
}

func (g *generator) repairLimit(l *config.ClientLimit) {
	if !g.protocol.HTTP() && l.Key != "" {
		l.Key = config.ClientKeyAddress
	}
	if needsName(l.Key) {
		l.Name, l.Rate = cmpOr(l.Name, "X-User"), max(l.Rate, 0.5)
	} else {
		l.Name, l.WithoutKey = "", ""
	}
	if float64(l.Burst) > l.Rate*86400 {
		l.Burst = 1
	}
	if !g.protocol.HTTP() {
		l.ConnectionRate = 0
	}
	if float64(l.ConnectionBurst) > l.ConnectionRate*86400 {
		l.ConnectionBurst = 0
	}
	if l.Rate == 0 {
		l.Burst, l.Ban, l.RefusalStatus, l.Connections = 0, 0, 0, max(l.Connections, 1)
	}
}
