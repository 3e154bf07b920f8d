package route

import "net/netip"

// quota shares the mostClients places of a list between IPv4 addresses and IPv6 /48 networks. Each may have as many
// places as are still free. So one client takes at most half of them, however many ports it has. The zero value is empty.
type quota struct {
	size int
	of   map[netip.Prefix]int
}

// take takes a place for a client, and reports whether it may have one.
func (q *quota) take(client netip.AddrPort) bool {
	network := networkOf(client.Addr())
	if q.of[network] >= mostClients-q.size {
		return false
	}
	if q.of == nil {
		q.of = map[netip.Prefix]int{}
	}
	q.of[network]++
	q.size++
	return true
}

// release returns a place that the client has taken.
func (q *quota) release(client netip.AddrPort) {
	network := networkOf(client.Addr())
	q.size--
	q.of[network]--
	if q.of[network] == 0 {
		delete(q.of, network)
	}
}

func networkOf(a netip.Addr) netip.Prefix {
	a = a.Unmap()
	network, _ := a.Prefix(min(a.BitLen(), 48)) // The length is valid.
	return network
}
