package l4

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/bench"
)

// startDSR starts Pharos with DSR. The servers accept packets to the VIP, and answer through
// a router of their own. So the answers have as many hops as with the other contenders.
func startDSR(ctx context.Context, s *environment, l *lane) error {
	gateway, err := newMachine("gateway", s.cpu)
	if err != nil {
		return err
	}
	if err := errors.Join(
		cable(l.servers, l.address(3, 1).String()+"/24", gateway, l.address(3, 2).String()+"/24"),
		cable(gateway, l.address(4, 2).String()+"/24", s.client, l.address(4, 1).String()+"/24"),
		gateway.set(map[string]string{"ip_forward": "1"}),
		gateway.run("ip route add "+clients+" via "+l.address(4, 1).String()),
		l.servers.set(map[string]string{"conf/all/arp_ignore": "1", "conf/all/arp_announce": "2"}),
		l.servers.run("ip addr add "+l.vip.String()+"/32 dev lo", "ip route replace default via "+l.address(3, 2).String()),
	); err != nil {
		return err
	}
	return pharos("dataplane: kernel, forward: {mode: dsr}", "kernel (dsr)")(ctx, s, l)
}

// pharosConfig returns a configuration with one listener and its servers.
func pharosConfig(l *lane, dataplane string) string {
	var s strings.Builder
	fmt.Fprintf(&s, "vips:\n  - {name: web, addresses: [%s]}\n", l.vip)
	fmt.Fprintf(&s, "listeners:\n  - {name: clients, vip: web, port: %d, protocol: tcp, pool: servers, %s}\n", port, dataplane)
	s.WriteString("pools:\n  - name: servers\n    health_check: {interval: 2s}\n    servers:\n")
	for i, a := range l.serverAddresses() {
		fmt.Fprintf(&s, "      - {name: s%d, address: %q}\n", i, a)
	}
	return s.String()
}

// pharos returns a function that starts Pharos as a cluster with one node. carried is the
// data plane that must handle the listener.
func pharos(dataplane, carried string) func(context.Context, *environment, *lane) error {
	return func(ctx context.Context, s *environment, l *lane) error {
		dir := filepath.Join(s.dir, l.name)
		run := func(args ...string) (out []byte, err error) {
			cmd := exec.CommandContext(ctx, s.o.Pharos, append(args, "--dir", dir)...)
			if out, err = cmd.Output(); err != nil {
				if exit, ok := errors.AsType[*exec.ExitError](err); ok {
					err = fmt.Errorf("%w: %s", err, exit.Stderr)
				}
				err = fmt.Errorf("pharos %s: %w", args[0], err)
			}
			return out, err
		}
		config, err := s.file(l, "cluster.yaml", pharosConfig(l, dataplane))
		if err != nil {
			return err
		}
		status := func() (accepted uint64, err error) {
			err = l.balancer.do(func() error {
				out, err := run("status", "-o", "json")
				if err == nil {
					accepted, err = pharosAccepted(out, carried)
				}
				return err
			})
			return accepted, err
		}
		l.passed = func(context.Context) (uint64, error) { return status() }
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		address := l.address(1, 2).String() // address on the side of the clients
		if err := l.balancer.do(func() error {
			if _, err := run("init", "--name", "n1", "--address", address); err != nil {
				return err
			}
			if l.process, err = bench.StartNode(s.dir, l.name, s.o.Pharos, dir); err != nil {
				return err
			}
			if err := l.process.Listening(ctx, address+":7443"); err != nil {
				return err
			}
			_, err = run("apply", "-f", config, "--wait")
			return err
		}); err != nil {
			return err
		}
		deadline := time.Now().Add(20 * time.Second)
		for {
			_, err := status()
			if err == nil || time.Now().After(deadline) || ctx.Err() != nil {
				return err
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// pharosAccepted returns how many connections a node's listener has had. It returns an error
// if another data plane than carried handles them.
func pharosAccepted(status []byte, carried string) (uint64, error) {
	var node struct {
		Listeners []struct {
			Name, Dataplane string
			Reason          string `json:"dataplane_reason"`
			Accepted        uint64
		}
	}
	if err := json.Unmarshal(status, &node); err != nil {
		return 0, fmt.Errorf("read the node's status: %w", err)
	}
	for _, l := range node.Listeners {
		if l.Name == "clients" && l.Dataplane == carried {
			return l.Accepted, nil
		} else if l.Name == "clients" {
			return 0, fmt.Errorf("the listener uses the data plane %s instead of %s: %s", l.Dataplane, carried, l.Reason)
		}
	}
	return 0, errors.New("the node has no such listener")
}
