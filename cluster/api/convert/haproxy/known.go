package haproxy

import (
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// Reasons why Pharos has no use for a directive.
const (
	process   = "a setting of HAProxy's process"
	logs      = "the access log is set in the node file and by access_log"
	byItself  = "Pharos does it by itself"
	untouched = "no HTTP client gets to it"
	pooled    = "Pharos keeps connections open, and shares those to servers"
)

// unneeded has the directives that need no counterpart, by their first words. Longer ones count first.
var unneeded = map[string]string{
	"log": logs, "no log": logs, "option httplog": logs, "option tcplog": logs, "option dontlognull": logs, "option dontlog-normal": logs,
	"option log-separate-errors": logs, "option logasap": logs, "option log-health-checks": "changes of servers are in the node's log", "log-format": logs,
	"log-format-sd": logs, "log-tag": logs, "log-send-hostname": logs, "error-log-format": logs, "capture": "log_fields of a route adds to the access log",
	"unique-id-format": "${request.id} is a variable of routes", "unique-id-header": "it has no effect without unique-id-format, or without HTTP",
	"option httpslog": logs, "option clf": logs, "log-steps": logs, "option socket-stats": statistics, "option contstats": statistics,

	"maxconn": "the nodes limit connections by their memory", "fullconn": "it only scales minconn", "minconn": "it only scales maxconn", "nbproc": process, "nbthread": process, "cpu-map": process, "user": process, "group": process, "uid": process, "gid": process,
	"daemon": process, "chroot": process, "pidfile": process, "master-worker": process, "ulimit-n": process, "description": "it is only shown", "node": process,
	"setenv": process, "presetenv": process, "unsetenv": process, "resetenv": process, "external-check": "check_commands of the node file allows programs",
	"insecure-fork-wanted": process, "hard-stop-after": "the node file has drain_timeout", "grace": process, "quiet": process, "debug": process, "nosplice": process,
	"noepoll": process, "spread-checks": byItself, "server-state-file": process, "server-state-base": process, "load-server-state-from-file": process,
	"bind-process": process, "localpeer": process, "h1-case-adjust": "rewrite.title_case of a route does it", "h1-case-adjust-file": "rewrite.title_case of a route does it",
	"option h1-case-adjust-bogus-server": "rewrite.title_case of a route does it", "option h1-case-adjust-bogus-client": process,
	"set-dumpable": process, "unix-bind": process, "limited-quic": process, "zero-warning": process, "expose-experimental-directives": process,
	"ca-base": "", "crt-base": "", "default-path": "", "numa-cpu-mapping": process, "max-spread-checks": byItself, "profiling.tasks": process, "thread-groups": process,
	"busy-polling": process, "maxsslconn": process, "maxconnrate": process, "maxsslrate": process, "maxpipes": process, "maxcomprate": process, "maxsessrate": process, "maxcompcpuusage": process,
	"ssl-dh-param-file": "Pharos uses elliptic curves alone", "ssl-default-server-options": "Go's own choice is safe", "ssl-default-server-ciphers": "Go's own choice is safe",
	"ssl-default-server-ciphersuites": "Go's own choice is safe", "ssl-default-bind-ciphersuites": "those of TLS 1.3 are all safe", "ssl-default-bind-curves": "Go's own choice is safe",
	"ssl-server-verify": "insecure_skip_verify of a pool's tls says it", "ssl-load-extra-files": "", "ssl-engine": process, "ssl-mode-async": process, "ssl-skip-self-issued-ca": process,
	"ssl-default-bind-sigalgs": "Go's own choice is safe", "ssl-default-bind-client-sigalgs": "Go's own choice is safe", "ssl-security-level": "Go's own choice is safe",

	"stats": statistics, "option forwardfor": "servers always get the client's address in X-Forwarded-For and X-Real-IP",
	"option forwardfor if-none": "Pharos always adds the address that it sees to X-Forwarded-For: trusted_sources says which proxies name the client",
	"option http-server-close":  pooled, "option http-keep-alive": pooled, "option httpclose": pooled, "option forceclose": pooled, "option http-tunnel": pooled,
	"option http-pretend-keepalive": pooled, "option prefer-last-server": pooled, "http-reuse": pooled, "option http-no-delay": byItself, "option http-use-proxy-header": byItself,
	"option redispatch": "a request goes to another server if one fails", "retries": "a request goes to another server if one fails; retry of a pool bounds that",
	"option abortonclose": byItself, "option allbackups": "no pool has several backups", "option persist": "no client stays with a server that can be down", "option tcpka": byItself, "option clitcpka": byItself, "option srvtcpka": byItself,
	"clitcpka-cnt": byItself, "clitcpka-idle": byItself, "clitcpka-intvl": byItself, "srvtcpka-cnt": byItself, "srvtcpka-idle": byItself, "srvtcpka-intvl": byItself,
	"option tcp-smart-accept": byItself, "option tcp-smart-connect": byItself, "option splice-auto": byItself, "option splice-request": byItself, "option splice-response": byItself,
	"option nolinger": byItself, "option http-buffer-request": "a listener waits for bodies of a known length; wait_for_body says for which", "option http-ignore-probes": byItself,
	"option accept-invalid-http-request": "utf8_targets takes characters beyond ASCII", "option accept-invalid-http-response": byItself, "option independent-streams": byItself,
	"option accept-unsafe-violations-in-http-request": "utf8_targets takes characters beyond ASCII", "option http-restrict-req-hdr-names": "underscores of a listener says it",
	"option idle-close-on-response": byItself, "option disable-h2-upgrade": "http2 of a listener says it", "option http-use-htx": process,
	"timeout tarpit": "refused requests are answered at once", "timeout client-fin": byItself, "timeout server-fin": byItself, "timeout client-hs": "header of a listener's timeouts bounds it",
	"option httpchk": "no server has a check", "http-check": "no server has a check", "tcp-check": "no server has a check", "timeout check": "no server has a check",
	"option mysql-check": "no server has a check", "option pgsql-check": "no server has a check", "option redis-check": "no server has a check", "option smtpchk": "no server has a check",
	"option ldap-check": "no server has a check", "option ssl-hello-chk": "no server has a check", "option tcp-check": "no server has a check", "option external-check": "no server has a check", "email-alert": "metrics tell of servers that fail",
	"hash-type": "the hashes of Pharos are consistent", "hash-balance-factor": "it has no effect without a hash and hash-type consistent", "hash-preserve-affinity": byItself,
	"stick-table": "only what counts clients or keeps them on a server is converted, and nodes need no common table", "ignore-persist": "no client stays with a server of this section",
	"tcp-request inspect-delay": byItself, "tcp-request connection": "only clients that are refused or limited matter", "tcp-request content": "only clients that are refused or limited matter",
	"tcp-request session": "only clients that are refused or limited matter", "tcp-response inspect-delay": byItself, "compression offload": "servers are asked by Pharos itself", "compression direction": "responses are compressed",
	"compression algo": "compress of a listener or route has gzip", "compression type": "compress of a listener or route has types", "compression minsize-res": "compress has min_size", "balance": "the section has one server or none",
	"id": process, "guid": process, "mode": "", "acl": "no rule uses it", "timeout": "nothing in this section waits for it", "contimeout": "nothing in this section waits for it",
	"clitimeout": "nothing in this section waits for it", "srvtimeout": "nothing in this section waits for it", "option forwarded": untouched, "default-server": "no section with servers uses it",
	"ssl-default-bind-ciphers": "no listener has TLS", "ssl-default-bind-options": "no listener has TLS", "cookie": "no server has a cookie", "http-request": "no client gets to it",
	"http-response": "no client gets to it", "default_backend": "an earlier rule takes all clients", "use_backend": "an earlier rule takes all clients", "errorfile": "no listener uses it", "redirect": "no client gets to it",
	"close-spread-time": process, "h1-accept-payload-with-any-method": process, "issuers-chain-path": "certificates have whole chains", "lua-prepend-path": "only Lua uses it",
	"mworker-max-reloads": process, "no-memory-trimming": process, "pp2-never-send-local": process, "set-var": "only rules that use it matter", "set-var-fmt": "only rules that use it matter",
	"ssl-load-extra-del-ext": process, "ssl-propquery": process, "ssl-provider": process, "ssl-provider-path": process, "thread-group": process, "declare": logs,
	"max-keep-alive-queue": pooled, "cpu-policy": process, "cpu-set": process, "dns-accept-family": "resolve-prefer of a server counts", "expose-deprecated-directives": process,
	"force-cfg-parser-pause": process, "h1-do-not-close-on-insecure-transfer-encoding": process, "http-err-codes": statistics, "http-fail-codes": statistics, "key-base": "",
	"noevports": process, "nokqueue": process, "nopoll": process, "prealloc-fd": process, "setcap": process, "ssl-default-server-client-sigalgs": "Go's own choice is safe",
	"ssl-default-server-curves": "Go's own choice is safe", "ssl-default-server-sigalgs": "Go's own choice is safe", "stress-level": process, "thread-hard-limit": process,
	"warn-blocked-traffic-after": process, "quic-initial": "only clients that are refused or limited matter", "filter compression": "compress of a listener or route does it",
	"tcp-response content accept": "Pharos passes on what servers send", "monitor-uri": "HAProxy has it for HTTP frontends alone", "dynamic-cookie-key": "Pharos makes the values of cookies itself",
	"reqadd": untouched, "reqset": untouched, "reqdel": untouched, "reqidel": untouched, "reqrep": untouched, "reqirep": untouched, "reqdeny": untouched, "reqideny": untouched,
	"rspadd": untouched, "rspdel": untouched, "rspidel": untouched, "rsprep": untouched, "rspirep": untouched,
	"backlog": process, "fd-hard-limit": process, "strict-limits": process, "insecure-setuid-wanted": process, "maxzlibmem": process, "nogetaddrinfo": process,
	"noreuseport": process, "server-state-file-name": process, "cluster-secret": process,
	"option originalto": "it applies to no request of HTTP that goes to a server", "filter trace": logs, "enabled": byItself,
	"server": "no request gets to it", "server-template": "no request gets to it", "appsession": untouched,
	"retry-on": "no request of HTTP gets to it, and a connection that fails goes to another server", "redispatch": "a request goes to another server if one fails",
	"http-error": "no listener uses it", "http-after-response": untouched, "block": untouched, "max-session-srv-conns": pooled,
	"compression algo-res": "compress of a listener or route has gzip", "compression type-res": "compress of a listener or route has types",
	"anonkey": process, "debug.counters": process, "profiling.memory": process, "stats-file": statistics, "no-quic": "Pharos speaks HTTP/1.1 and HTTP/2",
	"h2-workaround-bogus-websocket-clients": process, "option spop-check": "no server has a check", "option accept-unsafe-violations-in-http-response": byItself,
	"monitor fail": "the section has no monitor-uri", "filter cache": "cache of a route does it", "force-persist": "no client stays with a server of this section",
}

// Reasons why directives have no counterpart.
const (
	forwarding = "a listener leads to the servers of a pool, and not to the address that the client has connected to"
	trailers   = "no key takes the trailers out of a message"
)

// impossible has the nearest alternative of directives that have no counterpart.
var impossible = map[string]string{
	"lua-load": "Lua has no counterpart: a server can do it, or the auth of a route can ask one", "lua-load-per-thread": "Lua has no counterpart: a server can do it, or the auth of a route can ask one",
	"filter": "filters have no counterpart: cache and compress of a route are the nearest, or auth with forward", "use-server": "a route has a pool: write one with this server alone",
	"http-send-name-header": "header fields are set before the server is chosen: give each server a route and a pool of its own", "persist": "write balance source_hash",
	"dispatch": "write the address as a server", "errorloc": "error_pages has a page for each status", "errorloc302": "error_pages has a page for each status",
	"errorloc303": "error_pages has a page for each status", "errorfiles": "its section http-errors is not in the file, or it is for a backend: write error_pages at the listener", "monitor-net": "write a route with sources and respond",
	"disabled": "take the listener or pool out of the document", "source": "nodes connect from their own addresses: send_proxy tells servers the client's", "tcp-response": "Pharos does not look into what servers send",
	"stick": "write balance or persistence", "option http_proxy": "write a pool with the servers", "fcgi-app": "servers speak HTTP: put one before the application", "use-fcgi-app": "servers speak HTTP: put one before the application",
	"ssl-f-use": "name the certificate in tls.certificates of the listener", "acme.scheduler": "certificates can come by ACME: write certificates.acme", "tcp-request content lua": "Lua has no counterpart",
	"option transparent": forwarding, "transparent": forwarding, "crt": "name the certificate in tls.certificates of the listener",
	"option checkcache":                 "Pharos passes on a response that sets a cookie and may be cached: response_rules of a route can give it Cache-Control",
	"option http-drop-request-trailers": trailers, "option http-drop-response-trailers": trailers,
	"rate-limit": "no listener lets connections wait for a rate: client_limit of a listener limits each client, and max_requests of a pool all together",
}

// unsaid says what became of a directive of which no part of the converter has said anything.
func (c *converter) unsaid(d *directive.Directive) (convert.Outcome, string) {
	words := d.Words
	if words[0] == "no" && len(words) > 1 {
		return convert.NotNeeded, "it turns off what Pharos does not have"
	}
	if words[0] == "source" && len(words) == 2 && isAnySource(words[1]) {
		return convert.NotNeeded, "it leaves the address to the kernel, as the nodes do"
	}
	if words[0] == "tcp-request" && (slices.Contains(words, "reject") || slices.Contains(words, "silent-drop")) {
		return convert.Lost, "only listeners refuse clients by their networks: write deny there, or sources of a route"
	}
	for n := min(len(words), 3); n > 0; n-- {
		key := strings.Join(words[:n], " ")
		if note, known := impossible[key]; known {
			return convert.Lost, note
		}
		if note, known := unneeded[key]; known {
			return convert.NotNeeded, note
		}
	}
	for _, group := range []string{"tune.", "httpclient.", "harden.", "ocsp-update."} {
		if strings.HasPrefix(words[0], group) {
			return convert.NotNeeded, process
		}
	}
	for _, group := range []string{"51degrees-", "deviceatlas-", "wurfl-"} {
		if strings.HasPrefix(words[0], group) {
			return convert.NotNeeded, "only rules that ask for the kind of device matter"
		}
	}
	return convert.Lost, notKnown
}

const notKnown = "it is not known: HAProxy may refuse it, too"

// wholly has the reasons why sections need no counterpart as a whole.
var wholly = map[string]string{
	"crt-store": "certificates are in the document", "peers": "nodes need no common table", "mailers": "metrics tell of servers that fail", "ring": logs, "log-forward": logs, "log-profile": logs, "traces": process,
	"userlist": "no rule asks for its users", "resolvers": "no server uses it", "http-errors": "no section uses it", "cache": "no route stores responses in it",
}

// differences are small ones that converted lines have, by what is in their text.
var differences = []struct {
	word string // It is in each match, and much faster to look for.
	in   func() *regexp.Regexp
	note string
}{
	{"dom", convert.Pattern(`(?i)hdr(_dom\(host\)|\(host\)( -i)? -m dom) [^}]*\.`), "for the name and those below it: a host that goes on behind it, as with .net at its end, does not match"},
	{
		"hdr", convert.Pattern(`(?i)(^acl \S+|\{) (req\.)?f?hdr((_str|_end|_reg)?\(host\)(,lower)? |_(beg|sub)\(host\) [^-])`),
		"a route compares the host in any case and without its port, so a host such as Example.com:80 matches where example.com does",
	},
	{"base_sub", convert.Pattern(`base_sub [^-]`), "a route compares the host in any case"},
	{"len", convert.Pattern(`hdr_len\(|hdr\([^)]*\) -m len`), "a route counts characters, and not bytes, and it also splits the values at a comma between quotes"},
	{"ip", convert.Pattern(`(^acl \S+|\{) (req\.)?f?hdr(_ip\(|\([^)]*\) -m ip)`), "a regex stands for the networks, which also takes a number above 255 where any number may stand"},
	{"%", convert.Pattern(`-header .*(%\[url\]|%HU)`), "it is the path with the query, also for clients of HTTP/2, for whom HAProxy puts the scheme and the host before it"},
	{"%[date", convert.Pattern(`^http-(after-)?response .*%\[date`), "it is the time of the request, and not that of the response"},
	{"bind", convert.Pattern(`^(bind|ssl-default-bind-options) .*(ssl-min-ver (SSL|TLSv1\.[01])|force-tlsv1[01])`), "clients need TLS 1.2 at least"},
	{"),map", convert.Pattern(`str\([^)]*\),map(_str)?\(`), "it has the value that the map has now: to switch later, change the pool of the route"},
	{"replace-value", convert.Pattern(`^http-response replace-value `), "it takes the address as a whole, also if that has a comma"},
	{"strict-sni", convert.Pattern(`^bind .* strict-sni`), "a client that asks for another name gets the first certificate, where HAProxy ends the handshake"},
	{"balance", convert.Pattern(`^balance (source|uri|hdr|hash)`), "the hash differs from HAProxy's, so clients can get another server once"},
}

// fromSlash finds the conditions that a URL begins with a slash.
var fromSlash = convert.Pattern(`(^acl \S+|\{) url(_beg)? (-i )?/|HTTP_URL_SLASH`)

// noteDifferences adds the differences to the converted lines of a section.
func (c *converter) noteDifferences(s *section) {
	for _, line := range s.own {
		if outcome, said := c.account.Outcome(line); !said || outcome != convert.Converted {
			continue
		}
		text := textOf(line)
		if len(c.certificates) > 0 && fromSlash().MatchString(text) {
			c.account.Say(line, convert.Converted, "it also matches clients of HTTP/2, for whom HAProxy puts the scheme and the host before the path")
		}
		for _, d := range differences {
			if strings.Contains(text, d.word) && d.in().MatchString(text) {
				c.account.Say(line, convert.Converted, d.note)
			}
		}
	}
}
