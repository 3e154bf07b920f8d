package fsm

import (
	"fmt"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/credential"
)

// KeyKind says what shared keys are for.
type KeyKind string

// The kinds.
const (
	TicketKeys KeyKind = "ticket" // These keys protect TLS session tickets.
	CookieKeys KeyKind = "cookie" // These keys protect persistence cookies.
	ACMEKeys   KeyKind = "acme"   // These are the account keys for ACME CAs.
	GitKeys    KeyKind = "git"    // These keys open the values from "pharos secrets seal".
)

// KeySet is the keys of one kind, the oldest first.
type KeySet struct {
	Version uint64 `json:"version"` // counts the changes of the set
	Keys    []Key  `json:"keys"`
}

// Key is one shared key with its history.
type Key struct {
	ID      string    `json:"id"`
	Sealed  string    `json:"sealed"`           // encrypted, with config.SealedPrefix; never in clear text
	Makes   bool      `json:"makes,omitempty"`  // new tickets or cookies are made with this key; the other keys only read old ones
	Created time.Time `json:"created"`          // when the key was added
	Retired time.Time `json:"retired,omitzero"` // when Makes became false; zero if it has not
}

// maxKeys is the largest number of keys in a KeySet.
const maxKeys = 16

// PutKeys replaces the keys of one kind. Base is the version from which the new keys were made.
// If the present version is another one, the result is ErrConflict. So it does no harm if two
// nodes both consider themselves the leader and replace the keys at the same time.
type PutKeys struct {
	Kind KeyKind `json:"kind" words:"ticket cookie acme git"`
	Base uint64  `json:"base"`
	Keys []Key   `json:"keys" max:"16"`
}

func (s State) putKeys(c PutKeys) (State, error) {
	present := s.Keys[c.Kind]
	switch {
	case !takes("command.put_keys.kind", string(c.Kind)):
		return s, invalid("the key kind %q is unknown", c.Kind)
	case len(c.Keys) == 0 || len(c.Keys) > maxKeys:
		return s, invalid("%d %s keys: 1 to %d are allowed", len(c.Keys), c.Kind, maxKeys)
	case s.Rotation != nil && s.Rotation.Secret == ClusterKey && s.Rotation.Step == StepForget:
		return s, fmt.Errorf("%w: the %s keys are being re-encrypted with a new cluster key", ErrConflict, c.Kind)
	case c.Base != present.Version:
		return s, fmt.Errorf("%w: the %s keys have version %d, not %d", ErrConflict, c.Kind, present.Version, c.Base)
	}
	set := KeySet{Version: present.Version + 1}
	for _, k := range c.Keys {
		if k.ID == "" || !strings.HasPrefix(k.Sealed, credential.SealedPrefix) {
			return s, invalid("%s key %q has no id, or is not sealed", c.Kind, k.ID)
		}
		k.Created, k.Retired = normal(k.Created), normal(k.Retired)
		set.Keys = append(set.Keys, k)
	}
	s.Keys = with(s.Keys, c.Kind, set)
	s.Revision++
	return s, nil
}
