package tls

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"sync/atomic"
)

// ticketsPerSalt is how many tickets a node seals with one cipher. With random nonces, a cipher is
// safe for 2^32 tickets (NIST SP 800-38D, section 8.3), and a busy cluster could exceed that with one key.
const ticketsPerSalt = 1 << 20

// ticketKey derives the ciphers of tickets from a key that all nodes share, and from a random salt
// (HMAC). It remembers them, since deriving a cipher costs more than using it. It is safe for concurrent use.
type ticketKey struct {
	name [nameSize]byte
	key  []byte

	sealing atomic.Pointer[ticketCipher]
	// opening has the ciphers of recent tickets from any node, by the first byte of their salts.
	opening [256]atomic.Pointer[ticketCipher]
}

type salt [saltSize]byte

type ticketCipher struct {
	cipher.AEAD
	salt   salt
	sealed atomic.Int64
}

// forSealing returns the cipher for one new ticket.
func (k *ticketKey) forSealing() (*ticketCipher, error) {
	if c := k.sealing.Load(); c != nil && c.sealed.Add(1) <= ticketsPerSalt {
		return c, nil
	}
	var s salt
	_, _ = rand.Read(s[:]) // never fails
	c, err := k.derive(s)
	if err != nil {
		return nil, err
	}
	c.sealed.Store(1)
	k.sealing.Store(c)
	return c, nil
}

// open decrypts the text of a ticket.
func (k *ticketKey) open(s salt, nonce, text, binding []byte) ([]byte, error) {
	place := &k.opening[s[0]]
	if c := place.Load(); c != nil && c.salt == s {
		return c.Open(nil, nonce, text, binding)
	}
	c, err := k.derive(s)
	if err != nil {
		return nil, err
	}
	plain, err := c.Open(nil, nonce, text, binding)
	if err == nil { // A forged ticket must not displace the cipher of real ones.
		place.Store(c)
	}
	return plain, err
}

func (k *ticketKey) derive(s salt) (*ticketCipher, error) {
	mac := hmac.New(sha256.New, k.key)
	mac.Write(s[:])
	block, err := aes.NewCipher(mac.Sum(nil))
	if err != nil {
		return nil, fmt.Errorf("make cipher of ticket: %w", err)
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, fmt.Errorf("make cipher of ticket: %w", err)
	}
	return &ticketCipher{AEAD: aead, salt: s}, nil
}
