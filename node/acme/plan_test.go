package acme

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

var (
	errRefused = errors.New("refused")
	someDay    = time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
)

func TestEachFailedOrderWaitsLonger(t *testing.T) {
	a := config.ACME{Domains: []string{"shop.test"}}
	var have fsm.ACMECertificate
	now := someDay
	for i, want := range []time.Duration{
		time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, 12 * time.Hour, 12 * time.Hour,
	} {
		have.Failure = failed(a, have.Failure, errRefused, now, time.Time{})
		next, _ := Due(a, have)
		if got := next.Sub(now); got != want || have.Failure.Count != i+1 {
			t.Errorf("failure %d is counted as %d, and the next order comes after %v, want %v", i+1, have.Failure.Count, got, want)
		}
		now = next
	}
}

func TestThePauseAfterAFourthFailure(t *testing.T) {
	a, other := config.ACME{Domains: []string{"shop.test"}}, config.ACME{Domains: []string{"www.shop.test"}}
	third := &fsm.Failure{Count: 3, Settings: settings(a)}
	for _, tt := range []struct {
		name     string
		settings config.ACME
		until    time.Time
		count    int
		want     time.Duration
	}{
		{"the CA has said nothing", a, time.Time{}, 4, time.Hour},
		{"it names a time that has passed", a, someDay.Add(-time.Hour), 4, time.Hour},
		{"it asks for less", a, someDay.Add(time.Minute), 4, time.Hour},
		{"it asks for more", a, someDay.Add(2 * time.Hour), 4, 2 * time.Hour},
		{"it asks for more than a week", a, someDay.AddDate(1, 0, 0), 4, 7 * 24 * time.Hour},
		{"other settings begin anew", other, time.Time{}, 1, time.Minute},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := failed(tt.settings, third, errRefused, someDay, tt.until)
			if got := f.Next.Sub(someDay); got != tt.want || f.Count != tt.count {
				t.Errorf("failure %d with a pause of %v, want %d with %v", f.Count, got, tt.count, tt.want)
			}
		})
	}
}

const day = 24 * time.Hour

// chainFor returns a certificate for shop.test.
func chainFor(t *testing.T, from time.Time, life time.Duration) string {
	t.Helper()
	key, _, err := newKey("p256")
	if err != nil {
		t.Fatal(err)
	}
	of := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"shop.test"}, NotBefore: from, NotAfter: from.Add(life)}
	der, err := x509.CreateCertificate(rand.Reader, of, of, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestSeveralAttemptsRemainBeforeTheExpiry(t *testing.T) {
	for _, life := range []time.Duration{5 * time.Minute, time.Hour, day, 6 * day, 45 * day, 90 * day} {
		expiry := someDay.Add(life)
		for _, tt := range []struct {
			name        string
			renewal     *fsm.Renewal
			renewBefore time.Duration
			retryAfter  time.Duration
		}{
			{name: "backoff"},
			{name: "a rate limit for a week", retryAfter: 7 * day},
			{name: "a window just before the expiry", renewal: &fsm.Renewal{At: expiry.Add(-time.Second)}},
			{name: "a window after the expiry, and a rate limit", renewal: &fsm.Renewal{At: expiry.Add(day)}, retryAfter: 7 * day},
			{name: "the shortest renew_before, and a rate limit", renewBefore: time.Hour, retryAfter: day},
		} {
			t.Run(life.String()+" "+tt.name, func(t *testing.T) {
				a := config.ACME{Domains: []string{"shop.test"}, RenewBefore: tt.renewBefore}
				have := fsm.ACMECertificate{Chain: chainFor(t, someDay, life), Directory: a.Effective().Directory, Renewal: tt.renewal}
				attempts := 0
				at, _ := Due(a, have)
				for ; at.Before(expiry) && attempts < 100; at, _ = Due(a, have) {
					attempts++
					have.Failure = failed(a, have.Failure, errRefused, at, at.Add(tt.retryAfter))
				}
				if attempts < 4 || attempts == 100 || at.Sub(expiry) > urgentPause {
					t.Errorf("%d attempts before the expiry, and the next one %s after it", attempts, at.Sub(expiry))
				}
			})
		}
	}
}

func TestTheCADecidesWhileThereIsTime(t *testing.T) {
	a := config.ACME{Domains: []string{"shop.test"}}
	suggested := someDay.Add(80 * day)
	have := fsm.ACMECertificate{Chain: chainFor(t, someDay, 90*day), Directory: a.Effective().Directory, Renewal: &fsm.Renewal{At: suggested}}
	if at, _ := Due(a, have); !at.Equal(suggested) {
		t.Errorf("renewal at %s, want %s", at, suggested)
	}
	until := suggested.Add(3 * day)
	have.Failure = failed(a, nil, errRefused, suggested, until)
	if at, _ := Due(a, have); !at.Equal(until) {
		t.Errorf("retry at %s, want %s", at, until)
	}
}

func TestOtherSettingsEndAPause(t *testing.T) {
	a := config.ACME{Domains: []string{"shop.test"}}
	have := fsm.ACMECertificate{Failure: failed(a, nil, errRefused, someDay, time.Time{})}
	a.Challenge = config.ChallengeHTTP
	if at, _ := Due(a, have); !at.IsZero() {
		t.Errorf("the order waits until %v", at)
	}
}
