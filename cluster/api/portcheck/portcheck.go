// Package portcheck finds the ports that are closed between this node and the other members. A member counts only if it
// certainly runs, so a dead or hung one is never taken for a firewall.
package portcheck

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/pulse"
)

const (
	probeTimeout = 1500 * time.Millisecond // The kernel repeats a SYN after a second.
	// slowLink is a time to connect from which UDP is not judged, since its answers may come too late to count.
	slowLink = 50 * time.Millisecond

	calmPause    = 10 * time.Second // while all ports answer
	troublePause = 3 * time.Second
	hastyPause   = time.Second // after the start, and before a finding is confirmed
)

// Members is the part of peers.Group that a Checker uses.
type Members interface {
	OtherMembers() []peers.Member
	Live() []peers.Member
	// AskBuild stands for any call that a member answers.
	AskBuild(ctx context.Context, name string) ([]string, error)
}

// GossipProbe returns the gossip address of a member, and a function that reports whether the member answers there over UDP.
type GossipProbe func(name string, control netip.AddrPort) (address netip.AddrPort, ping func(context.Context) bool)

// Checker probes the members' ports in the background.
type Checker struct {
	Self    string
	Members Members
	Leader  func() (name, address string)
	Gossip  GossipProbe // nil: Run does nothing
	Logger  *slog.Logger
	dial    func(ctx context.Context, address netip.AddrPort) bool // nil, except in tests

	mu     sync.Mutex
	closed map[string]string // by member, the warning
}

// Of returns the warnings about one member.
func (c *Checker) Of(name string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if warning, ok := c.closed[name]; ok {
		return []string{warning}
	}
	return nil
}

// Warnings returns a warning for each member with a closed port.
func (c *Checker) Warnings() (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range slices.SortedFunc(maps.Keys(c.closed), listing.Compare) {
		all = append(all, c.closed[name])
	}
	return all
}

// Run probes until ctx ends. A finding counts when two rounds in a row have it, since a node opens its ports one by one.
func (c *Checker) Run(ctx context.Context) {
	if c.Gossip == nil {
		return
	}
	var before map[string]string
	for started := time.Now(); ctx.Err() == nil; {
		found, calm := c.round(ctx)
		c.confirm(found, before)
		before = found
		pause := troublePause
		switch {
		case time.Since(started) < calmPause, len(found) > len(c.Warnings()): // A node that has just joined learns the members later.
			pause = hastyPause
		case calm:
			pause = calmPause
		}
		select {
		case <-pulse.After(pause):
		case <-ctx.Done():
		}
	}
}

func (c *Checker) confirm(found, before map[string]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	confirmed := map[string]string{}
	for name, warning := range found {
		if before[name] == "" {
			continue
		}
		confirmed[name] = warning
		if c.closed[name] != warning {
			c.Logger.Warn("a port between the nodes is closed", "member", name, "error", warning)
		}
	}
	c.closed = confirmed
}

// round returns the warnings by member. calm says that all ports have answered.
func (c *Checker) round(ctx context.Context) (found map[string]string, calm bool) {
	type result struct {
		warning string
		open    bool
	}
	results, _ := peers.InParallel(ctx, c.Members.OtherMembers(), func(ctx context.Context, m peers.Member) (result, error) {
		control, err := netip.ParseAddrPort(m.Control)
		if err != nil {
			return result{}, err
		}
		p := c.probe(ctx, m.Name, control)
		if len(p.closed()) == 0 {
			return result{open: true}, nil
		}
		if !c.runs(ctx, m.Name, p) {
			return result{}, nil
		}
		const text = "%s runs, but does not answer %s on %s: allow that traffic between all nodes, in both directions"
		return result{warning: fmt.Sprintf(text, m.Name, c.Self, strings.Join(p.closed(), " or "))}, nil
	})
	found, calm = map[string]string{}, true
	for name, r := range results {
		calm = calm && r.open
		if r.warning != "" {
			found[name] = r.warning
		}
	}
	return found, calm
}

// probes says which ports of a member have answered.
type probes struct {
	control, gossip                  netip.AddrPort
	controlTCP, gossipTCP, gossipUDP bool
	slow                             bool // see slowLink
}

func (c *Checker) probe(ctx context.Context, name string, control netip.AddrPort) probes {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	dial := c.dial
	if dial == nil {
		dial = accepts
	}
	gossip, ping := c.Gossip(name, control)
	p := probes{control: control, gossip: gossip}
	var probing sync.WaitGroup
	probing.Go(func() { p.gossipTCP = dial(ctx, gossip) })
	probing.Go(func() { p.gossipUDP = ping(ctx) })
	start := time.Now()
	p.controlTCP = dial(ctx, control)
	p.slow = p.controlTCP && time.Since(start) >= slowLink
	probing.Wait()
	return p
}

func accepts(ctx context.Context, address netip.AddrPort) bool {
	conn, err := (&net.Dialer{KeepAlive: -1}).DialContext(ctx, "tcp", address.String())
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// closed names the ports without an answer.
func (p probes) closed() (ports []string) {
	if !p.controlTCP {
		ports = append(ports, fmt.Sprintf("TCP port %d (Raft and commands)", p.control.Port()))
	}
	var protocols []string
	if !p.gossipTCP {
		protocols = append(protocols, "TCP")
	}
	if !p.gossipUDP && (!p.slow || !p.gossipTCP) {
		protocols = append(protocols, "UDP")
	}
	if len(protocols) > 0 {
		ports = append(ports, fmt.Sprintf("%s port %d (heartbeats)", strings.Join(protocols, " and "), p.gossip.Port()))
	}
	return ports
}

// runs reports whether the member's process answers in some way. A connection is no proof, since the kernel accepts it.
func (c *Checker) runs(ctx context.Context, name string, p probes) bool {
	switch {
	case p.gossipUDP:
		return true
	case p.controlTCP:
		_, err := c.Members.AskBuild(ctx, name)
		return err == nil
	}
	leader, _ := c.Leader() // A leader keeps its role over the connections that it has opened itself.
	return name == leader || slices.ContainsFunc(c.Members.Live(), func(m peers.Member) bool { return m.Name == name })
}
