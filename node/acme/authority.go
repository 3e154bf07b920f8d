package acme

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	rfc8555 "github.com/mholt/acmez/v3/acme"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
)

// The protocol is that of acmez, on which certmagic is built. certmagic itself keeps certificates and locks
// in a store of its own; here, the cluster's log has both, and any node can continue with an order.

type problem = rfc8555.Problem

const (
	requestTimeout = 30 * time.Second // for one request to a CA
	pollTimeout    = 5 * time.Minute  // for the validation of all domains, and again for the issuance
	longestPoll    = 30 * time.Second // between two requests for a status
)

// authority is an account with a CA.
type authority struct {
	*rfc8555.Client
	account rfc8555.Account
	created time.Time
	// busy is when the CA takes orders again, in seconds since 1970; 0: it has not said.
	busy atomic.Int64
}

// newAuthority finds the cluster's account, or opens one.
func newAuthority(ctx context.Context, a config.ACME, key crypto.Signer, agent string) (*authority, error) {
	out := newClient(a, agent)
	if err := out.reach(ctx); err != nil {
		return out, err
	}
	account := rfc8555.Account{TermsOfServiceAgreed: true, PrivateKey: key}
	if a.Email != "" {
		account.Contact = []string{"mailto:" + a.Email}
	}
	if b := a.Account; b != nil {
		if err := account.SetExternalAccountBinding(ctx, out.Client, rfc8555.EAB{KeyID: b.ID, MACKey: string(b.HMAC)}); err != nil {
			return out, fmt.Errorf("bind the account: %w", err)
		}
	}
	var err error
	if out.account, err = out.NewAccount(ctx, account); err != nil {
		return out, fmt.Errorf("open an account with %s: %w", a.Directory, err)
	}
	return out, nil
}

// reach checks that the CA serves its directory. It must precede any other request: the library fetches directories
// under one global lock, so an unresponsive CA would block the orders of all others.
func (a *authority) reach(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, a.Directory, nil)
	if err != nil {
		return fmt.Errorf("read the CA's directory: %w", err)
	}
	request.Header.Set("User-Agent", cmp.Or(a.UserAgent, "pharos")) // RFC 8555 6.1
	answer, err := a.HTTPClient.Do(request)
	if err != nil {
		return fmt.Errorf("read the CA's directory: %w", err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, 1<<20))
	if err != nil {
		return fmt.Errorf("read the CA's directory %s: %w", a.Directory, err)
	}
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	if said := (problem{Status: answer.StatusCode}); json.Unmarshal(body, &said) == nil && said.Detail != "" {
		return said
	}
	return fmt.Errorf("read the CA's directory: %s answers %s", a.Directory, answer.Status)
}

// setContact replaces the account's e-mail address, unless email is empty. A CA ignores the address in a request for
// an account that exists already (RFC 8555 7.3.1).
func (a *authority) setContact(ctx context.Context, email string) error {
	contact := []string{"mailto:" + email}
	if email == "" || slices.Equal(a.account.Contact, contact) {
		return nil
	}
	_, err := a.UpdateAccount(ctx, rfc8555.Account{Location: a.account.Location, PrivateKey: a.account.PrivateKey, Contact: contact})
	return err
}

// newClient returns a CA without an account.
func newClient(a config.ACME, agent string) *authority {
	out := &authority{created: time.Now()}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.IdleConnTimeout = requestTimeout // each order has a transport of its own
	if a.CA != "" {
		pool := x509.NewCertPool()
		pool.AppendCertsFromPEM([]byte(a.CA))
		transport.TLSClientConfig = &tls.Config{RootCAs: pool}
	}
	out.Client = &rfc8555.Client{
		Directory: a.Directory, UserAgent: agent, PollTimeout: pollTimeout,
		HTTPClient: &http.Client{Transport: listener{transport, out}, Timeout: requestTimeout},
	}
	return out
}

// until returns the time before which the CA wants no further order.
func (a *authority) until() time.Time {
	if at := a.busy.Load(); at > 0 {
		return time.Unix(at, 0)
	}
	return time.Time{}
}

// listener is an http.RoundTripper that handles Retry-After.
type listener struct {
	http.RoundTripper
	of *authority
}

// RoundTrip implements http.RoundTripper.
func (l listener) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := l.RoundTripper.RoundTrip(r)
	if err != nil {
		return answer, err
	}
	at := retryAfter(answer.Header)
	switch status := answer.StatusCode; {
	case (status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable) && !at.IsZero():
		l.of.busy.Store(at.Unix())
	case status < http.StatusMultipleChoices && r.Method == http.MethodPost:
		// The header says when to poll again (RFC 8555 7.4, 7.5.1). The library obeys it, be it 0 or a day, and fails if
		// it is malformed. It has no backoff of its own.
		pause := min(max(time.Until(at), time.Since(l.of.created)/4, time.Second), longestPoll)
		answer.Header.Set("Retry-After", strconv.Itoa(int(pause.Round(time.Second).Seconds())))
	}
	return answer, nil
}

// retryAfter returns the time in Retry-After (RFC 9110 10.2.3), or zero.
func retryAfter(h http.Header) time.Time {
	text := h.Get("Retry-After")
	if seconds, err := strconv.ParseInt(text, 10, 32); err == nil && seconds > 0 {
		return time.Now().Add(time.Duration(seconds) * time.Second)
	}
	at, _ := http.ParseTime(text)
	return at
}

// newKey makes a private key for a certificate, and returns it in PEM as well.
func newKey(t config.ACMEKeyType) (crypto.Signer, string, error) {
	var key crypto.Signer
	var err error
	switch t {
	case "rsa2048":
		key, err = rsa.GenerateKey(rand.Reader, 2048)
	case "rsa4096":
		key, err = rsa.GenerateKey(rand.Reader, 4096)
	case "p384":
		key, err = ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	default:
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	if err != nil {
		return nil, "", fmt.Errorf("make a private key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, "", fmt.Errorf("encode the private key: %w", err)
	}
	return key, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), nil
}

// keyType returns the type of a public key; empty: one that is never ordered.
func keyType(public any) config.ACMEKeyType {
	switch k := public.(type) {
	case *rsa.PublicKey:
		return config.ACMEKeyType("rsa" + strconv.Itoa(k.N.BitLen()))
	case *ecdsa.PublicKey:
		return config.ACMEKeyType("p" + strconv.Itoa(k.Params().BitSize))
	}
	return ""
}

func parseKey(text string) (crypto.Signer, error) {
	block := pemtext.First([]byte(text))
	if block == nil {
		return nil, errors.New("the order's key is not PEM")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("read the order's key: %w", err)
	}
	return key.(crypto.Signer), nil
}

// request returns a certificate signing request (RFC 2986).
func request(key crypto.Signer, domains []string) ([]byte, error) {
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{}, DNSNames: domains}, key)
	if err != nil {
		return nil, fmt.Errorf("make the signing request: %w", err)
	}
	return der, nil
}
