package haproxy

import (
	"strings"
	"testing"
)

// Each of these rules once took all clients of TLS, although HAProxy gives it none.
func TestRulesThatNoClientHelloMeets(t *testing.T) {
	const begin = "backend a\nserver s 192.0.2.1:1\nbackend b\nserver s 192.0.2.2:1\nfrontend f\nbind :443\ntcp-request inspect-delay 5s\ndefault_backend a\n"
	for condition, takes := range map[string]bool{
		"req.ssl_hello_type 1": true, "req.ssl_hello_type gt 0": true, "req.ssl_hello_type 1:2": true, "req.ssl_hello_type -m found": true,
		"req.ssl_hello_type 2": false, "req.ssl_hello_type 2:": false,
	} {
		if document, _ := checkConversion(t, begin+"use_backend b if { "+condition+" }\n", "pool: a", ""); strings.Contains(document, "pool: b") != takes {
			t.Errorf("%s: the document is wrong about whether the backend b gets clients:\n%s", condition, document)
		}
	}
	checkConversion(t, begin+"use_backend b if { req.ssl_sni -m reg ^[A-Z] }\n", `name_regex: "(?-i)[A-Z].*"`, "")
	checkConversion(t, begin+"use_backend b if { req.ssl_sni -i -m reg ^[A-Z] }\n", `name_regex: "(?i)[A-Z].*"`, "")
	checkConversion(t, begin+"acl some req.ssl_sni -i -m reg ^a[0-9]\nacl some req.ssl_sni -m reg ^[A-Z]\nuse_backend b if some\n", `name_regex: "(?-i)(?i:`, "")
}

func TestConnectionRoutesThatWouldDoHarmAreNotMade(t *testing.T) {
	const begin = "backend a\nserver s 192.0.2.1:1\nfrontend f\nbind :443\ntcp-request inspect-delay 5s\ndefault_backend a\n"
	for name, rules := range map[string]string{
		"the backend refuses some of the clients": "use_backend c if { src 10.0.0.0/8 }\nbackend c\ntcp-request content reject if { src 10.1.0.0/16 }\nserver s 192.0.2.2:1",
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

// Each of these rules was once dropped without a loss in the report.
func TestRulesOfFrontendsThatGetNoConnectionRoutes(t *testing.T) {
	const begin = "backend a\nserver s 192.0.2.1:1\nbackend c\ntcp-request content reject if { src 10.1.0.0/16 }\nserver s 192.0.2.2:1\n" +
		"backend web\nmode http\nserver s 192.0.2.3:1\nfrontend g\nbind :444\ndefault_backend c\nfrontend f\nbind :443\nuse_backend web if HTTP\n"
	checkConversion(t, begin+"use_backend c if { req.ssl_sni a.example }", "", "a pool cannot refuse clients")
	checkConversion(t, begin+"use_backend a if { req.ssl_hello_type 1 }\nuse_backend a if { src 10.0.0.0/8 }", "", "only by protocol")
}
