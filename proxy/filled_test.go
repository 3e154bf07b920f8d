package proxy

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/check"
	"github.com/pharos-lb/pharos/proxy/frontend/frontendtest"
	"github.com/pharos-lb/pharos/proxy/policy/policytest"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// filled returns c with values for what a test leaves out. In a node, the cluster's configuration has them.
func filled(c Config) Config {
	c.Listeners, c.Pools = slices.Clone(c.Listeners), slices.Clone(c.Pools)
	for i := range c.Listeners {
		l := &c.Listeners[i]
		l.HTTP = frontendtest.Filled(l.HTTP)
		l.HTTP3 = l.HTTP3 && l.Protocol == HTTPS // oneHTTPS sets it, and tests then change the protocol.
		if l.Protocol == UDP {
			l.Idle = cmp.Or(l.Idle, 30*time.Second)
		}
		l.Idle = cmp.Or(l.Idle, time.Hour)
		if l.Clients != nil {
			clients := *l.Clients
			l.Clients = &clients
			fillClients(l.Clients)
		}
	}
	for i := range c.Pools {
		t, usual := &c.Pools[i].Timeouts, frontendtest.ConnOptions()
		*t = backend.Timeouts{Connect: cmp.Or(t.Connect, usual.Connect), Response: cmp.Or(t.Response, usual.Response), Idle: cmp.Or(t.Idle, usual.Idle)}
		if s := c.Pools[i].Check; s != nil && s.Kind == check.KindHTTP {
			c.Pools[i].Check = filledCheck(*s)
		}
		c.Pools[i].Health = policytest.Health(c.Pools[i].Health)
		c.Pools[i].Limits = policytest.Limits(c.Pools[i].Limits)
	}
	return c
}

func filledCheck(s check.Spec) *check.Spec {
	s.Method, s.Path = cmp.Or(s.Method, "GET"), cmp.Or(s.Path, "/")
	if s.Expect == nil {
		s.Expect = []check.StatusRange{{From: 200, To: 399}}
	}
	return &s
}

func fillClients(c *shed.ClientConfig) {
	c.Burst = cmp.Or(c.Burst, int(math.Ceil(c.Rate)))
	c.PrefixV6 = cmp.Or(c.PrefixV6, 64)
}
