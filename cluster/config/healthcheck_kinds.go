package config

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// Kind returns the key that selects the kind of check, or tcp.
func (h HealthCheck) Kind() string {
	for _, kind := range []struct {
		key   string
		given bool
	}{
		{"http", h.HTTP != ""},
		{"grpc", h.GRPC != nil},
		{"postgres", h.Postgres != nil},
		{"mysql", h.MySQL != nil},
		{"redis", h.Redis != nil},
		{"smtp", h.SMTP != nil},
		{"ldap", h.LDAP != nil},
		{"dns", h.DNS != nil},
		{"dialogue", len(h.Dialogue) > 0},
		{"command", len(h.Command) > 0},
	} {
		if kind.given {
			return kind.key
		}
	}
	return "tcp"
}

// wantsWriter reports whether only the server that takes writes passes the check.
func (h HealthCheck) wantsWriter() bool {
	return h.Postgres != nil && h.Postgres.Role == RolePrimary || h.MySQL != nil && h.MySQL.Role == RolePrimary || h.Redis != nil && h.Redis.Role == "master"
}

// DatabaseRole is the part that a database server has in replication.
type DatabaseRole string

// The roles.
const (
	RolePrimary DatabaseRole = "primary" // the server accepts writes
	RoleReplica DatabaseRole = "replica" // the server is read-only
)

// PostgresCheck asks whether a server accepts connections, as pg_isready does. With a role, a password or a database, it also logs in.
type PostgresCheck struct {
	// User is the user name that the check sends. The server logs an error if pg_hba.conf has no rule for it, or
	// if the rule is trust and there is no such user.
	User string `json:"user" default:"postgres" format:"token" max:"63"`
	// Password is the password of `user`, which needs no privileges: `CREATE USER pharos PASSWORD '...'`. The login uses TLS
	// if the server offers it.
	Password Secret `json:"password" max:"1024"`
	Database string `json:"database" format:"token" max:"63"` // the database to log in to; default postgres
	// Role is the role that the server must have, according to pg_is_in_recovery(). Without it, any role passes, except that
	// with `balance: active_passive`, a standby fails if it lets the check log in.
	Role DatabaseRole `json:"role" words:"primary replica"`
}

// MySQLCheck waits for the server's greeting, and for its response to a login. Do not use a plain TCP check instead: a
// server counts connections that end before a login, and after max_connect_errors of them it blocks the node's address,
// and with it all clients.
type MySQLCheck struct {
	// User is a user without a password, which needs no privileges: `CREATE USER pharos`. Without it, a refused login
	// passes, but the server may log each one.
	User string `json:"user" format:"token" max:"32"`
	// Role is the role that the server must have, according to its read_only variable. It needs `user`. Without it, any role
	// passes, except that with `balance: active_passive`, a read-only server fails if it lets the check log in.
	Role DatabaseRole `json:"role" words:"primary replica"`
}

// RedisCheck sends PING and INFO. A replica fails until it has received its master's data. If the server requires a
// password and the check has none, the server passes, unless the check has a role.
type RedisCheck struct {
	// Role is the role that the server must have. Without it, any role passes, except that with `balance: active_passive`, a
	// replica fails.
	Role     string `json:"role" words:"master replica"`
	Password Secret `json:"password" max:"1024"` // the server's password, as in requirepass
}

// SMTPCheck waits for the 220 greeting, and for a 250 response to EHLO.
type SMTPCheck struct {
	Hello string `json:"hello" default:"localhost" format:"host"` // the host name that is sent with EHLO
}

// LDAPCheck binds anonymously. A server that requires a name, a password or encryption passes as well.
type LDAPCheck struct{}

// DNSCheck sends a query over UDP.
type DNSCheck struct {
	Name  string `json:"name" format:"host"`                                             // the domain name to query; default: the root zone
	Type  string `json:"type" words:"A AAAA CNAME MX NS PTR SOA SRV TXT"`                // the record type to query; default: A, or NS for the root zone
	RCode string `json:"rcode" words:"NOERROR FORMERR SERVFAIL NXDOMAIN NOTIMP REFUSED"` // the response code that passes; default: all but SERVFAIL
}

// CheckLine is one step of a send/expect script, with one of these keys. The response is matched as it arrives, until
// the next step that sends, the timeout, or 16 KiB.
type CheckLine struct {
	Send      string `json:"send" max:"4096"`        // a string to send; in double quotes, \r\n ends a line
	SendHex   string `json:"send_hex" max:"12288"`   // bytes to send, in hexadecimal, such as 0d 0a
	Expect    string `json:"expect" format:"regexp"` // must match somewhere in the response; ^ and $ match at each line
	ExpectHex string `json:"expect_hex" max:"12288"` // bytes that must be in the response, in hexadecimal
}

// Sends returns the bytes that the step sends.
func (l CheckLine) Sends() string {
	b, _ := bytesOf(l.SendHex)
	return l.Send + b
}

// Contains returns the bytes that must be in the answer.
func (l CheckLine) Contains() string {
	b, _ := bytesOf(l.ExpectHex)
	return b
}

// bytesOf reads hexadecimal digits, with or without blanks between them.
func bytesOf(text string) (b string, ok bool) {
	raw, err := hex.DecodeString(strings.Join(strings.Fields(text), ""))
	return string(raw), err == nil
}

// password returns the password with which the check logs in, if it has one.
func (h *HealthCheck) password() Secret {
	switch {
	case h == nil:
	case h.Postgres != nil:
		return h.Postgres.Password
	case h.Redis != nil:
		return h.Redis.Password
	}
	return ""
}

// withPassword returns a copy of a check that has a password, with another one.
func (h HealthCheck) withPassword(password Secret) *HealthCheck {
	if h.Postgres != nil {
		h.Postgres = new(*h.Postgres)
		h.Postgres.Password = password
	} else {
		h.Redis = new(*h.Redis)
		h.Redis.Password = password
	}
	return &h
}

// The purposes for which the passwords of checks are sealed.
func poolCheckPurpose(pool string) string { return "health check of pool " + pool }

func vipCheckPurpose(vip string) string { return "check of VIP " + vip }

// mapCheckPasswords replaces the password of each check by the result of change. It copies only what has one.
func (c *Config) mapCheckPasswords(change func(purpose, secret string) (string, error)) (err error) {
	if c.Pools, err = mapCheckPasswords(c.Pools, change, func(p *Pool) **HealthCheck { return &p.HealthCheck }, func(p *Pool) string { return poolCheckPurpose(p.Name) }); err != nil {
		return err
	}
	c.VIPs, err = mapCheckPasswords(c.VIPs, change, func(v *VIP) **HealthCheck { return &v.Check }, func(v *VIP) string { return vipCheckPurpose(v.Name) })
	return err
}

func mapCheckPasswords[T any](all []T, change func(purpose, secret string) (string, error), check func(*T) **HealthCheck, purpose func(*T) string) ([]T, error) {
	copied := false
	for i := range all {
		h := *check(&all[i])
		if h.password() == "" {
			continue
		}
		changed, err := change(purpose(&all[i]), string(h.password()))
		if err != nil {
			return nil, fmt.Errorf("password for the %s: %w", purpose(&all[i]), err)
		}
		if Secret(changed) == h.password() {
			continue
		}
		if !copied {
			all, copied = slices.Clone(all), true
		}
		*check(&all[i]) = h.withPassword(Secret(changed))
	}
	return all, nil
}

// checkPassword reports a sealed password that cannot be opened for its purpose.
func (h HealthCheck) checkPassword(c *Checker, p, purpose string) {
	if password := h.password(); password != "" {
		c.opened(p+"."+h.Kind()+".password", "value", purpose, password)
	}
}
