package plan

import (
	"net/netip"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
)

// rig is a proxy whose servers say what they get.
type rig struct {
	*proxy.Proxy
	t     *testing.T
	pools string               // their part of a document
	edit  func(*config.Config) // may be nil
	adapt func(*proxy.Config)  // changes what the proxy gets; may be nil
}

// apply runs a configuration, given by its listeners, and returns where the first one is. It reports false if the
// cluster would refuse it.
func (e *rig) apply(t fatal, listeners string) (config.Config, netip.AddrPort, bool) {
	text := "vips: [{name: web, addresses: [198.51.100.1], mode: bgp}]\nlisteners:\n" + listeners + "pools:\n" + e.pools
	c, err := config.Parse("test.yaml", []byte(text))
	if err == nil && e.edit != nil {
		e.edit(&c)
	}
	if err != nil || len(Refusals(c)) > 0 {
		return c, netip.AddrPort{}, false
	}
	pc := ProxyConfig(c)
	pc.CookieKeys = []sticky.Key{{1}}
	here := netip.MustParseAddr("127.0.0.1")
	for i := range pc.Listeners {
		l := &pc.Listeners[i]
		l.Addresses, l.AcceptProxy = []netip.AddrPort{netip.AddrPortFrom(here, 0)}, []netip.Prefix{netip.PrefixFrom(here, 32)}
	}
	if e.adapt != nil {
		e.adapt(&pc)
	}
	if err := e.Apply(e.t.Context(), pc); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return c, e.Summary().Listeners[0].Addresses[0], true
}

// fatal is a test, or a part of one.
type fatal interface{ Fatalf(string, ...any) }
