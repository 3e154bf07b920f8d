package acme

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// These are the reasons for ordering a certificate.
const (
	whyFirst   = "it has not been issued yet"
	whyDomains = "its domains have changed"
	whyKey     = "its key type has changed"
	whyMoved   = "the CA has changed"
	whyAsked   = "an operator has asked for it"
	whyAdvice  = "the renewal time that the CA suggested has come"
	whyAge     = "it expires soon"
)

// Due returns when a certificate has to be ordered, and why.
func Due(a config.ACME, have fsm.ACMECertificate) (at time.Time, why string) {
	return due(a, have, Leaf(have.Chain))
}

// due does the same as Due for a certificate that was parsed; nil: there is none.
func due(a config.ACME, have fsm.ACMECertificate, leaf *x509.Certificate) (at time.Time, why string) {
	at, why = wanted(a.Effective(), have, leaf)
	// A failure counts until the settings that may have caused it change.
	if f := have.Failure; f != nil && Counts(f, a) {
		if next := retryAt(f, leaf); next.After(at) {
			at = next
		}
	}
	return at, why
}

// Counts reports whether an order has failed with the present settings.
func Counts(f *fsm.Failure, a config.ACME) bool { return f.Settings == settings(a) }

func wanted(a config.ACME, have fsm.ACMECertificate, leaf *x509.Certificate) (time.Time, string) {
	if leaf == nil {
		return time.Time{}, whyFirst
	}
	names, domains := slices.Sorted(slices.Values(leaf.DNSNames)), slices.Sorted(slices.Values(a.Domains))
	switch {
	case !have.Asked.IsZero():
		return time.Time{}, whyAsked
	case have.Directory != a.Directory:
		return time.Time{}, whyMoved
	case !slices.Equal(names, domains):
		return time.Time{}, whyDomains
	case keyType(leaf.PublicKey) != a.KeyType:
		return time.Time{}, whyKey
	}
	life := lifetime(leaf)
	if r := have.Renewal; r != nil { // RFC 9773 4.2, except that a window too close to the expiry leaves no time for retries.
		if latest := leaf.NotAfter.Add(-min(life/6, retryMargin)); r.At.After(latest) {
			return latest, whyAge
		}
		return r.At, whyAdvice
	}
	before := a.RenewBefore
	if before == 0 || before >= life {
		before = life / 3
	}
	return leaf.NotAfter.Add(-before), whyAge
}

// retryMargin is the time for retries that a CA's renewal window must leave. Short-lived certificates need a sixth of
// their lifetime.
const retryMargin = 7 * 24 * time.Hour

func lifetime(leaf *x509.Certificate) time.Duration { return leaf.NotAfter.Sub(leaf.NotBefore) }

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// Leaf parses the first certificate of a chain in PEM. It returns nil if there is none.
func Leaf(chain string) *x509.Certificate {
	block := pemtext.First([]byte(chain))
	if block == nil {
		return nil
	}
	leaf, _ := x509.ParseCertificate(block.Bytes) // It is nil after an error.
	return leaf
}

// settings returns a text that is the same for the same settings.
func settings(a config.ACME) string {
	text, _ := json.Marshal(a) // never fails
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:8])
}

// After each order that fails, the next one waits longer. Let's Encrypt allows five failed checks of a name
// in an hour: with these waits, there are four.
var pauses = []time.Duration{time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour}

// longestPause is the longest that a CA can ask for: the limits of Let's Encrypt are for a week at most. A
// wrong answer of something in between must not stop renewals for months.
const longestPause = 7 * 24 * time.Hour

// failed returns what is stored of an order that has failed. until is the time before which the CA
// wants no other one; zero: it has not said so.
func failed(a config.ACME, last *fsm.Failure, err error, now, until time.Time) *fsm.Failure {
	f := &fsm.Failure{At: now, Error: err.Error(), Count: 1, Settings: settings(a)}
	if last != nil && last.Settings == f.Settings {
		f.Count = last.Count + 1
	}
	f.Next = now.Add(pauses[min(f.Count, len(pauses))-1])
	if until.After(f.Next) {
		f.Next = earlier(until, now.Add(longestPause))
	}
	return f
}

// urgentPause is the pause around a certificate's expiry. It keeps to the five failed checks in an hour.
const urgentPause = 15 * time.Minute

// affordable shortens a wait that starts at from, so that several attempts remain before a certificate expires: it takes
// at most a third of the time left. After the expiry, waits grow again in the same way. leaf may be nil.
func affordable(wait time.Duration, from time.Time, leaf *x509.Certificate) time.Duration {
	if leaf == nil {
		return wait
	}
	shortest := min(urgentPause, lifetime(leaf)/50) // Private CAs issue certificates for hours or minutes.
	return min(wait, max(leaf.NotAfter.Sub(from).Abs()/3, shortest))
}

// retryAt returns when a failed order is tried again. The expiry overrules both the backoff and Retry-After: an early
// request is merely refused, but a late one is an outage.
func retryAt(f *fsm.Failure, leaf *x509.Certificate) time.Time {
	return f.At.Add(affordable(f.Next.Sub(f.At), f.At, leaf))
}

// dueAtOnce returns a failure if a certificate that was just issued would be ordered again, and else nil. The next
// one is likely to be no better, as when the CA adds a name or this node's clock is wrong, so orders
// back off as if they had failed.
func dueAtOnce(a config.ACME, issued fsm.ACMECertificate, last *fsm.Failure, now time.Time) *fsm.Failure {
	leaf := Leaf(issued.Chain)
	at, why := wanted(a.Effective(), issued, leaf)
	if at.After(now.Add(affordable(pauses[0], now, leaf))) {
		return nil
	}
	return failed(a, last, errors.New("the new certificate is in use, but is due again at once: "+why), now, time.Time{})
}

// ChallengeFor returns the challenge for a certificate. Without one in the settings, it is tls-alpn-01
// if a listener with port 443 has the certificate, since that needs no other port.
func ChallengeFor(c config.Config, name string, a config.ACME) config.Challenge {
	if a.Challenge != "" {
		return a.Challenge
	}
	for _, l := range c.Listeners {
		if l.Port == 443 && l.TLS != nil && slices.Contains(l.TLS.Certificates, name) {
			return config.ChallengeTLS
		}
	}
	return config.ChallengeHTTP
}

// Users returns the VIPs whose listeners have a certificate.
func Users(c config.Config, name string) (vips []string) {
	for _, l := range c.Listeners {
		if l.TLS != nil && slices.Contains(l.TLS.Certificates, name) && !slices.Contains(vips, l.VIP) {
			vips = append(vips, l.VIP)
		}
	}
	return vips
}

// plain returns an error as a sentence that begins with what the CA has said, if it has said
// something.
func plain(err error) string {
	if said, ok := errors.AsType[problem](err); ok {
		kind := strings.TrimPrefix(said.Type, "urn:ietf:params:acme:error:")
		text := said.Detail
		for _, sub := range said.Subproblems {
			text += "; " + sub.Identifier.Value + ": " + sub.Detail
		}
		return "the CA says: " + text + " (" + kind + ")"
	}
	return err.Error()
}
