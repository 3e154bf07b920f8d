package status

import (
	"cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/status/timeseries"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

// unrouted stands for the requests that no route takes. No route can have this name.
const unrouted = "(none)"

// readingsOf tells what the counters say of each thing. ps has the flows that the kernel forwards, too.
func readingsOf(node string, ps proxy.Status, traffic proxy.Traffic, c config.Config, kernel forward.Status) timeseries.Readings {
	return func(yield func(*timeseries.Reading) bool) {
		var one timeseries.Reading
		index := c.Index()
		tell := func(kind timeseries.Kind, of, name string, sample timeseries.Sample, now timeseries.Now) bool {
			one = timeseries.Reading{Key: timeseries.Key{Kind: kind, Of: of, Name: name}, Sample: sample, Now: now}
			if len(c.Owners) > 0 {
				one.Owner = ownerOf(index, one.Key)
			}
			return yield(&one)
		}
		atListeners, atPools := flowsOf(c, kernel)
		listeners := make(map[string]*proxy.ListenerTraffic, len(traffic.Listeners))
		for i := range traffic.Listeners {
			l := &traffic.Listeners[i]
			listeners[l.Name] = l
			for j := range l.Routes {
				if !tell(timeseries.Route, l.Name, l.Routes[j].Name, measured(&l.Routes[j].Counts, false), timeseries.Now{}) {
					return
				}
			}
			if l.Unrouted != nil && !tell(timeseries.Route, l.Name, unrouted, measured(l.Unrouted, false), timeseries.Now{}) {
				return
			}
		}
		var all timeseries.Sum
		for i := range ps.Listeners {
			l := &ps.Listeners[i]
			counts := listenerCounts(l, listeners[l.Name], atListeners[l.Name])
			all.Add(counts)
			if !tell(timeseries.Listener, "", l.Name, counts, timeseries.Now{Open: l.Connections}) {
				return
			}
		}
		if !tell(timeseries.Node, "", node, all.Sample(), timeseries.Now{Open: ps.Connections}) {
			return
		}
		servers := make(map[string]timeseries.Now, len(ps.Pools))
		for i := range ps.Pools {
			servers[ps.Pools[i].Name] = timeseries.Now{Servers: ps.Pools[i].Size, Healthy: ps.Pools[i].Healthy}
			for j := range ps.Pools[i].Servers {
				s := &ps.Pools[i].Servers[j]
				if !tell(timeseries.Server, s.Pool, s.Name, serverCounts(s), timeseries.Now{Open: s.InFlight, State: s.State}) {
					return
				}
			}
		}
		for i := range traffic.Pools {
			p := &traffic.Pools[i]
			now, flows := servers[p.Name], atPools[p.Name]
			now.Open = p.InFlight + int(flows.Active)
			if !tell(timeseries.Pool, "", p.Name, with(measured(&p.Counts, true), flows), now) {
				return
			}
		}
	}
}

func ownerOf(index *config.Index, k timeseries.Key) string {
	switch k.Kind {
	case timeseries.Listener:
		return index.OwnerOf("listener", k.Name)
	case timeseries.Route:
		return cmp.Or(index.OwnerOf("listener", k.Of), index.OwnerOf("route", activityName(k)))
	case timeseries.Pool, timeseries.Server:
		return index.OwnerOf("pool", cmp.Or(k.Of, k.Name))
	default:
		return config.Platform
	}
}

// serverCounts returns the counts of a server, with the flows to it that the kernel forwards.
func serverCounts(s *backend.ServerStatus) timeseries.Sample {
	traffic := s.Traffic.Counts()
	return timeseries.Sample{Latency: traffic.Latency, Counts: timeseries.Counts{
		timeseries.Requests: s.Connections, timeseries.Errors: s.Responses[0] + s.Responses[5], timeseries.ClientErrors: s.Responses[4],
		timeseries.In: traffic.In, timeseries.Out: traffic.Out,
	}}
}

// listenerCounts returns the counts of a listener. traffic is nil if the kernel alone serves it.
func listenerCounts(l *proxy.ListenerStatus, traffic *proxy.ListenerTraffic, flows forward.Counts) timeseries.Sample {
	if traffic == nil {
		return with(timeseries.Sample{Counts: timeseries.Counts{timeseries.Connections: l.Accepted, timeseries.Errors: l.Failed}}, flows)
	}
	s := measured(&traffic.Counts, false)
	s.Counts[timeseries.Refusals] = 0 // those of requests are among the reasons, too
	for reason, n := range traffic.Ended {
		switch {
		case !errorReasons[reason] && !neutralReasons[reason]:
			s.Counts[timeseries.Refusals] += n
		case errorReasons[reason] && l.Protocol != proxy.HTTP && l.Protocol != proxy.HTTPS:
			s.Counts[timeseries.Errors] += n // a request has a status, which is counted already
		}
	}
	s = with(s, flows)
	s.Counts[timeseries.Requests], s.Counts[timeseries.Connections] = l.Requests, l.Accepted
	return s
}

// errorReasons are the reasons in the access log that are no fault of the client: requests end with a status of 5xx.
var errorReasons = setOf(
	"auth-busy", "auth-unanswered", "compression-failed", "connect-failed", "connect-timeout", "content-broke", "file-unreadable", "no-server", "not-cached", "pool-full",
	"queue-full", "queue-timeout", "server-broke", "server-cancelled", "server-down", "server-malformed", "server-refused", "server-timeout", "servers-full", "step-timeout",
	"tls-alert", "tls-certificate", "tls-failed", "upgrade-refused",
)

// neutralReasons are those that are neither a fault nor a refusal. All others are refusals.
var neutralReasons = setOf("client-gone", "cut-off", "evicted", "idle")

func setOf(words ...string) map[string]bool {
	set := make(map[string]bool, len(words))
	for _, word := range words {
		set[word] = true
	}
	return set
}

// measured converts what a meter has counted. At a server, it is an error as well if there was no response.
func measured(c *meter.Counts, atServer bool) (out timeseries.Sample) {
	var requests, streams uint64
	for _, classes := range c.Responses {
		out.Counts[timeseries.ClientErrors] += classes[4]
		for class, n := range classes {
			requests += n
			if class == 5 || class == 0 && atServer {
				out.Counts[timeseries.Errors] += n
			}
		}
	}
	for _, n := range c.Total.Buckets {
		streams += n
	}
	out.Counts[timeseries.Requests] = max(requests, streams) // connections and flows have no status
	out.Counts[timeseries.In], out.Counts[timeseries.Out], out.Counts[timeseries.Refusals] = c.In, c.Out, c.Refused
	out.Latency = c.Latency
	return out
}

// flowsOf adds up the flows that the kernel forwards, by listener and by pool.
func flowsOf(c config.Config, kernel forward.Status) (listeners, pools map[string]forward.Counts) {
	if len(kernel.Services) == 0 {
		return nil, nil
	}
	listeners, pools = map[string]forward.Counts{}, map[string]forward.Counts{}
	add := func(to map[string]forward.Counts, name string, n forward.Counts) {
		sum := to[name]
		sum.Flows, sum.Active = sum.Flows+n.Flows, sum.Active+n.Active
		sum.Bytes, sum.AnswerBytes = sum.Bytes+n.Bytes, sum.AnswerBytes+n.AnswerBytes
		to[name] = sum
	}
	pool := map[string]string{}
	for _, l := range c.Listeners {
		pool[l.Name] = l.Pool
	}
	for _, s := range kernel.Services {
		add(listeners, s.Name, s.Counts)
		add(pools, pool[s.Name], s.Counts)
	}
	return listeners, pools
}

// with adds flows that the kernel forwards.
func with(c timeseries.Sample, flows forward.Counts) timeseries.Sample {
	c.Counts[timeseries.Requests] += flows.Flows - min(flows.Active, flows.Flows)
	c.Counts[timeseries.In] += flows.Bytes
	c.Counts[timeseries.Out] += flows.AnswerBytes
	return c
}
