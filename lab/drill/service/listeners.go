package service

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
)

// place is a listener at one address of its VIP.
type place struct {
	config.Listener
	address netip.Addr
}

// Addresses returns the address that the operator has named, or else the first one of each
// VIP. The error says which ones there are.
func Addresses(c config.Config, asked netip.Addr) ([]netip.Addr, error) {
	var first, all []netip.Addr
	for _, v := range c.VIPs {
		first, all = append(first, v.Addresses[:min(1, len(v.Addresses))]...), append(all, v.Addresses...)
	}
	switch {
	case len(all) == 0:
		return nil, errors.New("the cluster has no VIP to probe")
	case !asked.IsValid():
		return first, nil
	case !slices.Contains(all, asked):
		return nil, fmt.Errorf("the cluster has no VIP %s: it has %v", asked, all)
	}
	return []netip.Addr{asked}, nil
}

// places returns the listeners that fit a wish: by the order of their VIPs, and for each VIP
// the best one first. If there is none, the error says why for each listener.
func (s Cluster) places(w Wish) (out []place, err error) {
	addresses, err := Addresses(s.Config, w.VIP)
	if err != nil {
		return nil, err
	}
	var unfit []string
	for _, address := range addresses {
		vip := s.Config.VIPs[slices.IndexFunc(s.Config.VIPs, func(v config.VIP) bool { return slices.Contains(v.Addresses, address) })]
		var fit []place
		for _, l := range s.Config.Listeners {
			if l.VIP != vip.Name {
				continue
			}
			if why := s.unfit(l, w); why != "" {
				unfit = append(unfit, fmt.Sprintf("listener %s (%s, port %d) %s", l.Name, l.Protocol, l.Port, why))
			} else {
				fit = append(fit, place{l, address})
			}
		}
		slices.SortStableFunc(fit, func(a, b place) int { return rank(a.Listener) - rank(b.Listener) })
		out = append(out, fit...)
	}
	switch {
	case len(out) > 0:
		return out, nil
	case len(unfit) == 0:
		return nil, fmt.Errorf("%w: there is no listener at %v: add one, or select another VIP with --vip", ErrNoProbe, addresses)
	}
	return nil, fmt.Errorf("%w: %s", ErrNoProbe, strings.Join(unfit[:min(len(unfit), maxNotes)], "; "))
}

// unfit says why a listener cannot be probed as wished. It is empty if it can.
func (s Cluster) unfit(l config.Listener, w Wish) string {
	switch {
	case w.Port != 0 && l.Port != w.Port:
		return fmt.Sprintf("does not have --port %d", w.Port)
	case w.HTTP3 && !l.HTTP3:
		return "does not serve HTTP/3: set http3: true on an HTTPS listener"
	case w.PlainHTTP && l.Protocol != "http":
		return "is not plain HTTP, which the clients of this drill speak: choose another drill"
	case w.Send != "" && speaksHTTP(l):
		return "speaks HTTP: use --path instead of --send"
	case (w.Path != "" || w.Status != 0) && l.Protocol == "udp":
		return "does not speak HTTP: omit --path and --expect-status"
	case l.TLS != nil && l.TLS.ClientAuth == "require":
		return "requires a client certificate, which probes do not have: add a listener for drills"
	case w.Port == 0 && l.Protocol == "tcp" && s.uses(l, l.Pool, []uint16{22}):
		return fmt.Sprintf("may lead to SSH servers, which block nodes whose connections never log in: use --port %d if yours do not", l.Port)
	}
	return ""
}

// rank orders the listeners of a VIP; the lowest one is the best. Those with servers come
// first, then those that are open to all clients. HTTP proves the most, and costs the least.
func rank(l config.Listener) int {
	n := slices.Index([]string{"http", "https", "tls", "tcp", "udp"}, string(l.Protocol)) + 1
	if l.Protocol == "http" && l.Port == 80 {
		n = 0
	}
	if len(l.Allow)+len(l.AllowFiles)+len(l.AcceptProxy) > 0 && !speaksHTTP(l) { // for HTTP, Environment.Explain knows
		n += 10
	}
	if l.Pool == "" && len(l.ServerNames) == 0 && !slices.ContainsFunc(l.Routes, func(r config.Route) bool { return len(poolsOfRoute(r)) > 0 }) {
		n += 100
	}
	return n
}
