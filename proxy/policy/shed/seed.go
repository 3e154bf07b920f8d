package shed

import (
	"crypto/rand"
	"encoding/binary"
	"math/bits"
	"sync/atomic"
)

// Seed makes it unpredictable which clients share a set of a table. All nodes of a cluster
// use the same one, since they tell each other the keys of clients. All limiters of a node
// share a Seed, so that it can be changed for all at once.
type Seed struct{ a, b atomic.Uint64 }

// NewSeed returns a random seed, for a node that is alone.
func NewSeed() *Seed {
	var secret [16]byte
	_, _ = rand.Read(secret[:]) // it never fails
	s := &Seed{}
	s.Set(secret)
	return s
}

// Set replaces the seed. The limiters then take each client for a new one.
func (s *Seed) Set(secret [16]byte) {
	s.a.Store(binary.LittleEndian.Uint64(secret[:]))
	s.b.Store(binary.LittleEndian.Uint64(secret[8:]))
}

// hash returns the key of v. The standard library's maphash would give each process other
// keys. Here, 16 bytes at a time are combined with both halves of the secret by a
// multiplication with a result of 128 bits.
func (s *Seed) hash(v []byte) uint64 {
	a, b := s.a.Load(), s.b.Load()
	h := a ^ uint64(len(v))*0x9e3779b97f4a7c15
	for ; len(v) > 16; v = v[16:] {
		h = fold(h^binary.LittleEndian.Uint64(v), b^binary.LittleEndian.Uint64(v[8:]))
	}
	var last [16]byte
	copy(last[:], v)
	h = fold(h^binary.LittleEndian.Uint64(last[:]), b^binary.LittleEndian.Uint64(last[8:]))
	return fold(h^b, 0x9e3779b97f4a7c15)
}

func fold(x, y uint64) uint64 {
	high, low := bits.Mul64(x, y)
	return high ^ low
}
