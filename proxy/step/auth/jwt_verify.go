package auth

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"iter"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/pharos-lb/pharos/proxy/step"
)

// verification is the work on a token that is not cached. It starts on the event loop, and moves to a goroutine if it
// would take long or has to wait for the issuer.
type verification struct {
	step        *JWT
	text        string
	credentials credentials

	token   signedToken // zero: it has not been parsed
	fetched time.Time   // when the keys that were tried had been fetched
	tried   bool        // who and why are set
	who     identity
	why     tokenError
}

// maxOnLoop is the length of the longest token that is verified on the event loop.
const maxOnLoop = 4 << 10

// onLoop verifies the token if that takes about 0.1 ms at most, which is a fraction of a TLS handshake. The way to
// another thread and back would add a third to it.
func (v *verification) onLoop() (_ step.Result, done bool) {
	j := v.step
	if !v.parse() {
		return v.result(), true
	}
	keys, ready := j.configured, true
	if j.Keys != "" {
		keys, v.fetched, ready = j.keys.ready()
	}
	if !ready || !v.quickWith(keys) {
		return step.Result{}, false
	}
	if v.try(keys); v.needsNewKeys() {
		return step.Result{}, false
	}
	return v.result(), true
}

// offLoop does what onLoop has left.
func (v *verification) offLoop(ctx context.Context) step.Result {
	j := v.step
	if !v.parse() {
		return v.result()
	}
	if !v.tried {
		keys := j.configured
		if j.Keys != "" {
			var err error
			if keys, v.fetched, err = j.keys.current(); err != nil {
				return noAnswer(err)
			}
		}
		if !withCPU(ctx, func() { v.try(keys) }) {
			return step.Result{Refusal: tooMany}
		}
	}
	if v.needsNewKeys() {
		if keys := j.keys.newerThan(v.fetched); keys != nil && !withCPU(ctx, func() { v.try(keys) }) {
			return step.Result{Refusal: tooMany}
		}
	}
	return v.result()
}

// parse parses the token, unless that was done. If it reports false, v.why has the reason.
func (v *verification) parse() bool {
	if v.token.header != nil {
		return true
	}
	algorithms := withPublicKeys
	if len(v.step.Secrets) > 0 {
		algorithms = withSecrets
	}
	var err error
	if v.token, err = v.step.headers.parse(v.text, algorithms); err != nil {
		v.why = tokenErrorOf(err)
	}
	return err == nil
}

// named returns the keys that the token names. Configured keys have no IDs, so it returns all of them.
func (v *verification) named(keys []jose.JSONWebKey) iter.Seq[*jose.JSONWebKey] {
	id := v.token.header.Header.KeyID
	return func(yield func(*jose.JSONWebKey) bool) {
		for i := range keys {
			if (v.step.Keys == "" || id == "" || keys[i].KeyID == id) && !yield(&keys[i]) {
				return
			}
		}
	}
}

// quickWith reports whether the event loop may try the keys: any secrets, or two quick public keys, as during a rotation.
func (v *verification) quickWith(keys []jose.JSONWebKey) bool {
	public := 0
	for key := range v.named(keys) {
		switch k := key.Key.(type) {
		case []byte:
			continue
		case *rsa.PublicKey:
			if k.N.BitLen() > 2048 {
				return false
			}
		case *ecdsa.PublicKey:
			if k.Curve != elliptic.P256() {
				return false
			}
		}
		public++
	}
	return public <= 2
}

// try finds the user of the token, if one of the keys has signed it.
func (v *verification) try(keys []jose.JSONWebKey) {
	v.tried, v.why = true, unknownKey
	for key := range v.named(keys) {
		switch {
		case key.Algorithm != "" && key.Algorithm != v.token.header.Header.Algorithm:
			if v.why == unknownKey {
				v.why = wrongAlgorithm
			}
		case v.token.signedWith(key):
			v.step.headers.remember(v.token)
			v.who, v.why = v.step.identify(v.token.payload)
			return
		default:
			v.why = wrongSignature
		}
	}
}

// needsNewKeys reports whether the issuer may have a new key for the token: with a new ID, with the ID of an old one, or
// with none.
func (v *verification) needsNewKeys() bool {
	return v.step.Keys != "" && (v.why == unknownKey || v.why == wrongAlgorithm || v.why == wrongSignature)
}

// result returns the verdict, and caches the user of a valid token.
func (v *verification) result() step.Result {
	if v.why != "" {
		return v.why.result()
	}
	v.step.remember(v.credentials, v.who)
	return v.who.result()
}
