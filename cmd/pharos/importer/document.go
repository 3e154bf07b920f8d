package importer

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/inherit"
)

// ErrNoVIP says that no file names the address that clients connect to.
var ErrNoVIP = errors.New("the configuration listens on all addresses of its machine and does not say which one clients connect to: add --vip ADDRESS")

// Document returns the document. Listeners for all addresses are there once for each VIP: those of
// the files and the given ones. The error is ErrNoVIP if there is none.
func (d *Draft) Document(vips []netip.Addr) ([]byte, error) {
	c, comments, err := d.Config(vips)
	if err != nil {
		return nil, err
	}
	return c.Annotated(comments), nil
}

// Config returns what Document writes: the configuration, and its comments for Annotated.
func (d *Draft) Config(vips []netip.Addr) (c config.Config, comments map[string][]string, err error) {
	defer StopAtBudget(&err)
	for _, a := range vips {
		if d.VIPOf(a) == nil {
			d.addVIP(a)
		}
	}
	d.placeFixed(vips)
	if len(d.VIPs) == 0 && len(d.Listeners) > 0 {
		return c, nil, ErrNoVIP
	}

	for _, l := range d.Listeners {
		cost := CostOfListener + len(l.Allow) + len(l.Deny) + len(l.ServerNames)
		for i := range l.Routes {
			cost += CostOf(&l.Routes[i])
		}
		d.Spend(l.At, cost*max(0, len(d.vipsOf(l))-1)) // Its converter has paid for the first VIP.
	}

	d.connectHops()
	d.settleHTTP3()
	d.joinMachines()
	comments = map[string][]string{"": d.Comments[""]}
	if warning := AccessWarning(d.Entries); warning != "" {
		comments[""] = append([]string{warning}, comments[""]...)
	}
	keep := func(section string, index int, of Comments) {
		for path, lines := range of {
			at := fmt.Sprintf("%s[%d]", section, index)
			if path != "" {
				at += "." + path
			}
			comments[at] = append(comments[at], lines...)
		}
	}
	for i, v := range d.VIPs {
		c.VIPs = append(c.VIPs, v.VIP)
		keep("vips", i, v.Comments)
	}
	for i, v := range d.Certificates {
		c.Certificates = append(c.Certificates, v.Certificate)
		keep("certificates", i, v.Comments)
	}
	ports := map[port]*Listener{}
	for _, l := range d.Listeners {
		if vips := d.vipsOf(l); !l.everywhere() && len(vips) > 0 && ports[portOf(vips[0], l)] == nil {
			ports[portOf(vips[0], l)] = l
		}
	}
	for _, l := range d.Listeners {
		for i, vip := range d.vipsOf(l) {
			if other := ports[portOf(vip, l)]; other != nil && other != l && (l.everywhere() || l.sameAs(other)) {
				continue // the listener for this address alone takes its clients
			}
			placed := withShortNameLists(l.Listener)
			placed.VIP = vip.Name
			notes := withoutHiddenGuards(&placed, l.Comments)
			if l.Local {
				keepLocal(&placed, vip)
			}
			at := slices.Index(d.VIPs, vip)
			c.VIPs[at].WithoutListener = false
			delete(comments, fmt.Sprintf("vips[%d].without_listener", at))
			if i > 0 {
				placed.Name = d.name("listener", l.Name+"-"+vip.Name)
			}
			keep("listeners", len(c.Listeners), notes)
			if !l.Local && !l.hasHops && namesLoopback(&placed) {
				keep("listeners", len(c.Listeners), Comments{"vip": {loopbackAdvice}})
			}
			c.Listeners = append(c.Listeners, placed)
		}
	}
	for i, p := range d.Pools {
		if recovers := p.HealthCheck != nil || p.Agent != nil || p.MaxFails > 0; recovers && p.SlowStart == nil && (len(p.Servers) > 1 || p.ServersFrom != nil || len(p.ServersByDNS) > 0) {
			p.SlowStart = new(time.Duration) // the old load balancer gives a server that is back its whole share at once
		}
		c.Pools = append(c.Pools, p.Pool)
		keep("pools", i, p.Comments)
	}
	return inherit.Isolated(c), comments, nil
}

// placeFixed finds VIPs for the listeners with a fixed address. If other VIPs are named, that address is probably the old
// machine's own, which the nodes must not take. Listeners move only if that merges none: one may be for an internal network.
func (d *Draft) placeFixed(given []netip.Addr) {
	named, bound := len(d.VIPs) > 0, map[bool][]netip.Addr{} // The key is true for IPv6.
	for _, l := range d.Listeners {
		if a, _ := netip.ParseAddr(l.Bind); !l.everywhere() && !a.IsLoopback() {
			bound[a.Is6()] = append(bound[a.Is6()], a)
		}
	}
	bound[false], bound[true] = Distinct(bound[false]), Distinct(bound[true])
	wildcard := slices.ContainsFunc(d.Listeners, func(l *Listener) bool { return l.everywhere() && !l.Local })
	for _, l := range d.Listeners {
		a, err := netip.ParseAddr(l.Bind)
		if err != nil || a.IsUnspecified() || a.IsLoopback() || d.VIPOf(a) != nil {
			continue
		}
		text := netip.AddrPortFrom(a, l.Port).String()
		switch to := slices.DeleteFunc(slices.Clone(given), func(v netip.Addr) bool { return v.Is6() != a.Is6() }); {
		case !named || l.Virtual && len(given) == 0:
			d.addVIP(a).Comments.Add("", "This VIP was added because a listener uses its address.")
			if !l.Virtual {
				d.Report(l.At, text, Converted, "this address becomes a VIP, so the nodes take it from the old machine: to serve at another one, add --vip")
			}
		case len(to) == 1 && len(bound[a.Is6()]) == 1 && !wildcard:
			l.Bind = to[0].String()
			d.Report(l.At, text, Converted, "this listener moves to the VIP "+l.Bind)
		default:
			note := "this address is not a VIP, so its listener is left out: write a VIP in its place, or add --vip " + l.Bind + " if the nodes may take it from the old machine"
			d.Report(l.At, text, Lost, note)
			d.Comments.Add("", "Not possible: "+text+": "+note)
		}
	}
}

// addVIP adds a VIP for an address. It is in mode arp, which needs no router, as the address of the
// old load balancer did.
func (d *Draft) addVIP(a netip.Addr) *VIP {
	v := d.AddVIP("vip-" + strconv.Itoa(len(d.VIPs)+1))
	v.Addresses, v.Mode = []netip.Addr{a}, config.ModeARP
	return v
}

// VIPOf returns the VIP that has an address, or nil.
func (d *Draft) VIPOf(a netip.Addr) *VIP {
	for _, v := range d.VIPs {
		if slices.Contains(v.Addresses, a) {
			return v
		}
	}
	return nil
}

// port is a port of a VIP, which one listener can have.
type port struct {
	vip    *VIP
	number uint16
	udp    bool
}

func portOf(vip *VIP, l *Listener) port {
	return port{vip, l.Port, l.Protocol == config.ProtocolUDP}
}

// everywhere reports whether the listener is for all addresses.
func (l *Listener) everywhere() bool {
	a, err := netip.ParseAddr(l.Bind)
	return err != nil || a.IsUnspecified()
}

// sameAs reports whether two listeners differ in their names and addresses only: a VIP with both
// addresses needs one of them.
func (l *Listener) sameAs(other *Listener) bool {
	a, b := l.Listener, other.Listener
	a.Name = b.Name
	return reflect.DeepEqual(a, b)
}

// vipsOf returns the VIPs at which a listener is. There is none if it listens only to programs of
// its own machine.
func (d *Draft) vipsOf(l *Listener) []*VIP {
	if l.everywhere() {
		return d.VIPs
	}
	if vip := d.VIPOf(netip.MustParseAddr(l.Bind)); vip != nil {
		return []*VIP{vip}
	}
	return nil
}

// joinMachines sets hash.by_machine for pools that hash the client's address and have the same machines. HAProxy and nginx
// choose the same machine in all of these pools, since they go by a server's place in the list.
func (d *Draft) joinMachines() {
	forwarded := map[string]bool{} // The kernel goes by the names of servers.
	for _, l := range d.Listeners {
		forwarded[l.Pool] = forwarded[l.Pool] || l.Dataplane == config.DataplaneKernel || l.Dataplane == config.DataplaneAuto
	}
	alike := map[string][]*Pool{}
	for _, p := range d.Pools {
		if p.Balance != config.BalanceSourceHash || len(p.Servers) < 2 || forwarded[p.Name] {
			continue
		}
		machines := make([]string, len(p.Servers))
		for i, s := range p.Servers {
			address := string(s.Address)
			machines[i] = address[:max(strings.LastIndexByte(address, ':'), 0)]
		}
		slices.Sort(machines)
		key := fmt.Sprint(machines)
		alike[key] = append(alike[key], p)
	}
	for _, pools := range alike {
		for _, p := range pools {
			p.Hash.ByMachine = len(pools) > 1
		}
	}
}
