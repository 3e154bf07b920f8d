package acme

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	rfc8555 "github.com/mholt/acmez/v3/acme"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// window is an answer about when to renew (RFC 9773 4.2).
func window(start, end time.Time) string {
	return fmt.Sprintf(`{"suggestedWindow": {"start": %q, "end": %q}}`, start.Format(time.RFC3339), end.Format(time.RFC3339))
}

// inTrouble puts a proxy before the testbed's CA that spoils some answers, in ways that pebble does not have.
// Each of them led to another order, and each order that is finished counts against the limits.
func (s *testbed) inTrouble(t *testing.T) {
	type trouble struct {
		path   string // a part of it
		status int
		body   string
	}
	var now atomic.Pointer[trouble]
	var orders atomic.Int32
	behind, err := url.Parse(strings.TrimSuffix(s.authority.Directory, "/dir"))
	if err != nil {
		t.Fatal(err)
	}
	onward := httputil.NewSingleHostReverseProxy(behind) // it keeps the host, of which pebble makes its addresses
	onward.Transport = newClient(config.ACME{CA: s.authority.CA}, "").HTTPClient.Transport
	onward.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path == "/order-plz" && r.StatusCode == http.StatusCreated {
			orders.Add(1)
		}
		return nil
	}
	front := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		spoilt := now.Load()
		if !strings.Contains(r.URL.Path, spoilt.path) {
			onward.ServeHTTP(w, r)
			return
		}
		if w.Header().Set("Content-Type", "application/json"); spoilt.status != http.StatusOK {
			w.Header().Set("Content-Type", "application/problem+json")
		}
		w.WriteHeader(spoilt.status)
		_, _ = io.WriteString(w, spoilt.body)
	}))
	defer front.Close()
	cert := s.certificate("busy", config.ChallengeDNS, "busy.shop.test")
	cert.ACME.Directory = front.URL + "/dir"
	cert.ACME.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}))
	own, i := newMemory(), s.issuer(t, "n3") // a cluster in which only this test begins orders
	own.configure(t, cert)
	i.Cluster = own
	for n, step := range []struct {
		trouble
		says string
	}{
		{trouble{"/certZ/", 503, `{"type": "urn:ietf:params:acme:error:serverInternal", "detail": "down for maintenance"}`}, "down for maintenance"},
		{trouble{"/my-order/", 429, `{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many requests"}`}, "too many requests"},
		{trouble{"renewalInfo", 200, window(time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour))}, "due again at once"},
	} {
		now.Store(&step.trouble)
		i.attend(t.Context(), "busy")
		state, _ := own.Watch()
		have := state.ACME["busy"]
		f := have.Failure
		if next, _ := Due(*cert.ACME, have); f == nil || !strings.Contains(f.Error, step.says) || next.Sub(f.At) != pauses[n] || orders.Load() != 1 {
			t.Fatalf("after %q, there are %d orders and the next one is at %s: %+v", step.says, orders.Load(), next, f)
		}
		have.Failure = &fsm.Failure{At: f.At, Count: f.Count, Settings: f.Settings, Next: f.At} // the pause is over
		if err := (&job{Issuer: i, name: "busy", have: have}).put(t.Context(), &have); err != nil {
			t.Fatal(err)
		}
	}
	state, _ := own.Watch()
	s.verify(t, "busy", state.ACME["busy"], "busy.shop.test")
}

// refusing is a cluster that takes no changes, as one with full disks.
type refusing struct {
	*memory
	tries atomic.Int32
}

func (r *refusing) Submit(context.Context, fsm.Command) (fsm.Result, error) {
	r.tries.Add(1)
	return fsm.Result{}, errors.New("no space left on device")
}

// A failure that cannot be stored holds nothing back, so the CA got an order every two seconds.
func TestOrdersBackOffWhileTheClusterTakesNoChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &refusing{memory: newMemory()}
		c.configure(t, config.Certificate{Name: "a", ACME: &config.ACME{Domains: []string{"a.test"}, TermsAgreed: true, Directory: "https://127.0.0.1:1/dir"}})
		c.elect("n1")
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		i := New(Config{Self: "n1", Cluster: c, Secrets: clear{}, Unserved: func([]string) string { return "" }, Logger: slog.New(slog.DiscardHandler)})
		if err := i.Run(ctx); err != nil {
			t.Fatal(err)
		}
		if got := c.tries.Load(); got != 11 { // at once, after eight pauses of 5 s to 640 s, and two of 15 minutes
			t.Errorf("%d tries in an hour, want 11", got)
		}
	})
}

// saying returns a CA without a network, for virtual time. Each of its answers has this JSON.
func saying(t *testing.T, text string) *authority {
	t.Helper()
	at := "https://" + strings.ToLower(rand.Text()) + ".test" // directories are remembered by their addresses
	a := newClient(config.ACME{Directory: at}, "")
	directory := fmt.Sprintf(`{"newNonce": %[1]q, "newOrder": %[1]q, "renewalInfo": %[1]q, `, at)
	a.HTTPClient.Transport = answering(func() (*http.Response, error) {
		head := http.Header{"Content-Type": {"application/json"}, "Replay-Nonce": {"n"}}
		return &http.Response{StatusCode: http.StatusOK, Header: head, Body: io.NopCloser(strings.NewReader(directory + text[1:]))}, nil
	})
	var err error
	if a.account.PrivateKey, _, err = newKey("p256"); err != nil {
		t.Fatal(err)
	}
	return a
}

func TestAnOrderThatIsNeverDoneMakesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		a, began := saying(t, `{"status": "processing"}`), time.Now()
		_, err := a.processed(ctx, rfc8555.Order{Status: rfc8555.StatusProcessing, Location: a.Directory})
		if took := time.Since(began); err == nil || ended(err) || took != a.PollTimeout {
			t.Errorf("after %s: %v; want an error after %s, with which the order stays", took, err, a.PollTimeout)
		}
	})
}

func TestAnOrderThatIsNotDoneAfterADayIsReplaced(t *testing.T) {
	_, key, err := newKey("p256")
	if err != nil {
		t.Fatal(err)
	}
	for age, resumed := range map[time.Duration]bool{time.Hour: true, 2 * oldestOrder: false} {
		j := &job{Issuer: New(Config{Secrets: clear{}, Logger: slog.New(slog.DiscardHandler)}), name: "a", auth: saying(t, `{"status": "processing"}`)}
		j.have.Order = &fsm.ACMEOrder{URL: j.auth.Directory, Begun: time.Now().Add(-age), Key: clear{}.SealSecret(config.KeyPurpose("a"), key)}
		if order, _, err := j.resume(t.Context()); err != nil || (order.Location != "") != resumed {
			t.Errorf("after %s, the order is %+v: %v", age, order, err)
		}
	}
}

// RFC 9773 4.2. The library passes such an answer on, with a time in the past.
func TestAWindowThatIsNoneRenewsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, _, err := newKey("p256")
		if err != nil {
			t.Fatal(err)
		}
		now := time.Now()
		of := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: now.Add(time.Hour), AuthorityKeyId: []byte{1}}
		der, err := x509.CreateCertificate(rand.Reader, of, of, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		have := fsm.ACMECertificate{Chain: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))}
		for answer, counts := range map[string]bool{window(now, now.Add(time.Hour)): true, window(now, now.Add(-time.Hour)): false, `{"suggestedWindow": {}}`: false} {
			j := &job{Issuer: New(Config{Cluster: newMemory(), Logger: slog.New(slog.DiscardHandler)}), name: "a", have: have}
			j.askWhen(t.Context(), saying(t, answer))
			if again := time.Until(j.asks(have.Chain)); (j.have.Renewal != nil) != counts || (again == askFailed) == counts {
				t.Errorf("%s: the renewal is %+v, and the CA is asked again in %s", answer, j.have.Renewal, again)
			}
		}
	})
}
