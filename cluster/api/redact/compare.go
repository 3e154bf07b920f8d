package redact

import (
	"context"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/security"
)

// WithoutGuesses returns a configuration in which all secrets but the private keys of certificates are replaced by
// their present ones, unless the caller sees secrets. Otherwise, an operator who may see everything
// except secrets could find out a password by trying: the list of changes would show whether a guess is right.
func WithoutGuesses(ctx context.Context, cfg, present config.Config) config.Config {
	cfg, _ = Comparable(ctx, config.Config{}, cfg, present)
	return cfg
}

// Comparable is like WithoutGuesses for a document, which written has as the caller sent it. A value that is sealed for Git
// is no guess, since sealing needs the role admin, so it stays. uncompared names the secrets that may differ unnoticed.
func Comparable(ctx context.Context, written, cfg, present config.Config) (_ config.Config, uncompared []string) {
	if SeesSecrets(ctx) {
		return cfg, nil
	}
	sent, stored := secretsOf(written), secretsOf(present)
	cfg = mapSecrets(cfg, func(name, text string) string {
		before := stored[name]
		if before == "" || security.IsGitValue(sent[name]) {
			return text
		}
		if sent[name] != before || !strings.HasPrefix(before, credential.SealedPrefix) { // Clear text would be a guess again.
			uncompared = append(uncompared, name)
		}
		return before
	})
	slices.Sort(uncompared)
	return cfg, uncompared
}

func secretsOf(c config.Config) map[string]string {
	all := map[string]string{}
	mapSecrets(c, func(name, text string) string {
		all[name] = text
		return text
	})
	return all
}

// mapSecrets replaces all secrets and confidential credentials, except for the private keys of certificates. It names a
// secret by its purpose, and a credential by its place.
func mapSecrets(c config.Config, change func(name, text string) string) config.Config {
	c, _ = c.MapKeys(func(purpose, secret string) (string, error) { // never fails
		if secret == "" || purpose == credential.Purpose || strings.HasPrefix(purpose, config.KeyPurpose("")) {
			return secret, nil
		}
		return change(purpose, secret), nil
	})
	return c.MapCredentials(func(one credential.Credential) string {
		if !one.Confidential() {
			return one.Text
		}
		return change(one.Place(), one.Text)
	})
}
