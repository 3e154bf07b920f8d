package node

import (
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/pharos-lb/pharos/node/probe"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

// newSelfCheck returns a self-check that checks a proxy, the kernel's forwarding, the machine's firewall, and the disk of a
// directory.
func newSelfCheck(p *proxy.Proxy, kernel *forward.Forwarding, firewall probe.Firewall, dir string, logger *slog.Logger) *probe.SelfCheck {
	return probe.New(probe.Config{
		Forward: askKernel(kernel), Detached: kernel.Detached, Firewall: firewall,
		Ports: probePorts{p}, Answers: probe.Answers{Word: proxy.ProbeWord, Status: proxy.ProbeStatus},
		Beat: p.Beat, Waiting: p.Waiting, Backlogged: p.Backlogged, Saturated: p.Saturated, Dir: dir, Logger: logger,
	})
}

// probePorts tells a proxy from which ports probes will come.
type probePorts struct{ proxy *proxy.Proxy }

func (d probePorts) Expect(k probe.Kind, port uint16) { d.proxy.ExpectProbe(transportOf(k), port) }
func (d probePorts) Forget(k probe.Kind, port uint16) { d.proxy.ForgetProbe(transportOf(k), port) }

func transportOf(k probe.Kind) proxy.Transport {
	if k == probe.Datagram {
		return proxy.TransportUDP
	}
	return proxy.TransportTCP
}

// prober lists the methods of forward.Forwarding that the self-probe uses.
type prober interface {
	Probe(netip.AddrPort, forward.Protocol) error
	Ready() bool
	Service(netip.AddrPort, forward.Protocol) (forward.ServiceStatus, bool)
}

// askKernel returns a function that probes the kernel's forwarding program. A service whose
// servers are all down passes the probe: min_healthy is for that.
func askKernel(p prober) probe.Forwarding {
	return func(to netip.AddrPort, datagram bool) error {
		protocol := forward.TCP
		if datagram {
			protocol = forward.UDP
		}
		err := p.Probe(to, protocol)
		switch {
		case err == nil:
			return nil
		case !p.Ready():
			return fmt.Errorf("%w: %w", probe.ErrPending, err)
		}
		switch s, known := p.Service(to, protocol); {
		case !known:
			return fmt.Errorf("%w: %w", probe.ErrNotForwarded, err)
		case !s.On:
			return fmt.Errorf("%w: %s", probe.ErrNotForwarded, s.Why)
		case s.Reason == forward.ReasonNoServer:
			return nil
		}
		return err
	}
}
