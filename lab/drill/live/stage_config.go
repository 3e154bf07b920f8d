package live

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/lab/drill"
)

// stageName is the name of a stage's listener and pool.
const stageName = "drill"

// roomForStage returns an error if a stage cannot be added to a configuration.
func roomForStage(c config.Config, address netip.Addr) error {
	const left = `if it is left over from an earlier drill, remove it with "pharos drill abort"`
	i := slices.IndexFunc(c.VIPs, func(v config.VIP) bool { return slices.Contains(v.Addresses, address) })
	if i < 0 {
		return fmt.Errorf("the configuration has no VIP with address %s", address)
	}
	vip := c.VIPs[i]
	for _, l := range c.Listeners {
		switch {
		case l.Name == stageName:
			return fmt.Errorf("%w: the configuration already has a listener named %s, and the drill needs that name: %s", drill.ErrNoFault, l.Name, left)
		case l.VIP == vip.Name && l.Port == drill.StagePort:
			return fmt.Errorf("%w: listener %s already uses port %d of VIP %s, which the drill needs: choose another VIP with --vip", drill.ErrNoFault, l.Name, drill.StagePort, vip.Name)
		}
	}
	if slices.ContainsFunc(c.Pools, func(p config.Pool) bool { return p.Name == stageName }) {
		return fmt.Errorf("%w: the configuration already has a pool named %s, and the drill needs that name: %s", drill.ErrNoFault, stageName, left)
	}
	if vip.MinHealthy > 0 {
		// min_healthy applies to each pool of the VIP. So all nodes would withdraw the VIP
		// when the drill kills servers.
		return fmt.Errorf("%w: VIP %s has min_healthy: %d, so the nodes would withdraw it when the drill kills servers: choose another VIP with --vip", drill.ErrNoFault, vip.Name, vip.MinHealthy)
	}
	return nil
}

// withStagePool returns the configuration with the pool of a stage. It does not change the
// lists of the original.
func withStagePool(c config.Config, address netip.Addr, servers []drill.StageServer) config.Config {
	pool := config.Pool{
		Name: stageName, Balance: "least_conn",
		HealthCheck:          &config.HealthCheck{HTTP: "/healthz", Interval: 500 * time.Millisecond, Timeout: 500 * time.Millisecond, Fall: 3, Rise: 2},
		MaxRequestsPerServer: drill.StagePerServer, Queue: drill.StageQueue, QueueTimeout: drill.StageQueueTimeout,
		// These servers have their full capacity from the start, so they need no slow start.
		// With the default one, each node would send only a tenth of its limit to a restarted
		// server for minutes. That is one request at a time, or a third of the server's
		// capacity if one node has the VIP alone.
		SlowStart: new(time.Duration),
	}
	if byARP(c, address) {
		pool.MaxRequestsPerServer = drill.StagePerServerAlone
	}
	for _, s := range servers {
		pool.Servers = append(pool.Servers, config.Server{Name: s.Name, Address: config.Endpoint(s.Address.String())})
	}
	c.Pools = append(slices.Clip(c.Pools), pool)
	return c
}

// withStageListener returns the configuration with the listener of a stage.
func withStageListener(c config.Config, address netip.Addr) config.Config {
	for _, v := range c.VIPs {
		if slices.Contains(v.Addresses, address) {
			c.Listeners = append(slices.Clip(c.Listeners), config.Listener{Name: stageName, VIP: v.Name, Port: drill.StagePort, Protocol: "http", Pool: stageName})
		}
	}
	return c
}

// withoutStage returns the configuration without the stage of a drill. It keeps other objects
// with the same name.
func withoutStage(c config.Config) config.Config {
	c = withoutHTTP3(c)
	c.Listeners = slices.DeleteFunc(slices.Clone(c.Listeners), isStageListener)
	c.Pools = slices.DeleteFunc(slices.Clone(c.Pools), func(p config.Pool) bool {
		return p.Name == stageName && len(p.Servers) == drill.StageServers && !slices.ContainsFunc(p.Servers, func(s config.Server) bool {
			port := s.Address.AddrPort().Port()
			return port < drill.StageFirst || port >= drill.StageFirst+drill.StageServers
		})
	})
	return c
}

// StageLeft reports whether a configuration still has the stage of a drill.
func StageLeft(c config.Config) bool {
	without := withoutStage(c)
	return len(without.Listeners) < len(c.Listeners) || len(without.Pools) < len(c.Pools)
}

func isStageListener(l config.Listener) bool {
	return l.Name == stageName && l.Pool == stageName && l.Port == drill.StagePort
}

// unreached returns an error that names the nodes that do not find all servers of a stage
// healthy.
func unreached(found []*pharosv1.Server, servers []drill.StageServer) error {
	var nodes, addresses []string
	why := "no health check result yet"
	for _, s := range servers {
		i := slices.IndexFunc(found, func(f *pharosv1.Server) bool { return f.GetPool() == stageName && f.GetName() == s.Name })
		if i < 0 {
			return fmt.Errorf("the nodes do not know server %s yet", s.Name)
		}
		well := true
		for _, n := range found[i].GetNodes() {
			if n.GetStatus().GetHealthy() && n.GetStatus().GetLastCheck() != nil {
				continue
			}
			well = false
			if !slices.Contains(nodes, n.GetNode()) {
				nodes = append(nodes, n.GetNode())
			}
			if reason := n.GetStatus().GetLastReason(); reason != "" {
				why = reason
			}
		}
		if !well {
			addresses = append(addresses, s.Address.String())
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	slices.Sort(nodes)
	return fmt.Errorf("%s cannot reach the drill's servers (%s): allow TCP connections from the nodes to %s", strings.Join(nodes, ", "), why, strings.Join(addresses, ", "))
}

// allReady returns an error if a node does not run the newest configuration, or does not
// announce everything that it should.
func allReady(members []*pharosv1.Member) error {
	for _, m := range members {
		if !m.GetAlive() || !m.GetReady() || m.GetAppliedVersion() != members[0].GetAppliedVersion() {
			return fmt.Errorf("%s is not ready or has not applied the same configuration version yet", m.GetName())
		}
	}
	return nil
}
