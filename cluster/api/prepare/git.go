package prepare

import (
	"context"

	"github.com/pharos-lb/pharos/cluster/api/redact"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/security"
)

// gitValues handles the values from "pharos secrets seal" in the document of one owner. They get no further than this
// package: the state has each secret sealed for its purpose, with the present cluster key.
type gitValues struct {
	identity *security.Identity
	open     func(value string) (string, error)
}

// or returns an opener for these values, which leaves all other sealed secrets to another one.
func (g gitValues) or(other credential.Opener) credential.Opener {
	return func(purpose, sealed string) (string, error) {
		if security.IsGitValue(sealed) {
			return g.open(sealed)
		}
		return other(purpose, sealed)
	}
}

// opened returns a configuration in which each of these values is replaced by what form makes of its clear text.
func (g gitValues) opened(c config.Config, form func(purpose, text string) string) (config.Config, error) {
	return c.MapKeys(func(purpose, secret string) (string, error) {
		if !security.IsGitValue(secret) {
			return secret, nil
		}
		text, err := g.open(secret)
		return form(purpose, text), err
	})
}

// refusals returns refusals that get a configuration without these values, which they cannot open. They check some
// secrets only in clear text, but may then quote a part of them.
func (g gitValues) refusals(ctx context.Context, all []config.Refusals) (wrapped []config.Refusals) {
	form := g.identity.SealSecret
	if redact.SeesSecrets(ctx) {
		form = func(_, text string) string { return text }
	}
	for _, refusals := range all {
		wrapped = append(wrapped, func(c config.Config) diag.FieldErrors {
			c, err := g.opened(c, form)
			if err != nil {
				return diag.FieldErrors{{Message: err.Error()}}
			}
			return refusals(c)
		})
	}
	return wrapped
}

// replace returns a parsed configuration in which these values are sealed in the usual way.
func (g gitValues) replace(ctx context.Context, c, present config.Config, redactor *redact.Redactor) (config.Config, error) {
	if !redact.SeesSecrets(ctx) {
		// Any secret of a repository could be put into a condition, and a comparison of requests would then test guesses.
		// So a value stays only in the place where the cluster already has it.
		stored := map[string]credential.Credential{}
		present.MapCredentials(func(one credential.Credential) string {
			stored[one.Place()] = one
			return one.Text
		})
		c = c.MapCredentials(func(one credential.Credential) string {
			if !security.IsGitValue(one.Text) {
				return one.Text
			}
			before := stored[one.Place()]
			if text, err := g.open(one.Text); err == nil && before.Confidential() && text == redactor.ClearText(before) {
				return before.Text
			}
			standIn, _ := one.Opened(nil)
			return g.identity.SealSecret(credential.Purpose, standIn)
		})
	}
	return g.opened(c, g.identity.SealSecret)
}
