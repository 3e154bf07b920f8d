package auth

import (
	"context"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Basic asks for a name and a password (RFC 7617).
type Basic struct {
	login
	users   map[string]string // hashes by name
	decoy   string            // unknown names are checked against this hash
	refused step.Refusal
}

// NewBasic returns the step for the users of c.
func NewBasic(c config.BasicAuth, userHeader string) *Basic {
	b := &Basic{userHeader: userHeader, users: make(map[string]string, len(c.Users))}
	for _, line := range c.Users {
		name, hash, _ := strings.Cut(line, ":")
		b.users[name], b.decoy = hash, max(b.decoy, hash)
	}
	b.refused = step.Refusal{Status: http.StatusUnauthorized, Reason: wrong, Challenge: `Basic realm="` + quoted.Replace(c.Realm) + `", charset="UTF-8"`}
	return b
}

// quoted escapes the contents of a quoted string (RFC 9110 section 5.6.4).
var quoted = strings.NewReplacer(`"`, `\"`, `\`, `\\`)

var (
	wrong = &step.Reason{Word: "unauthorized", Kind: "http_request_denied"}
	busy  = &step.Reason{Word: "auth-busy", Kind: "connection_limit_reached"}

	tooMany = step.Refusal{Status: http.StatusServiceUnavailable, Reason: busy, RetryAfter: 1}
)

// proven caches the credentials that any step of this process has verified.
var proven = newMemory()

// Request implements [step.Step].
func (b *Basic) Request(r step.Request) step.Result {
	value, _ := r.Header("authorization")
	name, password, ok := read(value)
	if !ok || repeats(r.Fields(), "authorization") { // A server must not find a second name, which was not verified.
		return step.Result{Refusal: b.refused}
	}
	hash, known := b.users[name]
	if !known {
		hash = b.decoy // so that the response time does not reveal which names exist
	}
	c := proven.of(name, password, hash)
	if known && proven.has(c) {
		return b.admit(name)
	}
	return await(func(ctx context.Context) step.Result {
		right := false
		if !withCPU(ctx, func() { right = matches(hash, password) }) {
			return step.Result{Refusal: tooMany}
		}
		if !right || !known {
			return step.Result{Refusal: b.refused}
		}
		proven.add(c)
		return b.admit(name)
	})
}

func repeats(fields []http1.Field, lower string) bool {
	named := func(f http1.Field) bool { return http1.EqualFold(f.Name, lower) }
	return slices.ContainsFunc(fields[slices.IndexFunc(fields, named)+1:], named)
}

// read reads the credentials in a value of Authorization (RFC 7617 section 2).
func read(value []byte) (name, password string, ok bool) {
	const scheme = "basic "
	if len(value) < len(scheme) || !http1.EqualFold(value[:len(scheme)], scheme) {
		return "", "", false
	}
	text, err := base64.StdEncoding.DecodeString(strings.Trim(string(value[len(scheme):]), " "))
	if err != nil {
		return "", "", false
	}
	return strings.Cut(string(text), ":")
}

// arrivesUnchanged reports whether a server reads a text in a header field as it is meant. Users can often choose their names
// and claims. A line break would begin another field, and servers drop outer spaces, so "admin " would become "admin".
func arrivesUnchanged(text string) bool {
	return !strings.ContainsFunc(text, unicode.IsControl) && strings.Trim(text, " ") == text
}

// identified lets a request of a user pass. The server gets the name in header, which replaces any
// value from the client.
func identified(user, header string) step.Result {
	return step.Result{User: user, RequestEdits: &step.Edits{Set: []http1.Field{step.Field(header, user)}, AnySpelling: true}}
}
