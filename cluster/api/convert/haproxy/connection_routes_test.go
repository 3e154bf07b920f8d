package haproxy

import (
	"strings"
	"testing"
)

func TestConnectionRoutesThatWouldDoHarmAreNotMade(t *testing.T) {
	const begin = "backend a\nserver s 192.0.2.1:1\nfrontend f\nbind :443\ntcp-request inspect-delay 5s\ndefault_backend a\n"
	for name, rules := range map[string]string{
		"the backend refuses some of the clients": "use_backend c if { src 10.0.0.0/8 }\nbackend c\ntcp-request content reject if { src 10.1.0.0/16 }\nserver s 192.0.2.2:1",
		"a route cannot ask for TLS":              "use_backend c if { src 10.0.0.0/8 } { req.ssl_hello_type 1 }\nbackend c\nserver s 192.0.2.2:1",
		"a route has only one regex":              "use_backend c if { req.ssl_sni -m beg a } { req.ssl_sni -m end z }\nbackend c\nserver s 192.0.2.2:1",
	} {
		t.Run(name, func(t *testing.T) {
			document, _, err := convertText(t, []byte(begin+rules+"\n"))
			if text := string(document); err != nil || strings.Contains(text, " connection_routes:") || !strings.Contains(text, "Not possible") {
				t.Errorf("error: %v\n%s", err, text)
			}
		})
	}
}
