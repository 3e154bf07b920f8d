// Package revoked decides which certificates of clients are no longer good, by the revocation
// lists (CRLs) of the CAs that have issued them (RFC 5280 section 5).
package revoked

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/proxy/policy"
	"github.com/pharos-lb/pharos/proxy/reload"
	"github.com/pharos-lb/pharos/proxy/step"
)

// Config says where the revocation lists of a listener are.
type Config struct {
	PEM   []byte   // lists in the configuration
	Files []string // These files on the node have lists in PEM or DER.
}

// Empty reports whether there are none, so that no certificate counts as revoked.
func (c Config) Empty() bool { return len(c.PEM)+len(c.Files) == 0 }

// Lists are the revocation lists of a listener. A client's certificate is accepted if its issuer
// has a list, and no list revokes the certificate or one of the CAs above it. A list whose
// next update is overdue stays in use, with a warning: else all clients would be refused at once
// when somebody forgets to make a new one.
type Lists struct {
	config      Config
	ca          []byte
	authorities []*x509.Certificate
	log         *slog.Logger
	logged      atomic.Int64 // when a refusal was last logged, in Unix seconds
	known       atomic.Pointer[version]
	reload.State
}

// version is a snapshot of the lists.
type version struct {
	lists  [][]*list           // by the numbers of CAs
	barred []*x509.Certificate // No chain may end in one of these CAs.
}

// maxFile bounds the memory for reading a list. It has some 400,000 certificates then.
const maxFile = 16 << 20

// New returns the lists of a listener, and reuses them if they are already loaded. ca has the
// CAs for its clients, in PEM. New fails if a file cannot be read completely and has no last
// good version.
func New(k *reload.Reloader, log *slog.Logger, ca []byte, c Config) (*Lists, error) {
	return reload.Share(k, newLists(log, ca, c), func(l *Lists) bool {
		return bytes.Equal(l.ca, ca) && bytes.Equal(l.config.PEM, c.PEM) && slices.Equal(l.config.Files, c.Files)
	})
}

func newLists(log *slog.Logger, ca []byte, c Config) *Lists {
	l := &Lists{config: c, ca: ca, log: log}
	for _, block := range pemtext.Read(ca).Blocks {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil { // else package tls reports it
			l.authorities = append(l.authorities, cert)
		}
	}
	return l
}

// Validate checks the lists in the configuration. It does not read files, since each node has its
// own. The error is a *policy.FieldError.
func (c Config) Validate(ca []byte) error {
	c.Files = nil
	if c.Empty() {
		return nil
	}
	_, err := newLists(nil, ca, c).Make(nil)
	return err
}

// Files implements [reload.Resource].
func (l *Lists) Files() []string { return l.config.Files }

// Make implements [reload.Resource].
func (l *Lists) Make(file reload.Read) (certificates int, err error) {
	known := make([][]*list, len(l.authorities))
	if len(l.config.PEM) > 0 {
		// Earlier releases stored lists without their BEGIN line. The cluster refuses new ones.
		if err := l.add(known, l.config.PEM, pemtext.ErrNoBeginning); err != nil {
			return 0, &policy.FieldError{Field: "client_crl", Reason: err.Error()}
		}
	}
	for _, path := range l.config.Files {
		err := file(path, func(r io.Reader) error {
			data, err := reload.ReadAll(r, maxFile)
			if err != nil {
				return err
			}
			return l.add(known, data, nil)
		})
		if err != nil {
			return 0, err
		}
	}
	for _, lists := range known {
		for _, one := range lists {
			certificates += len(one.revoked)
		}
	}
	l.known.Store(&version{lists: known, barred: l.barred(known)})
	return certificates, nil
}

// barred returns the CAs that were revoked, and those below them. Package x509 ends a chain at
// any CA in client_ca, also at an intermediate one, so the chain does not show who is above it.
// A CA stays good as long as one certificate of its signer does, since that may have been renewed.
func (l *Lists) barred(known [][]*list) (all []*x509.Certificate) {
	signers, revoked := make([][]int, len(l.authorities)), make([]bool, len(l.authorities))
	for i, a := range l.authorities {
		signers[i] = l.signersOf(a)
		for _, j := range signers[i] {
			for _, one := range known[j] {
				if _, has := one.revoked[serialOf(a.SerialNumber)]; has {
					revoked[i] = true
				}
			}
		}
	}
	good := func(i int) bool { return !revoked[i] }
	for more := true; more; {
		more = false
		for i := range l.authorities {
			if good(i) && len(signers[i]) > 0 && !slices.ContainsFunc(signers[i], good) {
				revoked[i], more = true, true
			}
		}
	}
	for i, a := range l.authorities {
		if revoked[i] {
			all = append(all, a)
		}
	}
	return all
}

// signersOf returns the numbers of the CAs that have signed the certificate of another one. A root has none.
func (l *Lists) signersOf(cert *x509.Certificate) (numbers []int) {
	for i, a := range l.authorities {
		if bytes.Equal(a.RawSubject, cert.RawIssuer) && !sameAuthority(a, cert) &&
			a.CheckSignature(cert.SignatureAlgorithm, cert.RawTBSCertificate, cert.Signature) == nil {
			numbers = append(numbers, i)
		}
	}
	return numbers
}

// sameAuthority reports whether two certificates have the same name and the same key.
func sameAuthority(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubject, b.RawSubject) && bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

// add adds the lists in data to those of their CAs. Of several for the same certificates,
// the latest counts.
func (l *Lists) add(known [][]*list, data []byte, tolerated error) error {
	all, err := split(data, tolerated)
	if err != nil {
		return err
	}
	fresh, by := make([]*list, len(all)), make([]int, len(all))
	for i, der := range all {
		if fresh[i], by[i], err = parse(der, l.authorities); err != nil {
			return fmt.Errorf("list %d %w", i+1, err)
		}
	}
	for i, one := range fresh {
		lists := known[by[i]]
		at := slices.IndexFunc(lists, func(old *list) bool { return old.scope == one.scope })
		switch {
		case at < 0:
			known[by[i]] = append(lists, one)
		case one.made.After(lists[at].made):
			lists[at] = one
		}
	}
	return nil
}

// Warnings implements [reload.Resource].
func (l *Lists) Warnings() (all []string) {
	now := time.Now()
	for i, lists := range l.known.Load().lists {
		for _, one := range lists {
			if !one.next.IsZero() && now.After(one.next) {
				all = append(all, fmt.Sprintf("the revocation list of %s should have been replaced by %s: certificates that were revoked since are not in it",
					l.authorities[i].Subject, one.next.UTC().Format(time.RFC3339)))
			}
		}
	}
	return all
}

// The reasons for which a certificate is refused.
var (
	ErrRevoked  = errors.New("the certificate, or that of a CA above it, was revoked")
	ErrUnlisted = errors.New("the CA that issued the certificate has no revocation list here: add one to client_crl or client_crl_files, and the CA to client_ca")
)

// Verify is for the field VerifyConnection of [tls.Config], which is called for resumed sessions
// as well.
func (l *Lists) Verify(state tls.ConnectionState) error {
	err := l.Check(&state)
	if err != nil {
		// A client that keeps reconnecting must not fill the log.
		if now := time.Now().Unix(); l.logged.Swap(now) != now {
			shown := state.PeerCertificates[0]
			l.log.Warn("refused the certificate of a client", "subject", shown.Subject.String(), "issuer", shown.Issuer.String(), "serial", shown.SerialNumber.Text(16), "reason", err)
		}
	}
	return err
}

// Check returns an error unless one of the chains is good. A client without a certificate has
// none: whether it needs one is not decided here.
func (l *Lists) Check(state *tls.ConnectionState) error { return l.checkChains(state.VerifiedChains) }

func (l *Lists) checkChains(chains [][]*x509.Certificate) (err error) {
	for _, chain := range chains {
		if err = l.checkChain(chain); err == nil {
			return nil
		}
	}
	return err
}

func (l *Lists) checkChain(chain []*x509.Certificate) error {
	known := l.known.Load()
	if slices.ContainsFunc(known.barred, chain[len(chain)-1].Equal) {
		return ErrRevoked
	}
	for i, cert := range chain[:len(chain)-1] {
		listed, number := false, serialOf(cert.SerialNumber)
		for j, a := range l.authorities {
			if !sameAuthority(a, chain[i+1]) {
				continue
			}
			for _, one := range known.lists[j] {
				if _, revoked := one.revoked[number]; revoked {
					return ErrRevoked
				}
				listed = listed || one.clients
			}
		}
		if i == 0 && !listed {
			return ErrUnlisted
		}
	}
	return nil
}

// Revoked is the reason for which a request is refused.
var Revoked = &step.Reason{Word: "certificate-revoked", Kind: "http_request_denied"}

// Describe implements [step.Describer].
func (*Lists) Describe() (name, effect string) { return "revoked certificates", "" }

// Request implements [step.Step]: it checks each request, since a list may have changed after the handshake.
func (l *Lists) Request(r step.Request) step.Result {
	state := r.TLS()
	if state == nil {
		return step.Result{}
	}
	chains := state.VerifiedChains
	if fault, ofFaulty := r.CertificateError(); fault != 0 {
		chains = ofFaulty
	}
	if l.checkChains(chains) != nil {
		return step.Result{Refusal: step.Refusal{Status: 403, Reason: Revoked}}
	}
	return step.Result{}
}
