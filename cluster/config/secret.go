package config

import (
	"encoding/base64"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// KeyPurpose returns the purpose for which the key of a certificate is sealed.
func KeyPurpose(certificate string) string { return "certificate " + certificate }

// PasswordPurpose returns the purpose for which the password of a neighbor is sealed.
func PasswordPurpose(neighbor string) string { return "neighbor " + neighbor }

// RegistryPurpose is the purpose for which the database of the registry is sealed.
const RegistryPurpose = "registry"

// Secret is text that is written to documents and to JSON, but never shown: not
// by fmt, not by a FieldError, not by a diff.
type Secret string

// Format hides the text from fmt, whatever the verb.
func (s Secret) Format(f fmt.State, _ rune) {
	shown := credential.HiddenText
	if s == "" {
		shown = "(none)"
	}
	_, _ = io.WriteString(f, shown)
}

// MapKeys returns a copy in which each Secret and each sealed Credential is replaced by the result of change. It serves to
// encrypt secrets before they are stored, and to decrypt them before they are used. It stops at the first error. The copy shares
// everything with c except its certificates, neighbors, registry, tracing, and the other objects that have secrets.
func (c Config) MapKeys(change func(purpose, secret string) (string, error)) (Config, error) {
	c, err := c.MapPasswords(change)
	if err != nil {
		return Config{}, err
	}
	c.Certificates = slices.Clone(c.Certificates)
	if err := c.mapCheckPasswords(change); err != nil {
		return Config{}, err
	}
	for i := range c.Certificates {
		cert := &c.Certificates[i]
		if err := cert.mapSecrets(change); err != nil {
			return Config{}, fmt.Errorf("key of certificate %s: %w", cert.Name, err)
		}
	}
	if r := c.Registry; r != nil && r.Postgres != "" {
		database, err := change(RegistryPurpose, string(r.Postgres))
		if err != nil {
			return Config{}, fmt.Errorf("database of the registry: %w", err)
		}
		own := *r
		own.Postgres, c.Registry = Secret(database), &own
	}
	if t := c.Tracing; t != nil && len(t.Headers) > 0 {
		own, err := t.mapSecrets(change)
		if err != nil {
			return Config{}, err
		}
		c.Tracing = &own
	}
	if err := c.mapTokenSecrets(change); err != nil {
		return Config{}, err
	}
	return c.mapSealedCredentials(change)
}

// Unsealed returns the purpose of the first secret of a certificate or for tokens that is not encrypted, or "".
func (c Config) Unsealed() string {
	found := ""
	look := func(purpose, secret string) (string, error) {
		if found == "" && !strings.HasPrefix(secret, credential.SealedPrefix) {
			found = purpose
		}
		return secret, nil
	}
	for _, cert := range c.Certificates {
		_ = cert.mapSecrets(look) // never fails
	}
	_ = c.mapTokenSecrets(look) // never fails
	_ = c.mapCheckPasswords(look)
	return found
}

// MapPasswords returns a copy in which each neighbor's password is replaced by the result of
// change. The copy shares everything with c except its neighbors.
func (c Config) MapPasswords(change func(purpose, secret string) (string, error)) (Config, error) {
	c.Neighbors = slices.Clone(c.Neighbors)
	for i := range c.Neighbors {
		n := &c.Neighbors[i]
		if n.Password == "" {
			continue
		}
		password, err := change(PasswordPurpose(n.Name), string(n.Password))
		if err != nil {
			return Config{}, fmt.Errorf("password of neighbor %s: %w", n.Name, err)
		}
		n.Password = Secret(password)
	}
	return c, nil
}

// placeholder finds what a shell, a template or the CLI should have replaced: ${NAME}, ${env:NAME}, ${{ secrets.NAME }},
// or a text that is only $LONG_NAME. It is narrow, so that a generated password does not match.
var placeholder = formats.LazyRegexp(`\$\{[A-Za-z_]\w*(:[^}]*)?\}|\$\{\{[\w .-]+\}\}|^\$[A-Z][A-Z0-9]*(_[A-Z0-9]+)+$`)

// unresolved does not quote the placeholder, which may be a part of the secret after all.
const unresolved = `has a placeholder such as ${NAME}, which would become the secret itself: use "pharos secrets seal", ` +
	`or write ${env:PHAROS_VAR_NAME} or ${file:PATH}, which only pharos apply, diff and check resolve`

// credentialPlaceholder is narrower than placeholder, since credentials also have variables and regular expressions.
var credentialPlaceholder = formats.LazyRegexp(`(^|[^$])\$\{((env|file):|[A-Z][A-Z0-9_]*(:[^}]*)?\})`)

// unresolvedCredentials returns an error for each credential with a placeholder, unless the present configuration has
// the same text there. The arguments of a command may be a script with variables of its own.
func (c Config) unresolvedCredentials(present Config) (errs diag.FieldErrors) {
	stored := sync.OnceValue(func() map[string]string {
		all := map[string]string{}
		present.MapCredentials(func(one credential.Credential) string {
			all[one.Place()] = one.Text
			return one.Text
		})
		return all
	})
	c.MapCredentials(func(one credential.Credential) string {
		if !strings.Contains(one.Text, "${") || !one.StoredSealed() { // The rules of a WAF may look for such texts.
			return one.Text
		}
		found := credentialPlaceholder().FindStringSubmatch(one.Text)
		if found != nil && (found[3] != "" || !one.IsArgument()) && stored()[one.Place()] != one.Text {
			errs.Add(diag.FieldError{Path: one.Trail.Path(), Message: unresolved})
		}
		return one.Text
	})
	return errs
}

// opened returns a secret in clear text. known is false if it is sealed and cannot be opened here. noun is what
// an error calls the secret.
func (c *Checker) opened(path, noun, purpose string, s Secret) (clear Secret, known bool) {
	encoded, sealed := strings.CutPrefix(string(s), credential.SealedPrefix)
	if !sealed {
		if c.Source != nil && placeholder().MatchString(string(s)) {
			c.Add(path, "%s", unresolved)
			return "", false
		}
		return s, true
	}
	if b, err := base64.StdEncoding.Strict().DecodeString(strings.TrimSpace(encoded)); err != nil || len(b) == 0 {
		c.Add(path, "has the prefix of a sealed %s, but the rest is not base64", noun)
		return "", false
	}
	if c.open == nil {
		return "", false
	}
	text, err := c.open(purpose, string(s))
	if err != nil {
		c.Add(path, "%v", err)
	}
	return Secret(text), err == nil
}

// Confidential marks the type for package schema.
func (Secret) Confidential() {}

var credentialPlaces = sync.OnceValue(func() *schema.TextFields[Config, credential.Kind] {
	return schema.TextFieldsOf[Config](credential.Paths())
})

// MapCredentials returns a configuration in which the text of each Credential is replaced by the result of change.
// It shares all that has not changed with c. A Credential is valid during the call only.
func (c Config) MapCredentials(change func(credential.Credential) string) Config {
	return credentialPlaces().MapTexts(c, func(kind credential.Kind, at schema.Trail, whole string) string {
		return credential.Replace(kind, at, whole, change)
	})
}

// HasSealedCredentials reports whether a Credential is sealed. The previous release would take it for the text itself.
func (c Config) HasSealedCredentials() (found bool) {
	c.MapCredentials(func(one credential.Credential) string {
		found = found || one.Sealed()
		return one.Text
	})
	return found
}

// mapSealedCredentials does the part of MapKeys for credentials.
func (c Config) mapSealedCredentials(change func(purpose, secret string) (string, error)) (_ Config, err error) {
	c = c.MapCredentials(func(one credential.Credential) string {
		if err != nil || !one.Sealed() {
			return one.Text
		}
		var text string
		if text, err = change(credential.Purpose, one.Text); err != nil {
			err = fmt.Errorf("%s: %w", one.Place(), err)
		}
		return text
	})
	return c, err
}

// withCredentials calls check with a configuration whose credentials are in clear text. The errors of those that were
// sealed do not repeat them.
func (c *Checker) withCredentials(cfg Config, check func(Config)) {
	var hidden map[string]bool
	cfg = cfg.MapCredentials(func(one credential.Credential) string {
		if !strings.HasPrefix(one.Text, credential.SealedPrefix) {
			return one.Text
		}
		if !one.Sealed() {
			c.Add(one.Trail.Path(), "begins like a sealed value, but is incomplete: copy all of it, or write it in clear text")
			text, _ := one.Opened(nil)
			return text
		}
		text, err := one.Opened(c.open)
		opened := one
		opened.Text = text
		if err != nil {
			c.Add(one.Trail.Path(), "%v", err)
		} else if !one.StoredSealed() && !opened.Confidential() {
			c.Add(one.Trail.Path(), "is sealed, but the cluster would store and show it in clear text: write it in clear text")
		} else if strings.Contains(text, "$$") && !strings.Contains(text, "${") && c.impliedVariablesAt(one.Trail) {
			c.Add(one.Trail.Path(), "is sealed, and has a $ that changes its meaning in a route with variables: write it in clear text, with $$ for each $")
		} else if !one.IsHash() { // The errors of users have no hashes.
			if hidden == nil {
				hidden = map[string]bool{}
			}
			hidden[one.Trail.Path()] = true
		}
		return text
	})
	before := len(c.Errors)
	check(cfg)
	for i := before; i < len(c.Errors); i++ {
		if hidden[c.Errors[i].Path] {
			c.Errors[i].Message = sealedAndInvalid
		}
	}
}

const sealedAndInvalid = "is sealed, and its content is not valid here: write it in clear text to see why"

// impliedVariablesAt reports whether a text has variables only because another text of its route has one.
func (c *Checker) impliedVariablesAt(at schema.Trail) bool {
	const ofRoute = 4 // listeners, its element, routes, its element
	if c.Source == nil || len(at) <= ofRoute || at[ofRoute].In.Type() != reflect.TypeFor[Route]() {
		return false
	}
	return slices.Contains([]string{"rewrite", "redirect", "respond", "fastcgi", "uwsgi"}, at[ofRoute].Key) &&
		at[ofRoute].In.FieldByName("Variables").Bool() && c.Source.Missing(at[:ofRoute].Path()+".variables")
}

// Refused calls the refusals with a configuration whose credentials are in clear text.
func Refused(c Config, open credential.Opener, all []Refusals) (errs diag.FieldErrors) {
	if len(all) == 0 {
		return nil
	}
	var hidden []string
	sealedRules := false
	c = c.MapCredentials(func(one credential.Credential) string {
		if !one.Sealed() {
			return one.Text
		}
		text, _ := one.Opened(open) // The checks before have reported an error.
		hidden = append(hidden, text)
		sealedRules = sealedRules || !one.StoredSealed()
		return text
	})
	for _, of := range all {
		errs = append(errs, of(c)...)
	}
	if len(errs) > 0 && len(hidden) > 0 {
		hider := credential.Hider(hidden)
		for i := range errs {
			errs[i].Message = hider.Replace(errs[i].Message)
			if sealedRules && strings.HasSuffix(errs[i].Path, ".waf.rules") { // These errors quote parts of the text.
				errs[i].Message = sealedAndInvalid
			}
		}
	}
	return errs
}
