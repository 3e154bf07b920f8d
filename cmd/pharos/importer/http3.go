package importer

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// The notes about HTTP/3 that all formats share.
const (
	NoTCPTwin = "Pharos serves HTTP/3 only together with HTTPS over TCP on the same address and port, with the same rules: add such a listener, and give it http3"
	OwnAltSvc = "Pharos advertises HTTP/3 itself, on the listeners that have http3"
	OwnQUIC   = "Pharos tunes QUIC itself, and sends Retry packets only during a flood"
)

// ownHTTP3 matches an alternative for HTTP/3, or a draft of it, that names no other host (RFC 7838 section 3).
var ownHTTP3 = regex.Pattern(`(?:^|[\s,])h3(?:-\w+)?=\\?"?:`)

// AdvertisesHTTP3 reports whether a response header leads clients to HTTP/3 on the load balancer itself.
func AdvertisesHTTP3(name, value string) bool {
	return strings.EqualFold(name, "Alt-Svc") && ownHTTP3().MatchString(value)
}

// settleHTTP3 turns HTTP/3 off where the finished listeners rule it out, and reports that.
func (d *Draft) settleHTTP3() {
	datagrams, handedTo := map[port]bool{}, map[string]bool{}
	for _, l := range d.Listeners {
		for _, name := range l.OtherListeners() {
			handedTo[name] = true
		}
		if l.Protocol == config.ProtocolUDP {
			for _, vip := range d.vipsOf(l) {
				datagrams[portOf(vip, l)] = true
			}
		}
	}
	for _, l := range d.Listeners {
		why := ""
		switch {
		case !l.HTTP3:
			continue
		case len(l.AcceptProxy) > 0 && l.DirectClients == config.DirectClientsRefuse, slices.ContainsFunc(l.AcceptProxy, func(n netip.Prefix) bool { return n.Bits() == 0 }):
			why = "all clients of this port must send a PROXY header, which QUIC cannot: restrict accept_proxy, serve direct clients, and add http3"
		case handedTo[l.Name], l.Others != nil && l.Others.TLS != "":
			why = "this listener's clients pass through others, which applies only to TCP: give it the public port, and add http3"
		case slices.ContainsFunc(d.vipsOf(l), func(vip *VIP) bool { return datagrams[port{vip, l.Port, true}] }):
			why = "a UDP listener has the same port: move one of them, and add http3"
		default:
			continue
		}
		l.HTTP3 = false
		d.Report(l.At, fmt.Sprintf("HTTP/3 on port %d", l.Port), Lost, why)
	}
}
