package acme

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/big"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// The cluster's state changes often, and its certificates seldom: they are not parsed each time.
func TestACertificateIsParsedOnce(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	of := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"a.test"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, of, of, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	chain := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	var s fsm.State
	s.Snapshot.Config.Certificates = []config.Certificate{{Name: "a", ACME: &config.ACME{Domains: []string{"a.test"}}}}
	s.ACME = map[string]fsm.ACMECertificate{"a": {Chain: chain}}
	i := New(Config{})
	i.askAt(chain, time.Now().Add(time.Hour))
	i.begin(s, func(string) {})
	first := i.leaves[chain]
	i.begin(s, func(string) {})
	if first == nil || i.leaves[chain] != first {
		t.Error("the same certificate was parsed again")
	}
	if i.asks(chain).IsZero() {
		t.Error("the CA is asked again too early")
	}
	s.ACME = nil
	if i.begin(s, func(string) {}); len(i.leaves)+len(i.asked) > 0 {
		t.Error("a certificate that is gone is kept")
	}
}

// An upgrade fails if the control plane takes longer than 5 s to stop.
func TestAnOrderThatIsInterruptedHoldsUpNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := 0
		j := &job{Issuer: New(Config{Logger: slog.New(slog.DiscardHandler), Program: func(ctx context.Context, _, _, _ string) error {
			asked++
			<-ctx.Done()
			return ctx.Err()
		}})}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(10*time.Second, cancel)
		began := time.Now()
		j.withdraw(ctx, []record{{"a", "x"}})
		if took := time.Since(began); took != 10*time.Second+cleanupHurry {
			t.Errorf("interrupted after 10 s, it ends after %s", took)
		}
		began = time.Now()
		if j.withdraw(ctx, []record{{"a", "x"}}); time.Since(began) != cleanupHurry || asked != 2 {
			t.Errorf("after the interruption, it takes %s; the program ran %d times in all", time.Since(began), asked)
		}
	})
}

func TestAnAuthorityCannotStopRenewalsForLong(t *testing.T) {
	now := time.Now()
	for asked, want := range map[time.Duration]time.Duration{0: time.Minute, 34 * time.Hour: 34 * time.Hour, 10000 * time.Hour: longestPause} {
		if got := failed(config.ACME{}, nil, errors.New("busy"), now, now.Add(asked)).Next.Sub(now); got != want {
			t.Errorf("asked to wait for %s, the next order comes after %s, want %s", asked, got, want)
		}
	}
}
