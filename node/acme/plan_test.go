package acme

import (
	"errors"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/registry"
)

var (
	errRefused = errors.New("refused")
	someDay    = time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
)

func TestEachFailedOrderWaitsLonger(t *testing.T) {
	a := registry.ACME{Domains: []string{"shop.test"}}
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
	a, other := registry.ACME{Domains: []string{"shop.test"}}, registry.ACME{Domains: []string{"www.shop.test"}}
	third := &fsm.Failure{Count: 3, Settings: settings(a)}
	for _, tt := range []struct {
		name     string
		settings registry.ACME
		until    time.Time
		count    int
		want     time.Duration
	}{
		{"the authority has said nothing", a, time.Time{}, 4, time.Hour},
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

func TestOtherSettingsEndAPause(t *testing.T) {
	a := registry.ACME{Domains: []string{"shop.test"}}
	have := fsm.ACMECertificate{Failure: failed(a, nil, errRefused, someDay, time.Time{})}
	a.Challenge = registry.ChallengeHTTP
	if at, _ := Due(a, have); !at.IsZero() {
		t.Errorf("the order waits until %v", at)
	}
}
