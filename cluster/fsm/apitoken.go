package fsm

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"maps"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// MaxAPITokens is how many tokens for the control API there can be.
const MaxAPITokens = 1000

// apiTokenGrace is how long a token is kept after it has expired or was revoked. Whoever uses it
// during this time still hears why it is refused.
const apiTokenGrace = 30 * 24 * time.Hour

// ErrAPITokenUnknown means that there is no token of that name.
var ErrAPITokenUnknown = errors.New("no API token of that name")

// APIToken gives a program access to the control API.
type APIToken struct {
	ID      string     `json:"id"`
	Name    string     `json:"name"`
	Hash    []byte     `json:"hash"` // SHA-256 of the secret; the secret itself is never stored
	Role    string     `json:"role" words:"view operate admin"`
	Owner   string     `json:"owner,omitempty"` // The token acts only on this owner's objects. The previous release refuses the key.
	Comment string     `json:"comment,omitempty"`
	By      string     `json:"by,omitempty"` // This caller created the token.
	Created time.Time  `json:"created"`
	Expires time.Time  `json:"expires"`
	Revoked *time.Time `json:"revoked,omitempty"`
	Used    *time.Time `json:"used,omitempty"` // The token was last used at about this time.
}

// ended returns when the token stops to be valid.
func (t APIToken) ended() time.Time {
	if t.Revoked != nil {
		return *t.Revoked
	}
	return t.Expires
}

// ChangeAPIToken creates a token, revokes one, or notes that one was used. Exactly one of Create,
// Revoke and Used is set.
type ChangeAPIToken struct {
	Create *APIToken `json:"create,omitempty"`
	Revoke string    `json:"revoke,omitempty"` // name
	Used   string    `json:"used,omitempty"`   // name
	// ForgetEnded makes room for Create: it removes the tokens that have expired or were revoked. The previous
	// release cannot read it, so it is set only if there are MaxAPITokens.
	ForgetEnded bool `json:"forget_ended,omitempty"`
}

// APITokens has the tokens for the control API, by name. Its methods return a changed copy.
type APITokens map[string]APIToken

func (s State) changeAPIToken(c ChangeAPIToken, by string, at time.Time) (_ State, err error) {
	if t := c.Create; t != nil && t.Owner != config.Platform && s.Snapshot.Config.Grant(t.Owner) == nil {
		return s, invalid("API token %s: owner %s has no grant", t.Name, t.Owner)
	}
	s.APITokens, err = s.APITokens.change(c, by, at)
	return s, err
}

// followGrants notes the grants that a configuration adds, and revokes the tokens of the owners that it lacks. So a later
// team of the same name inherits nothing.
func (s State) followGrants(next config.Config, at time.Time) State {
	var granted map[string]time.Time
	if len(next.Owners) > 0 {
		granted = make(map[string]time.Time, len(next.Owners))
	}
	for _, o := range next.Owners {
		granted[o.Name] = cmp.Or(s.Granted[o.Name], at)
	}
	for name, t := range s.APITokens {
		if _, has := granted[t.Owner]; t.Owner != config.Platform && t.Revoked == nil && !has {
			t.Revoked = &at
			s.APITokens = with(s.APITokens, name, t)
		}
	}
	s.Granted = granted
	return s
}

func (tokens APITokens) change(c ChangeAPIToken, by string, at time.Time) (APITokens, error) {
	switch {
	case c.Create != nil && c.Revoke == "" && c.Used == "":
		if c.ForgetEnded {
			tokens = tokens.valid(at)
		}
		return tokens.create(*c.Create, by, at)
	case c.Create == nil && (c.Revoke == "") != (c.Used == ""):
	default:
		return tokens, invalid("a change of an API token must either create, revoke or use one")
	}
	t, ok := tokens[c.Revoke+c.Used]
	switch {
	case !ok:
		return tokens, ErrAPITokenUnknown
	case c.Used != "":
		t.Used = &at
	case t.Revoked == nil:
		t.Revoked = &at
	}
	return with(tokens, t.Name, t), nil
}

// valid leaves out the tokens that have expired or were revoked, without the usual grace period.
func (tokens APITokens) valid(at time.Time) APITokens {
	kept := maps.Clone(tokens)
	maps.DeleteFunc(kept, func(_ string, t APIToken) bool { return !t.ended().After(at) })
	if len(kept) == 0 {
		return nil
	}
	return kept
}

func (tokens APITokens) create(t APIToken, by string, at time.Time) (APITokens, error) {
	if err := formats.CheckName(t.Name); err != nil {
		return tokens, invalid("token name %w", err)
	}
	kept := maps.Clone(tokens)
	maps.DeleteFunc(kept, func(_ string, old APIToken) bool { return old.ended().Before(at.Add(-apiTokenGrace)) })
	old, taken := kept[t.Name]
	switch {
	case t.ID == "":
		return tokens, invalid("API token without an id")
	case len(t.Hash) != sha256.Size:
		return tokens, invalid("API token %s: the hash has %d bytes, not %d", t.Name, len(t.Hash), sha256.Size)
	case !takes("command.change_api_token.create.role", t.Role):
		return tokens, invalid("API token %s: there is no role %q", t.Name, t.Role)
	case !t.Expires.After(at):
		return tokens, invalid("API token %s expires at %s, before it is created", t.Name, t.Expires.Format(time.RFC3339))
	case taken && old.ID == t.ID:
		return tokens, nil // the command came twice
	case taken && old.ended().After(at):
		return tokens, ErrNameTaken
	case len(kept) >= MaxAPITokens:
		return tokens, invalid("there are %d API tokens already: revoke those that are no longer needed", len(kept))
	}
	return with(kept, t.Name, APIToken{
		ID: t.ID, Name: t.Name, Hash: bytes.Clone(t.Hash), Role: t.Role, Owner: t.Owner, Comment: t.Comment, By: by, Created: at, Expires: normal(t.Expires),
	}), nil
}
