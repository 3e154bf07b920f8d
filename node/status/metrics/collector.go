package metrics

import (
	"maps"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
)

var (
	buildInfo     = describe("build_info", "Always 1; the label gives the software version.", "version")
	configuration = describe("configuration_version", "Version of the cluster's configuration that this node runs; 0 if it has none.")
	applyFailed   = describe("configuration_failed", "1 while a newer configuration could not be applied.")
	draining      = describe("draining", "1 while the node is drained.")
	leader        = describe("raft_has_leader", "1 while the node has a Raft leader. Without one, configuration changes are refused.")
	needsUpgrade  = describe("needs_upgrade", "1 while the cluster's state has data that this node's build cannot read: upgrade the node. It keeps serving its previous configuration.")

	kubernetesCurrent  = describe("kubernetes_current", "1 while the leader can read the Kubernetes cluster. Otherwise its Services and their endpoints stay as they are.", "kubernetes")
	kubernetesServices = describe("kubernetes_services", "Services of type LoadBalancer by state: served (has an address) or pending (waits for one).", "kubernetes", "state")

	vipAnnounced = describe("vip_announced", "1 while this node announces the VIP.", "vip")
	vipRank      = describe("vip_rank", "Rank with which this node announces the VIP: 0 active, 1 standby, 2 degraded, 3 degraded standby, 4 drained, 5 down.", "vip")
	vipHeld      = describe("vip_held", "1 while this node answers for the VIP by ARP or NDP.", "vip")
	vipTaken     = describe("vip_transitions_total", "Times that this node became the holder of the VIP.", "vip")
	vipConflicts = describe("vip_conflicts_total", "Times that another machine claimed the VIP while this node held it.", "vip")
	leaseLate    = describe("lease_lateness_seconds", "Delay of the timers that renew leases. A delay close to the lease time loses the lease.")
	leaseLatest  = describe("lease_lateness_max_seconds", "Longest delay of a lease renewal timer since the process started.")
	sessionUp    = describe("bgp_session_established", "1 while the BGP session is established.", "neighbor")
	sessionFlaps = describe("bgp_session_flaps_total", "Times that an established BGP session was lost.", "neighbor")

	bfdUp       = describe("bfd_session_up", "1 while the BFD session with the neighbor is up.", "neighbor")
	bfdFlaps    = describe("bfd_session_flaps_total", "Times that a BFD session was lost. An administrative shutdown by the router does not count.", "neighbor")
	bfdLateness = describe("bfd_send_lateness_seconds", "Delay between the scheduled and the actual send time of BFD packets.")
	bfdLatest   = describe("bfd_send_lateness_max_seconds", "Longest send delay of a BFD packet since the process started.")
	bfdUnsent   = describe("bfd_unsent_total", "BFD packets that could not be sent because the kernel refused them.")
	bfdRefused  = describe("bfd_refused_total", "BFD packets that matched no session, or were malformed; the socket's filter drops most of them uncounted.")
	bfdPriority = describe("bfd_sender_priority", "Always 1; the label gives the scheduling class of the thread that sends BFD packets: real-time, nice or ordinary.", "priority")

	deniedPackets   = describe("denied_packets_total", "Packets of denied clients that the kernel has dropped: see pharos deny.")
	quicPackets     = describe("quic_steering_packets_total", "QUIC packets that did not go directly to their connection, by outcome: forwarded (to another node or process), received (from one), reset (answered with a stateless reset). The others were dropped: unknown (the connection ID names no member), closed (the port accepts no connections), unverified (a message between nodes with an unknown signature, as for a moment in a key rotation), excess (a full queue or the rate limit of resets), failed (could not be sent).", "fate")
	steeringOn      = describe("steering_on", "1 while steering is on: packets that arrive at the wrong node are forwarded to the other nodes.")
	steeringWorks   = describe("steering_node_works", "1 while steering can forward packets to that node.", "node")
	steeringPackets = describe("steering_packets_total", "Packets by outcome: handed (forwarded to another node), received (from another node), taken (received for a local connection), unknown (no node has the connection), awaited (dropped because not all nodes can be asked yet), excess (dropped by the rate limit), strangers (tunnel packets not from a member or not for a VIP), too_big (for the tunnel), failed (kernel error).", "fate")

	forwardingOn      = describe("forwarding_on", "1 while the kernel forwards traffic for the listeners that are assigned to it.")
	forwardingRefused = describe("forwarding_refused_total", "New flows that the kernel refused, by reason: opening (too many half-open flows), no_server, ports (no free source port), table (the flow table was full).", "listener", "reason")

	connections    = describe("connections", "Open client connections.")
	inFlight       = describe("in_flight", "HTTP requests and TCP connections that are being served.")
	datagrams      = describe("udp_datagrams_total", "UDP datagrams by outcome: forwarded, or dropped because a limit was reached, no server was available, a socket was full, or the node was draining.", "fate")
	evicted        = describe("udp_flows_evicted_total", "UDP flows that were evicted before their timeout to make room for new flows.")
	certificateEnd = describe("certificate_expiry_timestamp_seconds", "Expiry of a listener certificate, in Unix time.", "certificate")
	logDropped     = describe("access_log_dropped_total", "Access log lines that were dropped because the sink (file, stdout, syslog or journald) was full, too slow or unavailable.", "sink")
	budgetEvents   = describe("budget_events_total", "Times that the node degraded its service because it was short of file descriptors or memory.", "resource", "reason")
	warnings       = describe("proxy_warnings", "Current proxy warnings, such as certificates that expire soon. `pharos status` lists them.")

	listenerOpen         = describe("listener_connections", "Open client connections.", "listener")
	listenerUp           = describe("listener_accepting", "1 while the listener accepts connections.", "listener")
	listenerAccepted     = describe("listener_accepted_total", "Connections that were accepted.", "listener")
	listenerRequests     = describe("listener_requests_total", "HTTP requests that were answered, or TCP connections that ended.", "listener")
	listenerFailed       = describe("listener_failed_total", "HTTP requests and TCP connections that the proxy itself refused or aborted.", "listener")
	listenerDelayed      = describe("listener_delayed_total", "New connections that had to wait because of accept_rates.", "listener")
	listenerPaced        = describe("listener_paced_total", "HTTP requests that were delayed because their client was slowing down other clients.", "listener")
	listenerOverflow     = describe("listener_limit_overflow_total", "Requests and connections that found the main client table of a listener's or route's limit full. A shared zone counts at the last listener that uses it.", "listener")
	listenerCached       = describe("listener_cached_total", "HTTP requests that a cache answered.", "listener")
	listenerHandshakes   = describe("listener_handshakes_failed_total", "TLS handshakes that failed.", "listener")
	listenerRefused      = describe("listener_refused_total", "Connections and UDP flows that were refused because the listener does not serve the client's network.", "listener")
	listenerUnintroduced = describe("listener_unintroduced_total", "Connections that were closed because they had no PROXY protocol header.", "listener")

	wafChecked = describe("waf_checked_total", "Requests that the web application firewall inspected.", "listener", "route")
	wafMatched = describe("waf_matched_total", "Requests and responses that the WAF rules classified as attacks.", "listener", "route")
	wafBlocked = describe("waf_blocked_total", "Requests and responses that were blocked, by the WAF rules or by a limit.", "listener", "route")
	wafSkipped = describe("waf_skipped_total", "Requests that the WAF did not inspect completely because they exceeded max_body (body) or max_time (time).", "listener", "route", "limit")
	wafTime    = describe("waf_duration_seconds_total", "Time spent evaluating WAF rules.", "listener", "route")

	tracingSpans = describe("tracing_spans_total", "Trace spans by outcome: sent to the collector; refused by it; lost because it could not be reached in time; or dropped because the queue was full.", "fate")

	cacheResponses = describe("cache_responses", "Responses stored in the route's cache.", "listener", "route")
	cacheBytes     = describe("cache_bytes", "Memory used by the route's cache.", "listener", "route")
	cacheRequests  = describe("cache_requests_total", "Requests answered from the route's cache (hit) or passed to a server (miss).", "listener", "route", "result")

	poolSessions = describe("pool_sessions_total", "Sticky sessions (by cookie or TLS session ID) by event: begun (new session), moved (to another server), unusable_cookie (invalid cookie).", "pool", "event")
	poolHealthy  = describe("pool_healthy_servers", "Servers that can receive new traffic: healthy, in service, and with a weight above 0.", "pool")
	poolTier     = describe("pool_tier", "1 for the tier of servers that currently receives new traffic: primary, backup, fail-open or none.", "pool", "tier")

	serverState       = describe("server_state", "1 for the server's current state: HEALTHY, UNHEALTHY, DRAINING or MAINTENANCE.", "pool", "server", "state")
	serverWeight      = describe("server_effective_weight", "The server's weight, adjusted for slow start; 0 while it receives no new traffic.", "pool", "server")
	serverInFlight    = describe("server_in_flight", "Requests or connections in flight from this node to the server.", "pool", "server")
	serverConnections = describe("server_requests_total", "Requests or connections sent to the server.", "pool", "server")
	serverResponses   = describe("server_responses_total", "HTTP requests sent to the server, by status class; none: the connection failed, or no response came.", "pool", "server", "status")
	serverFailures    = describe("server_check_failures", "Consecutive failed health checks.", "pool", "server")
	serverEjected     = describe("server_ejected", "1 while the server is ejected because too many requests to it failed.", "pool", "server")
)

// tiers and states are all values of the labels with these names.
var (
	tiers  = []balance.Tier{balance.Primary, balance.Backup, balance.FailOpen, balance.None}
	states = []string{"HEALTHY", "UNHEALTHY", "DRAINING", "MAINTENANCE"}
)

// node writes the metrics of a node's state.
func (c *page) node(s *Snapshot) {
	c.gauge(buildInfo, 1, s.Version)
	c.gauge(configuration, float64(s.Applied))
	c.flag(applyFailed, s.Failing)
	c.flag(draining, s.Draining)
	c.flag(leader, s.HasLeader)
	c.flag(needsUpgrade, s.Outdated)
	for _, k := range s.Kubernetes {
		c.flag(kubernetesCurrent, k.GetCurrent(), k.GetName())
		c.gauge(kubernetesServices, float64(k.GetServices()), k.GetName(), "served")
		c.gauge(kubernetesServices, float64(k.GetPending()), k.GetName(), "pending")
	}
	for _, vip := range sorted(s.VIPs) {
		c.flag(vipAnnounced, s.VIPs[vip], vip)
	}
	for _, vip := range sorted(s.Ranks) {
		c.gauge(vipRank, float64(s.Ranks[vip]), vip)
	}
	for _, v := range s.Held {
		c.flag(vipHeld, v.Held, v.VIP)
		c.counter(vipTaken, v.Transitions, v.VIP)
		c.counter(vipConflicts, v.Conflicts, v.VIP)
	}
	c.summary(leaseLate, s.Leases.Count, s.Leases.Sum)
	c.gauge(leaseLatest, s.Leases.Max.Seconds())
	for _, b := range s.Sessions {
		c.flag(sessionUp, b.Established, b.Neighbor)
		c.counter(sessionFlaps, uint64(b.Flaps), b.Neighbor)
		if b.BFD != nil {
			c.flag(bfdUp, b.BFD.State == bfd.Up, b.Neighbor)
			c.counter(bfdFlaps, uint64(b.BFD.Failures), b.Neighbor)
		}
	}
	c.steering(s.Steering)
	for outcome, n := range s.QUIC.Packets {
		c.counter(quicPackets, n, route.Outcome(outcome).String())
	}
	c.counter(deniedPackets, s.Denied)
	c.forwarding(s.Forwarding)
	c.sender(s.Sender)
	c.gauge(connections, float64(s.Proxy.Connections))
	c.gauge(inFlight, float64(s.Proxy.InFlight))
	c.counter(datagrams, s.Proxy.Datagrams.Forwarded, "forwarded")
	c.counter(datagrams, s.Proxy.Datagrams.Dropped, "dropped")
	c.counter(evicted, s.Proxy.Datagrams.Evicted)
	c.gauge(warnings, float64(len(s.Proxy.Warnings)))
	for _, r := range budget.Reasons() {
		c.counter(budgetEvents, r.Count(), string(r.Resource), r.Word)
	}
	for _, one := range s.AccessLog {
		c.counter(logDropped, one.Dropped, one.Sink)
	}
	for _, one := range s.Proxy.Certificates {
		c.gauge(certificateEnd, float64(one.NotAfter.Unix()), one.Name)
	}
	for _, one := range s.Caches {
		c.gauge(cacheResponses, float64(one.Entries), one.Listener, one.Route)
		c.gauge(cacheBytes, float64(one.Bytes), one.Listener, one.Route)
		c.counter(cacheRequests, one.Hits, one.Listener, one.Route, "hit")
		c.counter(cacheRequests, one.Misses, one.Listener, one.Route, "miss")
	}
	c.counter(tracingSpans, s.Tracing.Sent, "sent")
	c.counter(tracingSpans, s.Tracing.Refused, "refused")
	c.counter(tracingSpans, s.Tracing.Lost, "lost")
	c.counter(tracingSpans, s.Tracing.Dropped, "dropped")
	for _, one := range s.Firewalls {
		c.counter(wafChecked, one.Checked, one.Listener, one.Route)
		c.counter(wafMatched, one.Matched, one.Listener, one.Route)
		c.counter(wafBlocked, one.Blocked, one.Listener, one.Route)
		c.counter(wafSkipped, one.Cut, one.Listener, one.Route, "body")
		c.counter(wafSkipped, one.Late, one.Listener, one.Route, "time")
		c.spent(wafTime, one.Time, one.Listener, one.Route)
	}
	for _, l := range s.Proxy.Listeners {
		c.gauge(listenerOpen, float64(l.Connections), l.Name)
		c.flag(listenerUp, l.Accepting, l.Name)
		c.counter(listenerAccepted, l.Accepted, l.Name)
		c.counter(listenerRequests, l.Requests, l.Name)
		c.counter(listenerFailed, l.Failed, l.Name)
		c.counter(listenerCached, l.Cached, l.Name)
		c.counter(listenerDelayed, l.Delayed, l.Name)
		c.counter(listenerPaced, l.Paced, l.Name)
		c.counter(listenerOverflow, l.Overflow, l.Name)
		c.counter(listenerHandshakes, l.Handshakes, l.Name)
		c.counter(listenerRefused, l.Refused, l.Name)
		c.counter(listenerUnintroduced, l.Unintroduced, l.Name)
	}
	for i := range s.Proxy.Pools {
		c.pool(&s.Proxy.Pools[i])
	}
	c.traffic(&s.Traffic)
	c.members(s)
}

func (c *page) steering(s steer.Status) {
	c.flag(steeringOn, s.On)
	for _, n := range s.Nodes {
		c.flag(steeringWorks, n.Works, n.Name)
	}
	n := &s.Counts
	c.counter(steeringPackets, n.Handed, "handed")
	c.counter(steeringPackets, n.Received, "received")
	c.counter(steeringPackets, n.Taken, "taken")
	c.counter(steeringPackets, n.Unknown, "unknown")
	c.counter(steeringPackets, n.Awaited, "awaited")
	c.counter(steeringPackets, n.Excess, "excess")
	c.counter(steeringPackets, n.Strangers, "strangers")
	c.counter(steeringPackets, n.TooBig, "too_big")
	c.counter(steeringPackets, n.Failed, "failed")
}

// sorted returns the keys of m in their order, so that a page looks the same each time, and is compressed better.
func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func (c *page) forwarding(s forward.Status) {
	c.flag(forwardingOn, s.On)
	refused := map[string]forward.Refused{} // a listener has a service for each address
	for _, service := range s.Services {
		r := refused[service.Name]
		r.Opening += service.Refused.Opening
		r.Server += service.Refused.Server
		r.Ports += service.Refused.Ports
		r.Table += service.Refused.Table
		refused[service.Name] = r
	}
	for _, listener := range sorted(refused) {
		r := refused[listener]
		c.counter(forwardingRefused, r.Opening, listener, "opening")
		c.counter(forwardingRefused, r.Server, listener, "no_server")
		c.counter(forwardingRefused, r.Ports, listener, "ports")
		c.counter(forwardingRefused, r.Table, listener, "table")
	}
}

func (c *page) sender(s bfd.Sender) {
	if s.Priority == "" {
		return // it does not run
	}
	c.histogram(bfdLateness, bfd.LatenessBounds[:], s.Lateness[:], s.Sum)
	c.gauge(bfdLatest, s.Max.Seconds())
	c.counter(bfdUnsent, s.Unsent)
	c.counter(bfdRefused, s.Refused)
	c.gauge(bfdPriority, 1, string(s.Priority))
}

func (c *page) pool(p *backend.PoolStatus) {
	c.gauge(poolHealthy, float64(p.Healthy), p.Name)
	c.counter(poolSessions, p.Sessions.Begun, p.Name, "begun")
	c.counter(poolSessions, p.Sessions.Moved, p.Name, "moved")
	c.counter(poolSessions, p.Sessions.Unusable, p.Name, "unusable_cookie")
	for _, t := range tiers {
		c.flag(poolTier, p.Tier == t, p.Name, string(t))
	}
	now := time.Now()
	for i := range p.Servers {
		s := &p.Servers[i]
		for _, state := range states {
			c.flag(serverState, s.State == state, p.Name, s.Name, state)
		}
		c.gauge(serverWeight, s.EffectiveWeight, p.Name, s.Name)
		c.gauge(serverInFlight, float64(s.InFlight), p.Name, s.Name)
		c.counter(serverConnections, s.Connections, p.Name, s.Name)
		for class, n := range s.Responses {
			if n > 0 {
				c.counter(serverResponses, n, p.Name, s.Name, meter.Class(class).String())
			}
		}
		c.gauge(serverFailures, float64(s.Failures), p.Name, s.Name)
		c.flag(serverEjected, s.EjectedUntil.After(now), p.Name, s.Name)
		c.serverTraffic(s.Traffic.Counts(), p.Name, s.Name)
	}
}
