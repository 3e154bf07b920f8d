package security

import (
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// This file seals values that operators keep in Git. No rotation can rewrite those, so their keys must stay.
//
// Each cluster key has one Git key, which is derived from it. So a backup opens even what was sealed after it, until the
// next rotation, and whoever has an old cluster key cannot open what is sealed after a rotation. The state keeps all Git
// keys, sealed as one fsm.Key, and a rotation adds the present one before it deletes the cluster key.

// gitPrefix begins a value for Git. After it, there are the nonce and the AES-256-GCM box in base64. The whole has the form
// of any sealed secret, so the previous release refuses it as a key or password. It would take any other prefix for clear text.
const gitPrefix = credential.SealedPrefix + "GitValue"

const gitKeysID = "all"

// IsGitValue reports whether SealForGit has made a text.
func IsGitValue(text string) bool { return strings.HasPrefix(text, gitPrefix) }

// gitKey returns the Git key of the cluster key that is in use.
func (id *Identity) gitKey() string {
	key, _ := hkdf.Key(sha256.New, id.held.Load().secrets[0].nonces, nil, "pharos-git-v1 key", keyBytes) // fails only for another length
	return string(key)
}

// keptGitKeys returns the Git keys in a state, the newest first.
func (id *Identity) keptGitKeys(s fsm.State) (keys []string, err error) {
	for _, k := range s.Keys[fsm.GitKeys].Keys {
		all, err := id.OpenSecret(fsm.KeyPurpose(fsm.GitKeys, k.ID), k.Sealed)
		if err != nil {
			return nil, fmt.Errorf("the keys of sealed values cannot be opened on this node: %w", ErrMismatch)
		}
		for key := range slices.Chunk([]byte(all), keyBytes) {
			keys = append(keys, string(key))
		}
	}
	return keys, nil
}

// KeepGitKey returns the command that adds the present Git key to a state, or nil if the state has it.
func (id *Identity) KeepGitKey(s fsm.State, now time.Time) (*fsm.PutKeys, error) {
	key := id.gitKey()
	kept, err := id.keptGitKeys(s)
	if err != nil || slices.Contains(kept, key) {
		return nil, err
	}
	sealed := id.SealSecret(fsm.KeyPurpose(fsm.GitKeys, gitKeysID), key+strings.Join(kept, ""))
	return &fsm.PutKeys{Kind: fsm.GitKeys, Base: s.Keys[fsm.GitKeys].Version, Keys: []fsm.Key{{ID: gitKeysID, Sealed: sealed, Makes: true, Created: now}}}, nil
}

// boundTo binds a value to an owner and to its present grant, since a later owner of the same name is another team.
func boundTo(s fsm.State, owner string) []byte {
	if granted, ok := s.Granted[owner]; ok {
		owner += " " + granted.UTC().Format(time.RFC3339Nano)
	}
	return additional("git "+owner, "")
}

// SealForGit encrypts a value for any secret in the documents of one owner. Its nonce is random, so that nobody
// can compare a guess with a value in a repository.
func (id *Identity) SealForGit(s fsm.State, owner, plain string) string {
	aead, _ := newAEAD([]byte(id.gitKey())) // fails only for another length
	nonce := randomBytes(aead.NonceSize())
	return gitPrefix + base64.StdEncoding.EncodeToString(aead.Seal(nonce, nonce, []byte(plain), boundTo(s, owner)))
}

// GitOpener returns a function that decrypts what SealForGit has encrypted for an owner. Its errors are for operators.
func (id *Identity) GitOpener(s fsm.State, owner string) func(sealed string) (string, error) {
	keys := sync.OnceValues(func() ([]string, error) {
		kept, err := id.keptGitKeys(s)
		return append(kept, id.gitKey()), err
	})
	return func(sealed string) (string, error) {
		box, _ := base64.StdEncoding.DecodeString(strings.TrimSpace(strings.TrimPrefix(sealed, gitPrefix))) // No key opens a part.
		all, err := keys()
		for _, key := range all {
			if aead, err := newAEAD([]byte(key)); err == nil && len(box) > aead.NonceSize() {
				if plain, err := aead.Open(nil, box[:aead.NonceSize()], box[aead.NonceSize():], boundTo(s, owner)); err == nil {
					return string(plain), nil
				}
			}
		}
		if err != nil {
			return "", err
		}
		command := "pharos secrets seal"
		if owner != config.Platform {
			command += " --owner " + owner
		}
		return "", errors.New("was not sealed by this cluster for " + config.OwnerName(owner) + `, or is incomplete: seal the secret again with "` + command + `"`)
	}
}
