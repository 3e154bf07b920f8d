// Package formats checks single texts: names, hosts, addresses, paths, headers, regular expressions and so on. The tag
// "format" of a field names one of them. A function NotX says why a text is not an X, or returns "".
package formats

import (
	"maps"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
)

// Check says what is wrong with a text that must have the named format, or returns "". If
// a format must accept more than before, it needs a new name. The old one stays unchanged for as long
// as the previous release uses it: the leader checks by it what nodes with that build can read.
func Check(format, s string) string {
	if check := messages[format]; check != nil {
		return check(s)
	}
	if check := reasons[format]; check != nil {
		return quoted(s, check(s))
	}
	switch format {
	case "":
		return ""
	case "name":
		if err := CheckName(s); err != nil {
			return err.Error()
		}
		return ""
	case "community":
		if _, ok := ParseCommunity(s); !ok {
			return "is " + diag.Quote(s) + ", must be ASN:value, each 0 to 65535 (RFC 1997), or " + diag.AnyOf(slices.Sorted(maps.Keys(wellKnown)))
		}
		return ""
	case "large_community":
		if _, ok := ParseLargeCommunity(s); !ok {
			return "is " + diag.Quote(s) + ", must be ASN:function:value, each 0 to 4294967295 (RFC 8092)"
		}
		return ""
	case "chain":
		_, reason := pemtext.Chain(s)
		return reason
	case "public_keys":
		_, reason := pemtext.PublicKeys(s)
		return reason
	case "header", "request_header", "response_header":
		return quoted(s, NotHeader(format, s))
	}
	panic("no format " + format)
}

// messages has the formats whose checks return a whole message.
var messages = map[string]func(string) string{
	"certificates":     notCertificates,
	"dns_source":       notDNSSource,
	"header_value":     NotHeaderValue,
	"htpasswd":         notHTPasswd,
	"name_server":      notNameServer,
	"name_server_host": notNameServerHost,
	"otlp":             notOTLP, // the text may have a password
	"server_address":   NotServerAddress,
	"table":            notTable,
	"service":          notKubernetesService,
}

// reasons has the formats whose checks return only a reason, which follows the quoted text.
var reasons = map[string]func(string) string{
	"acme_domain":   notACMEDomain,
	"alpn":          notALPN,
	"cgi_variable":  notCGIVariable,
	"cipher":        notCipher,
	"cookie_path":   notCookiePath,
	"directory":     notDirectory,
	"email":         notEmail,
	"file":          notFile,
	"fingerprint":   notFingerprint,
	"grpc_service":  notGRPCService,
	"host":          NotHost,
	"host_field":    NotHostField,
	"http_url":      notHTTPURL,
	"https_url":     notHTTPSURL,
	"interface":     notInterface,
	"log_key":       notLogKey,
	"media_type":    notMediaType,
	"method":        notMethod,
	"path":          notCheckPath,
	"redirect_path": notRedirectPath,
	"route_host":    notRouteHost,
	"route_path":    NotRoutePath,
	"server_host":   notServerHost,
	"server_name":   notServerName,
	"token":         NotToken,
	"tsig_name":     notTSIGName,
	"waf_rule":      notWAFRule,
	"waf_text":      notWAFText,
}

func quoted(s, reason string) string {
	switch {
	case reason == "":
		return ""
	case s == "":
		return "is empty"
	}
	return "is " + diag.Quote(s) + ", " + reason
}
