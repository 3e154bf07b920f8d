// Package stream converts the servers of a stream block to TCP, UDP and TLS listeners.
package stream

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/allowed"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/listener"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/parse"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/realip"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/report"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/ssl"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/upstream"
)

// Converter converts the ports of one stream block.
type Converter struct {
	*report.Report
	Context   *resolve.Context
	Draft     *importer.Draft
	SSL       *ssl.Converter
	Pools     *upstream.Pools
	Loopbacks *listener.Loopbacks
}

// Listen adds the listener for a socket.
func (c *Converter) Listen(socket *resolve.Socket) {
	v := socket.Default
	for _, other := range socket.Servers {
		if other != v {
			c.Say(other.Directive, importer.Lost, "the default server gets all connections on this port: set server_names on the listener")
		}
	}
	pass := v.Own("proxy_pass")
	if pass == nil {
		c.Say(v.Own("return"), importer.Lost, "a tcp listener cannot send a fixed response: it needs a pool")
		return
	}
	c.Say(pass, importer.Converted, "")
	protocol := config.ProtocolTCP
	preread := v.Value("ssl_preread") == "on"
	switch {
	case socket.UDP:
		protocol = config.ProtocolUDP
	case preread && strings.HasPrefix(pass.Arg(1), "$"):
		protocol = config.ProtocolTLS
	}
	if protocol == config.ProtocolTLS && v.Value("proxy_ssl") == "on" {
		c.Say(v.Get("proxy_ssl"), importer.Lost, "a port with ssl_preread passes the client's TLS on and cannot encrypt it again, so the port is left out: remove proxy_ssl")
		return
	}
	name := strings.Trim(strings.TrimPrefix(pass.Arg(1), "$"), "{}")
	if c.Context.UpstreamNamed(name) == nil {
		name = fmt.Sprintf("%s-%d", protocol, socket.Port)
	}
	l := c.Draft.AddListener(name)
	l.Port, l.Protocol, l.Bind, l.At = socket.Port, protocol, socket.Bind, socket.Listen.From.At
	c.Keep(v.Directive, &l.Comments, "")
	if socket.Listen.SSL && protocol != config.ProtocolTCP {
		c.Say(socket.Listen.From, importer.Lost, "a port with udp or ssl_preread cannot also terminate TLS: give the server with ssl its own port")
	}
	if socket.Listen.SSL { // In that case, apply refuses the document. Without TLS, clients would need no certificates.
		l.TLS = c.SSL.ForListener(socket)
		c.SSL.ALPN(v.Scope, l.TLS)
	}
	c.Loopbacks.Note(l, socket)
	proxies := realip.New(c.Report, l, socket)
	if socket.UDP {
		c.datagrams(l, v)
	}
	if t, ok := c.Context.Timeout(v.Get("proxy_timeout"), ""); ok {
		l.Timeouts.Idle = allowed.IdleTimeout.Clamp(t)
	}
	c.allowAndDeny(l, v.List("allow", "deny"))
	if len(l.Allow)+len(l.Deny) > 0 {
		proxies.RulesForProxies(v)
	}
	if script := v.Script(); script != nil {
		c.Say(script, importer.Lost, importer.ScriptedListener)
		l.AwaitDecision()
	}
	for _, d := range v.List("limit_conn") {
		if c.Context.IsDryRun(v.Scope, d) {
			continue
		}
		zone := c.Context.Zones[d.Arg(1)]
		n, err := parse.Number(d.Arg(2), 1, allowed.Connections.High)
		if zone == nil || err != nil || zone.Arg(1) != "$binary_remote_addr" && zone.Arg(1) != "$remote_addr" {
			c.Say(d, importer.Lost, "the listener's client_limit can count connections only by client address")
			continue
		}
		l.ClientLimit = &config.ClientLimit{Connections: n}
		c.Say(zone, importer.Converted, "")
		c.Say(d, importer.Converted, "")
	}
	c.Say(v.Get("ssl_preread"), importer.Converted, "")
	if strings.HasPrefix(pass.Arg(1), "$") {
		c.serverNames(l, v, pass)
		return
	}
	l.Pool = c.pool(v, l, pass, pass.Arg(1))
}

// datagrams converts proxy_requests and proxy_responses, which end the flows of a UDP listener.
func (c *Converter) datagrams(l *importer.Listener, v *resolve.Server) {
	count := func(name string, most int) *int {
		d := v.Get(name)
		if d == nil {
			return nil
		}
		n, err := parse.Number(d.Arg(1), 0, most)
		if err != nil {
			c.Say(d, importer.Lost, err.Error())
			return nil
		}
		c.Say(d, importer.Converted, "")
		return &n
	}
	counts := config.Datagrams{Responses: count("proxy_responses", allowed.FlowResponses.High)}
	if n := count("proxy_requests", allowed.FlowRequests.High); n != nil {
		counts.Requests = *n
	}
	if counts != (config.Datagrams{}) {
		l.Datagrams = &counts
	}
	if counts.Responses == nil {
		l.Timeouts.Idle = 10 * time.Minute // nginx's default
	}
}

// pool returns the name of the pool for a target.
func (c *Converter) pool(v *resolve.Server, l *importer.Listener, d *directive.Directive, host string) string {
	secure, proxy := v.Get("proxy_ssl"), v.Get("proxy_protocol")
	kind := "tcp"
	if secure != nil && secure.Arg(1) == "on" {
		kind += " tls" + ssl.PoolKey(v.Scope)
		c.Differences(v.Scope, report.WhereServerTLS)
		c.Say(secure, importer.Converted, "")
	}
	sends, once := proxy != nil && proxy.Arg(1) == "on", c.Pools.TriesOnce(v.Scope)
	if sends {
		kind += " proxy"
		c.Say(proxy, importer.Converted, "")
	}
	if once {
		kind += " once"
	}
	p := c.Pools.Get(parse.Target{Host: host}, kind, d, false, func(p *config.Pool) {
		if once {
			p.Retry.Budget = -1
		}
		if strings.HasPrefix(kind, "tcp tls") {
			p.TLS = c.SSL.ForPool(v.Scope, host)
		}
		if sends {
			p.SendProxy = config.ProxyV1
		}
	})
	c.Pools.Resolver(v.Scope, p, host, d.Name() != "proxy_pass")
	if l.Protocol != config.ProtocolUDP {
		c.Pools.LocationCheck(v.Scope, p.Pool, false, "")
	}
	if t, ok := c.Context.Timeout(v.Get("proxy_connect_timeout"), ""); ok {
		p.Connect = max(p.Connect, t)
	}
	if !l.Protocol.HTTP() && (p.Balance == config.BalanceHeaderHash || p.Balance == config.BalanceCookieHash || p.Balance == config.BalanceURIHash) {
		p.Balance, p.Hash = config.BalanceSourceHash, config.Hash{}
	}
	return p.Name
}

// allowAndDeny converts allow and deny for a whole listener. nginx takes the first rule that has a client, and
// Pharos the smallest network, so a rule behind a larger one is left out.
func (c *Converter) allowAndDeny(l *importer.Listener, rules []*directive.Directive) {
	var before []netip.Prefix
	others := true // It says whether clients that match no rule are served.
	for _, run := range c.Context.AccessRules(rules) {
		if run.Networks == nil {
			others = run.Allow
		}
		for _, network := range run.Networks {
			if slices.ContainsFunc(before, func(b netip.Prefix) bool { return b.Bits() <= network.Bits() && b.Contains(network.Addr()) }) {
				continue
			}
			before = append(before, network)
			if run.Allow {
				l.Allow = append(l.Allow, network)
			} else {
				l.Deny = append(l.Deny, network)
			}
		}
	}
	all := importer.Everyone()
	switch {
	case others && len(l.Deny) == 0:
		l.Allow = nil
	case others && len(l.Allow) > 0:
		l.Allow = append(l.Allow, all...)
	case !others && len(l.Allow) == 0:
		l.Deny = append(l.Deny, all...)
	}
}
