package revoked

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/proxy/reload"
)

// authority issues certificates and revocation lists.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func issue(t testing.TB, template *x509.Certificate, by *authority) *authority {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	if by == nil {
		by = &authority{template, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by.cert, key.Public(), by.key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &authority{cert, key}
}

func newAuthority(t testing.TB, name string, by *authority) *authority {
	t.Helper()
	return issue(t, &x509.Certificate{
		SerialNumber: big.NewInt(100), Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign, SubjectKeyId: []byte(name),
	}, by)
}

func (a *authority) client(t testing.TB, serial int64) *x509.Certificate {
	t.Helper()
	return issue(t, &x509.Certificate{SerialNumber: big.NewInt(serial)}, a).cert
}

func (a *authority) pem() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw})
}

// revokes returns a list in DER. change may make another one of it.
func (a *authority) revokes(t testing.TB, change func(*x509.RevocationList), serials ...int64) []byte {
	t.Helper()
	l := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().Add(-time.Minute), NextUpdate: time.Now().Add(time.Hour)}
	for _, n := range serials {
		l.RevokedCertificateEntries = append(l.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: big.NewInt(n), RevocationTime: time.Now(), ReasonCode: 1})
	}
	if change != nil {
		change(l)
	}
	der, err := x509.CreateRevocationList(rand.Reader, l, a.cert, a.key)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func inPEM(lists ...[]byte) (out []byte) {
	for _, der := range lists {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})...)
	}
	return out
}

func shown(chain ...*x509.Certificate) *tls.ConnectionState {
	return &tls.ConnectionState{PeerCertificates: chain[:1], VerifiedChains: [][]*x509.Certificate{chain}}
}

// verified returns the state after a handshake with a listener that has the CAs in ca. Each of them ends a
// chain, also one that is no root. The client sends its certificate first, and may send those of CAs.
func verified(t *testing.T, ca []byte, sent ...*x509.Certificate) tls.ConnectionState {
	t.Helper()
	opts := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	opts.Roots.AppendCertsFromPEM(ca)
	for _, cert := range sent[1:] {
		opts.Intermediates.AddCert(cert)
	}
	chains, err := sent[0].Verify(opts)
	if err != nil {
		t.Fatal(err)
	}
	return tls.ConnectionState{PeerCertificates: sent, VerifiedChains: chains}
}

// scope is the extension of RFC 5280 section 5.2.5.
func scope(t testing.TB, p point) func(*x509.RevocationList) {
	t.Helper()
	value, err := asn1.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	return func(l *x509.RevocationList) {
		l.ExtraExtensions = append(l.ExtraExtensions, pkix.Extension{Id: pointID, Critical: true, Value: value})
	}
}

func TestWhoIsRevoked(t *testing.T) {
	t.Parallel()
	root := newAuthority(t, "root", nil)
	middle := newAuthority(t, "middle", root)
	other := newAuthority(t, "other", nil)
	one, two, foreign := middle.client(t, 1), middle.client(t, 2), other.client(t, 1)
	ca := append(append(root.pem(), middle.pem()...), other.pem()...)
	later := func(l *x509.RevocationList) { l.ThisUpdate = l.ThisUpdate.Add(time.Second) }
	for _, tt := range []struct {
		name            string
		lists           []byte
		one, two, other error
	}{
		{"one certificate", inPEM(middle.revokes(t, nil, 1)), ErrRevoked, nil, ErrUnlisted},
		{"lists of two authorities", inPEM(middle.revokes(t, nil, 2), other.revokes(t, nil)), nil, ErrRevoked, nil},
		{"the CA above", inPEM(middle.revokes(t, nil), root.revokes(t, nil, 100)), ErrRevoked, ErrRevoked, ErrUnlisted},
		{"the latest list counts", inPEM(middle.revokes(t, later), middle.revokes(t, nil, 1)), nil, nil, ErrUnlisted},
		{"a list in parts", inPEM(
			middle.revokes(t, scope(t, point{Name: asn1.RawValue{Class: 2, Tag: 0, IsCompound: true, Bytes: []byte{0xa0, 0}}}), 1), middle.revokes(t, scope(t, point{Users: true}), 2),
		), ErrRevoked, ErrRevoked, ErrUnlisted},
		{"a list for authorities alone", inPEM(middle.revokes(t, scope(t, point{CAs: true}))), ErrUnlisted, ErrUnlisted, ErrUnlisted},
		{"one that is overdue", inPEM(middle.revokes(t, func(l *x509.RevocationList) { l.NextUpdate = l.ThisUpdate.Add(time.Second) }, 1)), ErrRevoked, nil, ErrUnlisted},
	} {
		l, err := New(reload.NewReloader(slog.New(slog.DiscardHandler), ""), slog.New(slog.DiscardHandler), ca, Config{PEM: tt.lists})
		if err != nil {
			t.Errorf("%s: %v", tt.name, err)
			continue
		}
		for i, got := range []error{
			l.Verify(verified(t, ca, one)), l.Verify(verified(t, ca, two)), l.Verify(verified(t, ca, foreign)),
		} {
			if want := []error{tt.one, tt.two, tt.other}[i]; !errors.Is(got, want) {
				t.Errorf("%s: certificate %d: %v, want %v", tt.name, i+1, got, want)
			}
		}
		if warned := len(l.Warnings()) > 0; warned != strings.Contains(tt.name, "overdue") {
			t.Errorf("%s: warnings: %v", tt.name, l.Warnings())
		}
		if err := l.Verify(tls.ConnectionState{}); err != nil {
			t.Errorf("%s: a client without a certificate: %v", tt.name, err)
		}
	}
}

func TestClientsBelowARevokedAuthority(t *testing.T) {
	t.Parallel()
	root := newAuthority(t, "root", nil)
	middle := newAuthority(t, "middle", root)
	low := newAuthority(t, "low", middle)
	namesake := newAuthority(t, "root", nil)
	template := *middle.cert
	template.SerialNumber = big.NewInt(101)
	der, err := x509.CreateCertificate(rand.Reader, &template, root.cert, middle.key.Public(), root.key)
	if err != nil {
		t.Fatal(err)
	}
	renewed := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	ca := slices.Concat(low.pem(), middle.pem(), root.pem(), namesake.pem())
	client := low.client(t, 1)
	for _, tt := range []struct {
		name string
		ca   []byte
		list []byte
		want error
	}{
		{"another authority is revoked", ca, root.revokes(t, nil, 7), nil},
		{"the issuer is revoked", ca, middle.revokes(t, nil, 100), ErrRevoked},
		{"the CA above the issuer is revoked", ca, root.revokes(t, nil, 100), ErrRevoked},
		{"a namesake of the root has revoked the same number", ca, namesake.revokes(t, nil, 100), nil},
		{"the revoked authority has a new certificate", slices.Concat(ca, renewed), root.revokes(t, nil, 100), nil},
		{"both of its certificates are revoked", slices.Concat(ca, renewed), root.revokes(t, nil, 100, 101), ErrRevoked},
	} {
		log := slog.New(slog.DiscardHandler)
		l, err := New(reload.NewReloader(log, ""), log, tt.ca, Config{PEM: inPEM(low.revokes(t, nil), tt.list)})
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		for _, sent := range [][]*x509.Certificate{{client}, {client, low.cert, middle.cert}} {
			if got := l.Verify(verified(t, tt.ca, sent...)); !errors.Is(got, tt.want) {
				t.Errorf("%s: the client sends %d certificates: %v, want %v", tt.name, len(sent), got, tt.want)
			}
		}
	}
}

func TestListsThatAreRefused(t *testing.T) {
	t.Parallel()
	ca, other := newAuthority(t, "ca", nil), newAuthority(t, "other", nil)
	namesake := newAuthority(t, "ca", nil)
	unable := issue(t, &x509.Certificate{SerialNumber: big.NewInt(5), Subject: pkix.Name{CommonName: "unable"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign, SubjectKeyId: []byte{1}}, nil)
	able := *unable.cert
	able.KeyUsage |= x509.KeyUsageCRLSign
	extension := func(id asn1.ObjectIdentifier) func(*x509.RevocationList) {
		return func(l *x509.RevocationList) {
			l.ExtraExtensions = []pkix.Extension{{Id: id, Critical: true, Value: []byte{2, 1, 1}}}
		}
	}
	for _, tt := range []struct {
		name string
		list []byte
		want string
	}{
		{"nothing", []byte("\n"), "has no revocation list"},
		{"a certificate", ca.pem(), `has a PEM block "CERTIFICATE"`},
		{"broken PEM", []byte("-----BEGIN X509 CRL-----\nMII"), "has PEM that cannot be read"},
		{"a second list that is cut off", append(inPEM(ca.revokes(t, nil)), inPEM(ca.revokes(t, nil))[:99]...), "block 2 is cut off"},
		{"broken DER", inPEM(ca.revokes(t, nil)[:50]), "list 1 cannot be read"},
		{"of another authority", inPEM(ca.revokes(t, nil), other.revokes(t, nil)), "list 2 was issued by CN=other, which is not a CA in client_ca"},
		{"of a namesake", inPEM(namesake.revokes(t, nil)), "list 1 has no valid signature of CN=ca"},
		{"by one who must not sign it", inPEM((&authority{&able, unable.key}).revokes(t, nil)), "does not allow it to sign revocation lists"},
		{"a delta", inPEM(ca.revokes(t, extension(deltaID))), "a delta CRL"},
		{"an unknown extension", inPEM(ca.revokes(t, extension(asn1.ObjectIdentifier{1, 2, 3}))), "the extension 1.2.3, which is critical"},
		{"an indirect one", inPEM(ca.revokes(t, scope(t, point{Indirect: true}))), "is indirect"},
		{"an unknown scope", inPEM(ca.revokes(t, extension(pointID))), "does not say clearly"},
	} {
		err := Config{PEM: tt.list}.Validate(append(ca.pem(), unable.pem()...))
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
	if err := (Config{Files: []string{"/none"}}).Validate(ca.pem()); err != nil {
		t.Errorf("files are the nodes' own: %v", err)
	}
}

// A file counts soon after it has changed, and stays in use as it was if it breaks.
func TestAListThatChanges(t *testing.T) {
	ca := newAuthority(t, "ca", nil)
	client := shown(ca.client(t, 1), ca.cert)
	path := filepath.Join(t.TempDir(), "ca.crl")
	good, bad := ca.revokes(t, nil), ca.revokes(t, nil, 1)
	save := func(data []byte) {
		t.Helper()
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save(good)
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		keeper := reload.NewReloader(log, filepath.Join(filepath.Dir(path), "copies"))
		l, err := New(keeper, log, ca.pem(), Config{Files: []string{path}})
		if err != nil {
			t.Fatal(err)
		}
		keeper.Use([]reload.Resource{l})
		go keeper.Run(t.Context())
		for _, step := range []struct {
			name string
			file []byte
			want error
			warn string
		}{
			{"the first list", good, nil, ""},
			{"the certificate is revoked", bad, ErrRevoked, ""},
			{"half a file", bad[:100], ErrRevoked, "cannot be read"},
			{"a list in PEM without it", inPEM(good), nil, ""},
		} {
			save(step.file)
			time.Sleep(3 * time.Second)
			synctest.Wait()
			if err := l.Check(client); !errors.Is(err, step.want) {
				t.Errorf("%s: %v, want %v", step.name, err, step.want)
			}
			if got := strings.Join(keeper.Warnings(), "; "); (got == "") != (step.warn == "") || !strings.Contains(got, step.warn) {
				t.Errorf("%s: warned %q, want %q", step.name, got, step.warn)
			}
		}
		if again, err := New(keeper, log, ca.pem(), Config{Files: []string{path}}); again != l || err != nil {
			t.Errorf("the same lists are made anew, or %v", err)
		}
	})
}

func FuzzList(f *testing.F) {
	ca := newAuthority(f, "ca", nil)
	f.Add(ca.revokes(f, nil, 1, 2))
	f.Add(inPEM(ca.revokes(f, nil)))
	f.Fuzz(func(t *testing.T, data []byte) {
		_ = Config{PEM: data}.Validate(ca.pem())
	})
}

func BenchmarkCheck(b *testing.B) {
	ca := newAuthority(b, "ca", nil)
	log := slog.New(slog.DiscardHandler)
	l, err := New(reload.NewReloader(log, ""), log, ca.pem(), Config{PEM: inPEM(ca.revokes(b, nil, 1, 2))})
	if err != nil {
		b.Fatal(err)
	}
	client := shown(ca.client(b, 3), ca.cert)
	b.ReportAllocs()
	for b.Loop() {
		if err := l.Check(client); err != nil {
			b.Fatal(err)
		}
	}
}
