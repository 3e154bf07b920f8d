// Package runner plays the steps of a campaign in a lab of its own, with real nodes, a real
// router and real connections. It drives the nodes only by their command line.
package runner

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill/mix"
	"github.com/pharos-lb/pharos/lab/drill/mix/judge"
	"github.com/pharos-lb/pharos/lab/drill/mix/plan"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

//go:embed topology
var topology embed.FS

// Config describes the labs of a campaign.
type Config struct {
	Name     string        // of the lab
	Topology string        // Fabric, TwoSites, or empty for the campaign's own
	Binary   string        // absolute path of the pharos that the nodes run
	Modes    []judge.Mode  // at least one; each gets a VIP
	Planes   []judge.Plane // at least one; each gets a listener on each VIP
	// Logs is a directory that gets the logs of each lab with findings. If empty, none are kept.
	Logs     string
	Progress func(string)
}

// environment is a running lab with its clients and servers.
type environment struct {
	Config
	lab       *netns.Lab
	addresses map[string]netip.Addr // by machine
	servers   map[string]*server
	pool      *clientPool
	dialed    atomic.Uint32 // connections so far

	state  plan.State
	ledger judge.Ledger
	lost   []*client // broken connections that their servers still have
}

// Play implements [mix.Play]. It needs root, and removes its lab before it returns.
func (c Config) Play(ctx context.Context, q plan.Sequence) (outcome mix.Outcome, err error) {
	lab, err := c.up(ctx)
	if err != nil {
		return outcome, err
	}
	defer func() { err = errors.Join(err, netns.Down(context.WithoutCancel(ctx), c.Name)) }()
	s := newEnvironment(c, lab)
	ctx, cancel := context.WithCancel(ctx)
	var stalls stallWatch
	var watching sync.WaitGroup
	watching.Go(func() { stalls.run(ctx) })
	defer func() {
		cancel()
		watching.Wait()
		s.close()
		outcome.Connections = int(s.dialed.Load())
	}()
	if err := s.start(ctx); err != nil {
		return outcome, errors.Join(fmt.Errorf("before the first step: %w", err), s.keepLogs())
	}
	var earlier time.Duration // A stall may show in the step after it.
	for _, step := range q {
		next, err := s.state.After(step)
		if err != nil {
			return outcome, fmt.Errorf("%s: %w", step, err)
		}
		outcome.Steps++
		c.Progress(fmt.Sprintf("step %d: %s", outcome.Steps, step))
		outcome.Findings = s.step(ctx, step, next)
		stall := stalls.take()
		if len(outcome.Findings) > 0 {
			outcome.Stall = max(stall, earlier)
			return outcome, s.keepLogs()
		}
		earlier = stall
	}
	return outcome, nil
}

func (c Config) up(ctx context.Context) (*netns.Lab, error) {
	bundle, err := c.bundle()
	if err != nil {
		return nil, err
	}
	return netns.Up(ctx, netns.Config{Name: c.Name, Bundle: bundle, Binary: c.Binary})
}

func (c Config) bundle() (*topo.Bundle, error) {
	if c.Topology != "" {
		return openBuiltIn(c.Topology)
	}
	files, err := fs.Sub(topology, "topology")
	if err != nil {
		return nil, err
	}
	return topo.OpenFS(files, "campaign.clab.yml")
}

func newEnvironment(c Config, lab *netns.Lab) *environment {
	s := &environment{Config: c, lab: lab, addresses: map[string]netip.Addr{}, servers: map[string]*server{}}
	for _, n := range lab.Nodes() {
		if i := slices.IndexFunc(n.Addresses, func(a netip.Addr) bool { return a != vip(judge.BGP) }); i >= 0 {
			s.addresses[n.Name] = n.Addresses[i]
		}
	}
	for _, n := range lab.NodesOf(topo.RoleBackend) {
		s.servers[n.Name] = &server{name: n.Name, lab: lab, planes: c.Planes, conns: map[*net.TCPConn]ends{}}
	}
	s.pool = &clientPool{listeners: c.listeners(), held: heldPerListener * len(lab.Sites()), dial: s.dial, opened: map[judge.Listener]int{}}
	return s
}

// configured is a lab with the campaign's configuration.
type configured struct {
	*netns.Lab
	s *environment
}

func (c configured) ClusterConfig(site string) ([]byte, error) {
	return c.s.document(site, c.s.state), nil
}

// start deploys the cluster, and opens the first connections.
func (s *environment) start(ctx context.Context) error {
	for _, server := range s.servers {
		if err := server.start(); err != nil {
			return err
		}
	}
	if err := deploy.Cluster(ctx, configured{s.lab, s}, nil); err != nil {
		return err
	}
	if err := s.settle(ctx); err != nil {
		return err
	}
	if findings := s.rest(ctx, judge.Observation{}); len(findings) > 0 {
		return errors.New(findings[0].Text)
	}
	return nil
}

// close ends the clients and the servers.
func (s *environment) close() {
	each(s.pool.all(), (*client).abandon)
	s.pool.talking.Wait()
	for _, server := range s.servers {
		server.stop()
		server.reset(func(ends) bool { return true })
		server.echoing.Wait()
	}
}

func (s *environment) keepLogs() error {
	if s.Logs == "" {
		return nil
	}
	dir := filepath.Join(s.Logs, s.Name+"-"+time.Now().UTC().Format("20060102-150405"))
	if err := os.CopyFS(dir, os.DirFS(filepath.Dir(s.lab.LogFile("n1", "main")))); err != nil {
		return fmt.Errorf("keep the lab's logs: %w", err)
	}
	s.Progress("the lab's logs are in " + dir)
	return nil
}

func (c Config) listeners() []judge.Listener {
	var all []judge.Listener
	for _, m := range c.Modes {
		for _, p := range c.Planes {
			all = append(all, judge.Listener{Mode: m, Plane: p})
		}
	}
	return all
}

// nodeAt returns the node with this address, or "".
func (s *environment) nodeAt(address netip.Addr) string {
	for _, n := range s.lab.NodesOf(topo.RoleNode) {
		if s.addresses[n.Name] == address {
			return n.Name
		}
	}
	return ""
}
