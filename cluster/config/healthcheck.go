package config

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// HealthCheck is an active health check of each server of a pool. It is a TCP connect, unless one of the keys from
// `http` to `command` selects another kind.
type HealthCheck struct {
	HTTP     string         `json:"http" format:"path"`         // an HTTP check of this path, which may have a query; it uses the pool's HTTP version, or HTTP/1.1 if `port` or `address` is set
	GRPC     *string        `json:"grpc" format:"grpc_service"` // a gRPC health check (grpc.health.v1) of this service; "" checks the server as a whole
	Postgres *PostgresCheck `json:"postgres" switch:"absent"`   // a PostgreSQL check, which can require a primary or a replica
	MySQL    *MySQLCheck    `json:"mysql" switch:"absent"`      // a MySQL or MariaDB check, which can require a primary or a replica
	Redis    *RedisCheck    `json:"redis" switch:"absent"`      // a Redis check, which can require a master or a replica
	SMTP     *SMTPCheck     `json:"smtp" switch:"absent"`       // an SMTP check, with EHLO
	LDAP     *LDAPCheck     `json:"ldap" switch:"absent"`       // an LDAP check, with an anonymous bind
	DNS      *DNSCheck      `json:"dns" switch:"absent"`        // a DNS query over UDP
	Dialogue []CheckLine    `json:"dialogue" max:"50"`          // a send/expect script over TCP, like tcp-check in HAProxy

	// Command is an external check: a program on the node, with its arguments. It must be in the check_commands directory of
	// the node file. A server passes if the program exits with status 0. Its environment has PHAROS_SERVER_ADDRESS and
	// PHAROS_SERVER_PORT. For a unix socket, the address is its path and the port is empty.
	Command []string `json:"command" max:"64" role:"arguments"`

	Method string `json:"method" format:"method"` // the request method of an HTTP check; default: GET
	// Host is the `Host` header of an HTTP check. Default: the server's host name, or its address if it has no name or one
	// with an underscore.
	Host    string            `json:"host" format:"host_field"`
	Headers map[string]string `json:"headers" keys:"request_header" format:"header_value" max:"64"` // more request headers of an HTTP check
	// Send is the request body of an HTTP check, such as a JSON-RPC call. It needs a method such as POST. Set its
	// Content-Type in `headers`.
	Send string `json:"send" max:"4096"`
	// ExpectStatus are the statuses that pass an HTTP check. Default: 200.
	ExpectStatus []int `json:"expect_status" statuses:"true" empty:"ok"`
	// DrainOn are the statuses by which a server asks to be drained, like 404 with HAProxy's disable-on-404. It keeps its
	// sessions and connections, and gets new traffic again after one response with expect_status, unless an operator has
	// drained it too. While all servers of a pool ask for it, requests are refused.
	DrainOn []int `json:"drain_on" statuses:"true"`
	// ExpectHeaders are conditions on the response headers of an HTTP check, all of which must match. If a header occurs
	// several times, one match is enough.
	ExpectHeaders []Condition `json:"expect_headers" max:"16"`
	Body          string      `json:"body" format:"regexp"`     // must match somewhere in the first 64 KiB of the response body of an HTTP check; default: any body passes
	NotBody       string      `json:"not_body" format:"regexp"` // fails an HTTP check if it matches somewhere in the first 64 KiB of the response body
	// KeepAlive lets the HTTP checks of a healthy server reuse one connection until it is this old, which saves CPU time and
	// TLS handshakes. During this time, the checks do not notice a server that accepts no new connections. Do not set it for
	// servers that need a worker for each open connection. If the server has closed the connection, the check opens a new
	// one. Such connections use at most half of a node's file descriptors. Default: each check has its own connection.
	KeepAlive time.Duration `json:"keep_alive" range:"1s..1h"`

	// Port is the port to check, such as Patroni's 8008 for PostgreSQL. Another port or address counts as another service:
	// the check uses neither the pool's send_proxy nor its tls there, unless it has a tls of its own. For a server with a
	// unix socket, it is a port at 127.0.0.1. Default: the server's port.
	Port    uint16     `json:"port" range:"1..65535"`
	Address netip.Addr `json:"address"` // the IP address to check, the same for all servers of the pool; default: the server's address

	TLS *CheckTLS `json:"tls" switch:"refused"` // makes the check use TLS, even if the pool does not; default: the pool's tls

	Interval     time.Duration `json:"interval" default:"2s" filled:"true" range:"50ms..1h"` // the time between checks
	Timeout      time.Duration `json:"timeout" filled:"true" range:"1ms..10s"`               // how long one check may take; default: `interval`, at most 10s
	Fall         int           `json:"fall" default:"3" filled:"true" range:"1..100"`        // the unhealthy threshold: how many consecutive failures mark a server down
	Rise         int           `json:"rise" default:"5" filled:"true" range:"1..100"`        // the healthy threshold: how many consecutive successes mark a server up again
	FastInterval time.Duration `json:"fast_interval" range:"50ms..1h"`                       // the time between checks while results contradict the server's current state; default: `interval`
	DownInterval time.Duration `json:"down_interval" range:"50ms..1h"`                       // the time between checks while a server is unhealthy; default: `interval`

	// OnDown is what happens to the open connections to a server that fails its health check. With kernel forwarding, the
	// listener's forward.server_down applies instead. Default: close with a check for the role primary or master, otherwise
	// keep.
	OnDown OnDown `json:"on_down" words:"keep close"`
	// OnFailback is what happens to the open connections to backups when a primary server gets the traffic again. Close them
	// so that clients do not write to two databases. With `balance: active_passive`, it applies to the connections to all
	// servers but the active one. Default: close with active_passive, otherwise keep.
	OnFailback OnDown `json:"on_failback" words:"keep close"`
}

// OnDown says what happens to the connections to a server that is down, or to a backup that is no longer needed.
type OnDown string

// The values of OnDown.
const (
	OnDownKeep  OnDown = "keep"  // the connections stay open
	OnDownClose OnDown = "close" // the connections are closed, so that clients reconnect, for example to the new primary of a database
)

// CheckTLS makes the check use TLS, even if the pool does not.
type CheckTLS struct {
	ServerName         string `json:"server_name" format:"host"` // the server name (SNI) that is sent, and verified in the server's certificate
	InsecureSkipVerify bool   `json:"insecure_skip_verify"`      // skips the verification of the server's certificate
}

// StatusRange is a range of HTTP statuses, both ends included.
type StatusRange struct{ From, To int }

// Drains returns DrainOn as ranges, like Statuses.
func (h HealthCheck) Drains() []StatusRange { return statusRanges(h.DrainOn) }

// Statuses returns ExpectStatus as ranges: as few as possible without changing the order.
func (h HealthCheck) Statuses() []StatusRange { return statusRanges(h.ExpectStatus) }

func statusRanges(statuses []int) []StatusRange {
	var all []StatusRange
	for _, s := range statuses {
		if n := len(all); n > 0 && all[n-1].To == s-1 {
			all[n-1].To = s
			continue
		}
		all = append(all, StatusRange{s, s})
	}
	return all
}

// FillInDefaults sets the timeout and the expected status, which are stored.
func (h *HealthCheck) FillInDefaults(missing func(key string) bool) {
	if missing("timeout") {
		h.Timeout = max(min(h.Interval, 10*time.Second), time.Millisecond)
	}
	if missing("expect_status") && h.HTTP != "" {
		h.ExpectStatus = []int{200}
	}
}

// ResolveDefaults sets the method, and the intervals that follow Interval.
func (h *HealthCheck) ResolveDefaults() {
	if h.HTTP != "" {
		orDefault(&h.Method, "GET")
	}
	orDefault(&h.FastInterval, h.Interval)
	orDefault(&h.DownInterval, h.Interval)
}

func (h HealthCheck) check(c *Checker, path string) {
	http := c.Has(path, "http", h)
	c.Alone(path, h, "http", "grpc", "postgres", "mysql", "redis", "smtp", "ldap", "dns", "dialogue", "command")
	if h.DNS != nil {
		c.Useless(path, h, "checks over TCP only", "tls")
	}
	h.checkCommand(c, path)
	if m := h.MySQL; m != nil && m.Role != "" && m.User == "" && c.Sure(path+".mysql.user") {
		c.Add(path+".mysql.user", "is required with role, since the server tells its role only after a login: run CREATE USER pharos there, and write user: pharos")
	}
	for i, line := range h.Dialogue {
		line.check(c, diag.Element(path+".dialogue", i))
	}
	switch {
	case http && len(h.ExpectStatus) == 0:
		c.Add(path+".expect_status", "is empty, must have at least one status")
	case !http && len(h.ExpectStatus) > 0 && h.GRPC == nil:
		c.Add(path+".expect_status", "works with http only: a TCP check sees no status")
	case !http && len(h.ExpectStatus) > 0:
		c.Add(path+".expect_status", "works with http only: a gRPC check has its own statuses")
	}
	if !http {
		c.Useless(path, h, "http only", "method", "host", "headers", "send", "drain_on", "expect_headers", "body", "not_body", "keep_alive")
	}
	if h.Method == "HEAD" {
		c.Useless(path, h, "a method whose response has a body only", "body", "not_body")
	}
	if http && (h.Method == "" || h.Method == "GET" || h.Method == "HEAD") && c.Sure(path+".method") {
		c.Useless(path, h, "a method such as POST only", "send")
	}
	checkResponseConditions(c, path+".expect_headers", h.ExpectHeaders)
	if c.Has(path, "address", h) {
		if reason := formats.NotUnicast(h.Address); reason != "" {
			c.Add(path+".address", "is %s, %s", h.Address, reason)
		}
	}
	checkStatuses(c, path+".expect_status", h.ExpectStatus)
	checkStatuses(c, path+".drain_on", h.DrainOn)
	if c.Has(path, "drain_on", h) && len(h.DrainOn) == 0 && c.Sure(path+".drain_on") {
		c.Add(path+".drain_on", "is empty: give it a value or remove it")
	}
	for _, status := range h.DrainOn {
		if slices.Contains(h.ExpectStatus, status) {
			c.Add(path+".drain_on", "has %d, which is in expect_status, too: write it in one of them", status)
			break
		}
	}
}

func (h HealthCheck) checkCommand(c *Checker, path string) {
	if len(h.Command) == 0 {
		return
	}
	c.Useless(path, h, "checks that connect to the server only", "tls")
	if name := h.Command[0]; name == "" || strings.Contains(name, "/") || strings.Trim(name, ".") == "" {
		c.Add(diag.Element(path+".command", 0), "is %s, must be the name of a program in the directory that check_commands of the node file names", diag.Quote(name))
	}
	for i, text := range h.Command {
		if strings.ContainsRune(text, 0) {
			c.Add(diag.Element(path+".command", i), "has a zero byte, which no argument can have")
		}
		if len(text) > 4096 {
			c.Add(diag.Element(path+".command", i), "has %d bytes, at most 4096 are allowed", len(text))
		}
	}
}

// check checks one step of a dialogue.
func (l CheckLine) check(c *Checker, path string) {
	if !c.Alone(path, l, "send", "send_hex", "expect", "expect_hex") {
		c.Add(path, "is empty: write send or expect")
	} else if l == (CheckLine{}) {
		c.Add(path, "has an empty text")
	}
	for key, text := range map[string]string{"send_hex": l.SendHex, "expect_hex": l.ExpectHex} {
		if _, ok := bytesOf(text); !ok && c.Sure(diag.Join(path, key)) {
			c.Add(diag.Join(path, key), `is %s, must be pairs of hexadecimal digits such as "0d 0a"`, diag.Quote(text))
		}
	}
}

// checkStatuses checks a list of statuses of a Config that does not come from a document. In a
// document, they were checked when they were read.
func checkStatuses(c *Checker, p string, list []int) {
	seen := map[int]bool{}
	for i, status := range list {
		at := diag.Element(p, i)
		if status < 200 || status > 599 {
			c.Add(at, "is %d, must be 200 to 599", status)
		}
		if seen[status] {
			c.Add(at, "%d is already in the list", status)
		}
		seen[status] = true
	}
}

// Agent is a program on each server that reports how much traffic the server wants. Each node connects to it and reads
// one line in the format of HAProxy's agent-check. `75%` or `weight:3` sets the server's weight, and `maxconn:30` its
// max_requests. After `drain`, the server keeps only its existing sessions, and `maint` disables it; `ready` ends both
// states. `down`, `fail` or `stopped` disables it until the agent sends `up`.
//
// Settings that a line does not mention stay unchanged, also while the agent does not respond. A node forgets them when
// it restarts. An agent cannot enable a server that its health check or an operator has disabled.
type Agent struct {
	// Port is the port on which the agent listens. Its address is that of the server's health check.
	Port     uint16        `json:"port" required:"true" range:"1..65535"`
	Interval time.Duration `json:"interval" default:"2s" range:"50ms..1h"` // the time between queries, which is also their timeout, up to 10s
	Send     string        `json:"send" max:"4096"`                        // a string to send to the agent first; in double quotes, \n ends a line
}
