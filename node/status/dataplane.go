package status

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

// withDataplanes adds the data plane of each listener, and the warnings of forwarding.
func withDataplanes(out *pharosv1.NodeStatusResponse, c config.Config, fs forward.Status) *pharosv1.NodeStatusResponse {
	planes := newDataplanes(c)
	for _, s := range out.Listeners {
		if l := planes.index.Listener(s.Name); l != nil {
			s.Dataplane, s.DataplaneReason = planes.of(l, s.Accepting, fs)
		}
	}
	out.Warnings = append(out.Warnings, fs.Warnings...)
	for _, s := range fs.Services {
		if text := fmt.Sprintf("listener %s: %s", s.Name, s.Unreached); s.On && s.Unreached != "" && !slices.Contains(out.Warnings, text) {
			out.Warnings = append(out.Warnings, text)
		}
	}
	return out
}

// withKernelCandidates says of each listener that could have dataplane auto what it would lose. Each would lose something, which
// is why auto is not the default.
func withKernelCandidates(out *pharosv1.NodeStatusResponse, c config.Config) {
	index := c.Index()
	for _, s := range out.Listeners {
		if s.Protocol != string(config.ProtocolTCP) && s.Protocol != string(config.ProtocolUDP) {
			continue
		}
		if l := index.Listener(s.Name); l != nil && !l.InKernel() {
			s.KernelGivesUp = index.LostInKernel(l)
		}
	}
}

// dataplanes finds the data planes of a configuration's listeners.
type dataplanes struct {
	index     *config.Index
	forwarded func() map[string]bool // the listeners for which the kernel has room
}

func newDataplanes(c config.Config) dataplanes {
	return dataplanes{c.Index(), sync.OnceValue(func() map[string]bool { return plan.ForwardedNames(c) })}
}

// of returns whether the proxy or the kernel serves a listener now, with the mode of
// forwarding. If the kernel was asked to serve it and does not, or cannot reach some of its servers, reason says why.
func (d dataplanes) of(l *config.Listener, accepting bool, fs forward.Status) (who, reason string) {
	const soon = "the kernel will forward it in a moment"
	if !l.InKernel() {
		return string(config.DataplaneUser), ""
	}
	if reasons := d.index.Unforwardable(l.Name); len(reasons) > 0 {
		return string(config.DataplaneUser), strings.Join(reasons, "; ")
	}
	var why []string
	on := 0
	off := string(config.DataplaneUser)
	if !accepting {
		off = "none"
	}
	for _, a := range d.index.VIP(l.VIP).Addresses {
		at := netip.AddrPortFrom(a, l.Port)
		i := slices.IndexFunc(fs.Services, func(s forward.ServiceStatus) bool { return s.Name == l.Name && s.Address == at })
		switch {
		case i >= 0 && fs.Services[i].On:
			on++
			if text := fs.Services[i].Unreached; text != "" && !slices.Contains(why, text) {
				why = append(why, text)
			}
		case i >= 0:
			why = append(why, fmt.Sprintf("%s: %s", at, cmp.Or(fs.Services[i].Why, soon)))
		case len(fs.Services) == 0:
			return off, cmp.Or(fs.Why, soon)
		case l.Dataplane == config.DataplaneAuto && !d.forwarded()[l.Name]:
			return off, "the kernel has no room for more listeners or servers"
		default:
			why = append(why, fmt.Sprintf("%s: no server has an address of the same family (IPv4 or IPv6)", at))
		}
	}
	if on == 0 {
		return off, strings.Join(why, "; ")
	}
	if fs.Reason == forward.ReasonInterface {
		why = append(why, fs.Why)
	}
	mode := cmp.Or(l.Forward.Mode, config.ForwardNAT)
	native := ""
	if mode != config.ForwardTunnel { // drivers do not support this mode
		if len(fs.Native) > 0 {
			native = ", native XDP"
		}
		if fs.WhyNative != "" {
			why = append(why, "no native XDP: "+fs.WhyNative)
		}
	}
	return fmt.Sprintf("%s (%s%s)", config.DataplaneKernel, mode, native), strings.Join(why, "; ")
}
