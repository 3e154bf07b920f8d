package nginx

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// suites has the cipher suites that a document can name, by OpenSSL's names.
var suites = map[string]string{
	"ECDHE-ECDSA-AES128-GCM-SHA256": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
	"ECDHE-ECDSA-AES256-GCM-SHA384": "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
	"ECDHE-ECDSA-CHACHA20-POLY1305": "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
	"ECDHE-ECDSA-AES128-SHA":        "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
	"ECDHE-ECDSA-AES256-SHA":        "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
	"ECDHE-RSA-AES128-GCM-SHA256":   "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
	"ECDHE-RSA-AES256-GCM-SHA384":   "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
	"ECDHE-RSA-CHACHA20-POLY1305":   "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
	"ECDHE-RSA-AES128-SHA":          "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
	"ECDHE-RSA-AES256-SHA":          "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
}

// namedSuites returns the suites of an OpenSSL list that Pharos has. It returns nil if the list has a rule, such as HIGH or
// !SHA1, which only OpenSSL can work out.
func namedSuites(list string) []string {
	var all []string
	for _, name := range strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(":, ", r) }) {
		if strings.Index(name, "-") < 1 || strings.ContainsAny(name, "!+@") {
			return nil
		}
		if suite := suites[name]; suite != "" && !slices.Contains(all, suite) {
			all = append(all, suite)
		}
	}
	return all
}

// ciphers converts ssl_ciphers, if all servers of a port name the same suites.
func (c *converter) ciphers(socket *socket, t *registry.ListenerTLS) {
	if t.MinVersion == registry.TLS13 {
		return
	}
	list := socket.first.value("ssl_ciphers")
	if !slices.ContainsFunc(socket.servers, func(v *server) bool { return v.value("ssl_ciphers") != list }) {
		t.Ciphers = namedSuites(list)
	}
	note := "tls.ciphers has those of these suites that Pharos supports"
	if t.Ciphers == nil {
		note = "Pharos offers its default cipher suites: to restrict them, list their names in tls.ciphers"
	}
	for _, v := range socket.servers {
		if d := v.get("ssl_ciphers"); d != nil {
			c.Say(d, convert.Converted, note)
		}
	}
}

// alpn converts ssl_alpn of a stream server.
func (c *converter) alpn(at *scope, t *registry.ListenerTLS) {
	if d := at.get("ssl_alpn"); d != nil {
		t.ALPN = d.Args()
		c.Say(d, convert.Converted, "")
	}
}

// verifyDepth reports ssl_verify_depth. With 0, nginx refuses the clients of intermediate CAs. The document then lacks its
// CA, so that it cannot be applied before somebody has decided about these clients.
func (c *converter) verifyDepth(at *scope, t *registry.ListenerTLS) {
	const anyDepth = "Pharos accepts client certificates from all intermediate CAs below tls.client_ca"
	d, verify := at.get("ssl_verify_depth"), at.value("ssl_verify_client")
	switch {
	case d == nil || verify != "on" && verify != "optional":
	case d.Arg(1) == "0":
		t.ClientCA = ""
		c.Say(d, convert.Lost, anyDepth+": add tls.client_ca by hand if that is safe")
	default:
		c.Say(d, convert.Converted, anyDepth)
	}
}
