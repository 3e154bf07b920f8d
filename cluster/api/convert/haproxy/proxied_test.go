package haproxy

import "testing"

// Behind a PROXY header, HAProxy 2.6 has what that names in src, dst, dst_port and %fp, and the connection's own in
// fc_src, fc_src_port and fc_dst_port.
func TestBehindAnotherProxy(t *testing.T) {
	const proxied, set, peer = "bind :81 accept-proxy\n", "http-request set-header X-A ", "the proxy in front"
	checkWays(t, []way{
		{name: "both ports", rules: proxied + set + "%[dst_port],%fp,%[fc_dst_port]", has: `X-A: "${vip.port},${vip.port},81"`},
		{name: "both ports without a header", rules: set + "%[dst_port],%[fc_dst_port]", has: `X-A: "80,80"`},
		{name: "a condition on the named port", rules: proxied + "use_backend a if { dst_port 443 }", lost: "port in the PROXY header"},
		{name: "the same for bytes", rules: "frontend raw\nmode tcp\nbind :82 accept-proxy\nuse_backend c if { dst_port 82 }\nbackend c\nmode tcp\nserver s 192.0.2.9:1", lost: "port in the PROXY header"},
		{name: "a condition on the own port", rules: proxied + "use_backend a if { fc_dst_port 80 }", has: "port: 80\n    protocol: http\n    pool: a"},
		{name: "the peer is the client", rules: set + "%[fc_src]", has: `X-A: "${client.address}"`},
		{name: "the peer is a proxy", rules: proxied + set + "%[fc_src]", lost: peer},
		{name: "its port", rules: proxied + set + "%[fc_src_port]", lost: peer},
		{name: "by a variable", rules: proxied + "http-request set-var(txn.peer) fc_src\n" + set + "%[var(txn.peer)]", lost: peer},
		{name: "behind set-src", rules: "http-request set-src hdr(x-forwarded-for)\n" + set + "%[fc_src]", lost: peer},
	})
}
