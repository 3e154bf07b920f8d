package haproxy

import (
	"net/netip"
	"slices"
	"strings"
)

// respell gives lines the words of others that mean the same, so that the rest of the converter needs to know only those.
func (c *converter) respell() {
	for _, s := range c.sections {
		for _, line := range s.own {
			switch {
			case begins(line, "http-request", "set-query") && line.Arg(2) != "" && !strings.Contains(line.Arg(2), "?"):
				line.Words = slices.Concat([]string{"http-request", "set-pathq", "%[path]?" + line.Arg(2)}, line.From(3))
			case line.Words[0] == "server-template" && len(line.Words) > 3:
				// Servers at one address are as good as one, unless their weights or limits add up.
				at, err := netip.ParseAddrPort(c.expand(line.Arg(3)))
				limited := slices.Contains(line.Words, "maxconn") || s.last("default-server") != nil && slices.Contains(s.last("default-server").Words, "maxconn")
				if err == nil && !at.Addr().IsUnspecified() && !slices.Contains(line.Words, "disabled") && (line.Arg(2) == "1" || len(serverLines(s)) == 1 && !limited) {
					line.Words = slices.Concat([]string{"server", line.Arg(1) + "1"}, line.From(3))
				}
			}
		}
	}
}
