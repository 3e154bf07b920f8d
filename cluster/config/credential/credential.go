// Package credential finds the texts of a configuration that may be credentials, and keeps them out of messages.
package credential

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// Purpose is the purpose for which each Credential is sealed. It names no object, so a route with
// users can be renamed or copied by an operator who does not have their hashes.
const Purpose = "credentials"

// Credential is a text of a configuration that may be a credential, such as the hash of a user or the value of a
// header. Unlike a Secret, it is in a field that also has ordinary texts, and that earlier releases stored in clear text.
type Credential struct {
	Text string // in clear text, or sealed

	kind  Kind
	name  string // of the header, parameter or user
	Trail schema.Trail
}

// Kind says where a text goes, and so when it counts as a credential. The values are part of Credential.ID,
// which is in the log.
type Kind string

const (
	passwordHash  Kind = "hash"     // after the colon in a line of htpasswd
	requestHeader Kind = "header"   // the value of a header for a server
	checkData     Kind = "data"     // what a health check sends
	checkArgument Kind = "argument" // of a health check's command
	urlQuery      Kind = "query"    // after the question mark in a path or URL for a server
	namedValue    Kind = "value"    // any other value with a name, such as that of a condition
	namedRegex    Kind = "regex"    // a pattern for such a value
	wafRules      Kind = "rules"    // all custom rules of a WAF
)

// StoredSealed reports whether the cluster stores confidential texts of this kind sealed. The rules of a WAF are sealed only
// for callers who may not see them: admins edit them, and the previous release could not open them.
func (k Kind) StoredSealed() bool { return k != "" && k != wafRules }

// Paths has the fields that may have credentials. It decides what a Reseal in the log does, and which
// sealed texts a build opens. So another field needs a new word in the vocabulary.
var Paths = sync.OnceValue(func() map[string]Kind {
	all := map[string]Kind{
		"listeners.first_bytes.rules.headers": namedValue, "listeners.first_bytes.rules.header_regexes": namedRegex,
		"listeners.waf.rules": wafRules, "listeners.routes.waf.rules": wafRules,
	}
	add := func(parent string, fields map[string]Kind) {
		for key, kind := range fields {
			all[parent+"."+key] = kind
		}
	}
	for _, auth := range []string{"listeners.auth", "listeners.routes.auth"} {
		add(auth, map[string]Kind{
			"basic.users": passwordHash, "jwt.keys": urlQuery,
			"forward.url": urlQuery, "forward.request_headers": requestHeader, "forward.server_headers": requestHeader,
		})
	}
	for _, check := range []string{"pools.health_check", "vips.check"} {
		add(check, map[string]Kind{
			"http": urlQuery, "headers": requestHeader, "command": checkArgument,
			"send": checkData, "dialogue.send": checkData, "dialogue.send_hex": checkData,
		})
	}
	add("listeners.routes", map[string]Kind{
		"headers.value": namedValue, "cookies.value": namedValue, "query.value": namedValue, "when.equals": namedValue,
		"headers.regex": namedRegex, "cookies.regex": namedRegex, "query.regex": namedRegex, "when.regex": namedRegex, "query_regex": namedRegex,
		"fastcgi.parameters": namedValue, "uwsgi.parameters": namedValue, "respond.headers": namedValue, "redirect.headers": namedValue,
		"redirect.path": urlQuery,
	})
	add("listeners.routes.rewrite", map[string]Kind{
		"path": urlQuery, "request_headers.set": requestHeader, "request_headers.add": requestHeader,
		"response_headers.set": namedValue, "response_headers.add": namedValue, "success_headers.set": namedValue, "success_headers.add": namedValue,
		"response_rules.set": namedValue, "response_rules.add": namedValue,
	})
	return all
})

// sealedVariables follows a sealed text that has ${, since that decides whether its route has variables.
const sealedVariables = "${...}"

// Sealed reports whether the text is encrypted.
func (c Credential) Sealed() bool { return isSealedCredential(c.Text) }

// isSealedCredential looks at more than the prefix, since earlier releases stored any text in these fields.
func isSealedCredential(text string) bool {
	const shortest = 12 + 16 // the nonce and the tag of AES-GCM
	box, is := strings.CutPrefix(text, SealedPrefix)
	if !is {
		return false
	}
	b, err := base64.StdEncoding.Strict().DecodeString(box)
	return err == nil && len(b) >= shortest
}

// InQuery reports whether the text is the query of a path or URL.
func (c Credential) InQuery() bool { return c.kind == urlQuery }

// ID is the same for equal texts with the same name and kind of field. It does not contain the text.
func (c Credential) ID() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %q %s", c.kind, c.name, c.Text))
	return hex.EncodeToString(sum[:])
}

// Place says where the text is, by the names of the objects around it.
func (c Credential) Place() string {
	if c.kind == passwordHash {
		return diag.Join(c.Trail[:len(c.Trail)-1].Named(), c.name)
	}
	return c.Trail.Named()
}

// Replace finds the Credential in the text of a field, and returns that text with the result of change in its place.
func Replace(kind Kind, at schema.Trail, whole string, change func(Credential) string) string {
	one := Credential{Text: whole, kind: kind, Trail: at}
	switch last := at[len(at)-1]; {
	case kind == passwordHash:
		one.name, one.Text, _ = strings.Cut(whole, ":")
	case kind == urlQuery:
		_, one.Text, _ = strings.Cut(whole, "?")
	case kind == checkArgument && last.Index == 0: // the program
		return whole
	case last.In.Kind() == reflect.Map:
		one.name = last.Key
	case last.In.Kind() == reflect.Struct && last.In.Type().Name() == "Condition":
		one.name = last.In.FieldByName("Name").String()
	case last.In.Kind() == reflect.Struct && last.In.Type().Name() == "When":
		one.name = strings.ReplaceAll(last.In.FieldByName("Text").String(), "${cookie.", "${")
	}
	if one.Text == "" {
		return whole
	}
	public, variables := whole[:len(whole)-len(one.Text)], strings.Contains(one.Text, "${")
	if text, marked := strings.CutSuffix(one.Text, sealedVariables); marked && isSealedCredential(text) {
		one.Text = text
	}
	switch next := change(one); {
	case next == one.Text:
		return whole
	case variables && isSealedCredential(next):
		return public + next + sealedVariables
	default:
		return public + next
	}
}

// SealedPrefix is the beginning of an encrypted secret. After it, there is base64 (RFC 4648 4).
const SealedPrefix = "sealed:v1:"

// Opener decrypts a sealed secret. The purpose must be the one for which the secret was sealed:
// see KeyPurpose and PasswordPurpose. The error is shown to operators.
type Opener func(purpose, sealed string) (clear string, err error)

// IsHash reports whether the text is the hash of a password.
func (c Credential) IsHash() bool { return c.kind == passwordHash }

// StoredSealed does [Kind.StoredSealed] for the kind of the text.
func (c Credential) StoredSealed() bool { return c.kind.StoredSealed() }

// IsArgument reports whether the text is an argument of a health check's command.
func (c Credential) IsArgument() bool { return c.kind == checkArgument }
