package member

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
)

// keyBytes is the length of a key for AES-256.
const keyBytes = 32

func validKeys(keys [][]byte) error {
	if len(keys) == 0 {
		return errors.New("secret_keys: missing")
	}
	for _, key := range keys {
		if len(key) != keyBytes {
			return fmt.Errorf("secret_keys: %d bytes, want %d", len(key), keyBytes)
		}
	}
	return nil
}

// SetKeys replaces the keys that encrypt the gossip, while it continues. The first encrypts from now on,
// and all of them decrypt. So the other members must know the first one before.
func (m *Membership) SetKeys(keys [][]byte) error {
	if err := validKeys(keys); err != nil {
		return err
	}
	for _, key := range keys {
		if err := m.keys.AddKey(key); err != nil {
			return fmt.Errorf("add a gossip key: %w", err)
		}
	}
	if err := m.keys.UseKey(keys[0]); err != nil {
		return fmt.Errorf("use a gossip key: %w", err)
	}
	// The last one goes first: memberlist moves those behind it in a list that it reads at the same
	// time.
	for _, old := range slices.Backward(slices.Clone(m.keys.GetKeys())) {
		if !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, old) }) {
			if err := m.keys.RemoveKey(old); err != nil {
				return fmt.Errorf("remove a gossip key: %w", err)
			}
		}
	}
	return nil
}
