package drill

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill/fib"
	"github.com/pharos-lb/pharos/lab/drill/neigh"
)

// routes is a router's route to the target, with its next hops.
type routes struct {
	prefix netip.Prefix
	table  fib.Table
}

func newRoutes(target netip.Addr) *routes {
	vip := target.Unmap()
	prefix := netip.PrefixFrom(vip, vip.BitLen())
	return &routes{prefix: prefix, table: fib.Table{Prefix: prefix}}
}

func (r *routes) what() string { return "the router's routes" }

func (r *routes) monitor() []string { return []string{"ip", "-ts", "-o", "monitor", "route"} }

func (r *routes) change(line string) (time.Time, bool, error) {
	e, err := fib.ParseMonitor(line, time.UTC)
	if err != nil {
		return time.Time{}, false, err
	}
	_, changed := r.table.Apply(e)
	return e.At, changed, nil
}

func (r *routes) show() []string {
	family := "-4"
	if r.prefix.Addr().Is6() {
		family = "-6"
	}
	return []string{"ip", family, "-j", "route", "show", r.prefix.String()}
}

func (r *routes) shown(out []byte) error {
	events, err := fib.ParseRoutes(out, time.Now())
	if err != nil {
		return fmt.Errorf("read the router's routes to %s: %w", r.prefix, err)
	}
	for _, e := range events {
		r.table.Apply(e)
	}
	return nil
}

func (r *routes) nodes(known map[string]string) []string {
	names := []string{}
	for _, h := range r.table.Hops() {
		names = append(names, nodeAt(h, known))
	}
	slices.Sort(names)
	return names
}

func nodeAt(h fib.NextHop, known map[string]string) string {
	return cmp.Or(known[h.Gateway.WithZone("").String()], known["%"+h.Device], h.String())
}

// weightsOf returns the nodes' weights in a router's table. It returns nil if no next hop has one.
func weightsOf(t table, known map[string]string) map[string]int {
	r, routed := t.(*routes)
	if !routed || !slices.ContainsFunc(r.table.Hops(), func(h fib.NextHop) bool { return h.Extra > 0 }) {
		return nil
	}
	weights := map[string]int{}
	for _, h := range r.table.Hops() {
		weights[nodeAt(h, known)] += 1 + h.Extra
	}
	return weights
}

// ShowRoute returns the command that prints a router's route to a VIP.
func ShowRoute(vip netip.Addr) []string { return newRoutes(vip).show() }

// NextHops reads the output of ShowRoute.
func NextHops(vip netip.Addr, output []byte) ([]fib.NextHop, error) {
	r := newRoutes(vip)
	err := r.shown(output)
	return r.table.Hops(), err
}

// neighbors is the neighbor table of a client on the nodes' own segment. It has the hardware
// address to which the client sends packets for the VIP. That address does not change while
// the kernel only confirms an old entry.
type neighbors struct{ vip neigh.Neighbor }

func newNeighbors(target netip.Addr, device string) *neighbors {
	return &neighbors{neigh.Neighbor{Address: target.Unmap(), Device: device}}
}

func (n *neighbors) what() string { return "the client's neighbors" }

func (n *neighbors) monitor() []string { return []string{"ip", "-ts", "-o", "monitor", "neigh"} }

func (n *neighbors) change(line string) (time.Time, bool, error) {
	e, err := neigh.ParseMonitor(line, time.UTC)
	if err != nil {
		return time.Time{}, false, err
	}
	return e.At, n.vip.Apply(e), nil
}

func (n *neighbors) show() []string {
	return []string{"ip", "-j", "neigh", "show", "to", n.vip.Address.String(), "dev", n.vip.Device}
}

func (n *neighbors) shown(out []byte) error {
	mac, err := deploy.ParseNeighbor(out)
	if err != nil {
		return fmt.Errorf("read the client's neighbor %s: %w", n.vip.Address, err)
	}
	n.vip.Set(mac)
	return nil
}

func (n *neighbors) nodes(known map[string]string) []string {
	mac := n.vip.MAC()
	if mac == "" {
		return []string{}
	}
	return []string{cmp.Or(known[mac], mac)}
}
