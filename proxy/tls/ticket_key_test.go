package tls

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync"
	"testing"
	"time"
)

func oneKey() *tickets { return must(newTickets([]TicketKey{{"a", newKey(), true}}, time.Now)) }

// formatCipher follows the format of tickets without the code under test. Older releases have a new salt for each ticket.
func formatCipher(key, ticket []byte) cipher.AEAD {
	mac := hmac.New(sha256.New, key)
	mac.Write(ticket[8:20])
	return must(cipher.NewGCM(must(aes.NewCipher(mac.Sum(nil)))))
}

func TestTicketsPassBetweenReleases(t *testing.T) {
	keys, binding := oneKey(), []byte("policy")
	key := keys.encrypt.key
	for i := range 600 { // Many of these salts share a place.
		state := binary.BigEndian.AppendUint32(nil, uint32(i))
		older := append(slices.Clone(keys.encrypt.name[:]), make([]byte, 24)...)
		_, _ = rand.Read(older[8:])
		plain := append(binary.BigEndian.AppendUint64(nil, uint64(time.Now().Unix())), state...)
		older = formatCipher(key, older).Seal(older, older[20:32], plain, binding)
		if got := keys.open(older, binding); !bytes.Equal(got, state) {
			t.Fatalf("the ticket of an older node opens as %x, want %x", got, state)
		}
		ours := must(keys.seal(state, binding))
		if got, err := formatCipher(key, ours).Open(nil, ours[20:32], ours[32:], binding); err != nil || !bytes.Equal(got[8:], state) {
			t.Fatalf("an older node opens our ticket as %x, %v; want %x after the time", got, err, state)
		}
	}
}

func TestASaltSealsALimitedNumberOfTickets(t *testing.T) {
	keys := oneKey()
	first := must(keys.seal(nil, nil))
	keys.encrypt.sealing.Load().sealed.Store(ticketsPerSalt - 1)
	last, next := must(keys.seal(nil, nil)), must(keys.seal(nil, nil))
	if !bytes.Equal(first[8:20], last[8:20]) || bytes.Equal(last[8:20], next[8:20]) {
		t.Errorf("the salts are %x, %x and %x; want a new one only for the third", first[8:20], last[8:20], next[8:20])
	}
	if bytes.Equal(first[20:32], last[20:32]) {
		t.Error("two tickets have the same nonce")
	}
	for _, ticket := range [][]byte{first, next, last} {
		if keys.open(ticket, nil) == nil {
			t.Errorf("ticket %x does not open", ticket)
		}
	}
}

func TestAForgedTicketDisplacesNoCipher(t *testing.T) {
	keys := oneKey()
	ticket := must(keys.seal([]byte("state"), nil))
	keys.open(ticket, nil)
	place := &keys.encrypt.opening[ticket[8]]
	before := place.Load()
	ticket[9]++
	if keys.open(ticket, nil) != nil || before == nil || place.Load() != before {
		t.Error("a ticket with a changed salt has opened, or the cipher of the real one is not kept")
	}
}

// All event loops share the ciphers.
func TestTicketsOfSeveralLoops(t *testing.T) {
	keys := oneKey()
	var group sync.WaitGroup
	for loop := range byte(4) {
		group.Go(func() {
			state := bytes.Repeat([]byte{loop}, 100)
			for range 1000 {
				if got := keys.open(must(keys.seal(state, nil)), nil); !bytes.Equal(got, state) {
					t.Errorf("loop %d has got %x", loop, got)
					return
				}
			}
		})
	}
	group.Wait()
}
