package tls

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy"
)

// Store has the certificates and ticket keys of a node in an immutable snapshot. Load
// and SetTicketKeys replace the snapshot. New handshakes use the new one, and
// established connections are not affected. Store is safe for concurrent use, and
// handshakes take no lock of the store.
type Store struct {
	now      func() time.Time
	mu       sync.Mutex // one writer at a time
	snapshot atomic.Pointer[snapshot]
	// challenges has the responses for certificate authorities, by domain. It is nil, or has a nil map, if no
	// challenge is pending.
	challenges atomic.Pointer[map[string]*tls.Config]
}

type snapshot struct {
	entries map[string]*entry // by the certificates' names
	ends    []End             // the expiry of each entry: see Ends
	tickets *tickets          // nil: no session is resumed
}

// NewStore returns an empty store. now returns the time for checking expiry; nil
// means time.Now.
func NewStore(now func() time.Time) *Store {
	if now == nil {
		now = time.Now
	}
	s := &Store{now: now}
	s.snapshot.Store(&snapshot{entries: map[string]*entry{}})
	return s
}

// Clone returns another store with the same certificates. Its Load need not parse these again.
func (s *Store) Clone() *Store {
	clone := &Store{now: s.now}
	clone.snapshot.Store(s.snapshot.Load())
	return clone
}

// Load replaces all certificates. If there are errors, it changes nothing and returns all of them, each as a
// *policy.FieldError with a path such as certificates[2].key. Warnings are in the order of the certificates. Load
// keeps the certificates' data, which must not be changed afterwards.
//
// If Load removes a certificate, listeners and pools continue to use it until their configuration is made
// again with Server or Client. It therefore does not matter whether certificates or their users are changed first.
func (s *Store) Load(certificates []Certificate) ([]Warning, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	old := s.snapshot.Load()
	next := &snapshot{entries: make(map[string]*entry, len(certificates)), tickets: old.tickets}
	var f policy.FieldErrors
	var warnings []Warning
	for i, c := range certificates {
		e := old.entries[c.Name]
		if e == nil || !e.from.same(c) {
			var err error
			if e, err = parse(c); err != nil {
				within(&f, fmt.Sprintf("certificates[%d]", i), c.Name, err)
				continue
			}
		}
		e, reasons := e.stapling(c.OCSP, now)
		next.entries[c.Name] = e
		for _, reason := range slices.Concat(e.warnings, reasons, e.due(now)) {
			warnings = append(warnings, Warning{Certificate: c.Name, Reason: reason})
		}
	}
	if err := f.Err(); err != nil {
		return nil, err
	}
	next.ends = ends(next.entries)
	s.snapshot.Store(next)
	return warnings, nil
}

// within adds the errors of one certificate with its path and its name, since an
// index alone is hard to find in a long list.
func within(f *policy.FieldErrors, at, name string, err error) {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		f.Add(at, "%v (certificate %q)", err, name)
		return
	}
	for _, err := range joined.Unwrap() {
		if fault, ok := err.(*policy.FieldError); ok {
			f.Add(at+"."+fault.Field, "%s (certificate %q)", fault.Reason, name)
		}
	}
}

// SetTicketKeys replaces the keys of session tickets. New tickets are encrypted with
// the key that has Encrypt set, and all keys can decrypt. Without keys, sessions are
// not resumed. If there are errors, SetTicketKeys changes nothing and returns them,
// joined, each as a *policy.FieldError.
func (s *Store) SetTicketKeys(keys []TicketKey) error {
	if err := ValidateTicketKeys(keys); err != nil {
		return err
	}
	t, err := newTickets(keys, s.now)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.snapshot.Load()
	s.snapshot.Store(&snapshot{entries: old.entries, ends: old.ends, tickets: t})
	return nil
}

// End describes when a certificate expires.
type End struct {
	Name     string        // the certificate's name in the configuration
	Names    []string      // the server names it is served for
	NotAfter time.Time     // the earliest expiry in its chain
	Notice   time.Duration // The warnings begin this long before NotAfter.
	RSA      bool          // Its key is an RSA key.
}

// ends returns the expiry dates of all certificates that clients can trust, sorted by name.
func ends(entries map[string]*entry) []End {
	list := slices.Grow([]End(nil), len(entries))
	for _, one := range entries {
		for _, e := range append([]*entry{one}, one.others...) {
			if e.expected == nil {
				list = append(list, End{e.name, e.names, e.notAfter, e.notice(), e.plain.Leaf.PublicKeyAlgorithm == x509.RSA})
			}
		}
	}
	slices.SortFunc(list, func(a, b End) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Ends returns the expiry dates of all certificates that clients can trust, sorted by name. The list stays the
// same until the next Load, and must not be changed.
func (s *Store) Ends() []End { return s.snapshot.Load().ends }

// Expiring returns the certificates that expire soon or have expired, sorted by expiry. Soon is within
// ExpiryWarning or, for those that are renewed automatically, within a sixth of their lifetime, since renewal
// is overdue by then.
func (s *Store) Expiring(now time.Time) []End {
	var list []End
	for _, e := range s.Ends() {
		if e.NotAfter.Sub(now) <= e.Notice {
			list = append(list, e)
		}
	}
	slices.SortStableFunc(list, func(a, b End) int { return a.NotAfter.Compare(b.NotAfter) })
	return list
}

// Warning is a problem with a certificate that operators should know about,
// although the certificate is served.
type Warning struct {
	Certificate string // its name in the configuration
	Reason      string
}

func (w Warning) String() string { return "certificate " + w.Certificate + ": " + w.Reason }
