package listeners_test

import (
	"testing"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/haproxytest"
)

func TestASecondBindAtOnePortMustHaveTheSameTerms(t *testing.T) {
	const first, lost = "bind :443 ssl crt a.pem\n", "port 443 is bound twice with different"
	for _, tt := range []struct{ name, binds, has, lost string }{
		{"the same for IPv6", first + "bind :::443 v6only name six tfo crt a.pem ssl", "", ""},
		{"another certificate", first + "bind :443 ssl crt b.pem", "certificates: [a, b]", ""},
		{"another certificate and other ciphers", first + "bind :443 ssl crt b.pem ciphers HIGH", "", lost + " crt"},
		{"another certificate at one interface", first + "bind :443 ssl crt b.pem interface eth1", "", lost + " crt"},
		{"a PROXY header", first + "bind :::443 ssl crt a.pem accept-proxy", "", lost + " accept-proxy"},
		{"the second asks for certificates", first + "bind :443 ssl crt a.pem ca-file ca.pem verify required", "client_auth: require", lost},
		{"only IPv6 asks for certificates", first + "bind :::443 ssl crt a.pem ca-file ca.pem verify required", `{sources: ["0.0.0.0/0"], pool: shared-443-ipv4}`, ""},
		{"with TLS and without", first + "bind :443", "pool: shared-443", ""},
		{"without TLS beside a request for certificates", "bind :443\nbind :443 ssl crt a.pem ca-file ca.pem verify required", "client_auth: require", lost},
		{"the first asks for certificates", "bind :443 ssl crt a.pem ca-file ca.pem verify required\n" + first, "client_auth: require", lost},
	} {
		t.Run(tt.name, func(t *testing.T) {
			document, draft, err := haproxytest.ConvertText(t, []byte("listen web\nmode http\nserver s 192.0.2.1:80\n"+tt.binds))
			if err != nil {
				t.Fatal(err)
			}
			haproxytest.CheckResult(t, document, draft, tt.has, tt.lost)
		})
	}
}

func TestFrontendsThatShareAPort(t *testing.T) {
	const shared, lost = "pool: shared-80", "one already uses port 80"
	const limits = "stick-table type ip size 1k store conn_rate(3s)\ntcp-request connection track-sc0 src\ntcp-request connection reject if { sc0_conn_rate gt 9 }"
	for _, tt := range []struct{ name, one, two, has, lost string }{
		{"the same address", "bind :80", "bind 0.0.0.0:80", shared, ""},
		{"with TLS and without", "bind :80", "bind :80 ssl crt a.pem", shared, ""},
		{"a rule on connections", "bind :80\ntcp-request connection reject if { src 10.0.0.0/8 }", "bind :80", `deny: ["10.0.0.0/8"]`, ""},
		{"both families", "bind :80", "bind :::80 v6only", "pool: shared-80\n    connection_routes:\n      - {sources: [\"0.0.0.0/0\"], pool: shared-80-ipv4}", ""},
		{"both families behind a proxy", "bind :80 accept-proxy", "bind :::80 accept-proxy", "", lost},
		{"a backend has the name for IPv4", "bind :80", "bind :::80\nbackend shared-80-ipv4", "pool: shared-80-ipv4-2}", ""},
		{"a limit on connections", "bind :80\nbind :81\n" + limits, "bind :80", "direct_clients: refuse\n    client_limit: {connection_rate: 3,", ""},
		{"a rule on the connections of a proxy", "bind :80\nbind :81 accept-proxy\ntcp-request connection accept", "bind :80", "", lost},
		{"an address in the head", "bind :80", "bind :81\nlisten three :80,:82\nserver s 192.0.2.3:80", "port: 82", ""},
		{"a rule on the PROXY header", "bind :80\nhttp-request deny unless { fc_rcvd_proxy }", "bind :80", "", lost},
		{"a range", "bind :80", "bind :80-81", "", lost},
		{"a bind that cannot move", "bind :80\nbind 127.0.0.1:80", "bind :80", "", lost},
		{"a third frontend with a list", "bind :80", "bind :80\nlisten three\nbind :80,:82\nserver s 192.0.2.3:80", `{name: three, address: "203.0.113.1:61003"`, ""},
		{"a backend that asks for the destination", "bind :80", "bind :80\nbackend b\nhttp-request deny if { dst_port 81 }", "", lost},
		{"one with a PROXY header", "bind :80 accept-proxy", "bind :80", "", lost},
		{"a rule on the destination", "bind :80\nhttp-request deny if { dst_port 81 }", "bind :80", "", lost},
	} {
		t.Run(tt.name, func(t *testing.T) {
			document, draft, err := haproxytest.ConvertText(t, []byte("defaults\nmode http\nlisten one\nserver s 192.0.2.1:80\n"+tt.one+"\nlisten two\nserver s 192.0.2.2:80\n"+tt.two))
			if err != nil {
				t.Fatal(err)
			}
			haproxytest.CheckResult(t, document, draft, tt.has, tt.lost)
		})
	}
}

// Such lines once counted as converted, although the document had HTTP/1.1 in their place.
func TestAProtocolThatPharosLacksIsLost(t *testing.T) {
	haproxytest.CheckConversion(t, "listen a\nmode http\nbind :80 proto qmux\nserver s 192.0.2.1:80\n", "", "listener cannot speak the protocol qmux")
	haproxytest.CheckConversion(t, "listen a\nmode http\nbind :80\nserver s 192.0.2.1:80 proto qmux\n", "", "cannot speak the protocol qmux to servers")
	haproxytest.CheckConversion(t, "listen a\nmode http\nbind :80 proto h2\nserver s 192.0.2.1:80 proto h1\n", "", "")
}

func TestQUICBinds(t *testing.T) {
	const tcp, quic = "bind :443 ssl crt a.pem\n", "bind quic4@:443 ssl crt a.pem"
	haproxytest.CheckCases(t, []haproxytest.Case{
		{Name: "both families", Rules: quic + " alpn h3\nbind quic6@:::443 ssl crt a.pem\n" + tcp, Has: "http3: true"},
		{Name: "one line", Rules: "bind :443,quic4@:443 ssl crt a.pem", Has: "http3: true"},
		{Name: "one address", Rules: tcp + "bind quic4@203.0.113.1:443 ssl crt a.pem", Has: "http3: true"},
		{Name: "Alt-Svc", Rules: tcp + quic + "\nhttp-after-response add-header alt-svc 'h3=\":443\"; ma=60'", Note: importer.OwnAltSvc},
		{Name: "Alt-Svc of another host", Rules: tcp + "http-response set-header alt-svc 'h3=\"b.example:443\"'", Has: "b.example:443"},
		{Name: "tuning", Rules: "global\ntune.quic.retry-threshold 10", Note: importer.OwnQUIC},
		{Name: "options", Rules: tcp + quic + " quic-force-retry", Note: "leaves out quic-force-retry"},
		{Name: "turned off", Rules: tcp + quic + "\nglobal\nno-quic", Note: "turns QUIC off"},
		{Name: "another port", Rules: tcp + "bind quic4@:8443 ssl crt a.pem", Lost: importer.NoTCPTwin},
		{Name: "no TLS over TCP", Rules: "bind :443\n" + quic, Lost: importer.NoTCPTwin},
		{Name: "another frontend", Rules: tcp + "default_backend a\nfrontend other\n" + quic, Lost: importer.NoTCPTwin},
		{Name: "another certificate", Rules: tcp + "bind quic4@:443 ssl crt b.pem", Has: "http3: true", Lost: "a different crt"},
		{Name: "another protocol", Rules: tcp + quic + " alpn hq-interop", Lost: "only HTTP/3"},
		{Name: "PROXY headers", Rules: "bind :443 ssl crt a.pem accept-proxy\n" + quic, Lost: "must send a PROXY header"},
		{Name: "early data", Rules: tcp + quic + " allow-0rtt", Has: "http3: true", Lost: importer.EarlyData},
		{Name: "a refusal", Rules: tcp + quic + "\nquic-initial reject if { src 192.0.2.1 }", Lost: "same rules for TCP and QUIC"},
	})
}
