package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync"
)

// maxProven bounds how many credentials are remembered.
const maxProven = 4096

// credentials is a keyed hash of a name, a password and the hash that the password has matched.
// Only this process knows the key, so the value reveals nothing.
type credentials [sha256.Size]byte

// memory remembers which credentials were right, so that only a user's first request has to wait
// for the hash. It is kept when the configuration changes. The entry of a user who was removed, or
// who has a new hash, no longer matches.
type memory struct {
	key    [32]byte
	mu     sync.RWMutex
	proven map[credentials]struct{}
}

func newMemory() *memory {
	m := &memory{proven: map[credentials]struct{}{}}
	_, _ = rand.Read(m.key[:]) // never fails
	return m
}

func (m *memory) of(name, password, hash string) (c credentials) {
	mac := hmac.New(sha256.New, m.key[:])
	for _, part := range [...]string{name, password, hash} {
		var length [8]byte
		binary.BigEndian.PutUint64(length[:], uint64(len(part)))
		mac.Write(length[:])
		mac.Write([]byte(part))
	}
	mac.Sum(c[:0])
	return c
}

func (m *memory) has(c credentials) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, ok := m.proven[c]
	return ok
}

func (m *memory) add(c credentials) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.proven) >= maxProven {
		for any := range m.proven { // Any entry may be evicted: its user only has to wait for one more check.
			delete(m.proven, any)
			break
		}
	}
	m.proven[c] = struct{}{}
}
