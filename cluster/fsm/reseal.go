package fsm

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// Reseal replaces the encrypted form of secrets after the key that encrypts them was replaced, or encrypts credentials
// that are stored in clear text. The secrets themselves stay the same, so the configuration keeps its version.
type Reseal struct {
	Secrets     map[string]string `json:"secrets"`               // the old form, and the new one
	Credentials map[string]string `json:"credentials,omitempty"` // the sealed form, by config.Credential.ID
}

// RotationPurpose returns the purpose with which the new secret of a rotation is sealed.
func RotationPurpose(secret Rotated, id string) string {
	return "rotation of " + string(secret) + " " + id
}

// KeyPurpose returns the purpose with which a shared key is sealed.
func KeyPurpose(kind KeyKind, id string) string { return string(kind) + " key " + id }

// EachSecret calls do with each encrypted secret in the state, until the first error.
func (s State) EachSecret(do func(purpose, sealed string) error) error {
	_, err := s.mapSecrets(func(purpose, sealed string) (string, error) { return sealed, do(purpose, sealed) })
	return err
}

// MapCredentials does config.Config.MapCredentials for the configuration, the trials and the history.
func (s State) MapCredentials(change func(credential.Credential) string) State {
	s, _ = s.mapConfigs(func(c config.Config) (config.Config, error) { return c.MapCredentials(change), nil }) // never fails
	return s
}

// sealCredentials replaces credentials by their sealed forms. The leader has chosen them, so later builds may
// choose others.
func (s State) sealCredentials(forms map[string]string) (State, error) {
	for _, sealed := range forms {
		if !(credential.Credential{Text: sealed}).Sealed() {
			return s, invalid("a credential is not sealed")
		}
	}
	changed := false
	next := s.MapCredentials(func(c credential.Credential) string {
		sealed, ok := forms[c.ID()]
		if !ok {
			return c.Text
		}
		if changed = true; s.Rotation != nil {
			sealed, _ = s.Rotation.newForm(credential.Purpose, sealed) // never fails
		}
		return sealed
	})
	if !changed {
		return s, nil
	}
	next.Revision++
	return next, nil
}

func (s State) reseal(c Reseal) (State, error) {
	if len(c.Credentials) > 0 {
		if len(c.Secrets) > 0 {
			return s, invalid("a command can replace secrets or credentials, but not both")
		}
		return s.sealCredentials(c.Credentials)
	}
	for _, sealed := range c.Secrets {
		if !strings.HasPrefix(sealed, credential.SealedPrefix) {
			return s, invalid("a secret is not sealed")
		}
	}
	changed := false
	next, err := s.mapSecrets(func(_, sealed string) (string, error) {
		if again, ok := c.Secrets[sealed]; ok {
			changed = changed || again != sealed
			return again, nil
		}
		return sealed, nil
	})
	if err != nil || !changed {
		return s, err
	}
	if next.Rotation != nil {
		all := maps.Clone(c.Secrets)
		maps.Copy(all, next.Rotation.Resealed)
		next.Rotation.Resealed = all // mapSecrets has made a copy
	}
	next.Revision++
	return next, nil
}

// Renewed returns a configuration in which no secret has a form that Reseal has replaced. Whoever compares a
// configuration with this state needs that, since the secrets may have been sealed before the state was read.
func (s State) Renewed(c config.Config) config.Config {
	if s.Rotation != nil && len(s.Rotation.Resealed) > 0 {
		c, _ = c.MapKeys(s.Rotation.newForm) // never fails
	}
	return c
}

func (r Rotation) newForm(_, sealed string) (string, error) {
	return cmp.Or(r.Resealed[sealed], sealed), nil
}

// renewed returns a command in which no secret has a form that Reseal has replaced.
func (s State) renewed(c Command) (Command, error) {
	if s.Rotation == nil || len(s.Rotation.Resealed) == 0 {
		return c, nil
	}
	change := s.Rotation.newForm
	var err error
	switch {
	case c.ApplyConfig != nil:
		own := *c.ApplyConfig
		own.Config = s.Renewed(own.Config)
		c.ApplyConfig = &own
	case c.ChangeConfig != nil:
		own := *c.ChangeConfig
		own.Patch, err = mapPatch(own.Patch, change)
		c.ChangeConfig = &own
	case c.BeginTrial != nil:
		own := *c.BeginTrial
		own.Patch, err = mapPatch(own.Patch, change)
		c.BeginTrial = &own
	case c.PutACME != nil && c.PutACME.Certificate != nil:
		own, cert := *c.PutACME, *c.PutACME.Certificate
		for _, secret := range cert.secrets(own.Name) {
			*secret.sealed, _ = change(secret.purpose, *secret.sealed) // never fails
		}
		own.Certificate = &cert
		c.PutACME = &own
	}
	return c, err
}

// renumbered returns a copy of the state in which the shared keys and the certificates from ACME CAs have
// new versions. It is for the end of a rotation. An order takes minutes, so it may have read its secrets before the
// rotation, and nobody can open that form any more. What it writes now is refused as a change of an older version,
// and the leader continues with the order from the present state.
func (s State) renumbered() State {
	if len(s.Keys)+len(s.ACME) == 0 {
		return s
	}
	s.Keys, s.ACME = maps.Clone(s.Keys), maps.Clone(s.ACME)
	for kind, set := range s.Keys {
		set.Version++
		s.Keys[kind] = set
	}
	for name, cert := range s.ACME {
		cert.Version++
		s.ACME[name] = cert
	}
	s.Revision++
	return s
}

// mapSecrets returns a copy of the state in which each encrypted secret is replaced by the result of
// change: those of the configuration, of the trials, of the history, of the shared keys and of a rotation.
func (s State) mapSecrets(change func(purpose, sealed string) (string, error)) (State, error) {
	s, err := s.mapConfigs(func(c config.Config) (config.Config, error) { return c.MapKeys(change) })
	if err != nil {
		return s, err
	}
	if s.Rotation != nil {
		runs := *s.Rotation
		if runs.Sealed, err = change(RotationPurpose(runs.Secret, runs.ID), runs.Sealed); err != nil {
			return s, err
		}
		s.Rotation = &runs
	}
	s.Rekey.Paused = slices.Clone(s.Rekey.Paused)
	for i, r := range s.Rekey.Paused {
		if s.Rekey.Paused[i].Sealed, err = change(RotationPurpose(r.Secret, r.ID), r.Sealed); err != nil {
			return s, err
		}
	}
	s.Keys = maps.Clone(s.Keys)
	for _, kind := range slices.Sorted(maps.Keys(s.Keys)) {
		set := s.Keys[kind]
		set.Keys = slices.Clone(set.Keys)
		for i, k := range set.Keys {
			if set.Keys[i].Sealed, err = change(KeyPurpose(kind, k.ID), k.Sealed); err != nil {
				return s, err
			}
		}
		s.Keys[kind] = set
	}
	s.ACME = maps.Clone(s.ACME)
	for _, name := range slices.Sorted(maps.Keys(s.ACME)) {
		cert := s.ACME[name]
		for _, secret := range cert.secrets(name) {
			if *secret.sealed == "" {
				continue
			}
			if *secret.sealed, err = change(secret.purpose, *secret.sealed); err != nil {
				return s, err
			}
		}
		s.ACME[name] = cert
	}
	return s, nil
}

// mapConfigs returns a copy of the state in which the configuration, and the objects of the trials and of the history,
// are replaced by the result of change.
func (s State) mapConfigs(change func(config.Config) (config.Config, error)) (_ State, err error) {
	mapped := func(p diff.Patch) (diff.Patch, error) {
		objects, err := change(config.Config(p.Objects))
		p.Objects = config.Subset(objects)
		return p, err
	}
	if s.Snapshot.Config, err = change(s.Snapshot.Config); err != nil {
		return s, err
	}
	for _, t := range s.Trials() {
		trial := *t
		if trial.Patch, err = mapped(trial.Patch); err != nil {
			return s, err
		}
		put(&s.Trial, &s.OwnerTrials, t.Owner, &trial)
	}
	s.History = slices.Clone(s.History)
	for i, r := range s.History {
		if r.Undo == nil {
			continue
		}
		undo, err := mapped(*r.Undo)
		if err != nil {
			return s, err
		}
		s.History[i].Undo = &undo
	}
	return s, nil
}

func mapPatch(p diff.Patch, change func(purpose, sealed string) (string, error)) (diff.Patch, error) {
	objects, err := config.Config(p.Objects).MapKeys(change)
	p.Objects = config.Subset(objects)
	return p, err
}
