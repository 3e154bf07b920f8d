package haproxy

import "testing"

func TestServersAndBindsMeanWhatTheyMeanToHAProxy(t *testing.T) {
	const own = "default_backend own\nbackend own\n"
	const sticky = own + "cookie S insert\nserver s 192.0.2.8:80 cookie one"
	checkWays(t, []way{
		{name: "no cookie leads to a disabled server", rules: sticky + "\nserver t 192.0.2.9:80 cookie two disabled", has: "name: two-disabled"},
		{name: "clients stay with a server that is down", rules: sticky + " check\noption persist", lost: "get another one"},
		{name: "no server can be down", rules: sticky + "\noption persist"},
		{name: "one server of two redirects", rules: own + "server s 192.0.2.8:80\nserver t 192.0.2.9:80 redir http://a.example", lost: "or for none"},
		{name: "spares redirect", rules: "use_backend far if { nbsrv(rest) eq 0 }\nbackend far\nserver t 192.0.2.9:80 redir http://a.example", lost: "write backup"},
		{name: "servers of no backend", rules: "use_backend a if { nbsrv(none) lt 1 }", lost: "there is no backend none"},
		{name: "a method in lower case", rules: own + "option httpchk get /up\nserver s 192.0.2.8:80 check", has: `send: "get /up HTTP/1.0`},
		{name: "a bind with a name", rules: "bind lb.example:81", has: "port: 81"},
		{name: "an address with a mistake", rules: "bind 192.0.2.300:81", lost: "is no address"},
	})
}
