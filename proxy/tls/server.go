package tls

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy"
)

// server makes the TLS configuration of one listener from the present contents of
// the store.
type server struct {
	store  *Store
	config ServerConfig
	policy [sha256.Size]byte

	minVersion uint16
	ciphers    []uint16
	curves     []tls.CurveID
	clientAuth tls.ClientAuthType
	clientCAs  *x509.CertPool

	laidOut atomic.Pointer[layout]
}

// layout is a listener's crypto/tls configuration for one snapshot of the store.
type layout struct {
	from    *snapshot
	entries map[string]*entry // certificates in use, by name
	names   *names
	config  *tls.Config
}

// Server returns a configuration for a listener. It need not be renewed when the
// store changes: each handshake uses the certificates and ticket keys of the
// store's present snapshot. The error joins values of type *policy.FieldError. A
// certificate that the store does not have is such an error.
//
// Records have full size from the beginning (DynamicRecordSizingDisabled). With
// growing records, the first 16 KiB of a connection would take 5 records, which
// cost 15 % more to encrypt, and 5 system calls to send.
func (s *Store) Server(c ServerConfig) (*tls.Config, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	held := s.snapshot.Load()
	var f policy.FieldErrors
	for i, name := range c.Certificates {
		if held.entries[name] == nil {
			f.Add(fmt.Sprintf("certificates[%d]", i), "there is no certificate %q", name)
		}
	}
	authorities, err := parsePool(c.ClientCA)
	if err != nil {
		f.Add("client_ca", "%v", err)
	}
	if err := f.Err(); err != nil {
		return nil, err
	}
	v := &server{store: s, config: c, policy: c.policy(), minVersion: tls.VersionTLS12, clientCAs: authorities}
	if c.MinVersion == TLS13 {
		v.minVersion = tls.VersionTLS13
	}
	for _, name := range c.Ciphers {
		v.ciphers = append(v.ciphers, cipherSuite(name))
	}
	if c.NoPostQuantum {
		v.curves = classicCurves()
	}
	optional, required := tls.VerifyClientCertIfGiven, tls.RequireAndVerifyClientCert
	if l := s.Lenient(c); l != nil {
		optional, required, v.config.Verify = tls.RequestClientCert, tls.RequireAnyClientCert, l.verify
	}
	switch c.ClientAuth {
	case OptionalClientCrt:
		v.clientAuth = optional
	case RequireClientCert:
		v.clientAuth = required
	}
	v.laidOut.Store(v.layOut(held, nil))
	return &tls.Config{
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if c := s.challenged(hello); c != nil {
				return c, nil
			}
			l := v.current()
			if c.StrictSNI && hello != probeHello && l.names.matching(hello.ServerName) == nil {
				return unrecognizedName, nil
			}
			return l.config, nil
		},
		// These settings apply until the ClientHello has been read.
		MinVersion:             v.minVersion,
		SessionTicketsDisabled: true,
		Time:                   s.now,
	}, nil
}

// unrecognizedName has no certificate and resumes no session, so crypto/tls ends each
// handshake with the alert unrecognized_name (RFC 6066 section 3).
var unrecognizedName = &tls.Config{MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true}

// Refuses reports whether a configuration from [Store.Server] refuses the clients that
// ask for a server name. c may be nil.
func Refuses(c *tls.Config, serverName string) bool {
	if c == nil {
		return false
	}
	chosen, _ := c.GetConfigForClient(&tls.ClientHelloInfo{ServerName: serverName}) // It returns no error.
	return chosen == unrecognizedName
}

// classicCurves returns Go's default key exchanges without the post-quantum ones.
func classicCurves() []tls.CurveID {
	return []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521}
}

// current returns the layout for the store's present snapshot.
func (v *server) current() *layout {
	held := v.store.snapshot.Load()
	before := v.laidOut.Load()
	if before.from == held {
		return before
	}
	// Two handshakes may do this at the same time, with the same result. If an
	// older layout is stored last, the next handshake replaces it.
	next := v.layOut(held, before)
	v.laidOut.Store(next)
	return next
}

func (v *server) layOut(held *snapshot, before *layout) *layout {
	l := &layout{from: held, entries: make(map[string]*entry, len(v.config.Certificates))}
	var entries []*entry
	for _, name := range v.config.Certificates {
		e := held.entries[name]
		if e == nil && before != nil {
			e = before.entries[name]
		}
		if e != nil {
			l.entries[name] = e
			entries = append(append(entries, e), e.others...)
		}
	}
	l.names = newNames(entries)
	now := v.store.now
	l.config = &tls.Config{
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			return l.names.choose(hello, now())
		},
		MinVersion:                  v.minVersion,
		CipherSuites:                v.ciphers,
		CurvePreferences:            v.curves,
		NextProtos:                  v.config.ALPN,
		ClientAuth:                  v.clientAuth,
		ClientCAs:                   v.clientCAs,
		VerifyConnection:            v.config.Verify,
		DynamicRecordSizingDisabled: true,
		Time:                        now,
		SessionTicketsDisabled:      held.tickets == nil,
	}
	if held.tickets != nil {
		l.config.WrapSession, l.config.UnwrapSession = held.tickets.session(v.policy)
	}
	return l
}

func (c ServerConfig) clientCertificates() bool {
	return c.ClientAuth == OptionalClientCrt || c.ClientAuth == RequireClientCert
}

// Distrusts reports whether c verifies clients without a CA that an earlier configuration had, or refuses
// an error that it ignored.
func (c ServerConfig) Distrusts(earlier ServerConfig) bool {
	if slices.ContainsFunc(earlier.IgnoreErrors, func(e ClientError) bool { return !slices.Contains(c.IgnoreErrors, e) }) {
		return true
	}
	if !c.clientCertificates() || bytes.Equal(c.ClientCA, earlier.ClientCA) {
		return false
	}
	was, _ := parseChain(earlier.ClientCA) // Without CAs, the list is empty.
	is, _ := parseChain(c.ClientCA)
	return slices.ContainsFunc(was, func(authority *x509.Certificate) bool { return !slices.ContainsFunc(is, authority.Equal) })
}

// policy returns a hash of the settings that apply to a session. A session is
// resumed only on listeners with the same hash, so that the client was
// authenticated by the same rules and the same certificate authorities.
func (c ServerConfig) policy() [sha256.Size]byte {
	h := sha256.New()
	auth := cmp.Or(c.ClientAuth, NoClientCert)
	version := cmp.Or(c.MinVersion, TLS12)
	ciphers := slices.Sorted(slices.Values(c.Ciphers))
	for _, part := range []string{string(auth), string(version), strings.Join(ciphers, ","), string(c.ClientCA)} {
		_, _ = fmt.Fprintf(h, "%d:%s", len(part), part)
	}
	if len(c.IgnoreErrors) > 0 { // Other listeners must keep the hash that older nodes have for them.
		_, _ = fmt.Fprint(h, slices.Sorted(slices.Values(c.IgnoreErrors)))
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// stapling returns a copy of e with the OCSP response der. If the response cannot
// be used, it returns e without one and a warning with the reason.
func (e *entry) stapling(der []byte, now time.Time) (with *entry, warnings []string) {
	if len(der) == 0 {
		return e, nil
	}
	var issuer *x509.Certificate
	if len(e.plain.Certificate) > 1 {
		issuer, _ = x509.ParseCertificate(e.plain.Certificate[1])
	}
	next := *e
	next.stapled = nil
	from, until, err := staple(der, e.plain.Leaf, issuer, now)
	if err != nil {
		return &next, []string{"is served without its OCSP response, which " + err.Error()}
	}
	stapled := e.plain
	stapled.OCSPStaple = slices.Clone(der)
	next.stapled, next.stapleFrom, next.stapleUntil = &stapled, from, until
	return &next, nil
}
