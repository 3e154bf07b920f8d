// Package loss has the reasons that the report gives for lines which are not converted.
package loss

import (
	"fmt"
	"slices"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
)

// Error is why a condition or a value has no counterpart, as a whole sentence without its full stop.
type Error string

func (e Error) Error() string { return string(e) }

// Errorf formats an [Error].
func Errorf(format string, args ...any) Error { return Error(fmt.Sprintf(format, args...)) }

// Report reports a line as lost, unless the error is nil.
func Report(account *directive.Account, line *directive.Directive, err error) {
	if err != nil {
		account.Say(line, importer.Lost, err.Error())
	}
}

// Reasons that several passes give.
const (
	TooComplex       = Error("too many conditions depend on one another: write these routes by hand")
	Statistics       = "use pharos status, or the metrics on port 9090 of each node"
	UnusedPage       = "no listener uses it"
	NoFastCGI        = "FastCGI is converted only for a backend whose servers all have proto fcgi, and whose fcgi-app has a docroot: set fastcgi on the routes to this pool"
	UnknownDirective = "the import does not know this directive: HAProxy may also reject it"
)

// Reasons why Pharos has no use for a directive.
const (
	Process    = "this setting applies only to the HAProxy process"
	Logs       = "configure the access log in the node file and with access_log"
	byItself   = "Pharos handles this automatically"
	Unreached  = "no HTTP request reaches this line"
	keptCase   = "Pharos keeps the letter case of HTTP/1.1 header names"
	pooled     = "Pharos keeps connections open and reuses server connections"
	shared     = "clients share idle server connections, except those with an NTLM or Negotiate login, or a PROXY header"
	unusedRate = "this limit applies to no listener"
	noPass     = "this rule has no effect in HAProxy either, whatever its manual says: later rules still apply"

	keptForLogin = "a client stays on its server during and after an NTLM or Negotiate login; other requests are balanced separately"
)

// Unneeded has the directives that need no counterpart, by their first words. Longer ones count first.
var Unneeded = map[string]string{
	"rate-limit sessions": unusedRate, "maxconnrate": unusedRate, "maxsessrate": unusedRate, "maxsslrate": unusedRate,
	"log": Logs, "no log": Logs, "option httplog": Logs, "option tcplog": Logs, "option dontlognull": Logs, "option dontlog-normal": Logs,
	"option log-separate-errors": Logs, "option logasap": Logs, "option log-health-checks": "each node logs changes of server health", "log-format": Logs,
	"log-format-sd": Logs, "log-tag": Logs, "log-send-hostname": Logs, "error-log-format": Logs, "capture": "use a route's log_fields to add values to the access log",
	"unique-id-format": "routes can use the variable ${request.id}", "unique-id-header": "it has no effect without unique-id-format, or without HTTP",
	"option httpslog": Logs, "option clf": Logs, "log-steps": Logs, "option socket-stats": Statistics, "option contstats": Statistics,

	"maxconn": "each node limits connections according to its memory", "fullconn": "it only scales minconn", "minconn": "it only scales maxconn", "nbproc": Process, "nbthread": Process, "cpu-map": Process, "user": Process, "group": Process, "uid": Process, "gid": Process,
	"daemon": Process, "chroot": Process, "pidfile": Process, "master-worker": Process, "ulimit-n": Process, "description": "this text is only for display", "node": Process,
	"setenv": Process, "presetenv": Process, "unsetenv": Process, "resetenv": Process, "external-check": "check_commands in the node file enables health check programs",
	"insecure-fork-wanted": Process, "hard-stop-after": "use drain_timeout in the node file", "grace": Process, "quiet": Process, "debug": Process, "nosplice": Process,
	"noepoll": Process, "spread-checks": byItself, "server-state-file": Process, "server-state-base": Process, "load-server-state-from-file": Process,
	"bind-process": Process, "localpeer": Process, "h1-case-adjust": keptCase, "h1-case-adjust-file": keptCase,
	"option h1-case-adjust-bogus-server": "it adjusts no header name here", "option h1-case-adjust-bogus-client": keptCase,
	"set-dumpable": Process, "unix-bind": Process, "limited-quic": Process, "zero-warning": Process, "expose-experimental-directives": Process,
	"ca-base": "", "crt-base": "", "default-path": "", "numa-cpu-mapping": Process, "max-spread-checks": byItself, "profiling.tasks": Process, "thread-groups": Process,
	"busy-polling": Process, "maxsslconn": Process, "maxpipes": Process, "maxcomprate": Process, "maxcompcpuusage": Process,
	"ssl-dh-param-file": "Pharos does not use DH parameters", "ssl-default-server-options": "Pharos uses the secure defaults of Go's TLS library", "ssl-default-server-ciphers": "Pharos uses the secure defaults of Go's TLS library",
	"ssl-default-server-ciphersuites": "Pharos uses the secure defaults of Go's TLS library", "ssl-default-bind-ciphersuites": "all TLS 1.3 cipher suites are secure", "ssl-default-bind-curves": "Pharos uses the secure defaults of Go's TLS library",
	"ssl-server-verify": "each pool sets this with tls.insecure_skip_verify", "ssl-load-extra-files": "", "ssl-engine": Process, "ssl-mode-async": Process, "ssl-skip-self-issued-ca": Process,
	"ssl-default-bind-sigalgs": "Pharos uses the secure defaults of Go's TLS library", "ssl-default-bind-client-sigalgs": "Pharos uses the secure defaults of Go's TLS library", "ssl-security-level": "Pharos uses the secure defaults of Go's TLS library",

	"stats": Statistics, "option forwardfor": "servers always get the client's address in X-Forwarded-For and X-Real-IP",
	"option forwardfor if-none": "Pharos always adds the address that it sees to X-Forwarded-For: trusted_sources lists the proxies that may report the client's address",
	"option http-server-close":  pooled, "option http-keep-alive": pooled, "option httpclose": pooled, "option forceclose": pooled, "option http-tunnel": pooled,
	"option http-pretend-keepalive": pooled, "option prefer-last-server": keptForLogin, "http-reuse": shared,
	"option http-no-delay": byItself, "option http-use-proxy-header": byItself,
	"option redispatch": "Pharos tries another server if one fails", "retries": "Pharos tries another server if one fails; the pool's retry setting limits the attempts",
	"option abortonclose": byItself, "option allbackups": "no pool has several backups", "option persist": "no session persistence applies to a server that can be marked down", "option tcpka": byItself, "option clitcpka": byItself, "option srvtcpka": byItself,
	"clitcpka-cnt": byItself, "clitcpka-idle": byItself, "clitcpka-intvl": byItself, "srvtcpka-cnt": byItself, "srvtcpka-idle": byItself, "srvtcpka-intvl": byItself,
	"option tcp-smart-accept": byItself, "option tcp-smart-connect": byItself, "option splice-auto": byItself, "option splice-request": byItself, "option splice-response": byItself,
	"option nolinger": byItself, "option http-buffer-request": "listeners buffer request bodies of known length; wait_for_body controls which ones", "option http-ignore-probes": byItself,
	"option accept-invalid-http-request": "no HTTP listener has this option", "option accept-invalid-http-response": byItself, "option independent-streams": byItself,
	"option accept-unsafe-violations-in-http-request": "no HTTP listener has this option", "option http-restrict-req-hdr-names": "the listener's underscores setting controls this",
	"option idle-close-on-response": byItself, "option disable-h2-upgrade": "the listener's http2 setting controls this", "option http-use-htx": Process,
	"timeout tarpit": "refused requests are answered at once", "timeout client-fin": byItself, "timeout server-fin": byItself, "timeout client-hs": "the listener's timeouts.header limits the handshake time",
	"option httpchk": "no server has a health check", "http-check": "no server has a health check", "tcp-check": "no server has a health check", "timeout check": "no server has a health check",
	"option mysql-check": "no server has a health check", "option pgsql-check": "no server has a health check", "option redis-check": "no server has a health check", "option smtpchk": "no server has a health check",
	"option ldap-check": "no server has a health check", "option ssl-hello-chk": "no server has a health check", "option tcp-check": "no server has a health check", "option external-check": "no server has a health check", "email-alert": "Pharos reports failed servers in its metrics",
	"hash-type": "Pharos always uses consistent hashing", "hash-balance-factor": "it has no effect without a hash and hash-type consistent", "hash-preserve-affinity": byItself,
	"stick-table": "the import converts only client limits and session persistence, and the nodes need no shared table for them", "ignore-persist": "this section has no session persistence",
	"tcp-request inspect-delay": byItself, "tcp-request connection": "only rules that refuse or limit clients need to be converted", "tcp-request content": "only rules that refuse or limit clients need to be converted",
	"tcp-request session": "only rules that refuse or limit clients need to be converted", "tcp-response inspect-delay": byItself, "compression offload": "Pharos has no offload setting: use compress on a listener or route", "compression direction": "Pharos compresses only responses",
	"compression algo": "use compress on a listener or route for gzip", "compression type": "use compress.types on a listener or route", "compression minsize-res": "use compress.min_size on a listener or route", "balance": "the section has at most one server",
	"id": Process, "guid": Process, "mode": "", "acl": "no rule uses it", "timeout": "this timeout applies to nothing in this section", "contimeout": "this timeout applies to nothing in this section",
	"clitimeout": "this timeout applies to nothing in this section", "srvtimeout": "this timeout applies to nothing in this section", "option forwarded": Unreached, "default-server": "no section with servers uses it",
	"ssl-default-bind-ciphers": "no listener uses these cipher suites", "ssl-default-bind-options": "no listener has TLS", "cookie": "no server has a cookie", "http-request": "no request reaches this rule",
	"http-response": "no request reaches this rule", "default_backend": "an earlier rule matches all clients", "use_backend": "an earlier rule matches all clients",
	"errorfile": UnusedPage, "errorloc": UnusedPage, "errorloc302": UnusedPage, "errorloc303": UnusedPage, "redirect": "no request reaches this rule",
	"close-spread-time": Process, "h1-accept-payload-with-any-method": Process, "issuers-chain-path": "each certificate in the document includes its full chain", "lua-prepend-path": "only Lua uses it",
	"mworker-max-reloads": Process, "no-memory-trimming": Process, "pp2-never-send-local": Process, "set-var": "only the rules that read this variable need to be converted", "set-var-fmt": "only the rules that read this variable need to be converted",
	"ssl-load-extra-del-ext": Process, "ssl-propquery": Process, "ssl-provider": Process, "ssl-provider-path": Process, "thread-group": Process, "declare": Logs,
	"max-keep-alive-queue": pooled, "cpu-policy": Process, "cpu-set": Process, "dns-accept-family": "the import uses each server's resolve-prefer instead", "expose-deprecated-directives": Process,
	"force-cfg-parser-pause": Process, "h1-do-not-close-on-insecure-transfer-encoding": Process, "http-err-codes": Statistics, "http-fail-codes": Statistics, "key-base": "",
	"noevports": Process, "nokqueue": Process, "nopoll": Process, "prealloc-fd": Process, "setcap": Process, "ssl-default-server-client-sigalgs": "Pharos uses the secure defaults of Go's TLS library",
	"ssl-default-server-curves": "Pharos uses the secure defaults of Go's TLS library", "ssl-default-server-sigalgs": "Pharos uses the secure defaults of Go's TLS library", "stress-level": Process, "thread-hard-limit": Process,
	"warn-blocked-traffic-after": Process, "quic-initial": "only rules that refuse or limit clients need to be converted", "filter compression": "use compress on a listener or route instead",
	"tcp-response content accept": "Pharos always forwards the data that servers send", "monitor-uri": "HAProxy applies this only to HTTP frontends", "dynamic-cookie-key": "Pharos generates cookie values itself",
	"reqadd": Unreached, "reqset": Unreached, "reqdel": Unreached, "reqidel": Unreached, "reqrep": Unreached, "reqirep": Unreached, "reqdeny": Unreached, "reqideny": Unreached,
	"reqallow": Unreached, "reqiallow": Unreached, "reqtarpit": Unreached, "reqitarpit": Unreached, "reqpass": noPass, "reqipass": noPass,
	"nosepoll": Process, "option independant-streams": byItself, "redisp": "Pharos tries another server if one fails",
	"rspadd": Unreached, "rspdel": Unreached, "rspidel": Unreached, "rsprep": Unreached, "rspirep": Unreached,
	"backlog": Process, "fd-hard-limit": Process, "strict-limits": Process, "insecure-setuid-wanted": Process, "maxzlibmem": Process, "nogetaddrinfo": Process,
	"noreuseport": Process, "server-state-file-name": Process, "cluster-secret": Process,
	"option originalto": "this option applies to no HTTP request that goes to a server", "filter trace": Logs, "enabled": byItself,
	"server": "no request reaches this server", "server-template": "no request reaches this server", "appsession": Unreached,
	"retry-on": "no HTTP request reaches this line, and Pharos retries a failed connection on another server", "redispatch": "Pharos tries another server if one fails",
	"http-error": "no listener uses it", "http-after-response": Unreached, "block": Unreached, "max-session-srv-conns": pooled,
	"compression algo-res": "use compress on a listener or route for gzip", "compression type-res": "use compress.types on a listener or route",
	"anonkey": Process, "debug.counters": Process, "profiling.memory": Process, "stats-file": Statistics, "no-quic": "listeners use QUIC only with http3",
	"h2-workaround-bogus-websocket-clients": Process, "option spop-check": "no server has a health check", "option accept-unsafe-violations-in-http-response": byItself,
	"monitor fail": "the section has no monitor-uri", "filter cache": "use cache on a route instead", "force-persist": "this section has no session persistence",
}

// Reasons why directives have no counterpart.
const (
	forwarding = "a listener can forward only to the servers of a pool, not to the client's original destination address"
	trailers   = "Pharos has no setting that removes trailers"
	oldChoice  = "this rule is not converted: replace it by use_backend with a condition, and import again"
	oldRefusal = "a route can replace a server's response based only on its status: use error_pages"
)

const sameForQUIC = "a listener has the same rules for TCP and QUIC: use its deny or client_limit"

// Impossible has the nearest alternative of directives that have no counterpart.
var Impossible = map[string]string{
	"http-reuse never":    shared + ": if the servers tie other state to a connection, use a tcp listener",
	"quic-initial reject": sameForQUIC, "quic-initial dgram-drop": sameForQUIC,
	"filter": "Pharos has no filters: the closest route settings are cache, compress and auth.forward", "use-server": "a route selects a pool, not a server: create a pool with only this server",
	"http-send-name-header": "Pharos sets headers before it chooses the server: give each server its own route and pool", "persist": "Pharos has no RDP cookie persistence: use balance source_hash",
	"dispatch":   "dispatch is not converted: add the address to a pool as a server",
	"errorfiles": "the http-errors section is not in the file, or this line is in a backend: set error_pages on the listener", "monitor-net": "monitor-net is not converted: write a route with sources and respond",
	"disabled": "a listener or pool cannot be disabled: remove it from the document", "source": "Pharos cannot choose the source address: use send_proxy to tell servers the client's address", "tcp-response": "Pharos does not inspect the TCP data that servers send",
	"stick": "this stick rule is not converted: use the pool's balance or persistence", "option http_proxy": "Pharos is not a forward proxy: list the servers in a pool", "fcgi-app": NoFastCGI, "use-fcgi-app": NoFastCGI,
	"ssl-f-use": "this line is not converted: add the certificate to the listener's tls.certificates", "acme.scheduler": "ACME settings are not converted: use certificates.acme", "tcp-request content lua": "Pharos does not run Lua",
	"option transparent": forwarding, "transparent": forwarding, "crt": "this line is not converted: add the certificate to the listener's tls.certificates",
	"option checkcache":                 "Pharos does not block cacheable responses that set a cookie: use the route's response_rules to add Cache-Control",
	"option http-drop-request-trailers": trailers, "option http-drop-response-trailers": trailers,
	"reqsetbe": oldChoice, "reqisetbe": oldChoice, "rspdeny": oldRefusal, "rspideny": oldRefusal,
}

// The document has no keys for these options. The rest of the line works without them, but an operator may rely on them.
var (
	ignoredOfTLS     = []string{"no-tls-tickets", "ssl-max-ver", "no-tlsv13", "force-tlsv12", "curves", "ecdhe", "ciphersuites", "sigalgs", "client-sigalgs", "allow-0rtt"}
	IgnoredOfBinds   = slices.Concat(ignoredOfTLS, []string{"maxconn", "mss", "tcp-ut", "tls-ticket-keys", "no-ca-names", "ocsp-update", "quic-cc-algo", "quic-force-retry", "quic-socket"})
	IgnoredOfServers = slices.Concat(ignoredOfTLS, []string{
		"ssl-min-ver", "no-tlsv12", "force-tlsv13", "ciphers", "no-ssl-reuse", "minconn", "max-reuse", "pool-max-conn", "non-stick", "tcp-ut", "init-state",
	})
)
