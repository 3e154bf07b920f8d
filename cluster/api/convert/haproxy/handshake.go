package haproxy

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// bindOptions returns the words that the global section gives each bind with TLS.
func (c *converter) bindOptions() (words []string) {
	for _, line := range c.global.own {
		if line.Words[0] == "ssl-default-bind-options" { // Several such lines add up.
			words = append(words, line.Args()...)
			c.account.Say(line, convert.Converted, "")
		}
	}
	return words
}

// handshake sets which versions, cipher suites and server names a listener accepts. The words of a bind line override
// the defaults of the global section.
func (c *converter) handshake(t *registry.ListenerTLS, b bind) {
	words := append(c.bindOptions(), b.words...)
	for _, word := range words {
		if word == "strict-sni" || word == "no-strict-sni" {
			t.StrictSNI = word == "strict-sni"
		}
	}
	if t.StrictSNI {
		c.account.Say(b.line, convert.Converted, "strict_sni accepts only the subject alternative names of the certificates, while HAProxy also reads common names and the filters of a crt-list")
	}
	values := places(words, "ssl-min-ver", "ciphers")
	least := values["ssl-min-ver"]
	if least == "TLSv1.3" || least == "" && slices.Contains(words, "no-tlsv12") || slices.Contains(b.words, "force-tlsv13") ||
		slices.Contains(words, "force-tlsv13") && !slices.Contains(b.words, "ssl-min-ver") {
		t.MinVersion = registry.TLS13
		return
	}
	list, from := values["ciphers"], b.line
	if line := c.global.last("ssl-default-bind-ciphers"); list == "" && line != nil {
		list, from = line.Arg(1), line
	}
	if list != "" {
		var note string
		t.Ciphers, note = convert.CipherSuites(list)
		c.account.Say(from, convert.Converted, note)
	}
}

// ofRecordVersion reads a condition on req.ssl_ver, which is the version in the first bytes of a handshake. A section
// for HTTP never sees those bytes, since HAProxy has either decrypted them or parsed them as a request.
func (c *converter) ofRecordVersion(s *section, with comparison) (*formula, error) {
	switch mode := s.last("mode"); {
	case with.way == "found" || takesEachHello().MatchString(strings.Join(with.values, " ")):
		return newAtom(atom{on: hello}), nil
	case mode != nil && s.http():
		c.account.Say(mode, convert.Converted, "with HTTP, req.ssl_ver matches no client, as in HAProxy: the listener's tls.min_version limits the versions")
		return &formula{op: never}, nil
	}
	return nil, unable("a listener cannot choose or refuse clients by req.ssl_ver: let the servers refuse old versions; where Pharos terminates TLS, it accepts only 1.2 and 1.3")
}
