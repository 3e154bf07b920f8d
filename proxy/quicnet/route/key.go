// Package route brings each QUIC packet to the process that has its connection, on this node or on another one, and
// resets the connections of processes that are dead. See ../DESIGN.md.
package route

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"hash"
	"net/netip"
	"sync"
)

// IDLength is the length of a connection ID: one octet with the config ID and the length, and one AES block with the
// owner and a nonce. This is the single-pass encryption of draft-ietf-quic-load-balancers.
const IDLength = 1 + aes.BlockSize

type connectionID [IDLength]byte

// nodeID is a hash of a node's name.
type nodeID [nodeLength]byte

// owner is the draft's server ID: a nodeID, and the random number of a process (its generation).
type owner [nodeLength + 4]byte

const nodeLength = 6

func nodeOf(name string) nodeID {
	sum := sha256.Sum256([]byte(name))
	return nodeID(sum[:])
}

func (o owner) node() nodeID { return nodeID(o[:]) }

// Key has all that is derived from one secret of the cluster.
type Key struct {
	secret  [32]byte
	first   byte // of its connection IDs
	ids     cipher.Block
	signers sync.Pool   // of hash.Hash
	wrapper cipher.AEAD // encrypts former secrets
}

func derive(secret []byte, purpose string) [32]byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(purpose))
	return [32]byte(mac.Sum(nil))
}

func newKey(secret [32]byte) *Key {
	cipherFor := func(purpose string) cipher.Block {
		key := derive(secret[:], purpose)
		block, _ := aes.NewCipher(key[:16]) // The length is valid.
		return block
	}
	config := derive(secret[:], "config ID")[0] % 7 // The draft reserves 7.
	k := &Key{secret: secret, first: config<<5 | (IDLength - 1), ids: cipherFor("connection IDs")}
	k.wrapper, _ = cipher.NewGCMWithRandomNonce(cipherFor("former secrets")) // It accepts AES.
	signing := derive(secret[:], "messages")
	k.signers.New = func() any { return hmac.New(sha256.New, signing[:]) }
	return k
}

// Equal reports whether two keys have the same secret.
func (k *Key) Equal(other *Key) bool { return k.secret == other.secret }

// TokenKey encrypts address validation tokens (RFC 9000 section 8.1).
func (k *Key) TokenKey() [32]byte { return derive(k.secret[:], "address tokens") }

// ResetKey makes the stateless reset tokens of a port. With one key for all ports, a port would reveal the token
// of another port's connection to anybody who sends it the ID (RFC 9000 section 21.11).
func (k *Key) ResetKey(port netip.AddrPort) [32]byte {
	return derive(k.secret[:], "resets at "+port.String())
}

// encode returns the connection ID with the low 48 bits of a nonce.
func (k *Key) encode(o owner, nonce uint64) []byte {
	id := append(append(make([]byte, 0, IDLength), k.first), o[:]...)
	for shift := 40; shift >= 0; shift -= 8 {
		id = append(id, byte(nonce>>shift))
	}
	k.ids.Encrypt(id[1:], id[1:])
	return id
}

// decode returns the owner of an ID. For an ID that the key has not made, it returns false or a random owner.
// The caller provides room, because a variable here would escape to the heap.
func (k *Key) decode(id []byte, room *[aes.BlockSize]byte) (owner, bool) {
	if len(id) != IDLength || id[0] != k.first {
		return owner{}, false
	}
	k.ids.Decrypt(room[:], id[1:])
	return owner(room[:]), true
}

// reset returns a stateless reset with the token that quic-go has issued for an ID (RFC 9000 section 10.3). It is shorter
// than its trigger, so that two servers cannot answer each other forever. The trigger has at least leastTrigger bytes.
func (k *Key) reset(port netip.AddrPort, id []byte, trigger int) []byte {
	key := k.ResetKey(port)
	token := derive(key[:], string(id))
	b := make([]byte, min(trigger-1, usualReset))
	_, _ = rand.Read(b) // It never fails.
	b[0] = b[0]&^longHeader | fixedBit
	copy(b[len(b)-16:], token[:])
	return b
}

const (
	leastTrigger  = 22 // one more than the shortest reset
	usualReset    = 43 // the longest that is sent; RFC 9000 section 10.3 expects no less for a longer trigger
	signatureSize = 16
)

// sign appends a signature to a message.
func (k *Key) sign(message []byte) []byte { return k.appendSignature(message, message) }

func (k *Key) appendSignature(to, message []byte) []byte {
	mac := k.signers.Get().(hash.Hash)
	defer k.signers.Put(mac)
	mac.Reset()
	mac.Write(message)
	return mac.Sum(to)[:len(to)+signatureSize]
}

// verify returns the message without its signature, and the key that has made it. That is nil if none of keys has.
func verify(keys []*Key, signed []byte) ([]byte, *Key) {
	if end := len(signed) - signatureSize; end > 0 {
		for _, k := range keys {
			if hmac.Equal(signed[end:], k.appendSignature(nil, signed[:end])) {
				return signed[:end], k
			}
		}
	}
	return nil, nil
}
