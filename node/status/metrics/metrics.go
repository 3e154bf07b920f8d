// Package metrics provides the metrics of a node for Prometheus. It reads the state of the
// node's subsystems at each scrape, and stores nothing in between.
package metrics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/lease/agent"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/status/otlp"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/waf"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
)

// Snapshot is the state of a node at one moment.
type Snapshot struct {
	Version    string // version of the software
	Applied    uint64 // version of the running configuration; 0: none runs
	Failing    bool   // a newer configuration could not be applied
	Draining   bool
	HasLeader  bool            // the cluster has a Raft leader
	Outdated   bool            // the cluster's log has entries that this version cannot read
	VIPs       map[string]bool // A VIP maps to true if the node announces it to a router or, in ARP mode, holds it.
	Ranks      map[string]int  // by VIP, for those that the node announces by BGP
	Sessions   []bgp.SessionStatus
	Kubernetes []*pharosv1.KubernetesStatus
	Sender     bfd.Sender // statistics of the BFD packets that were sent
	Proxy      proxy.Status
	Held       []holder.Status // VIPs in ARP mode
	Leases     agent.Lateness
	Steering   steer.Status
	QUIC       route.Status
	Denied     uint64 // packets of denied clients that the kernel has dropped
	Forwarding forward.Status
	Caches     []Cache
	Firewalls  []Firewall
	Tracing    otlp.Status
	Traffic    proxy.Traffic
	AccessLog  []accesslog.SinkStatus
	Raft       store.Progress
	Members    []member.Member // nodes that the heartbeats know, this one included
}

// Cache is what the cache of one route has and does.
type Cache struct {
	Listener, Route string
	cache.Usage
}

// Firewall is what the web application firewall has done for one route.
type Firewall struct {
	Listener, Route string
	waf.Usage
}

// Serve answers scrapes at address until ctx ends. It returns an error if it cannot listen.
func Serve(ctx context.Context, address string, access Access, snapshot func() Snapshot, logger *slog.Logger) error {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("open the metrics port: %w: set metrics in the node file to another address, or to \"off\"", err)
	}
	s := &http.Server{
		Handler:           access.restrict(Handler(snapshot)),
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 5 * time.Second, WriteTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute,
		MaxHeaderBytes: 16 << 10,
		ErrorLog:       slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
	stop := context.AfterFunc(ctx, func() { _ = s.Close() })
	defer stop()
	if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve metrics: %w", err)
	}
	return nil
}
