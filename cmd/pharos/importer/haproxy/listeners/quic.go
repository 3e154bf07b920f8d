package listeners

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/resolve"
)

// certificateOptions are the words of a bind line that decide which certificates each side shows.
var certificateOptions = []string{"crt", "crt-list", "default-crt", "strict-sni", "verify", "ca-file", "ca-verify-file", "crl-file"}

// addHTTP3 gives HTTP/3 to the listeners of a frontend that have the port of a QUIC bind. made has one listener for each of binds.
func (c *Converter) addHTTP3(quic resolve.Bind, binds []resolve.Bind, made []*importer.Listener) {
	own := resolve.BindArguments(quic.Words)
	if c.File.Global.Last("no-quic") != nil || c.File.Global.Last("tune.quic.listen", "off") != nil {
		c.Account.Say(quic.Line, importer.NotNeeded, "the global section turns QUIC off")
		return
	}
	if alpn := own["alpn"]; alpn != nil && !slices.Contains(strings.Split(alpn[len(alpn)-1], ","), "h3") {
		c.Account.Say(quic.Line, importer.Lost, "Pharos speaks only HTTP/3 over QUIC: add h3 to alpn")
		return
	}
	c.Draft.Spend(quic.Line.At, len(binds)/16)
	outcome, note := importer.Lost, importer.NoTCPTwin
	for i, b := range binds {
		if made[i].Protocol != config.ProtocolHTTPS || b.Port != quic.Port || b.Local != quic.Local || b.Address != quic.Address && b.Address != "" && quic.Address != "" {
			continue
		}
		made[i].HTTP3, outcome, note = true, importer.Converted, ""
		c.Account.Keep(quic.Line, &made[i].Comments, "http3")
		twin := resolve.BindArguments(b.Words)
		if at := slices.IndexFunc(certificateOptions, func(word string) bool { return !slices.Equal(own[word], twin[word]) }); at >= 0 {
			c.Account.Say(quic.Line, importer.Lost, "the TCP bind of this port has a different "+certificateOptions[at]+", which now applies to HTTP/3 too: use the same options")
		}
	}
	c.Account.Say(quic.Line, outcome, note)
}
