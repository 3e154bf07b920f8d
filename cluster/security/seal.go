package security

import (
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"encoding/pem"
	"fmt"

	"github.com/pharos-lb/pharos/cluster/config/pemtext"
)

const (
	keyBytes   = 32 // for AES-256; the cluster key and memberlist's gossip key have this length
	sealedType = "PHAROS SEALED KEY"
)

// seal encrypts a private key with the cluster key. It also authenticates the purpose (the
// file's name) and the cluster's id, so that one encrypted file cannot be used in place of
// another.
func seal(clusterKey []byte, purpose, clusterID string, plain []byte) ([]byte, error) {
	aead, err := newAEAD(clusterKey)
	if err != nil {
		return nil, err
	}
	nonce := randomBytes(aead.NonceSize())
	box := aead.Seal(nonce, nonce, plain, additional(purpose, clusterID))
	return pem.EncodeToMemory(&pem.Block{Type: sealedType, Bytes: box}), nil
}

// sealKey is seal for a key that is not encoded yet.
func sealKey(clusterKey []byte, purpose, clusterID string, key crypto.PrivateKey) ([]byte, error) {
	der, err := marshalKey(key)
	if err != nil {
		return nil, err
	}
	return seal(clusterKey, purpose, clusterID, der)
}

// unseal decrypts what seal has encrypted.
func unseal(clusterKey []byte, purpose, clusterID string, sealed []byte) ([]byte, error) {
	block := pemtext.Only(sealed, sealedType)
	if block == nil {
		return nil, fmt.Errorf("not one PEM block of type %q: %w", sealedType, ErrCorrupt)
	}
	aead, err := newAEAD(clusterKey)
	if err != nil {
		return nil, err
	}
	n := aead.NonceSize()
	if len(block.Bytes) < n {
		return nil, fmt.Errorf("sealed key of %d bytes is too short: %w", len(block.Bytes), ErrCorrupt)
	}
	plain, err := aead.Open(nil, block.Bytes[:n], block.Bytes[n:], additional(purpose, clusterID))
	if err != nil {
		return nil, fmt.Errorf("cannot be opened with the cluster key: %w", ErrMismatch)
	}
	return plain, nil
}

func newAEAD(key []byte) (cipher.AEAD, error) {
	if len(key) != keyBytes {
		return nil, fmt.Errorf("cluster key has %d bytes, want %d: %w", len(key), keyBytes, ErrCorrupt)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("use the cluster key: %w", err)
	}
	return cipher.NewGCM(block)
}

func additional(purpose, clusterID string) []byte {
	return []byte("pharos-seal-v1\x00" + purpose + "\x00" + clusterID)
}
