package fsm

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
)

// ACMECertificate is the cluster's state for a certificate with config.ACME. The leader changes it while it
// talks to the CA. Since each step is here, another node can continue where a leader has stopped.
type ACMECertificate struct {
	Version uint64 `json:"version"` // counts the changes
	// Chain and Key are the present certificate; empty: there is none yet. Key is encrypted.
	Chain string `json:"chain,omitempty"`
	Key   string `json:"key,omitempty"`
	// Directory is the CA that has issued it.
	Directory string     `json:"directory,omitempty"`
	Renewal   *Renewal   `json:"renewal,omitempty"` // It is nil if the CA has suggested no time.
	Order     *ACMEOrder `json:"order,omitempty"`   // This order is in progress. It is nil if none is.
	Failure   *Failure   `json:"failure,omitempty"` // It says why the last order failed. It is nil if it did not.
	// Asked is when an operator has last asked for a new certificate.
	Asked time.Time `json:"asked,omitzero"`
}

// Renewal is when the CA wants the certificate to be renewed (RFC 9773).
type Renewal struct {
	Start       time.Time `json:"start"` // The suggested renewal window begins at this time.
	End         time.Time `json:"end"`
	At          time.Time `json:"at"`                    // This is a random time between Start and End.
	Explanation string    `json:"explanation,omitempty"` // This is the URL of a page that says why. It may be empty.
}

// ACMEOrder is an order with a CA.
type ACMEOrder struct {
	URL       string    `json:"url"`
	Directory string    `json:"directory"`
	Domains   []string  `json:"domains"`
	Key       string    `json:"key"` // This is the encrypted private key of the ordered certificate.
	Begun     time.Time `json:"begun"`
	// Challenges are those that every node answers.
	Challenges []ACMEChallenge `json:"challenges,omitempty"`
}

// ACMEChallenge is a challenge of a CA, with its answer.
type ACMEChallenge struct {
	Type   string `json:"type"` // http-01 or tls-alpn-01
	Domain string `json:"domain"`
	Token  string `json:"token"`
	Answer string `json:"answer"` // the key authorization (RFC 8555 8.1)
}

// Failure is why the last order failed.
type Failure struct {
	At    time.Time `json:"at"`
	Error string    `json:"error"`
	Count int       `json:"count"` // This many orders in a row have failed.
	Next  time.Time `json:"next"`  // The next order is tried at this time.
	// Settings is a hash of the settings with which it has failed.
	Settings string `json:"settings,omitempty"`
}

// PutACME replaces what the cluster has for a certificate. Base is the version from which the new one was
// made. If the present version is another one, the result is ErrConflict. So it does no harm if two nodes
// both consider themselves the leader.
type PutACME struct {
	Name        string           `json:"name"`
	Base        uint64           `json:"base"`
	Certificate *ACMECertificate `json:"certificate,omitempty"` // nil: it is removed
}

func (s State) putACME(c PutACME) (State, error) {
	present, known := s.ACME[c.Name]
	if c.Base != present.Version {
		return s, fmt.Errorf("%w: certificate %s has version %d, not %d", ErrConflict, c.Name, present.Version, c.Base)
	}
	if c.Certificate == nil {
		if !known {
			return s, nil
		}
		s.ACME = with(s.ACME, c.Name, present)
		delete(s.ACME, c.Name)
		s.Revision++
		return s, nil
	}
	next := *c.Certificate
	next.Version = present.Version + 1
	old := present.secrets(c.Name)
	for _, secret := range next.secrets(c.Name) {
		switch {
		case *secret.sealed == "" || slices.ContainsFunc(old, func(o sealedText) bool { return *o.sealed == *secret.sealed }):
		case !strings.HasPrefix(*secret.sealed, credential.SealedPrefix):
			return s, invalid("the key of certificate %s is not sealed", c.Name)
		case s.Rotation != nil && s.Rotation.Secret == ClusterKey && s.Rotation.Step == StepForget:
			return s, fmt.Errorf("%w: the cluster's secrets are being re-encrypted with a new key", ErrConflict)
		}
	}
	s.ACME = with(s.ACME, c.Name, next)
	s.Revision++
	return s, nil
}

// sealedText is a place of an encrypted secret.
type sealedText struct {
	purpose string
	sealed  *string
}

// secrets lists the encrypted secrets of a certificate. It copies the order before, so that they can be
// changed.
func (c *ACMECertificate) secrets(name string) []sealedText {
	all := []sealedText{{config.KeyPurpose(name), &c.Key}}
	if c.Order != nil {
		c.Order = new(*c.Order)
		all = append(all, sealedText{config.KeyPurpose(name), &c.Order.Key})
	}
	return all
}
