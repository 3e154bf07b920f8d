package live

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/drill/service"
	"github.com/pharos-lb/pharos/lab/traffic/follow"
	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// Probe implements Probed.
func (s *Cluster) Probe() (service.Probe, bool) { return s.probe, s.probe.Listener != "" }

// ProbeArgs implements Environment.
func (s *Cluster) ProbeArgs() []string {
	if p, ok := s.Probe(); ok {
		return append(p.Args(), s.c.Probes...)
	}
	return s.c.Probes
}

// aim chooses the probes, and finds the servers that they lead to. It sends a few probes.
func (s *Cluster) aim(ctx context.Context, config config.Config) error {
	addresses, err := service.Addresses(config, s.c.Wish.VIP)
	if err != nil {
		return err
	}
	if s.c.Drill.Staged {
		return s.aimAt(config, netip.AddrPortFrom(addresses[0], drill.StagePort))
	}
	status, err := s.call(ctx, (*client.Client).Status, &pharosv1.StatusRequest{})
	if err != nil {
		return err
	}
	node := status.GetNode()
	env := service.Cluster{
		Config: config, Names: map[string][]string{}, Source: sourceTowards,
		Explain: func(p service.Probe) (*pharosv1.PathExplanation, error) { return s.explain(ctx, node.GetName(), p) },
		Try:     func(p service.Probe) (record.Probe, error) { return s.try(ctx, config, p) },
	}
	for _, c := range node.GetCertificates() {
		env.Names[c.GetName()] = c.GetNames()
	}
	wish := s.c.Wish
	_, extra := drill.TrafficClients[s.c.Drill.Kind]
	wish.PlainHTTP = extra && !wish.HTTP3
	if s.probe, err = env.Choose(wish); err != nil {
		return err
	}
	s.servers, s.serving = serversOf(config, s.probe.Pools), servingOf(node, s.probe.Pools)
	return errors.Join(s.aimAt(config, s.probe.Target), s.c.Drill.Fits(s.probe, s.servers))
}

// aimAt sets the target, and returns an error if it cannot be drilled from here.
func (s *Cluster) aimAt(config config.Config, target netip.AddrPort) error {
	s.target, s.arp = target, byARP(config, target.Addr())
	if s.arp && len(s.c.Router) > 0 {
		return errNoRoute
	}
	return onThisMachine(target.Addr())
}

// explain asks a node what it would do with an HTTP probe.
func (s *Cluster) explain(ctx context.Context, node string, p service.Probe) (e *pharosv1.PathExplanation, err error) {
	request := &pharosv1.ExplainPathRequest{Url: p.URL(), To: p.Target.String(), Node: node}
	if from := sourceTowards(p.Target.Addr()); from.IsValid() {
		request.From = from.String()
	}
	if p.Head {
		request.Method = "HEAD"
	}
	err = s.ask(ctx, node, func(ctx context.Context, c *client.Client) error {
		answer, err := c.ExplainPath(ctx, request)
		if err != nil {
			return err
		}
		if len(answer.GetNodes()) == 0 {
			return fmt.Errorf("%s does not answer", node)
		}
		e = answer.GetNodes()[0]
		return nil
	})
	return e, err
}

// A probe is tried several times, since one of the nodes may be away.
const (
	trialCount    = "5"
	trialInterval = 200 * time.Millisecond
)

// try sends a probe until it is answered without a server error, and returns the last result.
func (s *Cluster) try(ctx context.Context, config config.Config, p service.Probe) (record.Probe, error) {
	if err := s.aimAt(config, p.Target); err != nil {
		return record.Probe{}, err
	}
	if _, err := s.Holder(ctx); err != nil { // it waits for a VIP that is moving
		return record.Probe{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	prober, err := follow.Start(ctx, s.Prober(ctx, append(p.Args(), "--target", p.Target.String(), "--count", trialCount,
		"--interval", trialInterval.String(), "--timeout", s.c.Timeout.String(), "--stop-with-stdin")...))
	if err != nil {
		return record.Probe{}, err
	}
	defer func() { <-prober.Done() }()
	defer cancel()
	conclusive := func(p record.Probe) bool {
		return p.Outcome == record.OK || p.Outcome == record.WrongAnswer && p.Status < 500
	}
	err = prober.AwaitRun(ctx, time.Time{}, 1, conclusive)
	probes := prober.Record().Probes
	if i := slices.IndexFunc(probes, conclusive); i >= 0 {
		return probes[i], prober.Stop(ctx) // a probe that is cut off may count against the node
	}
	if len(probes) == 0 {
		return record.Probe{}, err
	}
	return probes[len(probes)-1], nil
}

// sourceTowards returns this machine's address towards another one. It is not valid if there is
// no route.
func sourceTowards(to netip.Addr) netip.Addr {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9))) // this sends no packet
	if err != nil {
		return netip.Addr{}
	}
	defer func() { _ = conn.Close() }()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap().WithZone("")
}

// serversOf returns the servers of pools, each as pool/name. It leaves out backup servers,
// which get no requests.
func serversOf(c config.Config, pools []string) (servers []string) {
	for _, p := range c.Pools {
		for _, s := range p.Servers {
			if slices.Contains(pools, p.Name) && !s.Backup {
				servers = append(servers, p.Name+"/"+s.Name)
			}
		}
	}
	return servers
}

// servingOf returns those servers of pools to which a node sends new connections.
func servingOf(node *pharosv1.NodeStatusResponse, pools []string) (servers []string) {
	for _, p := range node.GetPools() {
		oneActive := slices.ContainsFunc(p.GetServers(), (*pharosv1.ServerStatus).GetActive)
		for _, s := range p.GetServers() {
			if slices.Contains(pools, p.GetName()) && (s.GetActive() || !oneActive && s.GetEffectiveWeight() > 0) {
				servers = append(servers, p.GetName()+"/"+s.GetName())
			}
		}
	}
	return servers
}

// Serving implements Counted.
func (s *Cluster) Serving() []string {
	return slices.DeleteFunc(slices.Clone(s.servers), func(server string) bool { return !slices.Contains(s.serving, server) })
}

// Carried implements Counted. It asks the nodes.
func (s *Cluster) Carried(ctx context.Context, servers bool) (counts map[string]uint64, err error) {
	err = s.ask(ctx, "", func(ctx context.Context, c *client.Client) error {
		counts = map[string]uint64{}
		if !servers {
			answer, err := c.Explain(ctx, &pharosv1.ExplainRequest{Vip: s.probe.VIP})
			for _, n := range answer.GetNodes() {
				for _, l := range n.GetListeners() {
					if l.GetName() == s.probe.Listener {
						counts[n.GetNode()] = l.GetAccepted()
					}
				}
			}
			return err
		}
		for _, pool := range s.probe.Pools {
			answer, err := c.ListServers(ctx, &pharosv1.ListServersRequest{Pool: pool})
			if err != nil {
				return err
			}
			for _, server := range answer.GetServers() {
				for _, n := range server.GetNodes() {
					counts[pool+"/"+server.GetName()] += n.GetStatus().GetConnections()
				}
			}
		}
		return nil
	})
	return counts, err
}
